/* The program `bruit`: the agent, and the commands that talk to one. */
#include "cli/command.h"

int main(int argc, char **argv)
{
    return br_cli_main(argc, argv);
}
