/* What Go calls in glue.c, and what glue.c calls in Go. */
#ifndef BR_GLUE_H
#define BR_GLUE_H

#include <bruit/module.h>

/* Returns NULL, or why there is no engine. */
const char *start(struct bruit_bytes name, const struct bruit_addr *addr, struct bruit_bytes meta,
                  struct bruit_bytes label, const struct bruit_cidr *cidrs, size_t cidr_count, bruit_time now);
/* bruit_sources_limit() with the value of the variable. Returns NULL, or why the member must not start. */
const char *limit_sources(const char *variable);
/* Returns NULL if the member may talk with this address, and else the reason. */
const char *refusal(const struct bruit_addr *addr);
/* Returns the number of the request, or an error. */
int64_t join(const struct bruit_addr *addr, bruit_time now);
/* Asks for the members of `name` without telling ours. go_looked() follows if it answers. Returns 0, or an error. */
int look(const struct bruit_addr *addr, struct bruit_bytes name, bruit_time now);
/* Pulls all outputs, and returns the next deadline. */
bruit_time pull(uint8_t *buffer, size_t capacity, bruit_time now);
/* bruit_host_pack(), with a checksum if the member `name` reads one. Finding it by `to` would be slow. */
int pack(const struct bruit_addr *to, struct bruit_bytes name, const struct bruit_bytes *messages, size_t count,
         uint8_t *buffer, size_t capacity, size_t *size);
/* Passes the stream of a message to go_frame(). Pull first. Returns 0, or an error. */
int frame(const struct bruit_addr *to, struct bruit_bytes message, bruit_time now);
/* Frees a block of malloc(). */
void release(void *block);
/* Calls go_counts(). */
void count(void);

/* The functions of internal/engine/imports.go. Those with a `self` serve the engine as hooks directly. */
_Noreturn void go_panic(const char *file, int line, const char *expression);
void go_discard(void *block, size_t size);
uint64_t go_setting(const char *name);
void go_started(struct bruit_engine *engine, struct bruit_host *host);
void go_trace(int level, const char *name, const char *text);
void go_counts(uint64_t health, uint64_t rumours, uint64_t alive, uint64_t suspect, uint64_t dead, uint64_t slow_probes,
               uint64_t slow_timeouts, uint64_t local_state, uint64_t remote_state);

void go_member(struct bruit_bytes name, const struct bruit_addr *addr, struct bruit_bytes meta, const uint8_t *versions,
               enum bruit_state state, bool has_crashed, uint32_t run_id);
void go_changed(bool is_forgotten);
void go_conflict(const struct bruit_addr *claimant);
void go_acked(bruit_time round_trip, struct bruit_bytes payload);
void go_sync(uint32_t stream, bool join, bool wants_state);
void go_looked(uint32_t stream, uint32_t run_id);
bool go_admits(void);
bool go_wants_stream_ping(struct bruit_bytes name);

void go_datagram(size_t size, const struct bruit_addr *to, struct bruit_bytes name, uint64_t token, bool wants_refusal);
void go_stream(unsigned type, uint32_t stream, const struct bruit_addr *to, struct bruit_bytes bytes, bool is_watched);
void go_frame(struct bruit_bytes chunk);
void go_joined(uint32_t request, int error, struct bruit_bytes text);
void go_spread(bool is_leave);

bool go_message(void *self, struct bruit_bytes message, const struct bruit_addr *from);
struct bruit_bytes go_export_state(void *self);
void go_merge_state(void *self, struct bruit_bytes state, bool join);
struct bruit_bytes go_ack_payload(void *self, size_t room);
void go_pong(void *self, uint16_t number);
bool go_is_own(void *self, const struct bruit_addr *addr);
int go_entropy(void *self, uint8_t *out, size_t size);
void *go_key_new(void *self, const uint8_t *key, size_t size);
void go_key_free(void *self, void *key);
int go_seal(void *self, void *key, const uint8_t *nonce, struct bruit_bytes aad, const uint8_t *in, size_t size,
            uint8_t *out);
int go_unseal(void *self, void *key, const uint8_t *nonce, struct bruit_bytes aad, const uint8_t *in, size_t size,
              uint8_t *out);

#endif
