/*
 * member BIND SEED: joins member.go, first in vain with Serf's versions. Waits for its new metadata, exchanges user
 * messages, and leaves.
 */
#include <bruit/bruit.h>
#include <bruit/thread.h>

#include <err.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void note_metadata(void *is_probed, const struct bruit_member *member)
{
    *(bool *)is_probed |= member->meta.size == 6 && memcmp(member->meta.data, "probed", 6) == 0;
}

static void expect_echo(struct bruit_thread *member, size_t size)
{
    static uint8_t payload[BRUIT_DIRECT_SIZE_MAX];
    struct bruit_direct_message *echo;
    for (size_t i = 0; i < size; i++)
        payload[i] = (uint8_t)(i % 251);
    int error = bruit_thread_listen(member, true);
    if (error == 0)
        error = bruit_thread_tell(member, "go", (struct bruit_bytes){payload, size}, 60 * BRUIT_SECOND);
    if (error != 0 || (error = bruit_thread_receive(member, 60 * BRUIT_SECOND, &echo)) != 0)
        errx(1, "%zu bytes: %s", size, bruit_strerror(error));
    if (echo->payload.size != size || memcmp(echo->payload.data, payload, size) != 0)
        errx(1, "%zu bytes came back changed", size);
    free(echo);
}

int main(int argc, char **argv)
{
    struct bruit_config config;
    struct bruit_thread_options options = {.name = "c", .bind = argv[1], .config = &config};
    struct bruit_thread *member;
    char why[400] = "usage: member BIND SEED";
    bruit_config_lan(&config);
    config.meta = bruit_text("hello");
    if (argc != 3 || bruit_thread_start(&member, &options, why, sizeof why) != 0)
        errx(1, "%s", why);
    for (int tries = 1; strstr(why, "delegate version") == NULL; tries++) {
        if (bruit_thread_join(member, argv[2], BRUIT_SECOND, why, sizeof why) == 0)
            errx(1, "joined without the profile");
        if (tries == 60)
            errx(1, "the refusal does not name the versions: %s", why);
    }
    bruit_thread_free(member);

    bruit_config_memberlist(&config);
    if (bruit_thread_start(&member, &options, why, sizeof why) != 0 ||
        bruit_thread_join(member, argv[2], 60 * BRUIT_SECOND, why, sizeof why) != 0)
        errx(1, "%s", why);
    for (bool is_probed = false; !is_probed; usleep(20000))
        bruit_thread_members(member, note_metadata, &is_probed);
    expect_echo(member, 5);
    expect_echo(member, BRUIT_DIRECT_SIZE_MAX);
    int error = bruit_thread_leave(member, 60 * BRUIT_SECOND);
    bruit_thread_free(member);
    return error != 0;
}
