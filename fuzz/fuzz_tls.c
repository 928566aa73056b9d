/* What members with TLS parse: envelopes, hellos, updates with keys and notes, patterns; and the replay window. */
#include "fuzz.h"

#include "base/check.h"
#include "codec/tls/control.h"
#include "codec/tls/envelope.h"
#include "codec/tls/note.h"
#include "codec/tls/pattern.h"
#include "codec/tls/replay.h"
#include "codec/tls/report.h"

#define INPUT_MAX 8192

/* What was decoded must encode to the start of the same bytes. */
static void expect_start_of(struct bruit_bytes input, const struct br_writer *w)
{
    BR_ASSERT(!w->failed && br_writer_size(w) <= input.size);
    BR_ASSERT(br_bytes_equal(br_writer_bytes(w), br_bytes(input.data, br_writer_size(w))));
}

static void fuzz_frames(struct bruit_bytes input)
{
    static uint8_t buffer[INPUT_MAX];
    struct br_tls_hello hello;
    struct br_tls_update update;
    struct br_tls_note note;
    struct br_tls_report report;
    struct br_envelope envelope;
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    if (br_tls_hello_decode(&hello, input) == 0) {
        br_tls_hello_encode(&w, &hello);
        (void)br_tls_pattern_check(hello.label);
        (void)br_tls_pattern_admits(hello.label, input, hello.name);
        BR_ASSERT(br_tls_patterns_meet(hello.name, hello.name));
        (void)br_tls_pattern_covers(hello.label, hello.pattern);
    }
    expect_start_of(input, &w);
    br_writer_rewind(&w, 0);
    if (br_tls_update_decode(&update, input) == 0)
        br_tls_update_encode(&w, &update);
    expect_start_of(input, &w);
    br_writer_rewind(&w, 0);
    if (br_tls_report_decode(&report, input) == 0)
        br_tls_report_encode(&w, &report);
    expect_start_of(input, &w);
    if (br_tls_note_decode(&note, input) == 0)
        BR_ASSERT(note.text.size + 2 + note.proof.signature.size + note.proof.chain.size == input.size);
    if (br_envelope_decode(&envelope, input) == 0)
        BR_ASSERT(envelope.sealed.size + BR_ENVELOPE_LEAD - 4 == input.size);
}

/* Each pair of bytes is a datagram and the time before it. None may be accepted twice, even without memory. */
static void fuzz_replay(struct bruit_bytes input, size_t memory_max)
{
    bool was_accepted[256] = {false};
    struct br_alloc alloc;
    struct br_replay replay;
    int64_t now_ms = 0;
    br_alloc_init(&alloc, NULL, memory_max);
    if (br_replay_init(&replay, &alloc, 0) != 0)
        return;
    for (size_t i = 0; i + 1 < input.size; i += 2) {
        uint8_t number = input.data[i], nonce[12] = {number};
        now_ms += input.data[i + 1];
        bool is_accepted = br_replay_admit(&replay, nonce, (int64_t)number * 37, now_ms);
        BR_ASSERT(!is_accepted || !was_accepted[number]);
        was_accepted[number] |= is_accepted;
    }
    br_replay_fini(&replay);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bruit_bytes input = br_bytes(data, size < INPUT_MAX ? size : INPUT_MAX);
    fuzz_frames(input);
    fuzz_replay(input, 4096);
    fuzz_replay(input, 0);
    return 0;
}
