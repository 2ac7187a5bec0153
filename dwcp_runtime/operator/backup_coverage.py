"""Find the volumes that are in no recent backup, for the operator's metrics and for the restore test."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Iterable
from http import HTTPStatus
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import value_at
from charts_py.contract.backup_coverage.decision import Coverage, State, classify
from charts_py.contract.backup_coverage.inventory import Inventory, Listing
from charts_py.contract.backup_coverage.scope import parse_scope
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import metrics as contract
from dwcp_runtime.operator.kube.client import KubeClient, KubeError
from dwcp_runtime.operator.kube.kind import VELERO_CONFIG_MAPS
from dwcp_runtime.operator.kube.workqueue import FailureLog
from dwcp_runtime.process import logs
from dwcp_runtime.process.metrics import MetricSamples

WORK: Final = "backup-coverage"

POLL_SECONDS: Final = 300.0
"""A watch would have to keep the uploads of every retained backup in memory."""

_log = logs.logger("operator")


async def read_coverage(kube: KubeClient) -> list[Coverage]:
    """Raise KubeError if anything cannot be read, because a partial result would hide volumes."""
    config_map = await kube.get(VELERO_CONFIG_MAPS.object_path(names.BACKUP_COVERAGE))
    inventory = Inventory(parse_scope(config_map), kube.now())
    for listing in inventory.listings():
        await _read_listing(kube, listing)
    # With thousands of PVCs, this takes long enough to delay the renewal of the Lease.
    return await asyncio.to_thread(classify, inventory)


async def _read_listing(kube: KubeClient, listing: Listing) -> None:
    try:
        async for page in kube.pages(listing.path, {"labelSelector": listing.selector}):
            for manifest in page["items"]:
                listing.add(manifest)
    except KubeError as error:
        if error.status != HTTPStatus.NOT_FOUND or not listing.is_optional:
            raise


def log_volumes(volumes: Iterable[Coverage]) -> None:
    for volume in volumes:
        if volume.cause is not None:
            fields = {"claim": str(volume.claim), "reason": volume.summary, "advice": volume.cause.advice}
            logs.event(_log, "volume_at_risk", level=logging.WARNING, **fields)


class CoverageMonitor:
    """Keeps the result of the last complete check, so that an API error does not resolve an alert."""

    def __init__(self, kube: KubeClient, poll_seconds: float = POLL_SECONDS) -> None:
        self._kube = kube
        self._poll_seconds = poll_seconds
        self._failure_log = FailureLog()
        self._is_enabled = False
        self._due = float("-inf")
        self._checked_at = 0.0
        self._left_out: list[Coverage] = []

    async def run(self, region: Manifest | None) -> float | None:
        self._is_enabled = bool(value_at(region, "spec", "backup", "enabled"))
        if not self._is_enabled:
            return None

        # Every change of the region's status also triggers a run.
        if time.monotonic() >= self._due:
            await self._check()
            self._due = time.monotonic() + self._poll_seconds
        return self._due - time.monotonic()

    async def _check(self) -> None:
        try:
            volumes = await read_coverage(self._kube)
        except KubeError as error:
            # The work queue would repeat these cluster-wide lists every few seconds.
            self._failure_log.add(WORK, error)
            return
        self._failure_log.resolve(WORK)

        left_out = [each for each in volumes if each.state is State.LEFT_OUT]
        log_volumes(each for each in left_out if each not in self._left_out)
        self._left_out, self._checked_at = left_out, self._kube.now()

    def metric_values(self) -> MetricSamples:
        if not self._is_enabled:
            return {contract.VOLUME_NOT_BACKED_UP: [], contract.BACKUP_CHECK_TIME: []}
        claims = [each.claim for each in self._left_out]
        return {
            contract.VOLUME_NOT_BACKED_UP: [((each.namespace, each.name), 1.0) for each in claims],
            contract.BACKUP_CHECK_TIME: [((), self._checked_at)],
        }
