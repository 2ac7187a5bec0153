import struct

import pytest

from dwcp_runtime.transport import owners
from dwcp_runtime.transport.extended_attributes import _acl_from_wire, _acl_to_wire


def kernel_acl(*entries):
    """Build an ACL in the kernel's format from (tag, permissions, ID) entries."""
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries)


NO_ID = 2**32 - 1
OWNER, MASK, OTHER = (1, 6, NO_ID), (16, 4, NO_ID), (32, 0, NO_ID)


@pytest.fixture
def names(monkeypatch):
    """Fake the user and group names on the sender, and the IDs that those names have on the receiver."""
    sender_names, local_ids = (
        {(1000, True): b"ada", (1000, False): b"staff"},
        {(b"ada", True): 3, (b"staff", False): 9},
    )
    monkeypatch.setattr(owners, "name_of", lambda number, is_user: sender_names.get((number, is_user), b""))
    monkeypatch.setattr(owners, "id_of", lambda number, name, is_user: local_ids.get((name, is_user), number))


def test_acl_entries_are_mapped_by_name_and_fall_back_to_the_id(names):
    sent = _acl_to_wire(kernel_acl(OWNER, (2, 4, 7), (2, 4, 1000), (8, 5, 1000), MASK, OTHER))
    assert _acl_from_wire(sent) == kernel_acl(OWNER, (2, 4, 3), (2, 4, 7), (8, 5, 9), MASK, OTHER)


@pytest.mark.parametrize("length", [4, 10])
def test_truncated_acl_is_rejected(names, length):
    with pytest.raises(ValueError, match="truncated"):
        _acl_from_wire(_acl_to_wire(kernel_acl((2, 4, 1000)))[:length])
