"""Build recovery plans and snapshot records, and run `consensus recover` on the members of a `Lab`."""

from pathlib import Path

from dwcp_runtime.consensus.decisions.recovery_plan import RecoveryPlan, Survivor
from dwcp_runtime.consensus.member import snapshot_files
from dwcp_runtime.consensus.member.snapshot_files import StoredSnapshot
from dwcp_runtime.consensus_client.status import SnapshotStatus


def create_plan(lab, ordinal, *args):
    """Create and save a recovery plan on one member. Return its path and the command's output."""
    path = lab.root / f"plan{ordinal}.json"
    result = lab.run("recover", *lab.member_args(ordinal), *args, "--save", str(path))
    assert result.returncode == 0, result.stderr
    return path, result.stdout


def submit_plan(lab, ordinal, path):
    result = lab.run("recover", *lab.member_args(ordinal), "--execute", str(path))
    assert result.returncode == 0, result.stderr


def wait_for_log_end(lab, ordinal):
    lab.wait(ordinal, lambda status: status.get("log_end") is not None)


def make_plan(data, **changes):
    fields = {"kind": "data-dir", "name": "lab-0", "path": str(data.etcd), "intact": True, "epoch": 1}
    source = Survivor(**{**fields, "revision": 1, **changes})
    return RecoveryPlan(source=source, epoch=2, may_lose="", fenced=(), steps=())


def snapshot(taken_at, directory=Path("/none"), *, revision=None):
    revision = taken_at if revision is None else revision
    name = snapshot_files.file_name("lab-0", taken_at=taken_at, revision=revision)
    status = SnapshotStatus(name=name, taken_at=taken_at, revision=revision, size_bytes=1, sha256="00")
    return StoredSnapshot(status=status, path=directory / name, epoch=1, member="lab-0")
