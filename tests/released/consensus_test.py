"""A consensus member starts from the data that a released agent wrote."""

import json
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest

from tests.released import public
from tests.released.data import unpack
from tests.released.released_names import removed_names
from tests.released.v3_7_0.make_schedules import job_store, schedule
from tests.repository import ROOT

METRICS_PORT = 18081
"""Not 8081, on which the API of a docs example may be listening on all addresses."""


class Member:
    """A member with the released data, on its own loopback address."""

    def __init__(self, directory, archive="consensus"):
        self.data = unpack(archive, directory)
        self.host = public.random_loopback_host()
        self.agent = f"http://{self.host}:9090"

    def command(self, *verb, data="member"):
        return [
            *("dwcp-runtime", "consensus", *verb, "--insecure", "--unsafe-no-fsync", "--name", "lab-0"),
            *(
                "--peers",
                f"lab-{{i}}={self.host.removesuffix('1')}{{i+1}}:2380:2379:9090:{METRICS_PORT}",
                "--tools",
                str(ROOT / ".novacron/bin"),
            ),
            *("--data", str(self.data / data), "--founding-grant", str(self.data / "grant")),
        ]

    def value(self):
        return urllib.request.urlopen(f"{self.agent}/v1/keys/vm/42/owner", timeout=10).read()


@pytest.fixture
def member(tmp_path):
    return Member(tmp_path)


@pytest.mark.tools
def test_member_serves_its_released_data_and_public_interface(member):
    with public.running(member.command(), member.value):
        assert member.value() == b"node-7"
        assert removed_names("member", public.member(member.host, metrics_port=METRICS_PORT)) == []


@pytest.mark.slow
def test_released_cluster_without_an_id_gets_a_permanent_one(member):
    def cluster_id():
        reported = json.loads(urllib.request.urlopen(f"{member.agent}/status", timeout=10).read())["mark"]
        if json.loads((member.data / "grant").read_bytes()).get("mark") is None:
            raise FileNotFoundError
        return reported

    with public.running(member.command(), cluster_id):
        assigned = cluster_id()
    with public.running(member.command(), member.value):
        assert cluster_id() == assigned == json.loads((member.data / "grant").read_bytes())["mark"]


@pytest.mark.slow
def test_member_keeps_the_data_and_cluster_id_of_release_c649cb13(tmp_path):
    member = Member(tmp_path, "c649cb13/consensus")
    grant = json.loads((member.data / "grant").read_bytes())
    with public.running(member.command(), member.value):
        assert member.value() == b"node-7"
        assert public.request_json(member.agent, "/status")[1]["mark"] == grant["mark"]


@pytest.mark.slow
def test_member_recreates_a_lost_bootstrap_grant_in_the_released_format(member):
    grant = member.data / "grant"
    released = json.loads(grant.read_bytes())
    grant.unlink()
    with public.running(member.command(), grant.read_bytes):
        assert json.loads(grant.read_bytes()) == {**released, "mark": released["holder"]}


@pytest.mark.slow
def test_member_sets_released_data_aside_after_a_recovery_without_it(member):
    grant = json.loads((member.data / "grant").read_bytes())
    (member.data / "grant").write_text(json.dumps({**grant, "holder": "another", "epoch": 2}))

    def set_aside():
        if not list((member.data / "member").glob("set-aside/*/member/wal")):
            raise FileNotFoundError

    with public.running(member.command(), set_aside):
        assert public.request_json(member.agent, "/ready")[0] == 503


@pytest.mark.slow
def test_released_snapshot_recovers_a_cluster_after_total_loss(member):
    def recover(*options):
        command = [*member.command("recover", data="new"), *options]
        command[0] = str(Path(sys.executable).parent / command[0])
        result = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        assert result.returncode == 0, result.stderr

    (member.data / "new").mkdir()
    snapshot = max((member.data / "member/snapshots").glob("*.db"))
    recover("--snapshot", str(snapshot), "--save", str(member.data / "plan.json"))
    recover("--execute", str(member.data / "plan.json"))
    with public.running(member.command(data="new"), member.value):
        assert member.value() == b"node-7"


@pytest.mark.slow
async def test_schedules_of_release_3_7_0_can_be_read_added_and_deleted(tmp_path):
    member = Member(tmp_path, "v3_7_0/consensus")
    store = job_store(member.host)
    with public.running(member.command(), member.value):
        try:
            assert await store.list_schedules() == [schedule("kept")]
            await store.add_schedule(schedule("deleted"))
            assert await store.delete_schedule("kept")
            assert await store.list_schedules() == [schedule("deleted")]
        finally:
            await store.close()
