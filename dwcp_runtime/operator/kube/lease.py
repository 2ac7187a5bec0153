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
from dwcp_runtime.operator.kube.client import Kube, KubeError
from dwcp_runtime.operator.kube.kind import LEASES
from dwcp_runtime.operator.kube.workqueue import FailureLog
from dwcp_runtime.process import logs

RENEW_SECONDS: Final = 2.0
"""How often the leader renews, and how often the others look."""

RETRY_SECONDS: Final = 0.5
STOP_SECONDS: Final = 8.0
"""After so long without a renewal the leader stops."""

TAKE_SECONDS: Final = 16
"""After so long without a change others may take the Lease."""

_log = logs.logger("operator")


class Leadership:
    """Runs work only while `me` holds the Lease.

    `me` is the name of the pod: its container runs one process at a time, so a process that finds its own
    name there goes on at once.
    """

    def __init__(self, kube: Kube, *, me: str, lease: str = names.OPERATOR) -> None:
        self.leading = False
        self._name = lease
        self._kube = kube
        self._me = me
        self._path = LEASES.one(lease)
        self._version = ""
        """Of the Lease, as it was last seen."""
        self._changed = 0.0
        """When another version was seen, by the clock of the event loop."""
        self._renewed = float("-inf")
        self._failures = FailureLog()

    async def run(self, work: Callable[[], Awaitable[None]]) -> None:
        """Lead whenever it is possible, until cancelled; then give the Lease back."""
        while True:
            while not await self._take():
                await asyncio.sleep(RENEW_SECONDS)
            logs.event(_log, "leading", pod=self._me)
            self.leading = True
            working = asyncio.ensure_future(work())
            try:
                await self._hold(working)
            finally:
                self.leading = False
                working.cancel()
                await asyncio.gather(working, return_exceptions=True)
                ended = asyncio.current_task()
                if working.cancelled() and ended is not None and ended.cancelling():
                    await self._give_back()
            if not working.cancelled() and (error := working.exception()) is not None:
                raise error
            logs.event(_log, "no-longer-leading", level=logging.WARNING, pod=self._me)

    async def _hold(self, working: asyncio.Future[None]) -> None:
        """Renew until that has failed for too long, or the work has ended."""
        loop = asyncio.get_running_loop()
        while True:
            late = loop.time() - self._renewed >= RENEW_SECONDS
            await asyncio.wait({working}, timeout=RETRY_SECONDS if late else RENEW_SECONDS)
            left = self._renewed + STOP_SECONDS - loop.time()
            if working.done() or left <= 0:
                return
            try:
                async with asyncio.timeout(left):
                    if not await self._take():
                        return
            except TimeoutError:
                return

    async def _take(self) -> bool:
        """Write the own name and the time into the Lease; whether that was possible and done. While leading,
        a refusal changes nothing yet: even a conflict may be an own write whose answer got lost, and the next
        look shows who holds it."""
        loop = asyncio.get_running_loop()
        begun = loop.time()
        try:
            lease = await self._kube.find(self._path)
            if lease is None:
                written = await self._kube.create(LEASES.path, self._lease(None))
            elif self._free(lease, begun):
                written = await self._kube.replace(self._path, self._lease(lease))
            else:
                self._failures.over("lease")
                return False
        except KubeError as error:
            if not self.leading and not error.outrun:
                self._failures.add("lease", error)
            return self.leading
        self._failures.over("lease")
        self._renewed = begun
        self._note(written, begun)
        return True

    def _free(self, lease: Manifest, now: float) -> bool:
        self._note(lease, now)
        holder = (lease.get("spec") or {}).get("holderIdentity") or ""
        return holder in ("", self._me) or now - self._changed >= TAKE_SECONDS

    def _note(self, lease: Manifest, now: float) -> None:
        if (version := str(lease["metadata"]["resourceVersion"])) != self._version:
            self._version, self._changed = version, now

    def _lease(self, before: Manifest | None) -> Manifest:
        now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        old: dict[str, Any] = dict((before or {}).get("spec") or {})
        mine = old.get("holderIdentity") == self._me
        spec = {
            "holderIdentity": self._me,
            "leaseDurationSeconds": TAKE_SECONDS,
            "acquireTime": old.get("acquireTime") if mine else now,
            "renewTime": now,
            "leaseTransitions": int(old.get("leaseTransitions") or 0) + (before is not None and not mine),
        }
        made = LEASES.made(self._name, spec=spec)
        if before is not None:
            made["metadata"]["resourceVersion"] = before["metadata"]["resourceVersion"]
        return made

    async def _give_back(self) -> None:
        """So that the next leader need not wait."""
        with contextlib.suppress(KubeError, TimeoutError):
            async with asyncio.timeout(RENEW_SECONDS):
                lease = await self._kube.find(self._path)
                if lease is not None and lease["spec"].get("holderIdentity") == self._me:
                    lease["spec"]["holderIdentity"] = ""
                    await self._kube.replace(self._path, lease)
