from datetime import UTC, datetime

import pytest

from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.vms.recovery_points import failed_attempt
from dwcp_runtime.vms.recovery_points.lag_reason import explain_lag
from dwcp_runtime.vms.recovery_points.store_layout import name_to_send, vm_directory
from dwcp_runtime.vms.recovery_points.stored_vms import find_vm


def fail(store, disk, code):
    name = name_to_send("web-1", disk)
    transfer = Progress(
        transfer="1", name=name, peer="kvm-1", direction="in", state=State.FAILED, error=code, code=code
    )
    failed_attempt.record(store.directory, transfer)


def reason(store, vm="web-1"):
    return explain_lag(find_vm(store.directory, vm), None, datetime.now(UTC))


@pytest.mark.parametrize("is_writable", [True, False])
def test_failure_is_shown_until_the_next_point_arrives(store, is_writable):
    for vm in ("web-1", "web-2"):
        store.seal(0, vm)
    if not is_writable:
        (vm_directory(store.directory, "web-1") / f".{failed_attempt.FILE}.new").mkdir()
    fail(store, "vda", "no-space")
    assert (reason(store), reason(store, "web-2")) == ("the last sync failed: no-space", None)
    store.seal(1)
    assert reason(store) is None


def test_aborted_second_disk_does_not_hide_the_cause(store):
    store.seal()
    fail(store, "vda", "no-space")
    fail(store, "vdb", "cancelled")
    assert reason(store) == "the last sync failed: no-space"
