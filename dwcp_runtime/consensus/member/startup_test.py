import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from charts_py.contract.processes.consensus_memory import retained_log_entries
from dwcp_runtime.consensus.decisions.peer_map import parse
from dwcp_runtime.consensus.decisions.view import Timings
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.tools import EtcdTools
from dwcp_runtime.consensus.member import startup
from dwcp_runtime.consensus.member.data_dir import DataDir
from dwcp_runtime.consensus.member.options import MemberOptions
from dwcp_runtime.consensus.member.startup import StartConfig, bootstrap_ids, cluster_token, etcd_command

PEERS = parse("a-{i}=a-{i}.svc")
OPTIONS = MemberOptions(me=PEERS.members[0], peers=PEERS, tls=Path("/tls"))
READY = StartConfig(
    state="existing",
    initial_cluster={"a-0": "https://a-0.svc:2380", "a-1": "https://a-1.svc:2380"},
    epoch=3,
    token=cluster_token(3, "a"),
    timings=Timings(heartbeat_ms=150, election_ms=1500),
)


@pytest.fixture(autouse=True)
def no_memory_limit(monkeypatch):
    """Simulate having no memory limit. A test can override this."""
    monkeypatch.setattr(startup.memory, "limit", lambda: None)


def command_line(version=(3, 6, 16), *, force_new=False, **changes):
    tools = EtcdTools(etcd=Path("etcd"), etcdutl=Path("etcdutl"), version=version)
    options = replace(OPTIONS, **changes)
    members = {"a-0.svc", "a-1.svc"}
    return etcd_command(
        options, READY, data=DataDir(Path("/data")), tools=tools, members=members, force_new=force_new
    )


def test_client_and_peer_ports_require_certificates_with_tls():
    argv = command_line()
    for prefix in ("", "peer-"):
        assert f"--{prefix}client-cert-auth=true" in argv
        assert f"--{prefix}trusted-ca-file=/tls/ca.crt" in argv
        assert f"--{prefix or 'client-'}cert-allowed-hostname=a-0.svc,a-1.svc" in argv
    assert {"--listen-peer-urls=https://0.0.0.0:2380", "--heartbeat-interval=150"} < set(argv)
    plain = command_line(tls=None)
    assert not any("cert" in arg or "https://0" in arg for arg in plain)


@pytest.mark.parametrize(("version", "prefix"), [((3, 6, 16), ""), ((3, 5, 33), "experimental-")])
def test_peer_san_verification_is_skipped_with_tls(version, prefix):
    option = f"--{prefix}peer-skip-client-san-verification=true"
    assert option in command_line(version)
    assert option not in command_line(version, tls=None)


def test_cluster_token_differs_by_mark_and_epoch():
    assert len({cluster_token(epoch, mark) for epoch in (1, 2) for mark in ("a", "b")}) == 4
    assert f"--initial-cluster-token={READY.token}" in command_line()


def test_learner_limit_allows_all_members_to_join_at_once():
    assert "--max-learners=11" in command_line()
    assert "--experimental-max-learners=11" in command_line((3, 5, 33))


@pytest.mark.parametrize("unsafe", [True, False])
def test_fsync_is_disabled_only_on_request(unsafe):
    assert ("--unsafe-no-fsync" in command_line(synced=not unsafe)) is unsafe


def test_snapshot_count_follows_the_memory_limit(monkeypatch):
    assert not any("snapshot" in arg for arg in command_line())
    monkeypatch.setattr(startup.memory, "limit", lambda: 512 << 20)
    entries = retained_log_entries(512 << 20)
    assert {f"--snapshot-count={entries}", f"--snapshot-catchup-entries={entries}"} < set(command_line())
    # etcd 3.5 has no such option.
    assert not any("catchup" in arg for arg in command_line((3, 5, 33)))


def test_pinned_etcd_supports_every_option(tools, monkeypatch):
    monkeypatch.setattr(startup.memory, "limit", lambda: 512 << 20)
    help_result = subprocess.run([tools / "etcd", "--help"], capture_output=True, text=True, check=False)
    for arg in command_line(synced=False, force_new=True)[1:]:
        assert f"{arg.partition('=')[0]} " in (help_result.stdout + help_result.stderr).replace("\n", " ")


async def test_bootstrap_ids_match_those_of_a_real_etcd_and_its_log(start_etcd):
    etcd = start_etcd("only", "--initial-cluster-token", "a-token")
    async with EtcdClient(etcd.client_url) as client:
        status = await client.status()
    ids = bootstrap_ids(etcd.peer_url, "a-token")
    assert (ids.cluster_id, ids.member_id) == (status.cluster_id, status.member_id)
    assert files.log_owner(etcd.data) == ids


def test_directory_without_a_valid_log_has_no_owner(tmp_path):
    assert files.log_owner(tmp_path) is None
    (tmp_path / "member" / "wal").mkdir(parents=True)
    (tmp_path / "member" / "wal" / "0.wal").write_bytes(bytes(64))
    assert files.log_owner(tmp_path) is None
