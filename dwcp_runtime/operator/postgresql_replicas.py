"""Have CloudNativePG replace each PostgreSQL replica that can never follow the primary again."""

from __future__ import annotations

import time
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import value_at
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.diverged_replicas import (
    find_rejection,
    find_suspects,
    is_instance_of,
    predates_primary,
)
from dwcp_runtime.operator.events import record_event
from dwcp_runtime.operator.kube.client import KubeClient, KubeError
from dwcp_runtime.operator.kube.kind import PODS, POSTGRESQL_CLUSTERS, PVCS
from dwcp_runtime.operator.kube.workqueue import FailureLog

WORK: Final = "postgresql-replicas"

POLL_SECONDS: Final = 15.0

_LOG_LINES: Final = 200
"""A running replica repeats its message every five seconds, and one that fails to start ends with it."""


class ReplicaReconciler:
    def __init__(self, kube: KubeClient) -> None:
        self._kube = kube
        self._failure_log = FailureLog()
        self._due = float("-inf")

    async def run(self, region: Manifest | None) -> float | None:
        """Examine the replicas, and return the seconds until the next run."""
        if region is None or value_at(region, "spec", "postgresql") is None:
            return None

        # Every change of the region's status also triggers a run.
        if time.monotonic() >= self._due:
            await self._check(region)
            self._due = time.monotonic() + POLL_SECONDS
        return self._due - time.monotonic()

    async def _check(self, region: Manifest) -> None:
        cluster = await self._kube.find(POSTGRESQL_CLUSTERS.object_path(names.POSTGRESQL))
        if cluster is None or (suspects := find_suspects(cluster)) is None:
            return
        for name in suspects.replicas:
            try:
                await self._replace_if_diverged(region, cluster, name, suspects.timeline)
            except KubeError as error:
                # The log of a pod in a lost zone cannot be read, and must not hide another replica.
                self._failure_log.add(f"{WORK}/{name}", error)
            else:
                self._failure_log.resolve(f"{WORK}/{name}")

    async def _replace_if_diverged(
        self, region: Manifest, cluster: Manifest, name: str, timeline: int
    ) -> None:
        pod = await self._kube.find(PODS.object_path(name))
        if pod is None or not is_instance_of(pod, cluster) or value_at(pod, "status", "phase") == "Pending":
            return
        if value_at(pod, "metadata", "annotations", labels.REPLACE_INSTANCE) == "true":
            return
        log_lines = await self._kube.read_log(PODS.object_path(name, "log"), "postgres", lines=_LOG_LINES)
        rejection = find_rejection(log_lines, timeline)
        if rejection is None:
            return
        pvcs = await self._kube.get(PVCS.path, {"fieldSelector": f"metadata.name={name}"})
        if not any(predates_primary(pvc, cluster) for pvc in pvcs["items"]):
            return

        # CloudNativePG deletes the pod and its PVC, unless the instance has become the primary since. The
        # version keeps the annotation off a successor, which has the same name.
        body = {"metadata": {"annotations": {labels.REPLACE_INSTANCE: "true"}}}
        await self._kube.merge(PODS.object_path(name), body, version=pod["metadata"]["resourceVersion"])
        await record_event(
            self._kube,
            region,
            "ReplicaReplaced",
            f"replacing the PostgreSQL replica {name}, which cannot follow the primary: {rejection}",
            event_type="Warning",
        )
