import xxhash

from dwcp_runtime.transport.directory_digest import (
    MAX_MEMBERS_PER_QUERY,
    bitmap_positions,
    digest_directory,
    digest_members,
    missing_bitmap,
)
from dwcp_runtime.transport.wire.limits import MAX_DETAIL


def test_missing_bitmap_marks_absent_members_of_a_full_query():
    members = [xxhash.xxh3_64_digest(b"%d" % number) for number in range(MAX_MEMBERS_PER_QUERY)]
    present = frozenset(members) - {members[0], members[9], members[-1]}
    bitmap = missing_bitmap(b"".join(members), present)
    assert list(bitmap_positions(bitmap)) == [0, 9, MAX_MEMBERS_PER_QUERY - 1]
    assert len(bitmap) == MAX_DETAIL
    assert missing_bitmap(b"".join(members), frozenset(members)) == b""


def test_changed_member_changes_its_own_digest_and_the_directory_digest(tmp_path):
    def digests():
        members, digest = digest_directory(str(tmp_path), lambda user, group: b"me")
        again, member_digests = digest_members(str(tmp_path), lambda user, group: b"me")
        assert [name for name, _, _ in members] == [name for name, _, _ in again] == ["a", "b", "c"]
        return digest, member_digests

    for name in "abc":
        (tmp_path / name).write_bytes(b"old")
    before, (a, b, c) = digests()
    (tmp_path / "b").write_bytes(b"longer")
    after, (a_now, b_now, c_now) = digests()
    assert (a_now, c_now) == (a, c)
    assert b_now != b
    assert after != before
