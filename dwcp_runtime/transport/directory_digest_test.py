import xxhash

from dwcp_runtime.transport.directory_digest import MOST_MEMBERS, lacking, of_folder, of_members, places
from dwcp_runtime.transport.wire.limits import MAX_DETAIL


def test_of_as_many_members_as_one_question_has_those_that_are_not_there_are_told():
    members = [xxhash.xxh3_64_digest(b"%d" % number) for number in range(MOST_MEMBERS)]
    there = frozenset(members) - {members[0], members[9], members[-1]}
    told = lacking(b"".join(members), there)
    assert list(places(told)) == [0, 9, MOST_MEMBERS - 1]
    assert len(told) == MAX_DETAIL
    assert lacking(b"".join(members), frozenset(members)) == b""


def test_a_member_that_changes_changes_its_own_digest_and_that_of_the_folder(tmp_path):
    def seen():
        members, digest = of_folder(str(tmp_path), lambda user, group: b"me")
        again, each = of_members(str(tmp_path), lambda user, group: b"me")
        assert [name for name, _, _ in members] == [name for name, _, _ in again] == ["a", "b", "c"]
        return digest, each

    for name in "abc":
        (tmp_path / name).write_bytes(b"old")
    before, (a, b, c) = seen()
    (tmp_path / "b").write_bytes(b"longer")
    after, (a_now, b_now, c_now) = seen()
    assert (a_now, c_now) == (a, c)
    assert b_now != b
    assert after != before
