"""Consensus member statuses for tests: a Hypothesis strategy, a builder, and examples with three members."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import is_dataclass, replace
from enum import EnumType
from types import NoneType
from typing import Any, get_args, get_origin, get_type_hints

from hypothesis import strategies as st

from charts_py.contract import names
from charts_py.contract.settings.dwcp import quorum
from dwcp_runtime.consensus_client.status import (
    ClusterStatus,
    EtcdId,
    MemberStatus,
    Phase,
    Quorum,
    Role,
    Timestamp,
)

TEXT = st.text(max_size=20)
COUNT = st.integers(0, 2**64 - 1)
_VALUES = {
    str: TEXT,
    int: COUNT,
    float: st.floats(0, 100),
    bool: st.booleans(),
    NoneType: st.none(),
    EtcdId: COUNT.map(EtcdId),
    Timestamp: st.integers(0, 4_000_000_000).map(Timestamp),
}


def strategy_for(kind: Any) -> st.SearchStrategy[Any]:
    """Return a strategy for any value of this type."""
    if kind in _VALUES:
        return _VALUES[kind]
    if isinstance(kind, EnumType):
        return st.sampled_from(kind)
    if is_dataclass(kind):
        return st.builds(kind, **{name: strategy_for(each) for name, each in get_type_hints(kind).items()})
    parts = [strategy_for(part) for part in get_args(kind) if part is not ...]
    if get_origin(kind) is tuple:
        return st.lists(*parts, max_size=3).map(tuple)
    return st.dictionaries(*parts, max_size=3) if get_origin(kind) is Mapping else st.one_of(parts[::-1])


ANY_STATUS = strategy_for(ClusterStatus)


def cluster_status(
    *ordinals: int, learners: Collection[int] = (), held: bool = True, **fields: Any
) -> ClusterStatus:
    """Return the status that the first of these voters reports. It is the leader unless `held` is false."""
    members = tuple(
        MemberStatus(
            name=f"{names.CONSENSUS}-{each}", id=EtcdId(each), learner=each in learners, reachable=True
        )
        for each in (*ordinals, *learners)
    )
    voters = len(ordinals)
    return ClusterStatus(
        name=members[0].name,
        phase=Phase.RUNNING,
        role=Role.LEADER if held else Role.FOLLOWER,
        members=members,
        quorum=Quorum(size=quorum(voters), voters=voters, healthy=voters, held=held),
        **fields,
    )


HEALTHY = ClusterStatus(
    name="a",
    phase=Phase.RUNNING,
    role=Role.FOLLOWER,
    leader="b",
    members=tuple(
        MemberStatus(name=name, id=EtcdId(number), learner=False, reachable=True)
        for number, name in enumerate("abc")
    ),
    quorum=Quorum(size=2, voters=3, healthy=3, held=True),
)
UNREACHABLE_MEMBER = replace(HEALTHY.members[2], reachable=False)
NO_QUORUM = replace(
    HEALTHY,
    role=Role.NONE,
    leader=None,
    members=(HEALTHY.members[0], replace(HEALTHY.members[1], reachable=False), UNREACHABLE_MEMBER),
    quorum=Quorum(size=2, voters=3, healthy=1, held=False),
)
