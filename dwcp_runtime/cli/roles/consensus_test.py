"""Tests of the command line. `consensus/agent_test.py` tests the commands against a running cluster."""

import json

import pytest

from charts_py.contract.processes import commands
from charts_py.contract.processes.commands import RUNTIME, SAVE_COMMAND, role_arguments
from dwcp_runtime.cli import runtime
from dwcp_runtime.cli.roles import runtime_exit_codes

MEMBER_OPTIONS = ["--insecure", "--name", "lab-0", "--peers", "lab-{i}=127.0.0.{i+1}"]


def test_container_arguments_are_accepted(monkeypatch, capsys):
    monkeypatch.setenv(commands.POD_NAME_VARIABLE, "novacron-consensus-0")
    monkeypatch.setenv(commands.POD_NAMESPACE_VARIABLE, "novacron")
    assert runtime.run(role_arguments("consensus")) == runtime_exit_codes.BAD_INPUT
    assert f"{commands.TLS_MOUNT}/tls.crt cannot be used" in capsys.readouterr().err


def test_backup_command_needs_only_the_environment_and_volume_of_its_pod(monkeypatch, capsys):
    assert SAVE_COMMAND[0] == RUNTIME
    monkeypatch.setenv(commands.POD_NAMESPACE_VARIABLE, "novacron")
    assert runtime.run(SAVE_COMMAND[1:]) == runtime_exit_codes.BAD_INPUT
    assert f"{commands.DATA_MOUNT} is not a directory; create it" in capsys.readouterr().err


def test_snapshot_fails_when_agent_is_unreachable(capsys):
    code = runtime.run(["consensus", "snapshot", "--agent", "http://127.0.0.1:1"])
    assert code == runtime_exit_codes.UNREACHABLE
    assert "an agent at http://127.0.0.1:1: connection refused; start the agent" in capsys.readouterr().err


def write_plan(tmp_path, **source):
    path = tmp_path / "plan.json"
    fields = {"kind": "data-dir", "name": "lab-0", "path": "/x", "intact": True, "epoch": 1, "revision": 1}
    fields |= source
    document = {"source": fields, "epoch": 2, "may_lose": "", "fenced": [], "steps": []}
    path.write_text(json.dumps(document))
    return str(path)


def recover(data, *options):
    return runtime.run(["consensus", "recover", *MEMBER_OPTIONS, "--data", str(data), *options])


def create_wal(data):
    """Create a write-ahead log file where etcd would."""
    (data / "etcd" / "member" / "wal").mkdir(parents=True)
    (data / "etcd" / "member" / "wal" / "0.wal").write_bytes(b"x")


def test_recovery_plan_is_accepted_only_on_the_member_that_has_its_source(tmp_path, capsys):
    data = tmp_path / "data"
    data.mkdir()
    assert recover(data, "--execute", write_plan(tmp_path, name="lab-1")) == runtime_exit_codes.REFUSED
    assert "on lab-1; run this command on that member" in capsys.readouterr().err
    missing = write_plan(tmp_path, kind="snapshot", path=str(tmp_path / "none.db"))
    assert recover(data, "--execute", missing) == runtime_exit_codes.REFUSED
    assert recover(data, "--execute", write_plan(tmp_path)) == runtime_exit_codes.REFUSED
    assert f"{data}/etcd contains no data" in capsys.readouterr().err
    assert list(data.iterdir()) == []
    create_wal(data)
    assert recover(data, "--execute", write_plan(tmp_path)) == runtime_exit_codes.DONE
    assert {each.name for each in data.iterdir()} == {"etcd", "recover.json"}


@pytest.mark.parametrize(
    ("kind", "advice"), [("data-dir", "\n"), ("snapshot", ", or create it if the disk is new (mkdir -p ")]
)
def test_recovery_without_data_directory_is_refused_and_blocks_a_new_bootstrap(
    tmp_path, capsys, kind, advice
):
    data, grant = tmp_path / "data", tmp_path / "grant"
    source = write_plan(tmp_path, kind=kind, path=str(tmp_path / "plan.json"))
    assert recover(data, "--founding-grant", str(grant), "--execute", source) == runtime_exit_codes.REFUSED
    stderr = capsys.readouterr().err
    assert f"--data {data} does not exist; specify this member's data directory{advice}" in stderr
    assert not data.exists()
    recorded = json.loads(grant.read_bytes())
    assert (recorded["epoch"], recorded["founded"]) == (1, True)


def test_recovery_planning_is_refused_while_a_plan_is_executing(tmp_path, capsys):
    create_wal(tmp_path)
    assert recover(tmp_path, "--execute", write_plan(tmp_path)) == runtime_exit_codes.DONE
    assert recover(tmp_path) == runtime_exit_codes.REFUSED
    stderr = capsys.readouterr().err
    assert "this member's agent is already executing a recovery" in stderr
    assert f"remove {tmp_path / 'recover.json'}" in stderr


def test_recovery_plan_is_refused_if_another_recovery_has_reached_its_epoch(tmp_path, capsys):
    data, grant = tmp_path / "data", tmp_path / "grant"
    data.mkdir()
    grant.write_text('{"holder": "recovery-of-another-host", "epoch": 2, "founded": true}')
    options = ["--founding-grant", str(grant), "--execute", write_plan(tmp_path)]
    assert recover(data, *options) == runtime_exit_codes.REFUSED
    assert "the grant is already at epoch 2" in capsys.readouterr().err
    assert list(data.iterdir()) == []


def test_resubmitted_recovery_plan_is_accepted_and_a_different_plan_is_refused(tmp_path, capsys):
    create_wal(tmp_path)
    assert recover(tmp_path, "--execute", write_plan(tmp_path)) == runtime_exit_codes.DONE
    before = (tmp_path / "recover.json").read_bytes()
    assert recover(tmp_path, "--execute", write_plan(tmp_path)) == runtime_exit_codes.DONE
    assert "was already submitted" in capsys.readouterr().out
    assert recover(tmp_path, "--execute", write_plan(tmp_path, revision=2)) == runtime_exit_codes.REFUSED
    assert f"remove {tmp_path / 'recover.json'}" in capsys.readouterr().err
    assert (tmp_path / "recover.json").read_bytes() == before
