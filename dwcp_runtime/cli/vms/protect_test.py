import json

import pytest

from dwcp_runtime.cli.dwcp import main
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.transport.conftest import ends
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.protect.protector_test import Machine
from dwcp_runtime.vms.recovery_points.store_layout import newest

__all__ = ["ends"]


@pytest.fixture
def protect(tmp_path, monkeypatch, capsys):
    def run(*words):
        command = ["protect", "web-1", "127.0.0.1:1", "--insecure", "--qmp", str(tmp_path / "qmp"), *words]
        monkeypatch.setattr("sys.argv", ["dwcp", *command, "--state", str(tmp_path / "state")])
        return main(), capsys.readouterr()

    return run


def test_a_single_copy_that_nobody_takes_says_so_in_words_json_and_exit_code(protect):
    code, told = protect("--once", "--json")
    assert code == exit_codes.UNREACHABLE
    assert told.err.startswith("dwcp: web-1: no recovery point created: 127.0.0.1:1 cannot be reached")
    found = json.loads(told.out)
    assert (found["vm"], found["point"]) == ("web-1", None)
    assert "cannot be reached" in found["error"]


def test_a_unit_has_the_words_of_its_command_and_nothing_else_happens(protect, tmp_path):
    code, told = protect("--every", "30", "--unit")
    assert code == 0
    assert " protect web-1 127.0.0.1:1 --insecure " in told.out
    assert "--every 30 " in told.out
    assert "--unit" not in told.out
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    ("words", "told"),
    [
        (["web-1"], "or `dwcp protect --all HOST[:PORT]`, but got `web-1`"),
        (["web-1", "localhost:1", "--all"], "but got `web-1 localhost:1`"),
        (["web-1", "localhost:1", "--except", "db"], "--except requires --all"),
        (["localhost:1", "--all", "--qmp", "/run/qmp"], "--qmp replicates one VM"),
        (["web-1", "localhost:1", "--compare-all"], "--compare-all requires --once"),
    ],
)
def test_words_that_don_t_go_together_are_refused_before_anything_happens(words, told, monkeypatch, capsys):
    monkeypatch.setattr("sys.argv", ["dwcp", "protect", "--insecure", *words])
    assert main() == exit_codes.BAD_INPUT
    assert told in capsys.readouterr().err


@pytest.mark.parametrize("words", [["--all", "localhost:1"], ["localhost:1", "--all"]])
def test_the_unit_of_all_machines_says_so(words, monkeypatch, capsys):
    monkeypatch.setattr("sys.argv", ["dwcp", "protect", *words, "--insecure", "--except", "test-*", "--unit"])
    assert main() == 0
    text = capsys.readouterr().out
    assert "Description=Replication of all VMs to localhost:1\n" in text
    assert '--except "test-*"' in text


@pytest.mark.parametrize(
    ("options", "recorded"),
    [(["--once"], None), (["--once", "--every", "1h"], 3600), (["--once", "--every", "60s"], 60)],
)
async def test_once_records_interval_only_if_it_was_given(ends, protect, monkeypatch, options, recorded):
    machine = Machine(vda=MIN_BLOCK)
    monkeypatch.setattr("dwcp_runtime.cli.vms.protect_run._machine", lambda *_: machine)
    monkeypatch.setattr("dwcp_runtime.cli.shared.tls_options.dialling", lambda *_: ends.dial)
    runs = []
    monkeypatch.setattr("dwcp_runtime.cli.vms.protect_run.run_async", runs.append)
    protect(*options)
    assert await runs[0] == exit_codes.OK
    assert newest(ends.folder, "web-1").record.every_seconds == recorded
