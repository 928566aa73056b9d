/* The version of the library, which may be newer than the headers of the program. */
#include <bruit/version.h>

const char *bruit_version(void)
{
    return BRUIT_VERSION_STRING;
}

int bruit_version_number(void)
{
    return BRUIT_VERSION_NUMBER;
}
