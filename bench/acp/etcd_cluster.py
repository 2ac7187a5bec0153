"""Start an etcd cluster across an emulated WAN link, with the consensus API next to its leader."""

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

from bench.dwcp.wan_link import Endpoint, Link
from bench.measure import MeasureError, run_command
from charts_py.contract.settings.dwcp import quorum
from dwcp_runtime.consensus.decisions.timing import for_round_trip
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES, CHECKOUT
from tests.harness.wait import wait_until

_FIRST_ADDRESS: Final = ipaddress.ip_address("10.99.1.1")
_PEER_PORT, _CLIENT_PORT, _API_PORT = 23800, 23790, 23990
_START_TIMEOUT_SECONDS: Final = 60.0


@dataclass(frozen=True, kw_only=True)
class Member:
    """An etcd member. `client` and `peer` are its HOST:PORT addresses for clients and for other members."""

    name: str
    endpoint: Endpoint
    client: str
    peer: str


@dataclass(frozen=True, kw_only=True)
class EtcdCluster:
    """A cluster that is led by its first member. `api` is the HOST:PORT of the API next to the leader."""

    members: Sequence[Member]
    api: str

    @property
    def leader(self) -> Member:
        return self.members[0]

    def ensure_leader(self) -> None:
        """Make the first member the leader, even if an election has moved leadership.

        Raises:
            TimeoutError: The first member did not become the leader.
        """
        wait_until(
            f"{self.leader.name} leads {len(self.members)}",
            self._check_or_transfer_leadership,
            seconds=_START_TIMEOUT_SECONDS,
            interval=0.2,
        )

    def _check_or_transfer_leadership(self) -> bool:
        with contextlib.suppress(MeasureError):
            status = _maintenance_call(self.leader, "status")
            member_id, leader = status["header"]["member_id"], status.get("leader", "0")
            if member_id == leader:
                return True
            for member in self.members[1:] if leader != "0" else ():
                if _maintenance_call(member, "status")["header"]["member_id"] == leader:
                    _maintenance_call(member, "transfer-leadership", targetID=member_id)
        return False


@contextlib.contextmanager
def start_cluster(
    supervisor: Supervisor, directory: Path, link: Link, *, size: int, rtt_ms: float = 0
) -> Iterator[EtcdCluster]:
    """Run a cluster of `size` members with its data in `directory`, and remove it on exit.

    Over a WAN link, the leader's side has one member less than a quorum, so every commit crosses the link.
    """
    members = [_place_member(link, number, near=number < quorum(size) - 1) for number in range(size)]
    leader = members[0]
    cluster = EtcdCluster(members=members, api=f"{leader.client.partition(':')[0]}:{_API_PORT}")
    with supervisor.scope():
        processes = [
            supervisor.start(
                member.name, [*member.endpoint.prefix, *_etcd_command(directory, member, members, rtt_ms)]
            )
            for member in members
        ]
        try:
            cluster.ensure_leader()
            argv = [
                sys.executable,
                "-m",
                "bench.acp.api_server",
                f"http://{leader.client}",
                *cluster.api.split(":"),
            ]
            api = supervisor.start(
                "api", [*leader.endpoint.prefix, *argv], environment={"PYTHONPATH": str(CHECKOUT)}
            )
            liveness_probe = [
                *leader.endpoint.prefix,
                "curl",
                "-sS",
                "-m",
                "2",
                f"http://{cluster.api}/livez",
            ]
            supervisor.wait_ready(
                api, lambda: not subprocess.run(liveness_probe, capture_output=True).returncode
            )
            yield cluster
        finally:
            # The data is discarded, and a graceful shutdown would only waste time on handing over leadership.
            for process in processes:
                process.kill()
            shutil.rmtree(directory, ignore_errors=True)


def _place_member(link: Link, number: int, *, near: bool) -> Member:
    endpoint = link.a if near or not link.b.namespace else link.b
    address = str(_FIRST_ADDRESS + number) if endpoint.namespace else endpoint.address
    if endpoint.namespace:
        add_address(link, endpoint, address)
    ports = {"client": _CLIENT_PORT, "peer": _PEER_PORT}
    return Member(
        name=f"m{number}",
        endpoint=endpoint,
        **{name: f"{address}:{port + number}" for name, port in ports.items()},
    )


def add_address(link: Link, endpoint: Endpoint, address: str) -> None:
    """Give a member its own address at `endpoint`, and route to it from the other end of the link."""
    other = link.b if endpoint is link.a else link.a
    run_command("ip", "-n", endpoint.namespace, "addr", "replace", f"{address}/32", "dev", "lo")
    run_command("ip", "-n", other.namespace, "route", "replace", address, "via", endpoint.address)


def _maintenance_call(member: Member, operation: str, **body: str) -> dict[str, Any]:
    return request_json(
        member.endpoint, f"http://{member.client}/v3/maintenance/{operation}", "-d", json.dumps(body)
    )


def request_json(endpoint: Endpoint, url: str, *curl_options: str) -> dict[str, Any]:
    """Request `url` with curl from `endpoint`, and return the JSON object in the response.

    Raises:
        MeasureError: The response is not a JSON object, or it reports an error.
    """
    command = [*endpoint.prefix, "curl", "-sS", "-m", "5", *curl_options, url]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    try:
        fields = json.loads(result.stdout)
    except ValueError:
        raise MeasureError(result.stderr.strip() or result.stdout[:200]) from None
    if not isinstance(fields, dict) or "error" in fields:
        raise MeasureError(result.stdout[:200])
    return fields


def _etcd_command(directory: Path, member: Member, members: Sequence[Member], rtt_ms: float) -> list[str]:
    # Use the timings that the agents would choose for this round-trip time.
    timings = for_round_trip(rtt_ms / 1000)
    client, peer = f"http://{member.client}", f"http://{member.peer}"
    return [
        *(str(BINARIES / "etcd"), "--name", member.name, "--data-dir", str(directory / member.name)),
        *("--listen-client-urls", client, "--advertise-client-urls", client),
        *("--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer),
        *("--initial-cluster", ",".join(f"{each.name}=http://{each.peer}" for each in members)),
        *("--heartbeat-interval", str(timings.heartbeat_ms)),
        *("--election-timeout", str(timings.election_ms)),
        *("--log-level", "error"),
    ]
