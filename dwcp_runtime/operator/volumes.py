"""Lets volumes grow to the size that the fleet asks for: those of the members and the store's."""

from __future__ import annotations

from typing import Final

from dwcp_runtime.operator.caches import Caches, all_synced, single_object
from dwcp_runtime.operator.decisions.volume_plan import desired_sizes, plan_expansion
from dwcp_runtime.operator.events import record_event
from dwcp_runtime.operator.kube.kind import PVCS, STORAGE_CLASSES

RECHECK_INTERVAL_SECONDS: Final = 60.0
"""How often a class that lets no volume grow is looked at again."""


class VolumeReconciler:
    def __init__(self, caches: Caches) -> None:
        self.problem: str | None = None
        """Why they can't have the size that is asked for."""
        self.pending: str | None = None
        """Which of them don't have it yet. An accepted claim is only a wish: the driver may refuse."""
        self._caches = caches

    async def run(self) -> float | None:
        """Ask for every growth that is due; in how many seconds to look again."""
        caches = self._caches
        region = caches.region
        if region is None or not all_synced(caches.pvcs):
            return None
        desired = desired_sizes(region["spec"], stateful_set=single_object(caches.stateful_set))
        pvcs = dict(caches.pvcs.objects)
        # Classes are only asked for where something should grow.
        initial_plan = plan_expansion(desired=desired, pvcs=pvcs.values(), expandable={})
        expandable = {name: await self._allows_expansion(name) for name in initial_plan.blocking_classes}
        plan = plan_expansion(desired=desired, pvcs=pvcs.values(), expandable=expandable)
        self.problem, self.pending = plan.problem, plan.pending
        for pvc, size in plan.expansions.items():
            if pvc not in caches.pvcs.objects:
                # It went meanwhile, and only its StatefulSet makes a new one.
                continue
            body = {"spec": {"resources": {"requests": {"storage": size}}}}
            # With the version that this was decided on: somebody may have asked for more since.
            version = pvcs[pvc]["metadata"]["resourceVersion"]
            caches.pvcs.record_write(await caches.kube.merge(PVCS.object_path(pvc), body, version=version))
            await record_event(caches.kube, region, "VolumeGrows", f"expanding {pvc} to {size}")
        return RECHECK_INTERVAL_SECONDS if plan.problem else None

    async def _allows_expansion(self, name: str) -> bool:
        storage_class = await self._caches.kube.find(STORAGE_CLASSES.object_path(name)) if name else None
        return bool(storage_class and storage_class.get("allowVolumeExpansion"))
