"""Builders of members and cluster views for the tests of `dwcp_runtime.consensus.decisions`."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from dwcp_runtime.consensus.decisions.view import Joiner, Member, SharedState, View
from dwcp_runtime.consensus.etcd.formats.messages import EtcdStatus, Header
from dwcp_runtime.consensus.observe import Observation

NOW = 10_000.0
INDEX = 50_000


def url(ordinal: int) -> str:
    return f"https://c-{ordinal}:2380"


def voter(ordinal: int, /, **overrides: Any) -> Member:
    """Return a healthy voter whose member ID is 100 plus its ordinal."""
    healthy = Member(
        id=100 + ordinal,
        name=f"c-{ordinal}",
        ordinal=ordinal,
        peer_url=url(ordinal),
        learner=False,
        reachable=True,
        instance=f"disk-{ordinal}",
        raft_index=INDEX,
    )
    return replace(healthy, **overrides)


def learner(ordinal: int, /, *, behind: int = 0, **overrides: Any) -> Member:
    """Return a reachable learner that is `behind` log entries behind."""
    return voter(ordinal, **{"learner": True, "raft_index": INDEX - behind, **overrides})


def down(member: Member, *, seconds: float = 10.0) -> Member:
    """Return a copy of `member` that has been unreachable for `seconds`."""
    return replace(member, reachable=False, unreachable_since=NOW - seconds, raft_index=None)


def unstarted(ordinal: int, /, **overrides: Any) -> Member:
    """Return a learner that was added but has never started."""
    return down(learner(ordinal, **{"name": "", **overrides}))


def joiner(ordinal: int | None, instance: str | None = None) -> Joiner:
    """Return a pod's request to join. By default, it has the disk ID that `voter` and `learner` use."""
    if ordinal is None:
        return Joiner(name="guest", peer_url="https://guest:2380", instance="disk-guest")
    return Joiner(name=f"c-{ordinal}", peer_url=url(ordinal), instance=instance or f"disk-{ordinal}")


def view(*members: Member, leader: int = 0, joiners: Iterable[Joiner] = (), **overrides: Any) -> View:
    base = View(
        now=NOW,
        me=100 + leader,
        leader=100 + leader,
        term=1,
        members=members,
        joiners=tuple(joiners),
        snapshot_age=0.0,
    )
    return replace(base, **overrides)


def observation(leader: int) -> Observation:
    """Return what member 100 observes in a cluster of two. A `leader` of 0 means that there is none."""
    status = EtcdStatus(
        header=Header(member_id=100, cluster_id=7, revision=5),
        leader=leader,
        term=3,
        raft_index=9,
        raft_applied=9,
        db_size=1,
        db_in_use=1,
        db_quota=1,
    )
    return Observation(status=status, shared=SharedState(), view=view(voter(0), voter(1)))
