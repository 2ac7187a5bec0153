"""Leader election through a Kubernetes Lease: the replica that holds and renews the Lease is the leader.

The other replicas measure on their own clocks how long the Lease has been unchanged, so the clocks do not
have to agree. A leader that cannot renew the Lease stops well before another replica may take it.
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
"""How often the leader renews the Lease, and how often the other replicas check it."""

RETRY_INTERVAL_SECONDS: Final = 0.5
RENEW_DEADLINE_SECONDS: Final = 8.0
"""The leader stops if it cannot renew the Lease for this long."""

LEASE_DURATION_SECONDS: Final = 16
"""Another replica may take the Lease once it has been unchanged for this long."""

_log = logs.logger("operator")


class LeaderElector:
    """Runs work only while this replica holds the Lease.

    `identity` is the pod's name. Its container runs one process at a time, so a restarted process that finds
    its own name in the Lease resumes immediately.
    """

    def __init__(self, kube: KubeClient, *, identity: str, lease: str = names.OPERATOR) -> None:
        self.leading = False
        self._name = lease
        self._kube = kube
        self._identity = identity
        self._path = LEASES.object_path(lease)
        self._version = ""
        """The last observed resourceVersion of the Lease."""
        self._changed_at = 0.0
        """The event loop time at which the resourceVersion last changed."""
        self._renewed_at = float("-inf")
        self._failures = FailureLog()

    async def run(self, work: Callable[[], Awaitable[None]]) -> None:
        """Run `work` whenever this replica is the leader. When cancelled, release the Lease."""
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
        """Renew the Lease until the renew deadline passes, another replica takes it, or the work finishes."""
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
        """Write this replica's name and the time into the Lease, and return whether this replica may lead.

        A failed request does not end leadership by itself. Even a conflict may come from our own write whose
        response was lost, and the next attempt shows who holds the Lease.
        """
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
        """Clear the holder so that the next leader does not have to wait for the Lease to expire."""
        with contextlib.suppress(KubeError, TimeoutError):
            async with asyncio.timeout(RENEW_INTERVAL_SECONDS):
                lease = await self._kube.find(self._path)
                if lease is not None and lease["spec"].get("holderIdentity") == self._identity:
                    lease["spec"]["holderIdentity"] = ""
                    await self._kube.replace(self._path, lease)
