import asyncio
import json
import os
from types import SimpleNamespace

import pytest

from dwcp_runtime.cli.dwcp import main
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.cli.vms import protect_all, protect_run
from dwcp_runtime.cli.vms.protect_all import VmSelector, most_severe_exit_code
from dwcp_runtime.cli.vms.protect_run import ProtectOptions, find_unprotected, registered_as_protected
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.vms.errors import NoDisksError, PermanentError, RetryableError, VmUnavailableError
from dwcp_runtime.vms.protect import discovery, host_resources
from dwcp_runtime.vms.protect.discovery import Exclusions, LocalVm, claim_vm, receiver_id
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.protect.state_directory import digest_file

RECEIVER = "127.0.0.1:1"


@pytest.fixture
def running_vms(tmp_path, monkeypatch):
    """Return the list of the names of the VMs that run on this host. Tests add to it."""
    names = []

    async def list_vms():
        return [LocalVm(name, "") for name in names]

    for module in (protect_all, protect_run):
        monkeypatch.setattr(module, "list_local_vms", list_vms)
    for module in (host_resources, discovery):
        monkeypatch.setattr(module, "runtime_dir", lambda: tmp_path)
    return names


def make_selector(*patterns):
    return VmSelector(SimpleNamespace(excludes=patterns, request=SimpleNamespace(peer=RECEIVER)))


async def test_skipped_vms_are_reported_with_reason_and_pattern_matches_only_once(running_vms, capsys):
    running_vms += ["db", "test-1", "web", "x" * 300]
    selector = make_selector("test-*", "tset-*", "db:vdb")
    with claim_vm("web", RECEIVER, by_name=True), claim_vm("db", "elsewhere", by_name=True):
        assert [each.name for each in await selector.select()] == ["db"]
    stderr = capsys.readouterr().err
    assert "the running VMs on this host to 127.0.0.1:1: db\n" in stderr
    assert "skipping test-1: matched by --except" in stderr
    assert "skipping web: already replicated to this receiver by a separate dwcp protect" in stderr
    assert "is not a valid VM name" in stderr
    assert "--except tset-* matches no VM on this host" in stderr

    running_vms += ["test-2"]
    assert [each.name for each in await selector.select()] == ["db", "web"]
    assert capsys.readouterr().err == ""


async def test_shut_off_vm_is_chosen_only_if_it_was_replicated_before(
    running_vms, tmp_path, monkeypatch, capsys
):
    async def list_vms():
        return [LocalVm(name, f"uuid-{name}", running=False) for name in ("db", "reused", "template")]

    monkeypatch.setattr(protect_all, "list_local_vms", list_vms)
    FinalPoint(digest_file(tmp_path, "db", RECEIVER)).record_running("uuid-db")
    FinalPoint(digest_file(tmp_path, "reused", RECEIVER)).record_running("uuid-of-a-deleted-vm")
    FinalPoint(digest_file(tmp_path, "template", "elsewhere")).record_running("uuid-template")
    options = SimpleNamespace(excludes=(), request=SimpleNamespace(peer=RECEIVER), state_dir=tmp_path)
    assert [each.name for each in await VmSelector(options).select()] == ["db"]
    assert "skipping reused, template: shut off since before replication began" in capsys.readouterr().err


def test_exit_code_for_many_vms_is_the_most_severe_one():
    unavailable, empty = VmUnavailableError("off"), NoDisksError("no disk")
    full, lost = DwcpError(ErrorCode.NO_SPACE, "full"), DwcpError(ErrorCode.CLOSED, "gone")
    assert most_severe_exit_code([None, unavailable, empty]) == exit_codes.OK
    assert most_severe_exit_code([None, RetryableError("busy")]) == exit_codes.UNREACHABLE
    assert most_severe_exit_code([lost, full, None]) == exit_codes.NO_SPACE
    assert most_severe_exit_code([full, PermanentError("threads"), lost]) == exit_codes.BAD_INPUT


def test_rate_and_stream_limits_are_shared_among_all_vms():
    request = SendRequest(name="", peer=RECEIVER, streams=(1, 64), current_rate_limit=lambda: 100)
    options = ProtectOptions(
        request=request,
        dial=None,
        qmp=None,
        interval=60,
        keep=1,
        state_dir=None,
        as_json=False,
        excludes=["db:vdb", "web:vdc"],
    )
    vm_options = protect_all._options_for_vm(options, "db", lambda: 4)
    assert (vm_options.request.name, vm_options.request.streams, vm_options.request.current_rate_limit()) == (
        "db",
        (1, 16),
        25,
    )
    assert list(vm_options.excludes) == ["vdb"]


def test_second_protect_all_to_the_same_receiver_exits(running_vms, tmp_path, monkeypatch, capsys):
    command = [
        "dwcp",
        "protect",
        "--all",
        RECEIVER,
        "--insecure",
        "--once",
        "--state",
        str(tmp_path / "state"),
    ]
    monkeypatch.setattr("sys.argv", command)
    with host_resources.exclusive_lock(f"all-{receiver_id(RECEIVER)}"):
        assert main() == exit_codes.UNREACHABLE
    assert "another dwcp protect --all is already replicating this host's VMs" in capsys.readouterr().err
    assert main() == exit_codes.OK


def test_once_reports_each_vm_without_a_new_recovery_point(running_vms, tmp_path, monkeypatch, capsys):
    running_vms += ["db", "web"]
    command = ["dwcp", "protect", "--all", RECEIVER, "--insecure", "--once", "--json"]
    monkeypatch.setattr("sys.argv", [*command, "--state", str(tmp_path / "state")])
    assert main() == exit_codes.UNREACHABLE
    output = capsys.readouterr()
    assert {json.loads(each)["vm"] for each in output.out.splitlines()} == {"db", "web"}
    assert "dwcp: db: no recovery point created: 127.0.0.1:1 cannot be reached" in output.err


async def test_protecting_one_vm_warns_once_about_unprotected_vms(running_vms, tmp_path, monkeypatch):
    monkeypatch.setattr(protect_run, "UNPROTECTED_CHECK_DELAY_SECONDS", 0)
    messages = []
    monkeypatch.setattr(protect_run, "notify", messages.append)
    running_vms += ["cron", "db", "forgotten", "web"]
    (tmp_path / "cron@there").touch()
    with (
        registered_as_protected("db", RECEIVER, tmp_path, Exclusions()),
        claim_vm("web", "elsewhere", by_name=False),
    ):
        for _ in range(100):
            await asyncio.sleep(0.01)
            if messages:
                break
    (text,) = messages
    assert "not replicated: forgotten; to replicate every VM, run `dwcp protect --all 127.0.0.1:1`" in text


def test_vm_whose_last_sync_is_old_counts_as_unprotected(tmp_path):
    (tmp_path / "db@there").touch()
    assert find_unprotected(["db"], set(), tmp_path) == []
    os.utime(tmp_path / "db@there", (0, 0))
    assert find_unprotected(["db"], set(), tmp_path) == ["db"]
