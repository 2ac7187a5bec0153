import json

import pytest

from dwcp_runtime.cli.dwcp import main
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.transport.conftest import ends
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.recovery_points.store_layout import find_newest_point
from tests.fakes.vm import FakeVm

__all__ = ["ends"]


@pytest.fixture
def protect(tmp_path, monkeypatch, capsys):
    def run(*options):
        command = ["protect", "web-1", "127.0.0.1:1", "--insecure", "--qmp", str(tmp_path / "qmp"), *options]
        monkeypatch.setattr("sys.argv", ["dwcp", *command, "--state", str(tmp_path / "state")])
        return main(), capsys.readouterr()

    return run


def test_once_reports_unreachable_receiver_in_text_json_and_exit_code(protect):
    code, output = protect("--once", "--json")
    assert code == exit_codes.UNREACHABLE
    assert output.err.startswith("dwcp: web-1: no recovery point created: 127.0.0.1:1 cannot be reached")
    result = json.loads(output.out)
    assert (result["vm"], result["point"]) == ("web-1", None)
    assert "cannot be reached" in result["error"]


def test_unit_contains_the_command_line_and_creates_no_state(protect, tmp_path):
    code, output = protect("--every", "30", "--unit")
    assert code == 0
    assert " protect web-1 127.0.0.1:1 --insecure " in output.out
    assert "--every 30 " in output.out
    assert "--unit" not in output.out
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["web-1"], "or `dwcp protect --all HOST[:PORT]`, but got `web-1`"),
        (["web-1", "localhost:1", "--all"], "but got `web-1 localhost:1`"),
        (["web-1", "localhost:1", "--except", "db"], "--except requires --all"),
        (["localhost:1", "--all", "--qmp", "/run/qmp"], "--qmp replicates one VM"),
        (["web-1", "localhost:1", "--compare-all"], "--compare-all requires --once"),
    ],
)
def test_conflicting_options_are_rejected(options, message, monkeypatch, capsys):
    monkeypatch.setattr("sys.argv", ["dwcp", "protect", "--insecure", *options])
    assert main() == exit_codes.BAD_INPUT
    assert message in capsys.readouterr().err


@pytest.mark.parametrize("options", [["--all", "localhost:1"], ["localhost:1", "--all"]])
def test_unit_for_all_vms_has_matching_description_and_excludes(options, monkeypatch, capsys):
    monkeypatch.setattr(
        "sys.argv", ["dwcp", "protect", *options, "--insecure", "--except", "test-*", "--unit"]
    )
    assert main() == 0
    text = capsys.readouterr().out
    assert "Description=Replication of all VMs to localhost:1\n" in text
    assert '--except "test-*"' in text


@pytest.mark.parametrize(
    ("options", "recorded"),
    [(["--once"], None), (["--once", "--every", "1h"], 3600), (["--once", "--every", "60s"], 60)],
)
async def test_once_records_interval_only_if_it_was_given(ends, protect, monkeypatch, options, recorded):
    vm = FakeVm(vda=MIN_BLOCK)
    monkeypatch.setattr("dwcp_runtime.cli.vms.protect_run._create_disk_source", lambda *_: vm)
    monkeypatch.setattr("dwcp_runtime.cli.shared.tls_options.create_dialer", lambda *_: ends.dial)
    runs = []
    monkeypatch.setattr("dwcp_runtime.cli.vms.protect_run.run_async", runs.append)
    protect(*options)
    assert await runs[0] == exit_codes.OK
    assert find_newest_point(ends.directory, "web-1").record.every_seconds == recorded
