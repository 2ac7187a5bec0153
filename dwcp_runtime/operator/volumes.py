"""Expand the PVCs of the etcd members and the replica store to the sizes in the fleet file."""

from __future__ import annotations

from typing import Final

from dwcp_runtime.operator.caches import Caches, all_synced, single_object
from dwcp_runtime.operator.decisions.volume_plan import desired_sizes, plan_expansion
from dwcp_runtime.operator.events import record_event
from dwcp_runtime.operator.kube.kind import PVCS, STORAGE_CLASSES

RECHECK_INTERVAL_SECONDS: Final = 60.0
"""How often to recheck a storage class that does not allow volume expansion."""


class VolumeReconciler:
    def __init__(self, caches: Caches) -> None:
        self.problem: str | None = None
        """Why some volumes cannot be expanded to the desired size."""
        self.pending: str | None = None
        """A message that lists the volumes that are still too small. The driver may refuse an expansion that
        the API server has accepted.
        """
        self._caches = caches

    async def run(self) -> float | None:
        """Request every expansion that is due, and return the seconds until the next run."""
        caches = self._caches
        region = caches.region
        if region is None or not all_synced(caches.pvcs):
            return None
        desired = desired_sizes(region["spec"], stateful_set=single_object(caches.stateful_set))
        pvcs = dict(caches.pvcs.objects)
        # Read storage classes only for PVCs that need to be expanded.
        initial_plan = plan_expansion(desired=desired, pvcs=pvcs.values(), expandable={})
        expandable = {name: await self._allows_expansion(name) for name in initial_plan.blocking_classes}
        plan = plan_expansion(desired=desired, pvcs=pvcs.values(), expandable=expandable)
        self.problem, self.pending = plan.problem, plan.pending
        for pvc, size in plan.expansions.items():
            if pvc not in caches.pvcs.objects:
                # The PVC was deleted in the meantime, and only its StatefulSet should recreate it.
                continue
            body = {"spec": {"resources": {"requests": {"storage": size}}}}
            # Pass the resourceVersion that the decision was based on, because a user may have requested a
            # larger size since.
            version = pvcs[pvc]["metadata"]["resourceVersion"]
            caches.pvcs.record_write(await caches.kube.merge(PVCS.object_path(pvc), body, version=version))
            await record_event(caches.kube, region, "VolumeGrows", f"expanding {pvc} to {size}")
        return RECHECK_INTERVAL_SECONDS if plan.problem else None

    async def _allows_expansion(self, name: str) -> bool:
        storage_class = await self._caches.kube.find(STORAGE_CLASSES.object_path(name)) if name else None
        return bool(storage_class and storage_class.get("allowVolumeExpansion"))
