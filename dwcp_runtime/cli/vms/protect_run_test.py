from datetime import UTC, datetime

import pytest

from dwcp_runtime.cli.vms.protect_run import ProtectReporter, socket_digest_file
from dwcp_runtime.vms.protect.disk_source import DigestCache
from dwcp_runtime.vms.protect.point_in_time import DiskView, FirmwareState, PointInTimeView


@pytest.fixture
def start_sync(capsys):
    """Return a function that reports the start of a sync and returns what was printed."""
    reporter = ProtectReporter("web-1", as_json=False)

    def start(*, first=False, not_frozen_reason=None, firmware_state=None, **disks):
        """Report a sync of `disks`, each given as the fields that differ from the defaults."""
        defaults = {"connections": (), "dirty_context": "changes"}
        view = PointInTimeView(
            timestamp=datetime.now(UTC),
            uuid=None,
            disks=tuple(DiskView(name=name, **{**defaults, **fields}) for name, fields in disks.items()),
            hypervisor="libvirt",
            definition="<domain/>",
            not_frozen_reason=not_frozen_reason,
            wait_for_abort=None,
            firmware_state=firmware_state or FirmwareState(),
        )
        reporter.on_started(view, DigestCache(checkpoint_id=None if first else "old"))
        return capsys.readouterr().err

    return start


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"first": True, "vda": {"dirty_context": None}}, "web-1: starting the initial sync of all disks"),
        ({"first": True}, "before you run `virsh snapshot-revert`, delete the VM's checkpoints"),
        (
            {"vda": {"dirty_context": None}, "vdb": {"dirty_context": None}},
            "changed blocks of vda, vdb are unknown",
        ),
        ({"vdb": {"supports_bitmaps": False}}, "web-1: every sync reads vdb in full"),
        ({"not_frozen_reason": "no guest agent runs"}, "not quiesced: no guest agent runs"),
    ],
)
def test_unusual_conditions_are_reported_when_a_sync_starts(start_sync, fields, message):
    assert start_sync(vda={}) == ""
    assert message in start_sync(**{"vda": {}, **fields})


def test_tpm_notices_are_reported_only_when_they_first_apply(start_sync):
    stderr = start_sync(vda={}, firmware_state=FirmwareState(missing=("the TPM state: why",)))
    assert stderr == "dwcp: web-1: recovery points do not include the TPM state: why\n"
    stderr = start_sync(vda={}, firmware_state=FirmwareState(contents={"tpm": b"a key"}))
    assert "--without-tpm" in stderr
    assert "a key" not in stderr
    assert start_sync(vda={}, firmware_state=FirmwareState(contents={"tpm": b"a key"})) == ""


def test_vms_with_the_same_name_behind_different_sockets_get_separate_digest_files(tmp_path):
    files = {
        socket_digest_file(tmp_path / "db@there", tmp_path / each) for each in ("1.qmp", "2.qmp", "1.qmp")
    }
    assert len(files) == 2
