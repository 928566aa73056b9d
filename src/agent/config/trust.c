/* Checks the options of TLS between members; see options.h. */
#include "agent/config/options.h"

#include "base/check.h"
#include "codec/tls/pattern.h"
#include "text/why.h"

static const char mode_words[][8] = {"off", "accept", "send", "require"};

const char *br_tls_mode_word(enum bruit_tls_mode mode)
{
    BR_ASSERT(mode <= BRUIT_TLS_REQUIRE);
    return mode_words[mode];
}

/* A cluster with a gossip key probably runs already, and `require` would cut this agent off from it. */
static int choose_tls_step(struct br_options *options, bool has_any, char *why)
{
    options->tls_step = has_any ? BRUIT_TLS_REQUIRE : BRUIT_TLS_OFF;
    if (options->tls_mode == NULL && has_any && (options->encrypt != NULL || options->keyring_file != NULL))
        return br_why(why, BRUIT_EINVAL,
                      "This agent has both a gossip key and certificates, so it needs -tls-mode: accept begins the "
                      "move of a running cluster, and require is for a new one");
    if (options->tls_mode == NULL)
        return 0;
    for (options->tls_step = BRUIT_TLS_OFF; options->tls_step <= BRUIT_TLS_REQUIRE; options->tls_step++)
        if (strcmp(options->tls_mode, mode_words[options->tls_step]) == 0)
            return 0;
    return br_options_cite(
        options, options->tls_mode,
        br_why(why, BRUIT_EINVAL, "Unknown -tls-mode: %.60s: write accept, send, require or off", options->tls_mode),
        why);
}

int br_options_check_trust(struct br_options *options, char why[BR_WHY_MAX])
{
    const char *missing = options->tls_ca_file == NULL     ? "-tls-ca-file"
                          : options->tls_cert_file == NULL ? "-tls-cert-file"
                          : options->tls_key_file == NULL  ? "-tls-key-file"
                                                           : NULL;
    bool has_any = options->tls_ca_file != NULL || options->tls_cert_file != NULL || options->tls_key_file != NULL ||
                   options->tls_name != NULL || options->tls_notes_file != NULL;
    int error = choose_tls_step(options, has_any, why);
    if (error != 0 || options->tls_step == BRUIT_TLS_OFF)
        return error;
    if (missing != NULL)
        return br_why(why, BRUIT_EINVAL, "TLS between members needs %s: \"%s\" makes such files", missing,
                      options->consul != NULL ? "consul tls" : BR_SPELLED("bruit tls"));
    if (options->tls_name == NULL)
        return br_why(why, BRUIT_EINVAL,
                      "TLS between members needs -tls-name, such as '{name}.prod.example'. Otherwise every "
                      "certificate of the authority would admit a member");
    const char *wrong = br_tls_pattern_check(br_bytes_string(options->tls_name));
    if (wrong == NULL)
        return 0;
    return br_options_cite(options, options->tls_name, br_why(why, BRUIT_EINVAL, "Invalid -tls-name: %s", wrong), why);
}
