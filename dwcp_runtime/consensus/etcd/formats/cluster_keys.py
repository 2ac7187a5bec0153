"""The etcd keys in which a cluster's agents share state, and the encoding of their values.

API clients cannot access this prefix.
"""

from __future__ import annotations

from typing import Annotated, Final

import msgspec

from dwcp_runtime.consensus.decisions.view import Joiner, SharedState, Timings
from dwcp_runtime.consensus.etcd.formats.messages import KeyValue

PREFIX: Final = b"/novacron/acp/"
EPOCH: Final = PREFIX + b"epoch"
"""Starts at 1, and each recovery increases it by one."""
MARK: Final = PREFIX + b"group"
"""The cluster's mark, with the etcd cluster ID under which it was written. A cluster that is restored from
this data has a new ID and may be a different cluster, so the mark is valid only after its first leader has
rewritten it.
"""
VOTERS: Final = PREFIX + b"voters"
"""The desired number of voters. If the key is absent, the number of pods decides."""
TIMINGS: Final = PREFIX + b"timings"
"""The Raft timings that every member should use, as JSON."""
RESTARTING: Final = PREFIX + b"rolling"
"""The name of the only member that may currently restart its etcd."""
MOVES: Final = PREFIX + b"moves/"
"""A prefix with one key per leadership transfer for leader placement. Each key expires after an hour."""
JOINING: Final = PREFIX + b"joining/"
"""A prefix with one key per pod that has requested to join. The key expires when the agent stops
requesting.
"""
ADMITTED: Final = PREFIX + b"admitted/"
"""A prefix that maps each hexadecimal member ID to the ID of the disk for which the member was admitted."""


_Count = Annotated[int, msgspec.Meta(gt=0)]


class _JoinRequest(msgspec.Struct):
    peer_url: str
    instance: str
    mark: str | None = None


class _MarkRecord(msgspec.Struct):
    mark: str
    cluster_id: str


class _DesiredTimings(msgspec.Struct):
    generation: _Count
    heartbeat_ms: _Count
    election_ms: _Count


def joining_key(name: str) -> bytes:
    """Return the key of the join request of pod `name`."""
    return JOINING + name.encode()


def admitted_key(member: int) -> bytes:
    """Return the key that records the disk for which `member` was added."""
    return ADMITTED + f"{member:x}".encode()


def joiner_value(joiner: Joiner) -> bytes:
    """Encode the value of a `joining_key`."""
    return msgspec.json.encode(
        _JoinRequest(peer_url=joiner.peer_url, instance=joiner.instance, mark=joiner.mark)
    )


def timings_value(timings: Timings, generation: int) -> bytes:
    """Encode the value of `TIMINGS`."""
    return msgspec.json.encode(_DesiredTimings(generation=generation, **timings._asdict()))


def mark_value(mark: str, cluster_id: int) -> bytes:
    """Encode the value of `MARK`."""
    return msgspec.json.encode(_MarkRecord(mark=mark, cluster_id=f"{cluster_id:x}"))


def parse_mark(value: bytes | None, cluster_id: int) -> str | None:
    """Return the mark in `value`, or None if there is none or it was written under another cluster ID."""
    record = _parse_json(value, _MarkRecord)
    return (
        record.mark if record is not None and record.mark and record.cluster_id == f"{cluster_id:x}" else None
    )


def shared_state(kvs: tuple[KeyValue, ...], cluster_id: int = 0) -> SharedState:
    """Decode the keys under `PREFIX`, as read from the etcd cluster with this ID."""
    values = {kv.key: kv.value for kv in kvs}
    timings = _parse_json(values.get(TIMINGS), _DesiredTimings)
    joiners = []
    admitted: dict[int, str] = {}
    for key, value in values.items():
        if key.startswith(JOINING):
            if (request := _parse_json(value, _JoinRequest)) is not None:
                name = key.removeprefix(JOINING).decode(errors="replace")
                joiners.append(
                    Joiner(name=name, peer_url=request.peer_url, instance=request.instance, mark=request.mark)
                )
        elif key.startswith(ADMITTED):
            try:
                admitted[int(key.removeprefix(ADMITTED), 16)] = value.decode()
            except ValueError:
                continue
    restarting = values.get(RESTARTING, b"").decode(errors="replace")
    return SharedState(
        epoch=_parse_int(values.get(EPOCH)) or 1,
        mark=parse_mark(values.get(MARK), cluster_id),
        desired_voters=_parse_int(values.get(VOTERS)),
        desired_timings=Timings(timings.heartbeat_ms, timings.election_ms) if timings else None,
        timings_generation=timings.generation if timings else 0,
        restarting=restarting or None,
        placement_moves=sum(key.startswith(MOVES) for key in values),
        joiners=tuple(sorted(joiners, key=lambda joiner: joiner.name)),
        admitted=admitted,
    )


def _parse_int(value: bytes | None) -> int | None:
    return int(value) if value and value.isdigit() and len(value) < 10 else None


def _parse_json[Kind](value: bytes | None, kind: type[Kind]) -> Kind | None:
    try:
        return msgspec.json.decode(value or b"", type=kind)
    except ValueError:
        return None
