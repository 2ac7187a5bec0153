"""Test the permissions of files that contain etcd data."""

import pytest

from dwcp_runtime.consensus.member import private_files


def open_to_others(directory):
    return [
        str(each) for each in directory.rglob("*") if not each.is_symlink() and each.stat().st_mode & 0o077
    ]


@pytest.mark.slow
def test_member_data_and_backups_are_accessible_only_to_their_owner(lab, tmp_path):
    data, saved = lab.root / "0", tmp_path / "saved"
    saved.mkdir()
    old = data / "set-aside" / "20260101T000000Z" / "member"
    old.mkdir(parents=True)
    (old / "db").write_bytes(b"keys")
    lab.start_cluster(0)
    assert lab.run("snapshot", "--agent", lab.agent_url(0)).returncode == 0
    assert lab.save(saved).returncode == 0
    assert list((data / "snapshots").glob("*.db"))
    assert list(saved.glob("*.db"))
    lab.stop(0)
    assert open_to_others(data) == []
    assert open_to_others(saved) == []


def test_restrict_to_owner_skips_symlinks_and_the_root_directory(tmp_path):
    outside, inside = tmp_path / "outside", tmp_path / "volume"
    outside.write_bytes(b"")
    outside.chmod(0o644)
    inside.mkdir()
    inside.chmod(0o2775)
    (inside / "folder").mkdir()
    (inside / "folder").chmod(0o2770)
    (inside / "link").symlink_to(outside)
    private_files.restrict_to_owner(inside)
    assert outside.stat().st_mode & 0o777 == 0o644
    assert inside.stat().st_mode & 0o7777 == 0o2775
    assert (inside / "folder").stat().st_mode & 0o7777 == 0o2700
