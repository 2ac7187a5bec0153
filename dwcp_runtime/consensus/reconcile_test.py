import asyncio
import time
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from typing import ClassVar

import pytest
from yarl import URL

from dwcp_runtime.consensus.agent_state import AgentState
from dwcp_runtime.consensus.cluster_recorder import FENCE_SECONDS, GroupRecord
from dwcp_runtime.consensus.conftest import TOOLS, add_voter
from dwcp_runtime.consensus.decisions import hang_detection
from dwcp_runtime.consensus.decisions.peer_map import PeerAddress, parse
from dwcp_runtime.consensus.decisions.timing import DEFAULT_TIMINGS
from dwcp_runtime.consensus.decisions.view import AddLearner, Decision, TakeSnapshot
from dwcp_runtime.consensus.etcd.client import EtcdClient, no_tls
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.member.options import MemberOptions
from dwcp_runtime.consensus.observe import Observer
from dwcp_runtime.consensus.observe_test import OWN
from dwcp_runtime.consensus.reconcile import Reconciler
from dwcp_runtime.consensus.status import cluster_status
from dwcp_runtime.consensus_client.status import Id, Phase
from tests import worker
from tests.fakes.clock import Clock
from tests.fakes.local_member import own_member

PEERS = parse("lab-{i}=127.0.0.{i+1}")
PORTS = ("peer_port", "http_port", "metrics_port")


async def nothing():
    """A snapshot that nobody wants."""


class SlowObserver(Observer):
    """Looks before an election, and is done after it."""

    async def observe(self, own, **more):
        seen = await super().observe(own, **more)
        return replace(seen, view=replace(seen.view, term=seen.view.term - 1))


@asynccontextmanager
async def reconciling(url, folder, *, name="lab-0", observer=Observer, clock=time.monotonic, **differences):
    """A reconciler of the member whose etcd is at `url`, with its data and its grant in `folder`, and the
    grant."""
    port = URL(url).port
    me = PeerAddress(name=name, ordinal=0, host="127.0.0.1", client_port=port, **dict.fromkeys(PORTS, 1))
    options = MemberOptions(
        me=me, peers=PEERS, data=folder / "data", grant=folder / "grant", tls=None, tools=TOOLS
    )
    async with own_member(options) as own:
        looks = observer(url, PEERS, contexts=no_tls)
        running = replace(OWN, name=name, timings_running=cluster_status.timing(DEFAULT_TIMINGS))
        state = AgentState(own=running, process=SimpleNamespace(work=None))
        record = GroupRecord(own, clock=clock)
        made = Reconciler(own=own, state=state, observer=looks, record=record, snapshot=nothing, clock=clock)
        yield replace(made, **differences), own.grant
        await looks.close()


def deciding(action, **more):
    """This, whatever is seen."""
    return lambda _view, memory: Decision(action=action, memory=memory, **more)


@pytest.mark.parametrize(
    ("observer", "done", "said"),
    [(Observer, [True], ""), (SlowObserver, [], " re-evaluating because the Raft term changed")],
    ids=["same-term", "another-term"],
)
async def test_what_was_decided_is_done_while_the_view_holds_and_else_it_says_why_not(
    start_etcd, tmp_path, observer, done, said
):
    begun = []

    async def snapshot():
        begun.append(True)

    own, decide = start_etcd("lab-0").client_url, deciding(TakeSnapshot(), reasons=("a reason",))
    async with reconciling(own, tmp_path, observer=observer, snapshot=snapshot, decide=decide) as (made, _):
        assert not await made.reconcile()
        assert begun == done
        assert f"a reason{said}" in " ".join(made.state.waiting)


async def test_a_quorum_that_is_lost_during_a_long_action_is_missed_at_once(start_etcd, tmp_path):
    own = start_etcd("lab-0").client_url
    begun = asyncio.Event()

    async def snapshot():
        begun.set()
        await asyncio.Event().wait()

    decide = deciding(TakeSnapshot())
    async with reconciling(own, tmp_path, snapshot=snapshot, decide=decide) as (reconciler, _):
        reconciliation = asyncio.ensure_future(reconciler.reconcile())
        await begun.wait()
        assert reconciler.state.view.leading
        # Two voters from here on, one of which was never there.
        await reconciler.own.etcd.call("/v3/cluster/member/add", {"peerURLs": ["http://127.0.0.1:1"]})
        while reconciler.state.view.leading:
            await asyncio.sleep(0.05)
        assert not reconciliation.done()
        reconciliation.cancel()


async def test_nothing_is_decided_or_written_down_for_another_etcd_that_has_the_own_address(
    start_etcd, tmp_path
):
    own = start_etcd("lab-0").client_url
    async with reconciling(own, tmp_path, decide=deciding(TakeSnapshot())) as (reconciler, _):
        mine = reconciler.own.data.update(cluster_id=7, member_id=8, epoch=1)
        assert not await reconciler.reconcile()
        assert "this disk belongs to member 8 of cluster 7" in reconciler.state.waiting[0]
        assert reconciler.own.data.state() == mine


@pytest.mark.slow
async def test_an_etcd_that_hangs_is_to_be_restarted_and_one_that_starts_is_not(tmp_path):
    clock = Clock()
    async with reconciling("http://127.0.0.1:1", tmp_path, clock=clock) as (hung, _):
        hung.state.process.work = 7
        assert not await hung.reconcile()
        clock.now += hang_detection.IDLE_SECONDS
        assert await hung.reconcile()
        assert "idle for 20 s" in hung.state.waiting[0]
        hung.state.ended()
        assert not await hung.reconcile()
    async with reconciling("http://127.0.0.1:1", tmp_path, clock=clock) as (starts, _):
        for starts.state.process.work in range(100):
            clock.now += hang_detection.IDLE_SECONDS
            assert not await starts.reconcile()


async def test_a_member_whose_etcd_answers_nobody_starts_again_once_the_group_was_made_anew(tmp_path):
    clock = Clock()
    async with reconciling("http://127.0.0.1:1", tmp_path, clock=clock) as (reconciler, grant):
        await grant.record(holder="disk", epoch=1)
        assert not await reconciler.reconcile()
        await grant.record(holder="disk", epoch=2)
        assert not await reconciler.reconcile(), "it looks now and then, not in every turn"
        clock.now += FENCE_SECONDS
        assert await reconciler.reconcile()


async def test_a_learner_of_a_group_that_was_made_anew_starts_again(start_etcd, tmp_path):
    first = start_etcd("lab-0")
    peer, clock = worker.port(), Clock()
    async with EtcdClient(first.client_url) as client:
        await client.add_learner(f"http://127.0.0.1:{peer}")
    own = start_etcd("lab-1", cluster=f"lab-0={first.peer_url}", peer=peer).client_url
    async with reconciling(own, tmp_path, name="lab-1", clock=clock) as (reconciler, grant):
        await grant.record(holder="disk", epoch=1)
        while reconciler.state.observation is None:
            assert not await reconciler.reconcile()
        assert reconciler.state.observation.status.learner
        clock.now += FENCE_SECONDS
        assert not await reconciler.reconcile()
        await grant.record(holder="disk", epoch=2)
        clock.now += FENCE_SECONDS
        assert await reconciler.reconcile()


async def test_a_group_that_was_made_anew_without_space_is_given_some_and_then_told_its_epoch(
    start_etcd, tmp_path
):
    own = start_etcd("lab-0").client_url
    async with reconciling(own, tmp_path) as (reconciler, _):
        reconciler.own.data.update(epoch=2)
        await reconciler.own.etcd.call(
            "/v3/maintenance/alarm", {"action": "ACTIVATE", "memberID": "4711", "alarm": "NOSPACE"}
        )
        await reconciler.reconcile()
        assert "cannot write the cluster's metadata" in reconciler.state.waiting[-1]
        assert await reconciler.own.etcd.alarms() == ()
        await reconciler.reconcile()
        assert (await reconciler.own.etcd.range(cluster_keys.EPOCH)).kvs[0].value == b"2"


async def test_nobody_is_admitted_to_a_group_that_was_not_told_its_epoch(start_etcd, tmp_path):
    own = start_etcd("lab-0").client_url
    added = AddLearner(name="lab-1", peer_url="http://127.0.0.1:1", instance="disk")
    async with reconciling(own, tmp_path, decide=deciding(added)) as (reconciler, _):
        reconciler.own.data.update(epoch=2)
        alarm = {"memberID": "4711", "alarm": "NOSPACE"}
        await reconciler.own.etcd.call("/v3/maintenance/alarm", {"action": "ACTIVATE", **alarm})
        await reconciler.reconcile()
        assert len(await reconciler.own.etcd.members()) == 1
        await reconciler.own.etcd.disarm(4711, "NOSPACE")
        await reconciler.reconcile()
        assert len(await reconciler.own.etcd.members()) == 2


class Told(Observer):
    """What the agents of the others would say: there are none."""

    trips: ClassVar[dict[str, float]] = {"lab-0": 0.1, "lab-1": 0.01, "lab-2": 0.01}
    """Seconds from lab-1 and lab-2 to each; lab-0 is far from both."""
    disks: ClassVar[dict[str, float]] = {"lab-0": 0.001, "lab-1": 0.02, "lab-2": 0.001}

    async def _report_of(self, name):
        own = await self.etcd(self._own_url).status()
        measured = {"round_trips": self.trips, "commit_seconds": self.disks[name]}
        return replace(OWN, name=name, phase=Phase.RUNNING, cluster_id=Id(own.cluster_id), **measured)


@pytest.mark.long(seconds=10)
async def test_leadership_moves_to_where_a_commit_costs_least_and_stays_there(start_etcd, tmp_path):
    # Else one is promoted only when those before have been connected for 5 s.
    etcds, clock, reconcilers = [start_etcd("lab-0", "--strict-reconfig-check=false")], Clock(), []
    async with AsyncExitStack() as stack:
        first = await stack.enter_async_context(EtcdClient(etcds[0].client_url))
        for name in ("lab-1", "lab-2"):
            etcds.append(await add_voter(first, start_etcd, name, *etcds))
        for name, etcd in zip(Told.disks, etcds, strict=True):
            folder, observer = tmp_path / f"agent-{name}", partial(Told, clock=clock)
            made = reconciling(etcd.client_url, folder, name=name, observer=observer)
            reconciler, _ = await stack.enter_async_context(made)
            measured = {"round_trips": Told.trips, "commit_seconds": Told.disks[name]}
            reconciler.state.own = replace(reconciler.state.own, **measured)
            reconcilers.append(reconciler)

        async def leader_after(rounds):
            """Every agent has its turn so many times, ten seconds after one another."""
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
