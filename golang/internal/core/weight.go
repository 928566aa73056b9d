package core

/*
#include "text/weight.h"

static bool has_valid_weight(const void *meta, size_t size) { return br_weight_is_valid_in(br_bytes(meta, size)); }
*/
import "C"

import "unsafe"

// InvalidWeight says what HasValidWeight demands.
const InvalidWeight = C.BR_WEIGHT_INVALID

// HasValidWeight reports whether the tags in a member's metadata have a valid weight, or none.
func HasValidWeight(meta []byte) bool {
	return bool(C.has_valid_weight(unsafe.Pointer(unsafe.SliceData(meta)), C.size_t(len(meta))))
}
