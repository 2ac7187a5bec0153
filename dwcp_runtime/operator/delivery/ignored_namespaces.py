"""Report in the status of custom resources outside the namespace `novacron` that they are ignored."""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import replace

from charts_py.contract import names
from dwcp_runtime.operator.decisions.conditions import ComponentHealth, Health, build_conditions
from dwcp_runtime.operator.events import write_status
from dwcp_runtime.operator.kube.client import KubeClient
from dwcp_runtime.operator.kube.informer import Informer, without_managed_fields
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.operator.kube.workqueue import WorkQueue


class IgnoredObjectReporter:
    """Watches one kind in all other namespaces and marks each object as degraded."""

    def __init__(self, kube: KubeClient, kind: Kind) -> None:
        self._queue = WorkQueue(self._report, Counter())
        self._informer = Informer(
            kube,
            replace(kind, namespace=None),
            on_change=self._enqueue_all,
            selector={"fieldSelector": f"metadata.namespace!={names.NAMESPACE}"},
            transform=without_managed_fields,
        )

    async def run(self) -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(self._informer.run())
            group.create_task(self._queue.run())

    def _enqueue_all(self) -> None:
        for name in self._informer.objects:
            self._queue.add(name)

    async def _report(self, name: str) -> None:
        if (resource := self._informer.objects.get(name)) is None or "deletionTimestamp" in resource[
            "metadata"
        ]:
            return
        message = (
            f"this object is ignored, because NovaCron watches only the namespace {names.NAMESPACE}. Apply "
            "it there, and delete this one"
        )
        health = ComponentHealth(Health.DEGRADED, "OtherNamespace", message)
        status = build_conditions(resource, [health], self._informer.kube.now())
        await write_status(self._informer, resource, status, emit_event=True)
