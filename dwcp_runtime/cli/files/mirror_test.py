"""The file commands keep a mirror's files if its source is doubtful, and send only what the user named."""

import io
import json
import os
import shutil

import pytest

from dwcp_runtime.transport.send.multi_file_sender import MultiFileSender


def write(top, *names):
    """Create files that contain their names, and directories for the names that end in a slash."""
    for name in names:
        (top / name.rpartition("/")[0]).mkdir(parents=True, exist_ok=True)
        if not name.endswith("/"):
            (top / name).write_text(name)


def files(top):
    return {path.relative_to(top).as_posix() for path in top.rglob("*") if path.is_file()}


@pytest.mark.parametrize("command", ["send", "get"])
@pytest.mark.parametrize(
    ("members", "options"),
    [
        ([], []),
        ([], ["--dry-run"]),
        (["sub/", "empty/deep/", "lost+found/#12"], ["--archive"]),
        (["not-mounted"], ["--exclude", "not-mounted"]),
    ],
)
def test_empty_source_deletes_nothing(tmp_path, dwcp, command, members, options):
    local, remote = tmp_path / "here", tmp_path / "there/data"
    source, mirror = (local, remote) if command == "send" else (remote, local)
    write(source, "./", *members)
    write(mirror, "a", "sub/b")
    paths = [f"{local}/", "{}/data"] if command == "send" else ["{}/data/", local]
    code, (line,), stderr = dwcp(command, *paths, "--delete", "--json", *options)
    result = json.loads(line)
    assert (code, files(mirror) >= {"a", "sub/b"}) == (8, True), stderr
    assert "remove" not in [each["change"] for each in result["changes"]]
    (reason,) = {each["reason"] for each in result["left"]}
    assert reason.endswith("`dwcp rm -r`" if command == "send" else "`rm -r`")


@pytest.mark.parametrize("command", ["send", "get"])
def test_kept_mirror_does_not_get_the_permissions_of_a_mount_point(tmp_path, dwcp, command):
    local, remote = tmp_path / "here", tmp_path / "there/data"
    source, mirror = (local, remote) if command == "send" else (remote, local)
    write(mirror, "private")
    write(source, "./")
    mirror.chmod(0o700)
    source.chmod(0o755)
    paths = [f"{local}/", "{}/data"] if command == "send" else ["{}/data/", local]
    code, _, stderr = dwcp(command, *paths, "--archive", "--delete")
    assert (code, stderr.count("has no files"), mirror.stat().st_mode & 0o777) == (8, 1, 0o700)


def test_get_keeps_the_mirror_if_the_peer_would_empty_it(tmp_path, dwcp, monkeypatch):
    # A 3.7.0 receiver has no check for an empty source.
    monkeypatch.setattr(MultiFileSender, "_spare_mirrors_of_empty_sources", lambda self: self._removal)
    write(tmp_path, "there/data/sub/", "here/a")
    code, _, stderr = dwcp("get", "{}/data/", tmp_path / "here", "--delete")
    assert (code, files(tmp_path / "here"), "data/: the source directory has no files" in stderr) == (
        8,
        {"a"},
        True,
    )


def test_empty_source_among_several_keeps_only_its_own_mirror(tmp_path, dwcp):
    write(tmp_path, "a/", "ab/deep/new", "there/x/a/old", "there/x/ab/old")
    assert dwcp("send", "--delete", f"{tmp_path}/a/", f"{tmp_path}/ab/", "{}/x/a")[0] == 8
    assert files(tmp_path / "there/x") == {"a/old", "a/deep/new", "ab/old"}
    assert dwcp("send", "--delete", tmp_path / "a", tmp_path / "ab", "{}/x/")[0] == 8
    assert files(tmp_path / "there/x") == {"a/old", "a/deep/new", "ab/deep/new"}
    assert dwcp("rm", "-r", "{}/x/a")[0] == 0
    assert dwcp("send", "--delete", tmp_path / "a", tmp_path / "ab", "{}/x/")[0] == 0


@pytest.mark.parametrize("command", ["send", "get"])
@pytest.mark.parametrize("options", [[], ["--archive"]])
def test_unmounted_subdirectory_keeps_its_mirror_but_an_emptied_one_does_not(
    tmp_path, dwcp, command, options
):
    local, remote = tmp_path / "here", tmp_path / "there/data"
    source, mirror = (local, remote) if command == "send" else (remote, local)
    paths = [f"{local}/", "{}/data"] if command == "send" else ["{}/data/", local]
    write(source, "kept", "gone", "spool/job", "spool/deep/job", "disk/deep/photo")
    (source / "disk").chmod(0o700)
    assert dwcp(command, *paths, "--archive")[0] == 0
    (source / "gone").unlink()
    for name in ("spool", "disk"):
        shutil.rmtree(source / name)
        (source / name).mkdir()
    # The mount point was created before its volume was written to.
    os.utime(source / "disk", (1, 1))
    (source / "disk").chmod(0o555)
    for _ in range(2):
        code, _, stderr = dwcp(command, *paths, "--delete", *options)
        assert (code, files(mirror)) == (8, {"kept", "disk/deep/photo"})
        assert stderr.count("the source directory has no files") == stderr.count("data/disk: ") == 1
        assert (mirror / "disk").stat().st_mode & 0o777 == 0o700
    shutil.rmtree(mirror / "disk")
    assert dwcp(command, *paths, "--delete", *options)[0] == 0


def test_empty_subdirectory_does_not_hold_back_the_files_of_another_source(tmp_path, dwcp):
    write(tmp_path, "a/file", "a/sub/", "b/sub/new", "there/x/sub/old")
    os.utime(tmp_path / "a/sub", (1, 1))
    assert dwcp("send", "--delete", f"{tmp_path}/a/", f"{tmp_path}/b/", "{}/x")[0] == 0
    assert files(tmp_path / "there/x") == {"file", "sub/new"}


def test_download_follows_no_symlink_out_of_the_named_directory(tmp_path, dwcp):
    write(tmp_path / "there", "site/page", "site-dumps/db")
    write(tmp_path, "here/site/db")
    for name, target in {"copy": "page", "db": "../site-dumps/db", "dumps": "../site-dumps"}.items():
        (tmp_path / "there/site" / name).symlink_to(target)
    code, _, stderr = dwcp("get", "--delete", "{}/site", tmp_path / "here")
    assert (code, stderr.count("the symlink points outside the directory")) == (8, 2)
    assert files(tmp_path / "here/site") == {"page", "copy", "db"}
    assert (tmp_path / "here/site/db").read_text() == "here/site/db"
    assert dwcp("get", "{}/site/dumps", tmp_path / "named")[0] == 0
    assert files(tmp_path / "named") == {"dumps/db"}


def test_symlinks_out_of_a_directory_are_reported_and_keep_their_copies(tmp_path, dwcp):
    site, mirror = tmp_path / "site", tmp_path / "there/x/site"
    write(tmp_path, "site/page", "site-keys/key", "site-keys/new")
    write(mirror, "key", "keys/key", "gone")
    for name, target in {"copy": "page", "key": "../site-keys/key", "keys": "../site-keys"}.items():
        (site / name).symlink_to(target)
    code, _, stderr = dwcp("send", "--delete", site, "{}/x/")
    assert (code, stderr.count("the symlink points outside the directory")) == (8, 2)
    assert files(mirror) == {"page", "copy", "key", "keys/key"}
    assert (mirror / "key").read_text() == "key"
    assert dwcp("check", site, "{}/x/")[2].count("the symlink points outside the directory") == 2
    # The last pattern matches the link `keys` itself, but not the directory that it was sent as.
    only_keys = ["--include", "*/", "--include", "page", "--include", "keys/key", "--exclude", "*"]
    assert dwcp("send", "--delete", *only_keys, site, "{}/x/")[0] == 8
    assert dwcp("send", "--delete", "--exclude", "key*", site, "{}/x/")[0] == 0
    assert files(mirror) == {"page", "copy", "key", "keys/key"}


def test_named_symlinks_and_symlinks_into_named_paths_are_followed(tmp_path, dwcp):
    write(tmp_path, "v2/page", "shared/logo")
    (tmp_path / "current").symlink_to("v2")
    (tmp_path / "v2/logo").symlink_to("../shared/logo")
    assert dwcp("send", tmp_path / "current", tmp_path / "shared", "{}/x/")[0] == 0
    assert files(tmp_path / "there/x") == {"current/page", "current/logo", "shared/logo"}


def after_listing(monkeypatch, change):
    """Call `change` after the sender has listed its files, and before it reads them."""
    send_batch = MultiFileSender._send_batch

    async def change_and_send(self, batch):
        change()
        await send_batch(self, batch)

    monkeypatch.setattr(MultiFileSender, "_send_batch", change_and_send)


def write_large(path):
    with path.open("wb") as file:
        file.truncate(9 << 20)


@pytest.mark.parametrize("command", ["send", "get"])
@pytest.mark.parametrize("options", [[], ["--archive"]])
def test_files_deleted_during_the_transfer_do_not_fail_it(tmp_path, dwcp, monkeypatch, command, options):
    local, remote = tmp_path / "here", tmp_path / "there/data"
    source, copy = (local, remote) if command == "send" else (remote, local)
    write(source, "kept", "cache/small", "cache/deep/small")
    write_large(source / "cache/large")
    (source / "cache/link").symlink_to("small")
    after_listing(monkeypatch, lambda: shutil.rmtree(source / "cache"))
    paths = [f"{local}/", "{}/data"] if command == "send" else ["{}/data/", local]
    code, (line,), stderr = dwcp(command, *paths, "--json", *options)
    assert (code, json.loads(line)["files"], files(copy)) == (0, 1, {"kept"}), stderr


def test_source_that_disappears_during_the_transfer_is_reported(tmp_path, dwcp, monkeypatch):
    source = tmp_path / "here"
    write(source, "a")
    after_listing(monkeypatch, lambda: (source.rename(tmp_path / "away"), source.mkdir()))
    code, _, stderr = dwcp("send", source, "{}/")
    assert (code, "here/a: no such file" in stderr) == (8, True)


def test_file_that_becomes_a_symlink_after_it_was_listed_is_not_sent(tmp_path, dwcp, monkeypatch):
    write(tmp_path, "here/small", "secret")
    write_large(tmp_path / "here/large")

    def replace_with_links():
        for name in ("small", "large"):
            (tmp_path / "here" / name).unlink()
            (tmp_path / "here" / name).symlink_to("../secret")

    after_listing(monkeypatch, replace_with_links)
    assert dwcp("send", tmp_path / "here", "{}/")[0] == 8
    assert files(tmp_path / "there/here") == set()


def test_directory_download_can_be_repeated(tmp_path, dwcp):
    write(tmp_path, "copy/")
    for name in ("a", "b"):
        write(tmp_path / "there/photos", name)
        assert dwcp("get", "{}/photos", f"{tmp_path}/copy/")[0] == 0
    assert files(tmp_path / "copy") == {"photos/a", "photos/b"}
    write(tmp_path, "there/other/photos")
    code, _, stderr = dwcp("get", "{}/other/photos", tmp_path / "copy")
    assert (code, "a directory with that name exists" in stderr) == (2, True)


@pytest.mark.parametrize("options", [[], ["--archive"]])
def test_repeated_directory_download_transfers_only_the_large_files_that_differ(tmp_path, dwcp, options):
    remote, local = tmp_path / "there/vm", tmp_path / "vm"
    write(tmp_path, "there/vm/", "vm/")
    for path in (remote / "same", remote / "changed", local / "same", local / "changed"):
        write_large(path)
    with (remote / "changed").open("r+b") as file:
        file.write(b"new")
    os.utime(remote / "same", (1, 1))
    code, lines, stderr = dwcp("get", "{}/vm", tmp_path, "--verbose", *options)
    assert (code, [line for line in lines if line.startswith("send")]) == (0, [f"send   {local}/changed"]), (
        stderr
    )
    assert (local / "changed").read_bytes()[:3] == b"new"
    assert ((local / "same").stat().st_mtime == 1) == bool(options)


@pytest.mark.parametrize(
    "names", [["{}/a/x", "b/x"], ["--delete", "{}/a/", "b/"], ["--delete", "{}/b", "a/"]]
)
def test_get_refuses_names_that_would_remove_each_other(tmp_path, dwcp, names):
    write(tmp_path, "there/a/x", "there/b/x", "here/")
    code, _, stderr = dwcp("get", *names, tmp_path / "here")
    assert (code, "would both be stored" in stderr, files(tmp_path / "here")) == (2, True, set())


def test_patterns_from_standard_input_apply_to_every_downloaded_directory(tmp_path, dwcp, monkeypatch):
    write(tmp_path, "there/a/x", "there/b/x", "here/a/mine", "here/b/mine")
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(b"mine\n")))
    assert dwcp("get", "--delete", "--exclude-from=-", "{}/a", "b", tmp_path / "here")[0] == 0
    assert files(tmp_path / "here") == {"a/x", "a/mine", "b/x", "b/mine"}
