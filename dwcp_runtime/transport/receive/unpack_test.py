import os
import stat
import struct

import pytest

from dwcp_runtime.transport import bundle
from dwcp_runtime.transport.bundle import NO_FLAGS, BundleFlags, ContentMode, Entry
from dwcp_runtime.transport.receive.unpack import BundleTarget
from dwcp_runtime.transport.wire.frames import Outcome

AS_ROOT = pytest.mark.skipif(os.geteuid() != 0, reason="needs permission to change file ownership")
TIME = 10**18 + 123_456_789


@pytest.fixture
def unpack(tmp_path):
    """Return a function that unpacks (entry, content) pairs into "there", and returns the outcomes."""
    (tmp_path / "there" / ".dwcp").mkdir(parents=True)

    def work(*items, archive=False, head=NO_FLAGS, super_user=False):
        head |= BundleFlags.ARCHIVE if archive else NO_FLAGS
        data = bundle.pack_header(head, entries=len(items))
        data += b"".join(bundle.pack(entry, head) + content for entry, content in items)
        target = BundleTarget(tmp_path / "there", tmp_path / "there/.dwcp/files", super_user=super_user)
        target.unpack(memoryview(data))
        return target.outcomes

    return work


def file(name, content=b"new", mode=0o640, **fields):
    entry = Entry(name.encode(), stat.S_IFREG | mode, size=len(content), content=ContentMode.INLINE, **fields)
    return entry, content


def query(name, size, **fields):
    return Entry(name.encode(), stat.S_IFREG | 0o640, size=size, **fields), b""


def refusal(outcomes):
    ((_, outcome, detail),) = outcomes
    assert outcome is Outcome.REFUSED
    return detail.decode()


def test_new_file_gets_its_mode_and_a_replaced_file_keeps_the_old_mode(unpack, tmp_path):
    old = tmp_path / "there/old"
    old.write_bytes(b"old")
    old.chmod(0o604)
    assert unpack(file("new/file"), file("old")) == []
    assert (tmp_path / "there/new/file").read_bytes() == old.read_bytes() == b"new"
    assert stat.S_IMODE((tmp_path / "there/new/file").stat().st_mode) == 0o640
    assert stat.S_IMODE(old.stat().st_mode) == 0o604
    assert not (tmp_path / "there/.dwcp/files").exists()


def test_existing_files_are_synced_before_they_are_reported_to_the_sender(unpack, monkeypatch):
    """Another bundle may have just renamed the file into place, and not synced it yet."""
    unpack(file("there"))
    synced, fsync = [], os.fsync
    monkeypatch.setattr(os, "fsync", lambda file: synced.append(fsync(file)))
    assert [outcome for _, outcome, _ in unpack(query("there", 3))] == [Outcome.SAME_SIZE]
    assert synced


@pytest.mark.parametrize("name", ["../out", "/out", "a//b", "a/./b", "", ".dwcp/inventory", "a\0b"])
def test_invalid_name_is_refused_and_other_entries_are_stored(unpack, tmp_path, name):
    assert "name" in (message := refusal(unpack(file(name), file("good")))) or "receiver" in message
    assert (tmp_path / "there/good").read_bytes() == b"new"
    assert [path.name for path in tmp_path.iterdir()] == ["there"]


@pytest.mark.parametrize("archive", [False, True])
def test_nothing_is_written_through_a_symlink_to_outside_or_to_internal_files(unpack, tmp_path, archive):
    (tmp_path / "out").mkdir()
    (tmp_path / "there/link").symlink_to("../out")
    (tmp_path / "there/own").symlink_to(".dwcp")
    assert "points outside" in refusal(unpack(file("link/file"), archive=archive))
    assert "the receiver's internal files" in refusal(unpack(file("own/file"), archive=archive))
    assert not list((tmp_path / "out").iterdir())


def test_internal_symlink_is_followed_but_an_archive_replaces_it(unpack, tmp_path):
    root = tmp_path / "there"
    (root / "image").write_bytes(b"old")
    (root / "link").symlink_to("image")
    assert unpack(file("link")) == []
    assert (root / "link").is_symlink()
    assert (root / "image").read_bytes() == b"new"
    assert unpack(file("link", b"newer"), archive=True) == []
    assert not (root / "link").is_symlink()
    assert (root / "image").read_bytes() == b"new"


def test_only_regular_files_are_replaced(unpack, tmp_path):
    root = tmp_path / "there"
    (root / "folder").mkdir()
    os.mkfifo(root / "pipe")
    (root / "file").write_bytes(b"old")
    (root / "itself").symlink_to(".")
    assert refusal(unpack(file("folder"))) == "a directory with that name exists"
    assert refusal(unpack(file("itself"))) == "a directory with that name exists"
    assert "a pipe with that name exists" in refusal(unpack(file("pipe"), archive=True))
    assert "is not a directory" in refusal(unpack((Entry(b"file", stat.S_IFDIR | 0o755), b"")))


def test_file_replaces_only_an_empty_directory(unpack, tmp_path):
    (tmp_path / "there/folder/in").mkdir(parents=True)
    (tmp_path / "there/empty").mkdir()
    may_replace_bit = 1 << 30
    for archive in (False, True):
        assert "It contains 'in'" in refusal(
            unpack(file("folder", mode=may_replace_bit | 0o644), archive=archive)
        )
    assert unpack(file("empty", mode=may_replace_bit | 0o644)) == []
    assert (tmp_path / "there/empty").read_bytes() == b"new"
    assert (tmp_path / "there/folder/in").is_dir()


def test_file_does_not_replace_a_directory_behind_a_symlink(unpack, tmp_path):
    (tmp_path / "there/of others").mkdir()
    (tmp_path / "there/link").symlink_to("of others")
    assert "a directory with that name" in refusal(unpack(file("link", mode=1 << 31 | 0o644)))
    assert (tmp_path / "there/of others").is_dir()


def test_directory_does_not_replace_a_file_behind_a_symlink(unpack, tmp_path):
    (tmp_path / "there/of others").mkdir()
    (tmp_path / "there/of others/file").write_bytes(b"theirs")
    (tmp_path / "there/link").symlink_to("of others")
    directory = Entry(b"link/file", stat.S_IFDIR | 1 << 31 | 0o755), b""
    assert "is not a directory" in refusal(unpack(directory))
    assert (tmp_path / "there/of others/file").read_bytes() == b"theirs"


def test_query_entries_report_missing_files_and_digests_of_same_size_files(unpack, tmp_path):
    (tmp_path / "there/same").write_bytes(b"12345")
    outcomes = unpack(query("gone", 5), query("same", 5), query("same", 6))
    assert [(index, outcome, len(detail)) for index, outcome, detail in outcomes] == [
        (0, Outcome.MISSING, 0),
        (1, Outcome.SAME_SIZE, 16),
        (2, Outcome.MISSING, 0),
    ]


def test_archive_skips_a_file_with_the_same_size_and_time_but_updates_its_mode(unpack, tmp_path):
    existing = tmp_path / "there/file"
    existing.write_bytes(b"12345")
    os.utime(existing, ns=(0, TIME))
    existing.chmod(0o600)
    assert unpack(query("file", 5, modified=TIME), archive=True) == []
    assert stat.S_IMODE(existing.stat().st_mode) == 0o640


def test_archive_preserves_times_symlinks_and_read_only_directories(unpack, tmp_path):
    root = tmp_path / "there"
    directory = Entry(b"closed", stat.S_IFDIR | 0o500, modified=TIME), b""
    link = Entry(b"closed/link", stat.S_IFLNK | 0o777, modified=TIME, link=b"../a//b"), b""
    for _ in range(2):
        assert unpack(directory, file("closed/file", modified=TIME), link, archive=True) == []
    assert os.readlink(root / "closed/link") == "../a//b"  # noqa: PTH115 - a Path would write it otherwise
    for name in ("closed", "closed/file", "closed/link"):
        assert (root / name).lstat().st_mtime_ns == TIME
    assert stat.S_IMODE((root / "closed").stat().st_mode) == 0o500


@pytest.mark.parametrize("has_default_acl", [False, True])
def test_archive_files_get_their_own_mode_regardless_of_a_default_acl(unpack, tmp_path, has_default_acl):
    if has_default_acl:
        # A default ACL for new files: rwx for the owner, the group and user 1234, and nothing for others.
        entries = [(1, 7, -1), (2, 7, 1234), (4, 7, -1), (16, 7, -1), (32, 0, -1)]
        packed = b"".join(struct.pack("<HHi", *entry) for entry in entries)
        os.setxattr(tmp_path / "there/.dwcp", "system.posix_acl_default", struct.pack("<I", 2) + packed)
    modes = [0o666, 0o600, 0o666, 0o400, 0o777]
    sent = [file(str(number), mode=mode) for number, mode in enumerate(modes)]
    assert unpack(*sent, archive=True, head=BundleFlags.EXTENDED) == []
    paths = [tmp_path / "there" / str(number) for number in range(len(modes))]
    assert [stat.S_IMODE(path.stat().st_mode) for path in paths] == modes
    assert {name for path in paths for name in os.listxattr(path)} <= {"security.selinux"}


@AS_ROOT
def test_devices_and_setuid_bits_require_super_user(unpack, tmp_path):
    null = Entry(b"null", stat.S_IFCHR | 0o666, device=(1, 3)), b""
    assert "--super" in refusal(unpack(null, archive=True))
    assert "--super" in refusal(unpack(file("su", mode=0o4755), archive=True))
    assert stat.S_IMODE((tmp_path / "there/su").stat().st_mode) == 0o755
    assert unpack(null, file("su", mode=0o4755), archive=True, super_user=True) == []
    assert (tmp_path / "there/null").stat().st_rdev == os.makedev(1, 3)
    assert stat.S_IMODE((tmp_path / "there/su").stat().st_mode) == 0o4755


@AS_ROOT
def test_owner_is_mapped_by_name_and_falls_back_to_the_numeric_id(unpack, tmp_path):
    known = file("known", user=4711, user_name=b"nobody", group=4712, group_name=b"no such group")
    assert unpack(known, archive=True) == []
    status = (tmp_path / "there/known").stat()
    assert (status.st_uid, status.st_gid) == (65534, 4712)


def test_hard_link_is_created_only_if_the_original_still_matches(unpack, tmp_path):
    entry, content = file("first", modified=TIME)
    unpack((entry, content), archive=True)
    linked = entry._replace(content=ContentMode.LINKED, link=b"first")
    assert unpack((linked._replace(name=b"in/second"), b""), archive=True) == []
    first, second = tmp_path / "there/first", tmp_path / "there/in/second"
    assert first.stat().st_ino == second.stat().st_ino
    # Replace the file with an unrelated one of the same size.
    first.unlink()
    first.write_bytes(b"old")
    assert unpack((linked._replace(name=b"third"), b""), archive=True) == [(0, Outcome.MISSING, b"")]
    assert (second.read_bytes(), (tmp_path / "there/third").exists()) == (b"new", False)
