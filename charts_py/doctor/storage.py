"""Check that each volume claim of a region has a StorageClass, and that the class has a driver. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from charts_py.contract import clouds, names
from charts_py.contract.accessors import mapping, mappings, text, walk
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.scheduling import Object
from charts_py.doctor import results
from charts_py.doctor.placement import fleet_section
from charts_py.doctor.results import fleet_line
from charts_py.doctor.workloads import Workload, of_kind
from charts_py.resources.prerequisites import cluster_traits
from charts_py.resources.prerequisites.prerequisites import AccessDenied, Prerequisite

CLASSES_PATH: Final = "/apis/storage.k8s.io/v1/storageclasses"
CSI_NODES_PATH: Final = "/apis/storage.k8s.io/v1/csinodes"
VOLUMES_PATH: Final = "/api/v1/persistentvolumes"
PATHS: Final = (CLASSES_PATH, CSI_NODES_PATH, VOLUMES_PATH, cluster_traits.CSI_DRIVERS_PATH)

NAME: Final = "volume claims"
DEFAULT_CLASS: Final = "storageclass.kubernetes.io/is-default-class"

_MIGRATED: Final = {cloud.in_tree_provisioner: cloud.csi_driver for cloud in clouds.CLOUDS.values()}


@dataclass(frozen=True)
class _Claim:
    owner: ObjectId
    storage_class: str | None
    """None selects the default class, and "" a volume without a class."""


def check_storage(
    manifests: Sequence[Manifest], workloads: Sequence[Workload], responses: Mapping[str, object]
) -> Iterator[Prerequisite]:
    claims = []
    for workload in workloads:
        claims += [_Claim(workload.owner, spec.get("storageClassName")) for spec in workload.claims]
    for manifest in of_kind(manifests, "PersistentVolumeClaim"):
        claims.append(_Claim(ObjectId.of(manifest), mapping(manifest, "spec").get("storageClassName")))
    if not claims:
        return
    if any(isinstance(responses[path], AccessDenied) for path in PATHS):
        yield results.denied(NAME, "StorageClasses, CSIDrivers, CSINodes and PersistentVolumes")
        return

    storage = _Storage(manifests, responses)
    problems = [problem for claim in dict.fromkeys(claims) if (problem := storage.problem(claim))]
    yield from problems or [results.passed(NAME)]


class _Storage:
    """The classes, drivers and volumes of the cluster after the sync."""

    def __init__(self, manifests: Sequence[Manifest], responses: Mapping[str, object]) -> None:
        self._responses = responses
        self._volumes = [*mappings(responses[VOLUMES_PATH], "items"), *of_kind(manifests, "PersistentVolume")]

        self._drivers = cluster_traits.csi_drivers(responses)
        self._drivers.update(
            name for _, name in walk(responses[CSI_NODES_PATH], "items[].spec.drivers[].name")
        )
        self._drivers.update(ObjectId.of(each).name for each in of_kind(manifests, "CSIDriver"))

        # If several classes are the default, the newest one wins.
        live = mappings(responses[CLASSES_PATH], "items")
        live.sort(key=lambda each: text(each, "metadata", "creationTimestamp"))
        self._classes: dict[str, Object] = {}
        self._default = ""
        for each in (*live, *of_kind(manifests, "StorageClass")):
            self._classes[text(each, "metadata", "name")] = each
            if text(each, "metadata", "annotations", DEFAULT_CLASS) == "true":
                self._default = text(each, "metadata", "name")

    def problem(self, claim: _Claim) -> Prerequisite | None:
        name = f"volumes of {claim.owner.kind} {claim.owner.namespace}/{claim.owner.name}"
        class_name = self._default if claim.storage_class is None else claim.storage_class
        provisioner = text(self._classes.get(class_name), "provisioner")
        if provisioner in ("", "kubernetes.io/no-provisioner"):
            if any(_may_bind(volume, claim, class_name) for volume in self._volumes):
                return None
            found = "the cluster has no default StorageClass"
            if provisioner or claim.storage_class == "":
                found = f"no free PersistentVolume has the class {class_name!r}"
            elif class_name:
                found = f"StorageClass {class_name} does not exist"
            return results.failed(name, found, self._class_advice(claim))

        is_generated = class_name in names.STORAGE_CLASSES
        if driver := self._missing_driver(class_name):
            advice = f"install that driver, or {self._class_advice(claim)}"
            if is_generated and cluster_traits.is_eks_auto_mode(self._responses):
                advice = f"on EKS Auto Mode, set {fleet_line('disks.driver', clouds.EKS_AUTO_CSI_DRIVER)}"
            return results.failed(name, f"StorageClass {class_name} needs the CSI driver {driver}", advice)
        if disk_type := self._unusable_disk_type(class_name):
            advice = self._class_advice(claim)
            if is_generated:
                advice = f"set {fleet_line('disks.type', clouds.GKE_HYPERDISK)}"
            return results.failed(name, f"the nodes cannot attach {disk_type} disks", advice)
        return None

    def _missing_driver(self, class_name: str) -> str:
        provisioner = text(self._classes[class_name], "provisioner")
        driver = _MIGRATED.get(provisioner, provisioner)
        # A name such as rancher.io/local-path is not a CSI driver's, and such provisioners register nowhere.
        return "" if "/" in driver or driver in self._drivers else driver

    def _unusable_disk_type(self, class_name: str) -> str:
        disk_type = text(self._classes[class_name], "parameters", "type")
        return (
            disk_type
            if disk_type.startswith("pd-") and cluster_traits.needs_hyperdisks(self._responses)
            else ""
        )

    def _class_advice(self, claim: _Claim) -> str:
        usable = [
            name
            for name in self._classes
            if not self._missing_driver(name) and not self._unusable_disk_type(name)
        ]
        if not usable:
            return "install a storage provisioner, so that `kubectl get storageclass` lists a working class"
        example = self._default if self._default in usable else usable[0]
        section = fleet_section(claim.owner)
        if section not in ("", "redis"):
            return f"name a class, as in {fleet_line(f'{section}.volume.storageClass', example)}"
        if claim.storage_class is None:
            command = f"kubectl annotate --overwrite storageclass {example} {DEFAULT_CLASS}=true"
            return f"choose a default, as in `{command}`"
        return f"name another class in the object's manifest, as in `storageClassName: {example}`"


def _may_bind(volume: Object, claim: _Claim, class_name: str) -> bool:
    """Return whether an existing volume is free for the claim, or already belongs to the claim's owner."""
    if text(volume, "spec", "storageClassName") != class_name:
        return False
    bound_to = mapping(volume, "spec", "claimRef")
    if not bound_to:
        return True
    return text(bound_to, "namespace") == claim.owner.namespace and claim.owner.name in text(bound_to, "name")
