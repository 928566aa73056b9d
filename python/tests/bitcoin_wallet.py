"""Spends coins of one fixed key in regtest: pay-to-witness-script-hash, signed as BIP 143 says."""
import hashlib
import secrets
import struct
from dataclasses import dataclass

# secp256k1
FIELD = 2**256 - 2**32 - 977
ORDER = 0xFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFEBAAEDCE6AF48A03BBFD25E8CD0364141
BASE = (0x79BE667EF9DCBBAC55A06295CE870B07029BFCDB2DCE28D959F2815B16F81798,
        0x483ADA7726A3C4655DA4FBFC0E1108A8FD17B448A68554199C47D08FFB10D4B8)

SECRET = int.from_bytes(b"bruit", "big")
ADDRESS = "bcrt1qduh6rexepfl552l7xm2tah05xvrnk48vm04hhe70zz6j474j2nqsgee7qv"  # of LOCK, in bech32
REWARD = 50 * 10**8

Point = tuple[int, int]


def add(a: Point, b: Point) -> Point:
    slope = 3 * a[0] ** 2 * pow(2 * a[1], -1, FIELD) if a == b else (b[1] - a[1]) * pow(b[0] - a[0], -1, FIELD)
    x = (slope**2 - a[0] - b[0]) % FIELD
    return x, (slope * (a[0] - x) - a[1]) % FIELD


def times_base(factor: int) -> Point:
    point = BASE
    for bit in f"{factor:b}"[1:]:
        point = add(add(point, point), BASE) if bit == "1" else add(point, point)
    return point


def double_hash(data: bytes) -> bytes:
    return hashlib.sha256(hashlib.sha256(data).digest()).digest()


def counted(data: bytes) -> bytes:
    assert len(data) < 253
    return bytes([len(data)]) + data


def sign(digest: bytes) -> bytes:
    """ECDSA in DER, with the lower s."""
    nonce = 1 + secrets.randbelow(ORDER - 1)
    r = times_base(nonce)[0] % ORDER
    s = pow(nonce, -1, ORDER) * (int.from_bytes(digest, "big") + r * SECRET) % ORDER
    numbers = (b"\2" + counted(each.to_bytes(each.bit_length() // 8 + 1, "big")) for each in (r, min(s, ORDER - s)))
    return b"\x30" + counted(b"".join(numbers))


PUBLIC = times_base(SECRET)
SCRIPT = counted(bytes([2 + PUBLIC[1] % 2]) + PUBLIC[0].to_bytes(32, "big")) + b"\xac"
LOCK = b"\0" + counted(hashlib.sha256(SCRIPT).digest())


@dataclass(frozen=True)
class Coin:
    """The first output of a transaction. `txid` is in hexadecimal, as RPC shows it."""

    txid: str
    amount: int


def spend(coin: Coin, output_count: int = 1) -> tuple[bytes, Coin]:
    """A transaction, and the coin that it makes. Each further output adds 43 bytes."""
    amount = coin.amount - 1000 * (2 * output_count - 1)
    version, sequence, lock_time = struct.pack("<I", 2), b"\xff" * 4, bytes(4)
    outpoint = bytes.fromhex(coin.txid)[::-1] + bytes(4)
    outputs = b"".join(struct.pack("<Q", each) + counted(LOCK) for each in [amount, *[1000] * (output_count - 1)])
    signed = (version + double_hash(outpoint) + double_hash(sequence) + outpoint + counted(SCRIPT)
              + struct.pack("<Q", coin.amount) + sequence + double_hash(outputs) + lock_time + struct.pack("<I", 1))
    count = bytes([output_count]) if output_count < 253 else b"\xfd" + struct.pack("<H", output_count)
    body = b"\1" + outpoint + b"\0" + sequence + count + outputs
    witness = b"\2" + counted(sign(double_hash(signed)) + b"\1") + counted(SCRIPT)
    made = Coin(double_hash(version + body + lock_time)[::-1].hex(), amount)
    return version + b"\0\1" + body + witness + lock_time, made
