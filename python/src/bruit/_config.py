"""Fills a struct bruit_config."""
import base64
import difflib
from collections.abc import Mapping
from typing import Any, Literal

import msgpack

from ._convert import Data, to_bytes, to_count, to_nanoseconds
from ._errors import Invalid
from ._ffi import ffi, lib

Profile = Literal["lan", "wan", "local"]
Watching = bool | Literal["on", "fast", "off"]
Settings = Mapping[str, float | str]

PROFILES = {"lan": lib.bruit_config_lan, "wan": lib.bruit_config_wan, "local": lib.bruit_config_local}
DETECTORS = {"swim": lib.BRUIT_DETECTOR_SWIM, "heartbeat": lib.BRUIT_DETECTOR_HEARTBEAT}
WATCHES = {"off": lib.BRUIT_WATCH_OFF, "on": lib.BRUIT_WATCH_ON, "fast": lib.BRUIT_WATCH_FAST}
# The fields that are settings, by their C type. All 64-bit ones are durations.
FIELDS = {name: field.type for name, field in ffi.typeof("struct bruit_config").fields
          if field.type.kind in ("primitive", "enum") and name != "key_count"}
# The limits of the modules, which `config` takes beside those fields.
DURATIONS = ("topic_keep", "cut_off_timeout", "reconnect_timeout", "owner_grace")
LIMITS = ("kv_ack", "kv_memory", "topic_memory", "topic_feeds", "user_event_size_limit", "query_size_limit",
          "query_response_size_limit", *DURATIONS)


def choose(what: str, word: object, choices: Mapping[str, Any]) -> Any:
    if isinstance(word, str) and word in choices:
        return choices[word]
    nearest = difflib.get_close_matches(str(word), choices, 1)
    hint = f"did you mean {nearest[0]!r}?" if nearest else f"use one of {', '.join(sorted(choices))}"
    raise Invalid(f"there is no {what} {word!r}: {hint}")


def configure(config: Any, profile: Profile, settings: Mapping[str, Any], options: Any = None) -> None:
    """The limits go to `options`, a struct bruit_thread_options. Without one they are unknown settings."""
    choose("profile", profile, PROFILES)(config)
    for name, value in settings.items():
        kind = choose("setting", name, FIELDS if options is None else FIELDS | dict.fromkeys(LIMITS))
        if name in DURATIONS:
            setattr(options, name, max(1, to_nanoseconds(name, value)))  # 0 would take the default
        elif name in LIMITS:
            setattr(options, name, to_count(name, value, int(name != "kv_ack"), 2**63))
        elif name == "detector":
            config.detector = choose("detector", value, DETECTORS)
        elif name == "watch":
            config.watch = choose("way to watch", ("off", "on")[value] if isinstance(value, bool) else value, WATCHES)
        elif kind.cname == "uint64_t":
            setattr(config, name, to_nanoseconds(name, value))
        else:
            setattr(config, name, to_count(name, value, 0, int(ffi.cast(kind, -1))))


def encode_tags(tags: Mapping[str, str]) -> bytes:
    """Serf's metadata: the byte ff and a map."""
    for key, value in tags.items():
        if not isinstance(key, str) or not isinstance(value, str):
            raise TypeError(f"tags are texts: write {str(key)!r}: {str(value)!r}")
    pairs = {to_bytes(key): to_bytes(value) for key, value in tags.items()}
    meta: bytes = b"\xff" + msgpack.packb(pairs, use_bin_type=False)
    if len(meta) > lib.BRUIT_META_MAX:
        raise Invalid(f"the tags take {len(meta)} bytes, and the limit is {lib.BRUIT_META_MAX}: shorten them")
    return meta


def check_meta(meta: Data) -> bytes:
    raw = to_bytes(meta)
    if len(raw) > lib.BRUIT_META_MAX:
        raise Invalid(f"the metadata has {len(raw)} bytes, and the limit is {lib.BRUIT_META_MAX}: shorten it")
    return raw


def decode_key(key: str | bytes) -> bytes:
    try:
        raw = base64.b64decode(key.strip(), validate=True) if isinstance(key, str) else to_bytes(key)
    except ValueError:
        raw = b""
    if len(raw) not in (16, 24, 32):
        raise Invalid("a key is 16, 24 or 32 bytes, or a str with their base64: `bruit keygen` prints one")
    return raw
