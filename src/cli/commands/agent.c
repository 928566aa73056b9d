/* bruit agent: starts the agent (src/agent). */
#include "cli/command.h"

#include "agent/agent.h"

const struct br_command br_command_agent = {
    .name = "agent",
    .synopsis = "Runs an agent",
    .run_unparsed = br_agent_main,
};
