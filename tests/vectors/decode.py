#!/usr/bin/env python3
"""Independent decoder / re-encoder for the memberlist wire protocol vectors.

Pure standard library (Python 3.11).  Written from the specification text in
docs/spec/wire/memberlist.md, not from any Go source.

  decode.py --check DIR            verify every *.json vector below DIR (exit 1 on failure)
  decode.py --formulas FILE        verify memberlist-formulas.json
  decode.py --selftest             known-answer tests for AES, GCM, LZW, CRC, msgpack
  decode.py --udp HEX [--key HEX]... [--label L] [--verify-off]
  decode.py --tcp HEX [--key HEX]... [--label L]

What --check does for one vector:
  1. decodes "hex" through label / AES-GCM / CRC / LZW / compound / msgpack and
     compares the result, field by field, with "decoded";
  2. if "reencode" names an encoder style ("go-msgpack-0.5" or "go-msgpack-2.1"),
     builds the bytes again from "decoded" alone and compares them with "hex"
     bit for bit (this proves key order, integer widths, nil handling, the LZW
     code stream, CRC, AES-GCM and all framing).
"""
import argparse
import json
import os
import struct
import sys
import zlib

# --------------------------------------------------------------------------
# limits (newest upstream)
MAX_DECOMP = 40 * 1024 * 1024
MAX_PUSH = 20 * 1024 * 1024
MAX_NODES = 1024 * 1024
MAX_USER = 20 * 1024 * 1024
MAX_DEPTH = 64          # own nesting limit for skipping unknown msgpack values
MAX_LAYERS = 4          # own limit for compress/compound recursion

NAMES = {0: "ping", 1: "indirectPing", 2: "ackResp", 3: "suspect", 4: "alive",
         5: "dead", 6: "pushPull", 7: "compound", 8: "user", 9: "compress",
         10: "encrypt", 11: "nackResp", 12: "hasCrc", 13: "err", 244: "hasLabel"}

T, B, U, I, F = "text", "bytes", "uint", "int", "bool"
SCHEMA = {
    "ping": {"SeqNo": U, "Node": T, "SourceAddr": B, "SourcePort": U, "SourceNode": T},
    "indirectPing": {"SeqNo": U, "Target": B, "Port": U, "Node": T, "Nack": F,
                     "SourceAddr": B, "SourcePort": U, "SourceNode": T},
    "ackResp": {"SeqNo": U, "Payload": B},
    "nackResp": {"SeqNo": U},
    "err": {"Error": T},
    "suspect": {"Incarnation": U, "Node": T, "From": T},
    "dead": {"Incarnation": U, "Node": T, "From": T},
    "alive": {"Incarnation": U, "Node": T, "Addr": B, "Port": U, "Meta": B, "Vsn": B},
    "compress": {"Algo": U, "Buf": B},
    "pushPullHeader": {"Nodes": I, "UserStateLen": I, "Join": F},
    "pushNodeState": {"Name": T, "Addr": B, "Port": U, "Meta": B,
                      "Incarnation": U, "State": I, "Vsn": B},
    "userMsgHeader": {"UserMsgLen": I},
}
UINT_MAX = {"SeqNo": 0xffffffff, "Incarnation": 0xffffffff, "Port": 0xffff,
            "SourcePort": 0xffff, "Algo": 0xff}


class Bad(Exception):
    pass


# --------------------------------------------------------------------------
# msgpack
class Reader:
    def __init__(self, b, pos=0):
        self.b, self.p = b, pos

    def take(self, n):
        if n < 0 or self.p + n > len(self.b):
            raise Bad("msgpack: truncated")
        r = self.b[self.p:self.p + n]
        self.p += n
        return r

    def u(self, n):
        return int.from_bytes(self.take(n), "big")


def mp_decode(r, depth=0):
    """-> (kind, value, marker). kind: nil bool int raw array map float ext"""
    if depth > MAX_DEPTH:
        raise Bad("msgpack: too deep")
    m = r.u(1)
    if m <= 0x7f:
        return "int", m, m
    if m >= 0xe0:
        return "int", m - 256, m
    if 0xa0 <= m <= 0xbf:
        return "raw", r.take(m & 31), m
    if 0x80 <= m <= 0x8f:
        return mp_map(r, m & 15, m, depth)
    if 0x90 <= m <= 0x9f:
        return mp_arr(r, m & 15, m, depth)
    if m == 0xc0:
        return "nil", None, m
    if m in (0xc2, 0xc3):
        return "bool", m == 0xc3, m
    if 0xcc <= m <= 0xcf:
        return "int", r.u(1 << (m - 0xcc)), m
    if 0xd0 <= m <= 0xd3:
        n = 1 << (m - 0xd0)
        return "int", int.from_bytes(r.take(n), "big", signed=True), m
    if m in (0xc4, 0xc5, 0xc6):
        return "bin", r.take(r.u(1 << (m - 0xc4))), m
    if m in (0xd9, 0xda, 0xdb):
        return "raw", r.take(r.u(1 << (m - 0xd9))), m
    if m == 0xca:
        return "float", struct.unpack(">f", r.take(4))[0], m
    if m == 0xcb:
        return "float", struct.unpack(">d", r.take(8))[0], m
    if m == 0xdc:
        return mp_arr(r, r.u(2), m, depth)
    if m == 0xdd:
        return mp_arr(r, r.u(4), m, depth)
    if m == 0xde:
        return mp_map(r, r.u(2), m, depth)
    if m == 0xdf:
        return mp_map(r, r.u(4), m, depth)
    if 0xd4 <= m <= 0xd8:
        t = r.u(1)
        return "ext", (t, r.take(1 << (m - 0xd4))), m
    if 0xc7 <= m <= 0xc9:
        n = r.u(1 << (m - 0xc7))
        t = r.u(1)
        return "ext", (t, r.take(n)), m
    raise Bad("msgpack: bad marker %02x" % m)


def mp_arr(r, n, m, depth):
    return "array", [mp_decode(r, depth + 1) for _ in range(n)], m


def mp_map(r, n, m, depth):
    out = []
    for _ in range(n):
        k = mp_decode(r, depth + 1)
        out.append((k, mp_decode(r, depth + 1)))
    return "map", out, m


ZERO = {T: "", B: None, U: 0, I: 0, F: False}


def mp_struct(r, schema):
    """decode one map into a dict following a schema; returns (body, wire)."""
    kind, v, m = mp_decode(r)
    if kind == "nil":
        return {k: ZERO[t] for k, t in schema.items()}, ["c0"]
    if kind != "map":
        raise Bad("msgpack: struct is not a map")
    body, wire = {}, ["%02x" % m]
    for (kk, kv, km), (vk, vv, vm) in v:
        if kk != "raw":
            raise Bad("msgpack: key is not a string")
        key = kv.decode("utf-8", "replace")
        wire.append([key, "%02x" % vm])
        if key not in schema:
            continue                                # unknown keys are skipped
        t = schema[key]
        if vk == "nil":
            body[key] = ZERO[t]
            if t == B:
                body[key] = None
        elif t == T:
            if vk != "raw":
                raise Bad("msgpack: %s is not a string" % key)
            body[key] = vv.decode("utf-8", "replace")
        elif t == B:
            if vk not in ("raw", "bin"):
                raise Bad("msgpack: %s is not raw" % key)
            body[key] = vv.hex()
        elif t == F:
            if vk == "bool":
                body[key] = vv
            elif vk == "int" and vv in (0, 1):
                body[key] = bool(vv)
            else:
                raise Bad("msgpack: %s is not a bool" % key)
        else:
            if vk != "int":
                raise Bad("msgpack: %s is not an int" % key)
            if t == U and not 0 <= vv <= UINT_MAX[key]:
                raise Bad("msgpack: %s out of range" % key)
            body[key] = vv
    return body, wire


# style "go-msgpack-0.5": every non negative integer uses the unsigned markers
# style "go-msgpack-2.1": Go int fields (schema type "int") use the signed markers
def enc_uint(n):
    if n <= 0x7f:
        return bytes([n])
    if n <= 0xff:
        return b"\xcc" + n.to_bytes(1, "big")
    if n <= 0xffff:
        return b"\xcd" + n.to_bytes(2, "big")
    if n <= 0xffffffff:
        return b"\xce" + n.to_bytes(4, "big")
    return b"\xcf" + n.to_bytes(8, "big")


def enc_int(n, style):
    if n >= 0 and style == "go-msgpack-0.5":
        return enc_uint(n)
    if -32 <= n <= 127:
        return (n & 0xff).to_bytes(1, "big")
    for mark, size in ((0xd0, 1), (0xd1, 2), (0xd2, 4), (0xd3, 8)):
        if -(1 << (8 * size - 1)) <= n < (1 << (8 * size - 1)):
            if size == 1 and n > 0:
                continue
            return bytes([mark]) + (n & ((1 << (8 * size)) - 1)).to_bytes(size, "big")
    raise Bad("int too large")


def enc_raw(b):
    n = len(b)
    if n < 32:
        return bytes([0xa0 | n]) + b
    if n < 65536:
        return b"\xda" + n.to_bytes(2, "big") + b
    return b"\xdb" + n.to_bytes(4, "big") + b


def enc_struct(body, schema, style):
    keys = sorted(body)
    out = bytearray([0x80 | len(keys)])
    for k in keys:
        out += enc_raw(k.encode())
        v, t = body[k], schema[k]
        if t == T:
            out += enc_raw(v.encode())
        elif t == B:
            out += b"\xc0" if v is None else enc_raw(bytes.fromhex(v))
        elif t == F:
            out += b"\xc3" if v else b"\xc2"
        elif t == U:
            out += enc_uint(v)
        else:
            out += enc_int(v, style)
    return bytes(out)


# --------------------------------------------------------------------------
# LZW: GIF flavour, LSB-first packing, 8 bit literals, max 12 bit codes
def lzw_decode(data, limit=MAX_DECOMP):
    """-> (plain, bytes consumed)."""
    CLEAR, EOF = 256, 257
    width, hi, last = 9, 257, None
    overflow = 512
    prefix, suffix = [0] * 4097, [0] * 4097
    out = bytearray()
    bits = nb = pos = 0
    while True:
        while nb < width:
            if pos >= len(data):
                raise Bad("lzw: unexpected end")
            bits |= data[pos] << nb
            pos += 1
            nb += 8
        code = bits & ((1 << width) - 1)
        bits >>= width
        nb -= width
        if code < CLEAR:
            out.append(code)
            if last is not None:
                suffix[hi], prefix[hi] = code, last
        elif code == CLEAR:
            width, hi, overflow, last = 9, 257, 512, None
            continue
        elif code == EOF:
            return bytes(out), pos
        elif code <= hi:
            c, tmp = code, bytearray()
            if code == hi and last is not None:
                c = last
                while c >= CLEAR:
                    c = prefix[c]
                tmp.append(c)
                c = last
            while c >= CLEAR:
                tmp.append(suffix[c])
                c = prefix[c]
            tmp.append(c)
            tmp.reverse()
            out += tmp
            if last is not None:
                suffix[hi], prefix[hi] = c, last
        else:
            raise Bad("lzw: invalid code")
        last, hi = code, hi + 1
        if hi >= overflow:
            if width == 12:
                last = None
                hi -= 1
            else:
                width += 1
                overflow <<= 1
        if len(out) > limit:
            raise Bad("decompressed message is larger than limit")


def lzw_encode(data):
    CLEAR, EOF, MAXC = 256, 257, 4095
    st = {"bits": 0, "nb": 0}
    out = bytearray()

    def put(c, w):
        st["bits"] |= c << st["nb"]
        st["nb"] += w
        while st["nb"] >= 8:
            out.append(st["bits"] & 0xff)
            st["bits"] >>= 8
            st["nb"] -= 8

    width, hi, overflow, table = 9, 257, 512, {}
    put(CLEAR, width)

    def inc():
        nonlocal width, hi, overflow, table
        hi += 1
        if hi == overflow:
            width += 1
            overflow <<= 1
        if hi == MAXC:
            put(CLEAR, width)
            width, hi, overflow, table = 9, 257, 512, {}
            return False
        return True

    if data:
        code = data[0]
        for x in data[1:]:
            k = (code, x)
            if k in table:
                code = table[k]
                continue
            put(code, width)
            code = x
            if inc():
                table[k] = hi
        put(code, width)
        inc()
    put(EOF, width)
    if st["nb"]:
        out.append(st["bits"] & 0xff)
    return bytes(out)


# --------------------------------------------------------------------------
# AES + GCM
def _mk_sbox():
    p = q = 1
    s = [0] * 256
    while True:
        p = p ^ ((p << 1) & 0xff) ^ (0x1b if p & 0x80 else 0)
        q ^= q << 1
        q ^= q << 2
        q ^= q << 4
        q &= 0xff
        if q & 0x80:
            q ^= 0x09
        x = q ^ (((q << 1) | (q >> 7)) & 0xff) ^ (((q << 2) | (q >> 6)) & 0xff) \
            ^ (((q << 3) | (q >> 5)) & 0xff) ^ (((q << 4) | (q >> 4)) & 0xff)
        s[p] = x ^ 0x63
        if p == 1:
            break
    s[0] = 0x63
    return s


SBOX = _mk_sbox()


def aes_expand(key):
    nk = len(key) // 4
    if len(key) not in (16, 24, 32):
        raise Bad("bad key size")
    nr = nk + 6
    w = [list(key[4 * i:4 * i + 4]) for i in range(nk)]
    rc = 1
    for i in range(nk, 4 * (nr + 1)):
        t = list(w[i - 1])
        if i % nk == 0:
            t = [SBOX[t[1]] ^ rc, SBOX[t[2]], SBOX[t[3]], SBOX[t[0]]]
            rc = ((rc << 1) ^ (0x11b if rc & 0x80 else 0)) & 0xff
        elif nk > 6 and i % nk == 4:
            t = [SBOX[x] for x in t]
        w.append([a ^ b for a, b in zip(w[i - nk], t)])
    return [sum(w[4 * r:4 * r + 4], []) for r in range(nr + 1)]


def aes_block(rk, blk):
    s = [a ^ b for a, b in zip(blk, rk[0])]
    for r in range(1, len(rk)):
        s = [SBOX[s[(i + 4 * (i % 4)) % 16]] for i in range(16)]
        if r != len(rk) - 1:
            o = []
            for c in range(0, 16, 4):
                a = s[c:c + 4]
                x = a[0] ^ a[1] ^ a[2] ^ a[3]
                for i in range(4):
                    v = a[i] ^ a[(i + 1) % 4]
                    v = ((v << 1) ^ (0x1b if v & 0x80 else 0)) & 0xff
                    o.append(a[i] ^ x ^ v)
            s = o
        s = [a ^ b for a, b in zip(s, rk[r])]
    return bytes(s)


def _gmul(x, y):
    z = 0
    for i in range(127, -1, -1):
        if (y >> i) & 1:
            z ^= x
        x = (x >> 1) ^ (0xe1 << 120 if x & 1 else 0)
    return z


def _ghash(h, aad, ct):
    y = 0
    for part in (aad, ct):
        for i in range(0, len(part), 16):
            y = _gmul(y ^ int.from_bytes(part[i:i + 16].ljust(16, b"\0"), "big"), h)
    y ^= (len(aad) * 8 << 64) | (len(ct) * 8)
    return _gmul(y, h)


def gcm(key, nonce, data, aad, decrypt):
    """96 bit nonce, 128 bit tag appended."""
    rk = aes_expand(key)
    h = int.from_bytes(aes_block(rk, bytes(16)), "big")
    tag_in = None
    if decrypt:
        if len(data) < 16:
            return None
        data, tag_in = data[:-16], data[-16:]
    out = bytearray()
    for i in range(0, len(data), 16):
        ks = aes_block(rk, nonce + (2 + i // 16).to_bytes(4, "big"))
        out += bytes(a ^ b for a, b in zip(data[i:i + 16], ks))
    ct = data if decrypt else bytes(out)
    tag = _ghash(h, aad, ct) ^ int.from_bytes(aes_block(rk, nonce + b"\0\0\0\1"), "big")
    tag = tag.to_bytes(16, "big")
    if decrypt:
        return bytes(out) if tag == tag_in else None
    return bytes(out) + tag


def open_payload(keys, msg, aad, layers):
    if not msg:
        raise Bad("cannot decrypt empty payload")
    vsn = msg[0]
    if vsn > 1:
        raise Bad("unsupported encryption version %d" % vsn)
    if len(msg) < (45 if vsn == 0 else 29):
        raise Bad("payload is too small to decrypt")
    nonce, ct = msg[1:13], msg[13:]
    for i, k in enumerate(keys):
        pt = gcm(bytes.fromhex(k), nonce, ct, aad, True)
        if pt is None:
            continue
        lay = {"layer": "encrypt", "version": vsn, "key_index": i,
               "nonce": nonce.hex(), "aad": aad.hex()}
        if vsn == 0:
            n = pt[-1]
            if not 1 <= n <= 16 or n > len(pt) or pt[-n:] != bytes([n]) * n:
                raise Bad("bad padding")
            lay["padding"] = n
            pt = pt[:-n]
        layers.append(lay)
        return pt
    raise Bad("no installed keys could decrypt the message")


def seal_payload(key, pt, lay):
    if lay["version"] == 0:
        n = 16 - len(pt) % 16
        pt += bytes([n]) * n
    nonce, aad = bytes.fromhex(lay["nonce"]), bytes.fromhex(lay["aad"])
    return bytes([lay["version"]]) + nonce + gcm(bytes.fromhex(key), nonce, pt, aad, False)


# --------------------------------------------------------------------------
# pipeline
def command(buf, depth=0):
    """one message (type byte + body) as found on the packet path."""
    if depth > MAX_LAYERS:
        raise Bad("too many nested layers")
    if not buf:
        return {"error": "missing message type byte"}
    t, body = buf[0], buf[1:]
    name = NAMES.get(t, "unknown")
    o = {"type": t, "name": name}
    try:
        if name == "compound":
            if not body:
                raise Bad("missing compound length byte")
            n = body[0]
            if len(body) < 1 + 2 * n:
                raise Bad("truncated len slice")
            lens = [int.from_bytes(body[1 + 2 * i:3 + 2 * i], "big") for i in range(n)]
            pos, parts = 1 + 2 * n, []
            for ln in lens:
                if pos + ln > len(body):
                    break
                parts.append(command(body[pos:pos + ln], depth + 1))
                pos += ln
            o.update(count=n, truncated=n - len(parts), parts=parts)
            if pos != len(body) and len(parts) == n:
                o["trailing"] = body[pos:].hex()
        elif name == "compress":
            r = Reader(body)
            b, wire = mp_struct(r, SCHEMA["compress"])
            if b.get("Algo", 0) != 0:
                raise Bad("cannot decompress unknown algorithm %d" % b["Algo"])
            raw = bytes.fromhex(b.get("Buf") or "")
            plain, used = lzw_decode(raw)
            o.update(algo=0, lzw_len=len(raw), plain_len=len(plain), wire=wire)
            if used != len(raw):
                o["lzw_trailing"] = raw[used:].hex()
            o["inner"] = command(plain, depth + 1)
        elif name == "user":
            o["payload"] = body.hex()
        elif name in ("ping", "indirectPing", "ackResp", "nackResp", "suspect", "alive", "dead"):
            r = Reader(body)
            o["body"], o["wire"] = mp_struct(r, SCHEMA[name])
            if r.p != len(body):
                o["trailing"] = body[r.p:].hex()
        else:
            raise Bad("msg type (%d) not supported" % t)
    except Bad as e:
        o["error"] = str(e)
    return o


def decode_udp(buf, keys, label, verify_in=True):
    layers = []
    try:
        lab = ""
        if buf and buf[0] == 244:
            if len(buf) < 2:
                raise Bad("cannot decode label; packet has been truncated")
            n = buf[1]
            if n < 1:
                raise Bad("label header cannot be empty when present")
            if len(buf) < 2 + n:
                raise Bad("cannot decode label; packet has been truncated")
            lab = buf[2:2 + n].decode("utf-8", "replace")
            buf = buf[2 + n:]
            layers.append({"layer": "label", "label": lab})
        if lab != label:
            raise Bad("discarding packet with unacceptable label")
        if keys:
            try:
                buf = open_payload(keys, buf, label.encode(), layers)
            except Bad:
                if verify_in:
                    raise
                layers.append({"layer": "plaintext-accepted"})
        if len(buf) >= 5 and buf[0] == 12:
            want = int.from_bytes(buf[1:5], "big")
            got = zlib.crc32(buf[5:])
            layers.append({"layer": "crc", "crc": "%08x" % want})
            if want != got:
                raise Bad("invalid checksum")
            buf = buf[5:]
    except Bad as e:
        return {"layers": layers, "error": str(e)}
    return {"layers": layers, "message": command(buf)}


def decode_tcp(buf, keys, label):
    """buf: every byte one side sent on one connection."""
    layers = []
    try:
        if buf and buf[0] == 244:
            n = buf[1] if len(buf) > 1 else 0
            if n < 1 or len(buf) < 2 + n:
                raise Bad("bad label header")
            lab = buf[2:2 + n].decode("utf-8", "replace")
            layers.append({"layer": "label", "label": lab})
            buf = buf[2 + n:]
            if lab != label:
                raise Bad("discarding stream with unacceptable label")
        if not buf:
            raise Bad("eof")
        if buf[0] == 10:
            if not keys:
                raise Bad("remote state is encrypted and encryption is not configured")
            if len(buf) < 5:
                raise Bad("truncated")
            n = int.from_bytes(buf[1:5], "big")
            layers.append({"layer": "frame", "length": n})
            if n > MAX_PUSH:
                raise Bad("remote node state is larger than limit (%d)" % n)
            if len(buf) < 5 + n:
                raise Bad("truncated")
            pt = open_payload(keys, buf[5:5 + n], buf[:5] + label.encode(), layers)
            if len(buf) > 5 + n:
                layers.append({"layer": "after-frame", "hex": buf[5 + n:].hex()})
            buf = pt
            if not buf:
                raise Bad("empty plaintext")
        elif keys:
            raise Bad("encryption is configured but remote state is not encrypted")
        if buf[0] == 9:
            r = Reader(buf, 1)
            b, wire = mp_struct(r, SCHEMA["compress"])
            if b.get("Algo", 0) != 0:
                raise Bad("cannot decompress unknown algorithm")
            raw = bytes.fromhex(b.get("Buf") or "")
            plain, used = lzw_decode(raw)
            layers.append({"layer": "compress", "algo": 0, "lzw_len": len(raw),
                           "plain_len": len(plain), "wire": wire})
            if not plain:
                raise Bad("decompressed message is empty")
            buf = plain
        t = buf[0]
        name = NAMES.get(t, "unknown")
        r = Reader(buf, 1)
        o = {"type": t, "name": name}
        if name == "pushPull":
            h, wire = mp_struct(r, SCHEMA["pushPullHeader"])
            o["header"], o["wire"] = h, wire
            if not 0 <= h["Nodes"] <= MAX_NODES:
                raise Bad("number of nodes in header (%d) exceeds limit" % h["Nodes"])
            o["nodes"], o["node_wire"] = [], []
            for _ in range(h["Nodes"]):
                nb, w = mp_struct(r, SCHEMA["pushNodeState"])
                o["nodes"].append(nb)
                o["node_wire"].append(w)
            if not 0 <= h["UserStateLen"] <= MAX_PUSH:
                raise Bad("user state length (%d) exceeds limit" % h["UserStateLen"])
            o["user_state"] = r.take(h["UserStateLen"]).hex()
        elif name == "user":
            h, wire = mp_struct(r, SCHEMA["userMsgHeader"])
            o["header"], o["wire"] = h, wire
            if not 0 <= h["UserMsgLen"] <= MAX_USER:
                raise Bad("user message length (%d) exceeds limit" % h["UserMsgLen"])
            o["payload"] = r.take(h["UserMsgLen"]).hex()
        elif name in ("ping", "ackResp", "err"):
            o["body"], o["wire"] = mp_struct(r, SCHEMA[name])
        else:
            raise Bad("invalid msgType (%d)" % t)
        if r.p != len(buf):
            o["trailing"] = buf[r.p:].hex()
    except Bad as e:
        return {"layers": layers, "error": str(e)}
    return {"layers": layers, "message": o}


# --------------------------------------------------------------------------
# re-encoding from the decoded form only
def enc_command(o, style):
    n, t = o["name"], bytes([o["type"]])
    if n == "compound":
        parts = [enc_command(p, style) for p in o["parts"]]
        return t + bytes([len(parts)]) + b"".join(len(p).to_bytes(2, "big") for p in parts) + b"".join(parts)
    if n == "compress":
        raw = lzw_encode(enc_command(o["inner"], style))
        return t + enc_struct({"Algo": 0, "Buf": raw.hex()}, SCHEMA["compress"], style)
    if n == "user":
        return t + bytes.fromhex(o["payload"])
    return t + enc_struct(o["body"], SCHEMA[n], style) + bytes.fromhex(o.get("trailing", ""))


def enc_udp(d, keys, style):
    buf = enc_command(d["message"], style)
    for lay in reversed(d["layers"]):
        if lay["layer"] == "crc":
            buf = b"\x0c" + zlib.crc32(buf).to_bytes(4, "big") + buf
        elif lay["layer"] == "encrypt":
            buf = seal_payload(keys[lay["key_index"]], buf, lay)
        elif lay["layer"] == "label":
            lab = lay["label"].encode()
            buf = bytes([244, len(lab)]) + lab + buf
    return buf


def enc_tcp(d, keys, style):
    o = d["message"]
    n, buf = o["name"], bytes([o["type"]])
    if n == "pushPull":
        buf += enc_struct(o["header"], SCHEMA["pushPullHeader"], style)
        for x in o["nodes"]:
            buf += enc_struct(x, SCHEMA["pushNodeState"], style)
        buf += bytes.fromhex(o["user_state"])
    elif n == "user":
        buf += enc_struct(o["header"], SCHEMA["userMsgHeader"], style) + bytes.fromhex(o["payload"])
    else:
        buf += enc_struct(o["body"], SCHEMA[n], style)
    for lay in reversed(d["layers"]):
        if lay["layer"] == "compress":
            buf = b"\x09" + enc_struct({"Algo": 0, "Buf": lzw_encode(buf).hex()}, SCHEMA["compress"], style)
        elif lay["layer"] == "encrypt":
            buf = seal_payload(keys[lay["key_index"]], buf, lay)
            buf = b"\x0a" + len(buf).to_bytes(4, "big") + buf
        elif lay["layer"] == "label":
            lab = lay["label"].encode()
            buf = bytes([244, len(lab)]) + lab + buf
    return buf


# --------------------------------------------------------------------------
def decode_vector(v):
    raw = bytes.fromhex(v["hex"])
    if v["transport"] == "udp":
        return decode_udp(raw, v["keys"], v["label"], v.get("verify_incoming", True))
    return decode_tcp(raw, v["keys"], v["label"])


REQUIRED = ("name", "direction", "transport", "keys", "label", "hex", "decoded", "notes")


def check_dir(d):
    bad = n = re_n = 0
    names = sorted(os.path.relpath(os.path.join(r, x), d)
                   for r, _, fs in os.walk(d) for x in fs if x.endswith(".json"))
    for fn in names:
        n += 1
        with open(os.path.join(d, fn)) as f:
            v = json.load(f)
        errs = ["missing " + k for k in REQUIRED if k not in v]
        if not errs:
            got = decode_vector(v)
            if got != v["decoded"]:
                errs.append("decoded form differs:\n   got  %s\n   want %s"
                            % (json.dumps(got), json.dumps(v["decoded"])))
            style = v.get("reencode")
            if style:
                re_n += 1
                enc = enc_udp if v["transport"] == "udp" else enc_tcp
                b = enc(v["decoded"], v["keys"], style)
                if b.hex() != v["hex"]:
                    errs.append("re-encoded bytes differ:\n   got  %s\n   want %s" % (b.hex(), v["hex"]))
        for e in errs:
            bad += 1
            print("FAIL %s: %s" % (fn, e))
    print("%d vectors, %d also rebuilt bit for bit, %d problems" % (n, re_n, bad))
    return bad == 0 and n > 0


def selftest():
    x = bytes.fromhex
    # FIPS-197 appendix C
    pt = x("00112233445566778899aabbccddeeff")
    for kl, want in ((16, "69c4e0d86a7b0430d8cdb78070b4c55a"),
                     (24, "dda97ca4864cdfe06eaf70a0ec0d7191"),
                     (32, "8ea2b7ca516745bfeafc49904b496089")):
        assert aes_block(aes_expand(bytes(range(kl))), pt).hex() == want
    # GCM specification test case 4
    k, iv = x("feffe9928665731c6d6a8f9467308308"), x("cafebabefacedbaddecaf888")
    p = x("d9313225f88406e5a55909c5aff5269a86a7a9531534f7da2e4c303d8a318a721c3c0c95956809532fcf0e2449a6b525b16aedf5aa0de657ba637b39")
    a = x("feedfacedeadbeeffeedfacedeadbeefabaddad2")
    c = gcm(k, iv, p, a, False)
    assert c[-16:].hex() == "5bc94fbc3221a5db94fae95ae7121a47", c[-16:].hex()
    assert gcm(k, iv, c, a, True) == p and gcm(k, iv, c, a + b"x", True) is None
    assert zlib.crc32(b"123456789") == 0xcbf43926
    import random
    rnd = random.Random(7)
    for n in (0, 1, 2, 3, 255, 256, 257, 3000, 9000, 70000):
        for s in (bytes(rnd.randrange(256) for _ in range(n)), b"a" * n,
                  bytes(rnd.randrange(3) for _ in range(n))):
            e = lzw_encode(s)
            assert lzw_decode(e) == (s, len(e)), n
    assert lzw_encode(b"").hex() == "000302"
    try:
        lzw_decode(lzw_encode(b"a" * 70000), 60000)
        assert False
    except Bad:
        pass
    assert enc_int(200, "go-msgpack-0.5").hex() == "ccc8"
    assert enc_int(200, "go-msgpack-2.1").hex() == "d100c8"
    assert enc_int(40000, "go-msgpack-2.1").hex() == "d200009c40"
    assert enc_raw(b"x" * 40)[:3].hex() == "da0028"
    print("selftest ok")


def check_formulas(fn):
    """rows printed by the real implementation against the formulas of the specification."""
    import math
    with open(fn) as f:
        d = json.load(f)
    bad = n = 0
    sec = 1000000000

    def want(key, row):
        if key.startswith("retransmit_limit"):
            return row[0] * math.ceil(math.log10(row[1] + 1))
        if key.startswith("suspicion_timeout"):
            scale = max(1.0, math.log10(max(1.0, row[1])))
            return row[0] * int(scale * 1000) * (row[2] * 1000000) // 1000
        if key.startswith("push_pull_scale"):
            if row[1] <= 32:
                return row[0]
            return int(math.ceil(math.log2(row[1]) - 5.0) + 1) * row[0]
        k_n, k, el, mn, mx = row[:5]
        frac = math.log(k_n + 1.0) / math.log(k + 1.0)
        raw = mx / 1000 - frac * (mx / 1000 - mn / 1000)
        t = max(math.floor(1000.0 * raw), mn)
        return (t - el) * (sec // 1000)

    for key, rows in d.items():
        if key.startswith("queue_trace"):
            continue
        for row in rows:
            n += 1
            if want(key, row) != row[-1]:
                bad += 1
                print("FAIL", key, row, want(key, row))
    # transmit limited queue
    key = [k for k in d if k.startswith("queue_trace")][0]
    items, idg = [], 0           # each: [transmits, length, id, name]
    for op in d[key]:
        n += 1
        if op[0] == "queue":
            items = [i for i in items if i[3] != op[1]]
            if not items:
                idg = 0
            idg += 1
            items.append([0, op[2], idg, op[1]])
            continue
        over, limit, exp, left = op[1:]
        used, out, later = 0, [], []
        tiers = sorted({i[0] for i in items})
        t, top = (tiers[0], tiers[-1]) if tiers else (0, -1)
        while t <= top:
            free = limit - used - over
            if free <= 0:
                break
            fit = sorted((i for i in items if i[0] == t and i[1] <= free),
                         key=lambda i: (-i[1], -i[2]))
            if not fit:
                t += 1
                continue
            i = fit[0]
            items.remove(i)
            used += over + i[1]
            out.append("%s%d" % (i[3], i[1]))
            if i[0] + 1 < 2:
                i[0] += 1
                later.append(i)
        items += later
        if (out or None) != exp or len(items) != left:
            bad += 1
            print("FAIL queue", op, out, len(items))
    print("%d formula rows, %d problems" % (n, bad))
    return bad == 0


def main():
    ap = argparse.ArgumentParser()
    ap.add_argument("--check")
    ap.add_argument("--formulas")
    ap.add_argument("--selftest", action="store_true")
    ap.add_argument("--udp")
    ap.add_argument("--tcp")
    ap.add_argument("--key", action="append", default=[])
    ap.add_argument("--label", default="")
    ap.add_argument("--verify-off", action="store_true")
    a = ap.parse_args()
    if a.selftest:
        selftest()
    if a.udp:
        print(json.dumps(decode_udp(bytes.fromhex(a.udp), a.key, a.label, not a.verify_off), indent=1))
    if a.tcp:
        print(json.dumps(decode_tcp(bytes.fromhex(a.tcp), a.key, a.label), indent=1))
    ok = True
    if a.formulas:
        ok = check_formulas(a.formulas) and ok
    if a.check:
        ok = check_dir(a.check) and ok
    sys.exit(0 if ok else 1)


if __name__ == "__main__":
    main()
