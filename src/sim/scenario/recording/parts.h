/*
 * The file of a recording. All numbers are big endian.
 *
 *     "bruit-recording 1\n"
 *     entries: type, time by the node's clock (u64), and what follows it
 *
 *     START      seed u64, bind_port u16, name, address, metadata, label: bytes; modules u32; keys: u8, bytes each;
 *                the other keys of the configuration: a text, one "name value" a line
 *     KNOWN      u32, and for each member: incarnation u32, port u16, carries u8, name, address, metadata,
 *                versions: bytes; and life u32, if the recorded node watches
 *     KNOWN_LIVES  the same, always with the life; it is written in the place of KNOWN
 *     PRELUDE    comes before START: the counter of the node's entropy u64; then what is no key:
 *                profile_suspicion u64, and the generation of heartbeats u64
 *     BIRTH      comes before START: config.wall_clock u64
 *     PULLING    u32: the next entry came in the middle of a pull, after so many outputs
 *     TIMEOUTS   the fields of struct br_timeouts, u64 each; without this entry they have their defaults
 *     OLDER      nothing. Only old recordings have it, and a replay skips it
 *     WALL       the wall clock u64                FORCE_LEAVE  bytes: FORGET without pruning
 *     CLOCKS     member u64, event u64: what the disk remembered
 *     INPUT      enum bruit_sim_input_type u8, and its parts (STORED: token u64, error u32; LOADED: three times bytes)
 *     META       bytes          KEY        enum br_secret_how u8, bytes         FORGET     bytes
 *     EVENT      name: bytes; size of the payload u32     QUERY      name: bytes; timeout u64
 *     PUT        key: bytes; value: bytes          SEEDS      u8, and so many addresses
 *     PUT_ENDING as PUT; enum bruit_kv_lifetime u8; ttl u64; owner: bytes
 *     PUT_AWAITED  as PUT_ENDING; ack u8; ack_zones u8
 *     OFFER      enum br_offer_flag, u8
 *     TOPIC      enum br_topic_request_kind u8; name: bytes; three values u64
 *     STOP       the view's checksum u64
 *     END        hash of the trace u64, number of its records u64
 *     SEALED_END the same, and the checksum u64 of all bytes before it; it is written in the place of END
 *
 * Bytes are a u32 and so many bytes; an address is its size u8, 16 bytes, port u16.
 */
#ifndef BR_SIM_SCENARIO_RECORDING_PARTS_H
#define BR_SIM_SCENARIO_RECORDING_PARTS_H

#include "sim/scenario/record.h"

#define BR_RECORD_MAGIC "bruit-recording 1\n"
#define BR_RECORD_MAGIC_SIZE (sizeof BR_RECORD_MAGIC - 1)

enum br_record_type {
    BR_RECORD_START = 1,
    BR_RECORD_KNOWN,
    BR_RECORD_CLOCKS,
    BR_RECORD_INPUT,
    BR_RECORD_META,
    BR_RECORD_KEY,
    BR_RECORD_FORGET,
    BR_RECORD_EVENT,
    BR_RECORD_QUERY,
    BR_RECORD_STOP,
    BR_RECORD_END,
    BR_RECORD_PUT,
    BR_RECORD_SEEDS,
    BR_RECORD_OFFER,
    BR_RECORD_TOPIC,
    BR_RECORD_PUT_ENDING,
    BR_RECORD_FORCE_LEAVE,
    BR_RECORD_WALL,
    BR_RECORD_OLDER,
    BR_RECORD_KNOWN_LIVES,
    BR_RECORD_PRELUDE,
    BR_RECORD_PULLING,
    BR_RECORD_TIMEOUTS,
    BR_RECORD_SEALED_END,
    BR_RECORD_BIRTH,
    BR_RECORD_PUT_AWAITED,
};

/* FNV-1a, which can be continued. A file begins with BR_RECORD_CHECKSUM_BASIS. */
#define BR_RECORD_CHECKSUM_BASIS UINT64_C(0xcbf29ce484222325)

static inline uint64_t br_record_checksum(uint64_t checksum, const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++)
        checksum = (checksum ^ bytes[i]) * UINT64_C(0x100000001b3);
    return checksum;
}

#endif
