"""The words of the command line. What they do with a running group is in consensus/agent_test.py."""

import json

import pytest

from charts_py.contract.processes import commands
from charts_py.contract.processes.commands import RUNTIME, SAVE_COMMAND, arguments
from dwcp_runtime.cli import runtime
from dwcp_runtime.cli.roles import runtime_exit_codes

HERE = ["--insecure", "--name", "lab-0", "--peers", "lab-{i}=127.0.0.{i+1}"]


def test_the_containers_arguments_are_understood(monkeypatch, capsys):
    monkeypatch.setenv(commands.POD_NAME_VARIABLE, "novacron-consensus-0")
    monkeypatch.setenv(commands.POD_NAMESPACE_VARIABLE, "novacron")
    assert runtime.run(arguments("consensus")) == runtime_exit_codes.BAD_INPUT
    assert f"{commands.TLS_MOUNT}/tls.crt cannot be used" in capsys.readouterr().err


def test_the_command_of_backups_needs_only_the_environment_and_volume_of_its_pod(monkeypatch, capsys):
    assert SAVE_COMMAND[0] == RUNTIME
    monkeypatch.setenv(commands.POD_NAMESPACE_VARIABLE, "novacron")
    assert runtime.run(SAVE_COMMAND[1:]) == runtime_exit_codes.BAD_INPUT
    assert f"{commands.DATA_MOUNT} is not a directory; create it" in capsys.readouterr().err


def test_a_snapshot_fails_where_no_agent_answers(capsys):
    code = runtime.run(["consensus", "snapshot", "--agent", "http://127.0.0.1:1"])
    assert code == runtime_exit_codes.UNREACHABLE
    assert "an agent at http://127.0.0.1:1: connection refused; start the agent" in capsys.readouterr().err


def plan(tmp_path, **source):
    path = tmp_path / "plan.json"
    fields = {"kind": "data-dir", "name": "lab-0", "path": "/x", "intact": True, "epoch": 1, "revision": 1}
    fields |= source
    whole = {"source": fields, "epoch": 2, "may_lose": "", "fenced": [], "steps": []}
    path.write_text(json.dumps(whole))
    return str(path)


def recover(data, *words):
    return runtime.run(["consensus", "recover", *HERE, "--data", str(data), *words])


def begin_log(data):
    """As an etcd does."""
    (data / "etcd" / "member" / "wal").mkdir(parents=True)
    (data / "etcd" / "member" / "wal" / "0.wal").write_bytes(b"x")


def test_a_plan_is_taken_only_where_its_source_is(tmp_path, capsys):
    data = tmp_path / "data"
    data.mkdir()
    assert recover(data, "--execute", plan(tmp_path, name="lab-1")) == runtime_exit_codes.REFUSED
    assert "on lab-1; run this command on that member" in capsys.readouterr().err
    missing = plan(tmp_path, kind="snapshot", path=str(tmp_path / "none.db"))
    assert recover(data, "--execute", missing) == runtime_exit_codes.REFUSED
    assert recover(data, "--execute", plan(tmp_path)) == runtime_exit_codes.REFUSED
    assert f"{data}/etcd contains no data" in capsys.readouterr().err
    assert list(data.iterdir()) == []
    begin_log(data)
    assert recover(data, "--execute", plan(tmp_path)) == runtime_exit_codes.DONE
    assert {each.name for each in data.iterdir()} == {"etcd", "recover.json"}


@pytest.mark.parametrize(
    ("kind", "said"), [("data-dir", "\n"), ("snapshot", ", or create it if the disk is new (mkdir -p ")]
)
def test_without_a_folder_no_plan_is_taken_and_no_empty_disk_founds_a_group(tmp_path, capsys, kind, said):
    data, grant = tmp_path / "data", tmp_path / "grant"
    source = plan(tmp_path, kind=kind, path=str(tmp_path / "plan.json"))
    assert recover(data, "--founding-grant", str(grant), "--execute", source) == runtime_exit_codes.REFUSED
    told = capsys.readouterr().err
    assert f"--data {data} does not exist; specify this member's data directory{said}" in told
    assert not data.exists()
    given = json.loads(grant.read_bytes())
    assert (given["epoch"], given["founded"]) == (1, True)


def test_no_plan_is_made_where_one_is_being_carried_out(tmp_path, capsys):
    begin_log(tmp_path)
    assert recover(tmp_path, "--execute", plan(tmp_path)) == runtime_exit_codes.DONE
    assert recover(tmp_path) == runtime_exit_codes.REFUSED
    told = capsys.readouterr().err
    assert "this member's agent is already executing a recovery" in told
    assert f"remove {tmp_path / 'recover.json'}" in told


def test_a_plan_whose_epoch_another_recovery_has_reached_is_refused(tmp_path, capsys):
    data, grant = tmp_path / "data", tmp_path / "grant"
    data.mkdir()
    grant.write_text('{"holder": "recovery-of-another-host", "epoch": 2, "founded": true}')
    words = ["--founding-grant", str(grant), "--execute", plan(tmp_path)]
    assert recover(data, *words) == runtime_exit_codes.REFUSED
    assert "the grant is already at epoch 2" in capsys.readouterr().err
    assert list(data.iterdir()) == []


def test_a_plan_that_is_ordered_twice_is_one_order_and_another_one_has_to_wait(tmp_path, capsys):
    begin_log(tmp_path)
    assert recover(tmp_path, "--execute", plan(tmp_path)) == runtime_exit_codes.DONE
    before = (tmp_path / "recover.json").read_bytes()
    assert recover(tmp_path, "--execute", plan(tmp_path)) == runtime_exit_codes.DONE
    assert "was already submitted" in capsys.readouterr().out
    assert recover(tmp_path, "--execute", plan(tmp_path, revision=2)) == runtime_exit_codes.REFUSED
    assert f"remove {tmp_path / 'recover.json'}" in capsys.readouterr().err
    assert (tmp_path / "recover.json").read_bytes() == before
