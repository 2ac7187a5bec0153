"""A group of members, each in a namespace of its own: an agent, and the etcd that it supervises."""

from __future__ import annotations

import asyncio
import json
import shutil
import signal
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from charts_py.contract import names
from dwcp_runtime.consensus.etcd.errors import EtcdError
from tests.acp.history import now
from tests.acp.network import Network
from tests.acp.store import EtcdStore
from tests.harness.processes import Process, Supervisor
from tests.harness.toolchain import BINARIES, CHECKOUT

MAX_LAG_ENTRIES = 100
"""How far a member may be behind while clients write, to be called healthy."""
POLL_INTERVAL_SECONDS = 0.05
"""Between two questions of every member whether it leads."""
STATUS_TIMEOUT_SECONDS = 0.5


class NotHealthyError(Exception):
    """The group was not in order in time; the message says what was wrong last."""


@dataclass(frozen=True, kw_only=True)
class LeaderObservation:
    """A member that said of itself that it leads, and since when nothing else was seen."""

    member: int
    term: int
    at: int


@dataclass(kw_only=True)
class Cluster:
    """`first` is where its member 0 is on the network. `processes` are those that were started last, by
    member; `pods` those that there should be; `losses` are when a leader was lost, `leaders` who led."""

    network: Network
    supervisor: Supervisor
    directory: Path
    etcd: EtcdStore
    first: int = 0
    processes: dict[int, Process] = field(default_factory=dict)
    pods: set[int] = field(default_factory=set)
    starts: int = 0
    leader_losses: list[int] = field(default_factory=list)
    leaders: list[LeaderObservation] = field(default_factory=list)

    def data(self, member: int) -> Path:
        """The member's volume. It outlives the member's processes."""
        path = self.directory / f"volume-{member}"
        path.mkdir(parents=True, exist_ok=True)
        return path

    def address(self, member: int) -> str:
        return self.network.address(self.first + member)

    def addresses(self) -> list[str]:
        """Where clients may ask: every pod."""
        return [self.address(member) for member in sorted(self.pods)]

    def start(self, *members: int) -> None:
        """Start the processes of these members; they are pods from now on."""
        peers = f"{names.CONSENSUS}-{{i}}={self.network.peer_pattern(self.first)}"
        for member in members:
            self.starts += 1
            command = [
                *self.network.exec_prefix(self.first + member),
                *("env", f"PYTHONPATH={CHECKOUT}", sys.executable, "-m", "dwcp_runtime.cli.runtime"),
                *("consensus", "--name", f"{names.CONSENSUS}-{member}", "--peers", peers),
                *("--data", self.data(member), "--founding-grant", self.directory / "grant"),
                *("--tools", BINARIES, "--insecure", "--force-insecure"),
            ]
            # Each start has a log of its own.
            name = f"{self.directory.name}-{self.starts:03}-member-{member}"
            self.processes[member] = self.supervisor.start(name, command)
            self.pods.add(member)

    def signal(self, signum: int, *members: int) -> None:
        for member in members:
            self.network.signal(self.first + member, signum)

    def kill(self, *members: int) -> None:
        """kill -9 to every process of these members, as when their machines lose power."""
        self.record_loss(*members)
        for member in members:
            self.signal(signal.SIGKILL, member)
            self.processes[member].handle.wait()

    def record_loss(self, *members: int) -> None:
        """Say that these members are about to be lost: if one leads, another must soon."""
        if self.leaders and self.leader in members:
            self.leader_losses.append(now())

    def kill_all(self) -> None:
        self.signal(signal.SIGCONT, *self.processes)
        self.kill(*self.processes)
        self.pods.clear()

    def remove_pod(self, member: int) -> None:
        """End the member as Kubernetes does when it scales down; its volume stays."""
        self.processes[member].handle.send_signal(signal.SIGTERM)
        self.processes[member].handle.wait(60)
        self.kill(member)
        self.pods.discard(member)

    def wipe_disk(self, member: int) -> None:
        """Remove all that the member has on its volume."""
        for path in self.data(member).iterdir():
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()

    def log_text(self, member: int) -> str:
        """All that the member's agents have logged, first start first."""
        logs = sorted(
            (self.supervisor.directory / "logs").glob(f"{self.directory.name}-*-member-{member}.log")
        )
        return "".join(path.read_text(errors="replace") for path in logs)

    def events(self, member: int) -> Iterator[dict[str, Any]]:
        """The same as values."""
        for line in self.log_text(member).splitlines():
            if line.startswith("{") and line.endswith("}"):
                yield json.loads(line)

    @property
    def leader(self) -> int:
        """The member that was seen leading in the highest term."""
        assert self.leaders, "no leader was ever observed"
        return max(self.leaders, key=lambda observation: observation.term).member

    def followers(self) -> list[int]:
        return [member for member in sorted(self.pods, reverse=True) if member != self.leader]

    def failover_seconds(self, since: int) -> float | None:
        """The longest time, of all losses of a leader since then, until one of a higher term led; None
        without any."""
        durations = []
        for lost in (each for each in self.leader_losses if each >= since):
            before = max(
                (observation.term for observation in self.leaders if observation.at < lost), default=0
            )
            later = [
                observation.at
                for observation in self.leaders
                if observation.at >= lost and observation.term > before
            ]
            durations += [(at - lost) / 1e9 for at in sorted(later)[:1]]
        return max(durations, default=None)

    async def track_leaders(self) -> None:
        """Ask every member all the time whether it leads, until cancelled."""
        pending: dict[int, asyncio.Task[None]] = {}
        while True:
            for member in self.pods:
                if member not in pending or pending[member].done():
                    pending[member] = asyncio.create_task(self._poll_leader(member))
            await asyncio.sleep(POLL_INTERVAL_SECONDS)

    async def _poll_leader(self, member: int) -> None:
        try:
            status = await self.etcd.client_for(self.address(member)).status(timeout=STATUS_TIMEOUT_SECONDS)
        except EtcdError:
            return
        if status.leader == status.member_id and all(
            observation.term != status.term for observation in self.leaders
        ):
            self.leaders.append(LeaderObservation(member=member, term=status.term, at=now()))

    async def wait_until_healthy(self, voters: int, *, seconds: float = 60) -> float:
        """Wait until the group is odd and whole; how many seconds that took."""
        started_at = time.monotonic()
        while (problem := await self.health_problem(voters)) is not None:
            if time.monotonic() - started_at > seconds:
                raise NotHealthyError(f"after {seconds:.0f} s: {problem}")
            await asyncio.sleep(0.1)
        return time.monotonic() - started_at

    async def health_problem(self, voters: int) -> str | None:
        """What keeps the group from being `voters` healthy members, as etcd itself says; None if nothing."""
        statuses, members = {}, ()
        for pod in sorted(self.pods):
            etcd = self.etcd.client_for(self.address(pod))
            try:
                statuses[pod] = await etcd.status(timeout=3)
                members = members or await etcd.members(timeout=3)
            except EtcdError:
                continue
        if not members:
            return "no member responds"
        if errors := {pod: status.errors for pod, status in statuses.items() if status.errors}:
            return f"members report {errors}"
        if learners := [member.name for member in members if member.learner]:
            return f"learners remain: {learners}"
        if len(members) != voters:
            return f"{len(members)} voters instead of {voters}: {[member.name for member in members]}"
        responding = {each.member_id for each in statuses.values()}
        if missing := [member.name for member in members if member.id not in responding]:
            return f"voters do not respond: {missing}"
        leaders = {each.leader for each in statuses.values()}
        if len(leaders) != 1 or 0 in leaders:
            return f"members report different leaders: {leaders}"
        indexes = [each.raft_index for each in statuses.values()]
        return f"members lag: {indexes}" if max(indexes) - min(indexes) > MAX_LAG_ENTRIES else None
