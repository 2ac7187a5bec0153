"""What the agents of a group share: keys of etcd under a prefix that no user reaches, and their values."""

from __future__ import annotations

from typing import Annotated, Final, TypeVar

import msgspec

from dwcp_runtime.consensus.decisions.view import Joiner, SharedState, Timings
from dwcp_runtime.consensus.etcd.formats.messages import KeyValue

PREFIX: Final = b"/novacron/acp/"
EPOCH: Final = PREFIX + b"epoch"
"""1 for the first group; each recovery raises it by one."""
MARK: Final = PREFIX + b"group"
"""The group's mark, and the id of the etcd group that it was written in. One that was made anew of its data
has another id, and may be another group: the mark counts once its first leader has written it again."""
VOTERS: Final = PREFIX + b"voters"
"""How many voters are wanted. Absent: as many as there are pods for."""
TIMINGS: Final = PREFIX + b"timings"
"""With which Raft timings every member is to run, as JSON."""
RESTARTING: Final = PREFIX + b"rolling"
"""The one member that may restart its etcd now, by name."""
MOVES: Final = PREFIX + b"moves/"
"""Below it: a key for each move of leadership for the sake of placement. Its lease ends it after an hour."""
JOINING: Final = PREFIX + b"joining/"
"""Below it, by name: the pods that ask to be admitted. A lease ends the key when the agent no longer asks."""
ADMITTED: Final = PREFIX + b"admitted/"
"""Below it, by member id in hexadecimal: the instance of the disk that the member was admitted for."""


_Kind = TypeVar("_Kind")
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
    """The key under which the pod `name` asks to be admitted."""
    return JOINING + name.encode()


def admitted_key(member: int) -> bytes:
    """The key that says for which disk `member` was added."""
    return ADMITTED + f"{member:x}".encode()


def joiner_value(joiner: Joiner) -> bytes:
    """What is stored under `joining_key`."""
    return msgspec.json.encode(
        _JoinRequest(peer_url=joiner.peer_url, instance=joiner.instance, mark=joiner.mark)
    )


def timings_value(timings: Timings, generation: int) -> bytes:
    """What is stored under `TIMINGS`."""
    return msgspec.json.encode(_DesiredTimings(generation=generation, **timings._asdict()))


def mark_value(mark: str, cluster_id: int) -> bytes:
    """What is stored under `MARK`."""
    return msgspec.json.encode(_MarkRecord(mark=mark, cluster_id=f"{cluster_id:x}"))


def parse_mark(value: bytes | None, cluster_id: int) -> str | None:
    """The mark of the etcd group with this id; None if the value says none."""
    record = _parse_json(value, _MarkRecord)
    return (
        record.mark if record is not None and record.mark and record.cluster_id == f"{cluster_id:x}" else None
    )


def shared_state(kvs: tuple[KeyValue, ...], cluster_id: int = 0) -> SharedState:
    """What a read of the whole prefix gave in the etcd group with this id."""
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


def _parse_json(value: bytes | None, kind: type[_Kind]) -> _Kind | None:
    try:
        return msgspec.json.decode(value or b"", type=kind)
    except ValueError:
        return None
