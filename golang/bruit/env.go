package bruit

/*
#include <bruit/bruit.h>

// A file with exports may not define C functions, so these adapters are not in callbacks.go.

uintptr_t bruitKeyNew(uint8_t *key, size_t size);
void bruitKeyFree(uintptr_t key);
void bruitSeal(uintptr_t key, uint8_t *nonce, struct bruit_bytes aad, struct bruit_bytes in, uint8_t *out);
int bruitOpen(uintptr_t key, uint8_t *nonce, struct bruit_bytes aad, struct bruit_bytes in, uint8_t *out);
int bruitEntropy(uint8_t *out, size_t size);
void bruitTrace(uintptr_t log, struct bruit_trace_record *record);

static void *key_new(void *context, const uint8_t *key, size_t size) {
	return (void *)bruitKeyNew((uint8_t *)key, size);
}
static void key_free(void *context, void *key) {
	bruitKeyFree((uintptr_t)key);
}
static int key_seal(void *context, void *key, const uint8_t nonce[12], struct bruit_bytes aad, const uint8_t *in,
		size_t size, uint8_t *out) {
	bruitSeal((uintptr_t)key, (uint8_t *)nonce, aad, (struct bruit_bytes){in, size}, out);
	return 0;
}
static int key_open(void *context, void *key, const uint8_t nonce[12], struct bruit_bytes aad, const uint8_t *in,
		size_t size, uint8_t *out) {
	return bruitOpen((uintptr_t)key, (uint8_t *)nonce, aad, (struct bruit_bytes){in, size}, out);
}
static int entropy(void *context, uint8_t *out, size_t size) {
	return bruitEntropy(out, size);
}
static void trace(void *context, const struct bruit_trace_record *record) {
	bruitTrace((uintptr_t)context, (struct bruit_trace_record *)record);
}

static int new_engine(struct bruit_engine **out, const struct bruit_config *config, uintptr_t log, int level,
		bruit_time now) {
	static const struct bruit_cipher cipher = {sizeof cipher, NULL, key_new, key_free, key_seal, key_open};
	struct bruit_env env = {.struct_size = sizeof env, .context = (void *)log, .entropy = entropy, .cipher = &cipher,
		.trace = trace, .trace_level = level};
	return bruit_engine_new(out, config, &env, now);
}
*/
import "C"

// newEngine creates an engine with Go's cipher and entropy, which traces to log.
func newEngine(config *C.struct_bruit_config, log *logQueue, now C.bruit_time) (*C.struct_bruit_engine, error) {
	if wrong := C.bruit_config_check_sized(config, C.sizeof_struct_bruit_config); wrong != nil {
		return nil, fail(ErrInvalid, "%s", C.GoString(wrong))
	}
	var engine *C.struct_bruit_engine
	result := C.new_engine(&engine, config, C.uintptr_t(log.handle), log.level, now)
	return engine, check(result, nil)
}
