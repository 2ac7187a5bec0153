"""Says in the status of objects outside the namespace `novacron` that nobody looks at them."""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import replace

from charts_py.contract import names
from dwcp_runtime.operator.decisions.conditions import Part, State, judged
from dwcp_runtime.operator.events import write_status
from dwcp_runtime.operator.kube.client import Kube
from dwcp_runtime.operator.kube.informer import Informer, without_managers
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.operator.kube.workqueue import WorkQueue


class Elsewhere:
    """The objects of a kind that are in other namespaces."""

    def __init__(self, kube: Kube, of: Kind) -> None:
        self._queue = WorkQueue(self._tell, Counter())
        self._found = Informer(
            kube,
            replace(of, namespace=None),
            changed=self._changed,
            selector={"fieldSelector": f"metadata.namespace!={names.NAMESPACE}"},
            keep=without_managers,
        )

    async def run(self) -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(self._found.run())
            group.create_task(self._queue.run())

    def _changed(self) -> None:
        for name in self._found.objects:
            self._queue.add(name)

    async def _tell(self, name: str) -> None:
        if (about := self._found.objects.get(name)) is None or "deletionTimestamp" in about["metadata"]:
            return
        told = (
            f"this object is ignored, because NovaCron watches only the namespace {names.NAMESPACE}. Apply "
            "it there, and delete this one"
        )
        part = Part(State.BROKEN, "OtherNamespace", told)
        status = judged(about, [part], self._found.kube.now())
        await write_status(self._found, about, status, tells=True)
