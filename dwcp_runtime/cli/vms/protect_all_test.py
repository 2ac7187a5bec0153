import asyncio
import json
import os
from types import SimpleNamespace

import pytest

from dwcp_runtime.cli.dwcp import main
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.cli.vms import protect_all, protect_run
from dwcp_runtime.cli.vms.protect_all import Choice, worst
from dwcp_runtime.cli.vms.protect_run import ProtectOptions, beside_others, unprotected
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.vms.errors import AwayError, EmptyError, NeverError, NotNowError
from dwcp_runtime.vms.protect import discovery, host_resources
from dwcp_runtime.vms.protect.discovery import Resident, claimed, short
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.protect.state_directory import digest_file

THERE = "127.0.0.1:1"


@pytest.fixture
def there(tmp_path, monkeypatch):
    """The names of the machines that run here."""
    names = []

    async def listed():
        return [Resident(name, "") for name in names]

    for module in (protect_all, protect_run):
        monkeypatch.setattr(module, "residents", listed)
    for module in (host_resources, discovery):
        monkeypatch.setattr(module, "run_folder", lambda: tmp_path)
    return names


def choice(*patterns):
    return Choice(SimpleNamespace(without=patterns, request=SimpleNamespace(peer=THERE)))


async def test_it_says_what_it_leaves_out_and_why_and_of_patterns_only_once(there, capsys):
    there += ["db", "test-1", "web", "x" * 300]
    chosen = choice("test-*", "tset-*", "db:vdb")
    with claimed("web", THERE, by_name=True), claimed("db", "elsewhere", by_name=True):
        assert [each.name for each in await chosen.look()] == ["db"]
    said = capsys.readouterr().err
    assert "the running VMs on this host to 127.0.0.1:1: db\n" in said
    assert "skipping test-1: matched by --except" in said
    assert "skipping web: already replicated to this receiver by a separate dwcp protect" in said
    assert "is not a valid VM name" in said
    assert "--except tset-* matches no VM on this host" in said

    there += ["test-2"]
    assert [each.name for each in await chosen.look()] == ["db", "web"]
    assert capsys.readouterr().err == ""


async def test_shut_off_vm_is_chosen_only_if_it_was_replicated_before(there, tmp_path, monkeypatch, capsys):
    async def listed():
        return [Resident(name, f"uuid-{name}", running=False) for name in ("db", "reused", "template")]

    monkeypatch.setattr(protect_all, "residents", listed)
    FinalPoint(digest_file(tmp_path, "db", THERE)).note_running("uuid-db")
    FinalPoint(digest_file(tmp_path, "reused", THERE)).note_running("uuid-of-a-deleted-vm")
    FinalPoint(digest_file(tmp_path, "template", "elsewhere")).note_running("uuid-template")
    options = SimpleNamespace(without=(), request=SimpleNamespace(peer=THERE), state=tmp_path)
    assert [each.name for each in await Choice(options).look()] == ["db"]
    assert "skipping reused, template: shut off since before replication began" in capsys.readouterr().err


def test_the_exit_code_of_many_is_that_against_which_a_repetition_helps_the_least():
    away, empty = AwayError("off"), EmptyError("no disk")
    full, lost = DwcpError(ErrorCode.NO_SPACE, "full"), DwcpError(ErrorCode.CLOSED, "gone")
    assert worst([None, away, empty]) == exit_codes.OK
    assert worst([None, NotNowError("busy")]) == exit_codes.UNREACHABLE
    assert worst([lost, full, None]) == exit_codes.NO_SPACE
    assert worst([full, NeverError("threads"), lost]) == exit_codes.BAD_INPUT


def test_what_the_user_limits_is_limited_for_all_machines_together():
    request = SendRequest(name="", peer=THERE, streams=(1, 64), rate_now=lambda: 100)
    options = ProtectOptions(
        request=request,
        dial=None,
        qmp=None,
        every=60,
        keep=1,
        state=None,
        as_json=False,
        without=["db:vdb", "web:vdc"],
    )
    one = protect_all._for_one(options, "db", lambda: 4)
    assert (one.request.name, one.request.streams, one.request.rate_now()) == ("db", (1, 16), 25)
    assert list(one.without) == ["vdb"]


def test_a_second_one_to_the_same_receiver_ends(there, tmp_path, monkeypatch, capsys):
    command = ["dwcp", "protect", "--all", THERE, "--insecure", "--once", "--state", str(tmp_path / "state")]
    monkeypatch.setattr("sys.argv", command)
    with host_resources.alone(f"all-{short(THERE)}"):
        assert main() == exit_codes.UNREACHABLE
    assert "another dwcp protect --all is already replicating this host's VMs" in capsys.readouterr().err
    assert main() == exit_codes.OK


def test_once_tells_of_each_machine_that_has_no_copy(there, tmp_path, monkeypatch, capsys):
    there += ["db", "web"]
    command = ["dwcp", "protect", "--all", THERE, "--insecure", "--once", "--json"]
    monkeypatch.setattr("sys.argv", [*command, "--state", str(tmp_path / "state")])
    assert main() == exit_codes.UNREACHABLE
    told = capsys.readouterr()
    assert {json.loads(each)["vm"] for each in told.out.splitlines()} == {"db", "web"}
    assert "dwcp: db: no recovery point created: 127.0.0.1:1 cannot be reached" in told.err


async def test_who_protects_one_machine_hears_once_of_those_that_nobody_does(there, tmp_path, monkeypatch):
    monkeypatch.setattr(protect_run, "SETTLE_SECONDS", 0)
    said = []
    monkeypatch.setattr(protect_run, "tell", said.append)
    there += ["cron", "db", "forgotten", "web"]
    (tmp_path / "cron@there").touch()
    with beside_others("db", THERE, tmp_path), claimed("web", "elsewhere", by_name=False):
        for _ in range(100):
            await asyncio.sleep(0.01)
            if said:
                break
    (text,) = said
    assert "not replicated: forgotten; to replicate every VM, run `dwcp protect --all 127.0.0.1:1`" in text


def test_a_machine_that_was_copied_long_ago_is_protected_by_nobody(tmp_path):
    (tmp_path / "db@there").touch()
    assert unprotected(["db"], set(), tmp_path) == []
    os.utime(tmp_path / "db@there", (0, 0))
    assert unprotected(["db"], set(), tmp_path) == ["db"]
