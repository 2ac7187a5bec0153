"""A group of etcd members at the ends of a line, its leader, and our API beside the leader."""

from __future__ import annotations

import contextlib
import ipaddress
import json
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from bench.dwcp.wan_link import End, Line
from bench.measure import MeasureError, run_command
from charts_py.contract.settings.dwcp import quorum
from dwcp_runtime.consensus.decisions.timing import for_round_trip
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES, CHECKOUT
from tests.harness.wait import until

_FIRST: Final = ipaddress.ip_address("10.99.1.1")
_PEER, _CLIENT, _API = 23800, 23790, 23990
_START_S: Final = 60.0


@dataclass(frozen=True, kw_only=True)
class Member:
    """`client` and `peer` are its HOST:PORT for clients and for the other members."""

    name: str
    end: End
    client: str
    peer: str


@dataclass(frozen=True, kw_only=True)
class Group:
    """A group that is led by its first member. `api`: HOST:PORT of ours, beside the leader."""

    members: Sequence[Member]
    api: str

    @property
    def leader(self) -> Member:
        return self.members[0]

    def hold_leader(self) -> None:
        """Have the first member lead, also after an election has moved leadership. TimeoutError if it
        doesn't."""
        until(f"{self.leader.name} leads {len(self.members)}", self._leads, seconds=_START_S, interval=0.2)

    def _leads(self) -> bool:
        with contextlib.suppress(MeasureError):
            status = _maintain(self.leader, "status")
            own, leader = status["header"]["member_id"], status.get("leader", "0")
            if own == leader:
                return True
            for member in self.members[1:] if leader != "0" else ():
                if _maintain(member, "status")["header"]["member_id"] == leader:
                    _maintain(member, "transfer-leadership", targetID=own)
        return False


@contextlib.contextmanager
def running(
    supervisor: Supervisor, folder: Path, line: Line, *, size: int, rtt_ms: float = 0
) -> Iterator[Group]:
    """A group of `size` on the disk of `folder`, gone at the end. Over a line the leader is with the smaller
    part of the group, one less than a quorum, so that every commit crosses the line."""
    members = [_placed(line, number, near=number < quorum(size) - 1) for number in range(size)]
    leader = members[0]
    group = Group(members=members, api=f"{leader.client.partition(':')[0]}:{_API}")
    with supervisor.scope():
        processes = [
            supervisor.start(member.name, [*member.end.prefix, *_etcd(folder, member, members, rtt_ms)])
            for member in members
        ]
        try:
            group.hold_leader()
            words = [
                sys.executable,
                "-m",
                "bench.acp.api_server",
                f"http://{leader.client}",
                *group.api.split(":"),
            ]
            api = supervisor.start(
                "api", [*leader.end.prefix, *words], environment={"PYTHONPATH": str(CHECKOUT)}
            )
            live = [*leader.end.prefix, "curl", "-sS", "-m", "2", f"http://{group.api}/livez"]
            supervisor.ready(api, lambda: not subprocess.run(live, capture_output=True).returncode)
            yield group
        finally:
            # Nothing of theirs is kept: leadership that is handed over at an orderly end only takes time.
            for process in processes:
                process.kill()
            shutil.rmtree(folder, ignore_errors=True)


def _placed(line: Line, number: int, *, near: bool) -> Member:
    end = line.a if near or not line.b.namespace else line.b
    address = str(_FIRST + number) if end.namespace else end.address
    if end.namespace:
        give_address(line, end, address)
    ports = {"client": _CLIENT, "peer": _PEER}
    return Member(
        name=f"m{number}", end=end, **{name: f"{address}:{port + number}" for name, port in ports.items()}
    )


def give_address(line: Line, end: End, address: str) -> None:
    """One for each member: what one of them says to another crosses the line or doesn't."""
    other = line.b if end is line.a else line.a
    run_command("ip", "-n", end.namespace, "addr", "replace", f"{address}/32", "dev", "lo")
    run_command("ip", "-n", other.namespace, "route", "replace", address, "via", end.address)


def _maintain(member: Member, what: str, **body: str) -> dict[str, Any]:
    return asked(member.end, f"http://{member.client}/v3/maintenance/{what}", "-d", json.dumps(body))


def asked(end: End, url: str, *words: str) -> dict[str, Any]:
    """The object that is answered there. `words` are more options of curl. Raises MeasureError."""
    command = [*end.prefix, "curl", "-sS", "-m", "5", *words, url]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    try:
        fields = json.loads(done.stdout)
    except ValueError:
        raise MeasureError(done.stderr.strip() or done.stdout[:200]) from None
    if not isinstance(fields, dict) or "error" in fields:
        raise MeasureError(done.stdout[:200])
    return fields


def _etcd(folder: Path, member: Member, members: Sequence[Member], rtt_ms: float) -> list[str]:
    # As the agents would choose them for the line.
    timings = for_round_trip(rtt_ms / 1000)
    client, peer = f"http://{member.client}", f"http://{member.peer}"
    return [
        *(str(BINARIES / "etcd"), "--name", member.name, "--data-dir", str(folder / member.name)),
        *("--listen-client-urls", client, "--advertise-client-urls", client),
        *("--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer),
        *("--initial-cluster", ",".join(f"{each.name}=http://{each.peer}" for each in members)),
        *("--heartbeat-interval", str(timings.heartbeat_ms)),
        *("--election-timeout", str(timings.election_ms)),
        *("--log-level", "error"),
    ]
