"""A member without a secret advertises no public address. Alone, it sends nothing."""
import pytest
from support import HOST, member

import bruit

PUBLIC = "203.0.113.1"


@pytest.fixture(autouse=True)
def closed(monkeypatch):
    monkeypatch.delenv("BRUIT_OPEN_TO", raising=False)


async def test_a_public_address_needs_a_key_or_an_opened_range(monkeypatch):
    with pytest.raises(bruit.Invalid, match=r"public address.*gossip key.*BRUIT_OPEN_TO"):
        await member("a", advertise=PUBLIC).start()
    for way in {"key": b"0123456789abcdef"}, {"open_to": "203.0.113.0/24"}, {"open_to": ["2001:db8::/32", PUBLIC]}:
        async with member("a", advertise=PUBLIC, **way) as a:
            assert a.members[0].host == PUBLIC
    monkeypatch.setenv("BRUIT_OPEN_TO", "0.0.0.0/0,::/0")
    async with member("a", advertise=PUBLIC) as a:
        assert a.members[0].host == PUBLIC


def test_a_blocking_member_names_a_wrong_range():
    with pytest.raises(bruit.Invalid, match="'everybody'"):
        bruit.BlockingMember("a", bind=HOST + ":0", open_to="everybody").start()
