"""One of the replicas leads: the one that holds the Lease and renews it.

The others count the time since they last saw it change, by their own clock, so clocks need not agree. Whoever
can't renew it stops well before they may take it.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.kube.client import KubeClient, KubeError
from dwcp_runtime.operator.kube.kind import LEASES
from dwcp_runtime.operator.kube.workqueue import FailureLog
from dwcp_runtime.process import logs

RENEW_INTERVAL_SECONDS: Final = 2.0
"""How often the leader renews, and how often the others look."""

RETRY_INTERVAL_SECONDS: Final = 0.5
RENEW_DEADLINE_SECONDS: Final = 8.0
"""After so long without a renewal the leader stops."""

LEASE_DURATION_SECONDS: Final = 16
"""After so long without a change others may take the Lease."""

_log = logs.logger("operator")


class LeaderElector:
    """Runs work only while `me` holds the Lease.

    `me` is the name of the pod: its container runs one process at a time, so a process that finds its own
    name there goes on at once.
    """

    def __init__(self, kube: KubeClient, *, identity: str, lease: str = names.OPERATOR) -> None:
        self.leading = False
        self._name = lease
        self._kube = kube
        self._identity = identity
        self._path = LEASES.object_path(lease)
        self._version = ""
        """Of the Lease, as it was last seen."""
        self._changed_at = 0.0
        """When another version was seen, by the clock of the event loop."""
        self._renewed_at = float("-inf")
        self._failures = FailureLog()

    async def run(self, work: Callable[[], Awaitable[None]]) -> None:
        """Lead whenever it is possible, until cancelled; then give the Lease back."""
        while True:
            while not await self._acquire_or_renew():
                await asyncio.sleep(RENEW_INTERVAL_SECONDS)
            logs.event(_log, "leading", pod=self._identity)
            self.leading = True
            work_task = asyncio.ensure_future(work())
            try:
                await self._keep_renewing(work_task)
            finally:
                self.leading = False
                work_task.cancel()
                await asyncio.gather(work_task, return_exceptions=True)
                current_task = asyncio.current_task()
                if work_task.cancelled() and current_task is not None and current_task.cancelling():
                    await self._release()
            if not work_task.cancelled() and (error := work_task.exception()) is not None:
                raise error
            logs.event(_log, "no-longer-leading", level=logging.WARNING, pod=self._identity)

    async def _keep_renewing(self, work_task: asyncio.Future[None]) -> None:
        """Renew until that has failed for too long, or the work has ended."""
        loop = asyncio.get_running_loop()
        while True:
            overdue = loop.time() - self._renewed_at >= RENEW_INTERVAL_SECONDS
            await asyncio.wait(
                {work_task}, timeout=RETRY_INTERVAL_SECONDS if overdue else RENEW_INTERVAL_SECONDS
            )
            remaining = self._renewed_at + RENEW_DEADLINE_SECONDS - loop.time()
            if work_task.done() or remaining <= 0:
                return
            try:
                async with asyncio.timeout(remaining):
                    if not await self._acquire_or_renew():
                        return
            except TimeoutError:
                return

    async def _acquire_or_renew(self) -> bool:
        """Write the own name and the time into the Lease; whether that was possible and done. While leading,
        a refusal changes nothing yet: even a conflict may be an own write whose answer got lost, and the next
        look shows who holds it."""
        loop = asyncio.get_running_loop()
        started = loop.time()
        try:
            lease = await self._kube.find(self._path)
            if lease is None:
                written = await self._kube.create(LEASES.path, self._lease_manifest(None))
            elif self._is_available(lease, started):
                written = await self._kube.replace(self._path, self._lease_manifest(lease))
            else:
                self._failures.resolve("lease")
                return False
        except KubeError as error:
            if not self.leading and not error.is_conflict:
                self._failures.add("lease", error)
            return self.leading
        self._failures.resolve("lease")
        self._renewed_at = started
        self._observe(written, started)
        return True

    def _is_available(self, lease: Manifest, now: float) -> bool:
        self._observe(lease, now)
        holder = (lease.get("spec") or {}).get("holderIdentity") or ""
        return holder in ("", self._identity) or now - self._changed_at >= LEASE_DURATION_SECONDS

    def _observe(self, lease: Manifest, now: float) -> None:
        if (version := str(lease["metadata"]["resourceVersion"])) != self._version:
            self._version, self._changed_at = version, now

    def _lease_manifest(self, previous: Manifest | None) -> Manifest:
        now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        old: dict[str, Any] = dict((previous or {}).get("spec") or {})
        is_holder = old.get("holderIdentity") == self._identity
        spec = {
            "holderIdentity": self._identity,
            "leaseDurationSeconds": LEASE_DURATION_SECONDS,
            "acquireTime": old.get("acquireTime") if is_holder else now,
            "renewTime": now,
            "leaseTransitions": int(old.get("leaseTransitions") or 0)
            + (previous is not None and not is_holder),
        }
        manifest = LEASES.manifest(self._name, spec=spec)
        if previous is not None:
            manifest["metadata"]["resourceVersion"] = previous["metadata"]["resourceVersion"]
        return manifest

    async def _release(self) -> None:
        """So that the next leader need not wait."""
        with contextlib.suppress(KubeError, TimeoutError):
            async with asyncio.timeout(RENEW_INTERVAL_SECONDS):
                lease = await self._kube.find(self._path)
                if lease is not None and lease["spec"].get("holderIdentity") == self._identity:
                    lease["spec"]["holderIdentity"] = ""
                    await self._kube.replace(self._path, lease)
