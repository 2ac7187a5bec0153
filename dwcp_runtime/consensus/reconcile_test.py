import asyncio
import time
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from typing import ClassVar

import pytest
from yarl import URL

from dwcp_runtime.consensus import reconcile
from dwcp_runtime.consensus.agent_state import AgentState
from dwcp_runtime.consensus.cluster_recorder import FENCE_CHECK_INTERVAL_SECONDS, ClusterRecorder
from dwcp_runtime.consensus.conftest import TOOLS, add_voter
from dwcp_runtime.consensus.decisions import hang_detection
from dwcp_runtime.consensus.decisions.peer_map import PeerAddress, parse
from dwcp_runtime.consensus.decisions.timing import DEFAULT_TIMINGS
from dwcp_runtime.consensus.decisions.view import AddLearner, Decision, TakeSnapshot
from dwcp_runtime.consensus.etcd.client import EtcdClient, no_tls
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.member.options import MemberOptions
from dwcp_runtime.consensus.observe import Observer
from dwcp_runtime.consensus.reconcile import Reconciler
from dwcp_runtime.consensus.status import cluster_status
from dwcp_runtime.consensus_client.status import EtcdId, Phase
from tests import worker
from tests.fakes.clock import Clock
from tests.fakes.consensus_observer import LOCAL_STATUS
from tests.fakes.local_member import open_member
from tests.harness.wait import until

PEERS = parse("lab-{i}=127.0.0.{i+1}")
PORTS = ("peer_port", "http_port", "metrics_port")


async def no_snapshot():
    """Do nothing."""


class StaleObserver(Observer):
    """Returns a view from the previous term, as if an election happened during the observation."""

    async def observe(self, local_status, **kwargs):
        observation = await super().observe(local_status, **kwargs)
        return replace(observation, view=replace(observation.view, term=observation.view.term - 1))


@asynccontextmanager
async def reconciling(url, directory, *, name="lab-0", observer=Observer, clock=time.monotonic, **overrides):
    """Yield a reconciler for the etcd at `url`, and its grant.

    Its data and grant are stored in `directory`.
    """
    port = URL(url).port
    me = PeerAddress(name=name, ordinal=0, host="127.0.0.1", client_port=port, **dict.fromkeys(PORTS, 1))
    options = MemberOptions(
        me=me, peers=PEERS, data=directory / "data", grant=directory / "grant", tls=None, tools=TOOLS
    )
    async with open_member(options) as member:
        cluster_observer = observer(url, PEERS, contexts=no_tls)
        running = replace(
            LOCAL_STATUS, name=name, timings_running=cluster_status.timings_to_status(DEFAULT_TIMINGS)
        )
        state = AgentState(local_status=running, process=SimpleNamespace(activity=None))
        recorder = ClusterRecorder(member, clock=clock)
        reconciler = Reconciler(
            member=member,
            state=state,
            observer=cluster_observer,
            recorder=recorder,
            snapshot=no_snapshot,
            clock=clock,
        )
        yield replace(reconciler, **overrides), member.grant
        await cluster_observer.close()


def always_decide(action, **kwargs):
    """Return a decision function that always chooses `action`."""
    return lambda _view, memory: Decision(action=action, memory=memory, **kwargs)


@pytest.mark.parametrize(
    ("observer", "expected_calls", "expected_reason"),
    [(Observer, [True], ""), (StaleObserver, [], " re-evaluating because the Raft term changed")],
    ids=["same-term", "another-term"],
)
async def test_action_runs_if_the_view_is_current_and_is_dropped_with_a_reason_otherwise(
    start_etcd, tmp_path, observer, expected_calls, expected_reason
):
    started = []

    async def snapshot():
        started.append(True)

    url, decide = start_etcd("lab-0").client_url, always_decide(TakeSnapshot(), reasons=("a reason",))
    async with reconciling(url, tmp_path, observer=observer, snapshot=snapshot, decide=decide) as (
        reconciler,
        _,
    ):
        assert not await reconciler.reconcile()
        assert started == expected_calls
        assert f"a reason{expected_reason}" in " ".join(reconciler.state.waiting)


async def test_quorum_loss_during_a_long_action_is_noticed_immediately(start_etcd, tmp_path):
    url = start_etcd("lab-0").client_url
    started = asyncio.Event()

    async def snapshot():
        started.set()
        await asyncio.Event().wait()

    decide = always_decide(TakeSnapshot())
    async with reconciling(url, tmp_path, snapshot=snapshot, decide=decide) as (reconciler, _):
        reconciliation = asyncio.ensure_future(reconciler.reconcile())
        await started.wait()
        assert reconciler.state.view.leading
        # Add a second voter that never starts.
        await reconciler.member.etcd.call("/v3/cluster/member/add", {"peerURLs": ["http://127.0.0.1:1"]})
        while reconciler.state.view.leading:
            await asyncio.sleep(0.05)
        assert not reconciliation.done()
        reconciliation.cancel()


async def test_observation_continues_while_the_epoch_check_waits(etcd, tmp_path, monkeypatch):
    async def is_outdated(_recorder, *, has_leader):
        before = reconciler.state.observation
        await until(lambda: reconciler.state.observation is not before, "the cluster is observed again")
        return True

    monkeypatch.setattr(ClusterRecorder, "is_outdated", is_outdated)
    monkeypatch.setattr(reconcile, "OBSERVE_INTERVAL_SECONDS", 0.01)
    async with reconciling(etcd.client_url, tmp_path, decide=always_decide(None)) as (reconciler, _):
        assert await reconciler.reconcile()


async def test_different_etcd_at_the_local_address_is_neither_recorded_nor_acted_on(start_etcd, tmp_path):
    url = start_etcd("lab-0").client_url
    async with reconciling(url, tmp_path, decide=always_decide(TakeSnapshot())) as (reconciler, _):
        disk_state = reconciler.member.data.update(cluster_id=7, member_id=8, epoch=1)
        assert not await reconciler.reconcile()
        assert "this disk belongs to member 8 of cluster 7" in reconciler.state.waiting[0]
        assert reconciler.member.data.state() == disk_state


@pytest.mark.slow
async def test_hung_etcd_is_restarted_but_a_starting_one_is_not(tmp_path):
    clock = Clock()
    async with reconciling("http://127.0.0.1:1", tmp_path, clock=clock) as (hung, _):
        hung.state.process.activity = 7
        assert not await hung.reconcile()
        clock.now += hang_detection.IDLE_TIMEOUT_SECONDS
        assert await hung.reconcile()
        assert "idle for 20 s" in hung.state.waiting[0]
        hung.state.record_exit()
        assert not await hung.reconcile()
    async with reconciling("http://127.0.0.1:1", tmp_path, clock=clock) as (starting, _):
        for starting.state.process.activity in range(100):
            clock.now += hang_detection.IDLE_TIMEOUT_SECONDS
            assert not await starting.reconcile()


@pytest.mark.tools
async def test_member_with_unresponsive_etcd_restarts_after_the_cluster_is_recovered(tmp_path):
    clock = Clock()
    async with reconciling("http://127.0.0.1:1", tmp_path, clock=clock) as (reconciler, grant):
        await grant.record(holder="disk", epoch=1)
        assert not await reconciler.reconcile()
        await grant.record(holder="disk", epoch=2)
        assert not await reconciler.reconcile(), "it looks now and then, not in every turn"
        clock.now += FENCE_CHECK_INTERVAL_SECONDS
        assert await reconciler.reconcile()


async def test_learner_restarts_after_the_cluster_is_recovered(start_etcd, tmp_path):
    first = start_etcd("lab-0")
    peer, clock = worker.port(), Clock()
    async with EtcdClient(first.client_url) as client:
        await client.add_learner(f"http://127.0.0.1:{peer}")
    url = start_etcd("lab-1", cluster=f"lab-0={first.peer_url}", peer=peer).client_url
    async with reconciling(url, tmp_path, name="lab-1", clock=clock) as (reconciler, grant):
        await grant.record(holder="disk", epoch=1)
        while reconciler.state.observation is None:
            assert not await reconciler.reconcile()
        assert reconciler.state.observation.status.learner
        clock.now += FENCE_CHECK_INTERVAL_SECONDS
        assert not await reconciler.reconcile()
        await grant.record(holder="disk", epoch=2)
        clock.now += FENCE_CHECK_INTERVAL_SECONDS
        assert await reconciler.reconcile()


async def test_recovered_cluster_clears_nospace_and_then_stores_its_epoch(start_etcd, tmp_path):
    url = start_etcd("lab-0").client_url
    async with reconciling(url, tmp_path) as (reconciler, _):
        reconciler.member.data.update(epoch=2)
        await reconciler.member.etcd.call(
            "/v3/maintenance/alarm", {"action": "ACTIVATE", "memberID": "4711", "alarm": "NOSPACE"}
        )
        await reconciler.reconcile()
        assert "cannot write the cluster's metadata" in reconciler.state.waiting[-1]
        assert await reconciler.member.etcd.alarms() == ()
        await reconciler.reconcile()
        assert (await reconciler.member.etcd.range(cluster_keys.EPOCH)).kvs[0].value == b"2"


async def test_no_learner_is_added_until_the_epoch_is_stored(start_etcd, tmp_path):
    url = start_etcd("lab-0").client_url
    added = AddLearner(name="lab-1", peer_url="http://127.0.0.1:1", instance="disk")
    async with reconciling(url, tmp_path, decide=always_decide(added)) as (reconciler, _):
        reconciler.member.data.update(epoch=2)
        alarm = {"memberID": "4711", "alarm": "NOSPACE"}
        await reconciler.member.etcd.call("/v3/maintenance/alarm", {"action": "ACTIVATE", **alarm})
        await reconciler.reconcile()
        assert len(await reconciler.member.etcd.members()) == 1
        await reconciler.member.etcd.disarm(4711, "NOSPACE")
        await reconciler.reconcile()
        assert len(await reconciler.member.etcd.members()) == 2


class FakeReportObserver(Observer):
    """Fakes the reports of the other members' agents, which are not running."""

    trips: ClassVar[dict[str, float]] = {"lab-0": 0.1, "lab-1": 0.01, "lab-2": 0.01}
    """The round-trip times in seconds from lab-1 and lab-2 to each member. lab-0 is far from both."""
    disks: ClassVar[dict[str, float]] = {"lab-0": 0.001, "lab-1": 0.02, "lab-2": 0.001}

    async def _fetch_report(self, name):
        status = await self.etcd(self._local_url).status()
        measured = {"round_trips": self.trips, "commit_seconds": self.disks[name]}
        return replace(
            LOCAL_STATUS, name=name, phase=Phase.RUNNING, cluster_id=EtcdId(status.cluster_id), **measured
        )


@pytest.mark.long(seconds=10)
async def test_leadership_moves_to_the_lowest_commit_latency_and_stays_there(start_etcd, tmp_path):
    # With the strict check, etcd promotes a learner only after the existing voters have been connected for 5
    # s.
    etcds, clock, reconcilers = [start_etcd("lab-0", "--strict-reconfig-check=false")], Clock(), []
    async with AsyncExitStack() as stack:
        first = await stack.enter_async_context(EtcdClient(etcds[0].client_url))
        for name in ("lab-1", "lab-2"):
            etcds.append(await add_voter(first, start_etcd, name, *etcds))
        for name, etcd in zip(FakeReportObserver.disks, etcds, strict=True):
            directory, observer = tmp_path / f"agent-{name}", partial(FakeReportObserver, clock=clock)
            context = reconciling(etcd.client_url, directory, name=name, observer=observer)
            reconciler, _ = await stack.enter_async_context(context)
            measured = {
                "round_trips": FakeReportObserver.trips,
                "commit_seconds": FakeReportObserver.disks[name],
            }
            reconciler.state.local_status = replace(reconciler.state.local_status, **measured)
            reconcilers.append(reconciler)

        async def leader_after(rounds):
            """Let every agent reconcile `rounds` times, ten seconds apart, and return the leader's name."""
            for _ in range(rounds):
                for each in reconcilers:
                    assert not await each.reconcile(), each.state.waiting
                clock.now += 10
            leader = (await first.status()).leader
            return next(each.name for each in await first.members() if each.id == leader)

        assert await leader_after(6) == "lab-0", "not before it was better for a minute"
        assert await leader_after(1) == "lab-1"
        assert await leader_after(12) == "lab-1"
        assert reconcilers[0].state.observation.shared.placement_moves == 1
