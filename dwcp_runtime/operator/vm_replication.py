"""Has KubeVirt's machines copied to other regions, as the fleet asks for. `decisions.vm_plan` says how."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.schema.load import load
from charts_py.contract.settings.vms import ProtectedVms
from dwcp_runtime.operator import vm_snapshot
from dwcp_runtime.operator.caches import Caches
from dwcp_runtime.operator.decisions import vm_backup, vm_plan
from dwcp_runtime.operator.decisions.conditions import HinderedError, stamp
from dwcp_runtime.operator.decisions.vm_objects import OWN
from dwcp_runtime.operator.decisions.vm_plan import Make, Remove, Seen, Step, Take, Tell
from dwcp_runtime.operator.kube import kind as kinds
from dwcp_runtime.operator.kube.client import KubeError, side_by_side
from dwcp_runtime.operator.kube.kind import Kind

LOOK_SECONDS: Final = 15.0

BUSY_SECONDS: Final = 3.0
"""The same while a copy is on its way."""


class Vms:
    def __init__(self, caches: Caches) -> None:
        self._caches = caches

    async def run(self) -> float | None:
        """Do what is due; in how many seconds to look again. None without such machines."""
        spec = (self._caches.region or {}).get("spec", {})
        entries = [load(ProtectedVms, each) for each in spec.get("vms") or ()]
        namespaces = dict.fromkeys(each.select.namespace for each in entries)
        # What fails in one namespace holds up no other.
        looks = [partial(self._look, each, entries) for each in namespaces]
        return min(await side_by_side(looks, len(looks)), default=None)

    async def _look(self, namespace: str, entries: Sequence[ProtectedVms]) -> float:
        seen = await self._seen(namespace, entries)
        steps = vm_plan.plan(seen)
        await side_by_side([partial(self._do, each) for each in steps], len(steps))
        return BUSY_SECONDS if steps or any(map(vm_plan.copy_of, seen.protected)) else LOOK_SECONDS

    async def _seen(self, namespace: str, entries: Sequence[ProtectedVms]) -> Seen:
        async def listed(group: str, kind: str, **query: str) -> list[Manifest]:
            found, head = [], {"apiVersion": group, "kind": kind}
            async for page in self._caches.kube.pages(Kind(group, kind, namespace).path, query):
                found += [{**head, **each} for each in page.get("items") or ()]
            return found

        receivers = {each.to for each in entries if each.select.namespace == namespace}
        kind = Kind("v1", "PodTemplate", namespace)
        templates = {each: await self._caches.kube.find(kind.one(names.vm_pods(each))) for each in receivers}
        # What is made of others is listed before them: else it could seem to be a leftover.
        protected = await listed(names.API_VERSION, "ProtectedVM")
        instances = await listed("kubevirt.io/v1", "VirtualMachineInstance")
        backups: list[Manifest] | None = None
        trackers: list[Manifest] = []
        if any(vm_backup.has_notes(each, ()) for each in instances):
            try:
                backups = await listed(vm_backup.VERSION, "VirtualMachineBackup", **OWN)
                trackers = await listed(vm_backup.VERSION, "VirtualMachineBackupTracker", **OWN)
            except KubeError as error:
                # Of another version, which may mean other things by its words.
                if error.status != 404:
                    raise
        return Seen(
            namespace=namespace,
            now=time.time(),
            entries=entries,
            templates={name: each for name, each in templates.items() if each is not None},
            protected=protected,
            machines=await listed("kubevirt.io/v1", "VirtualMachine"),
            instances=instances,
            snapshots=await listed(f"{vm_plan.SNAPSHOTS}/v1", "VolumeSnapshot", **OWN),
            claims=await listed("v1", "PersistentVolumeClaim"),
            pods=await listed("v1", "Pod", **OWN),
            backups=backups,
            trackers=trackers,
        )

    async def _do(self, step: Step) -> None:
        """KubeError."""
        kube = self._caches.kube
        match step:
            case Make(body=body):
                await kube.create(kinds.of(body).path, body)
            case Remove(found=found):
                await kube.delete(
                    kinds.of(found).one(found["metadata"]["name"]), {"uid": found["metadata"]["uid"]}
                )
            case Tell(about=about, status=status):
                await self._tell(about, status)
            case Take(about=about):
                now = stamp(time.time())
                try:
                    copy = await vm_snapshot.take(kube, self._caches.region_name, step)
                except (HinderedError, KubeError) as problem:
                    await self._tell(about, {"tried": now, "message": str(problem)})
                else:
                    await self._tell(about, {"tried": now, "copy": copy.written(), "message": None})

    async def _tell(self, about: Manifest, status: Mapping[str, str | None]) -> None:
        metadata = about["metadata"]
        path = kinds.of(about).one(metadata["name"], "status")
        await self._caches.kube.merge(path, {"status": dict(status)}, version=metadata["resourceVersion"])
