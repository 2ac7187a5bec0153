"""The objects of a backup and of the live cluster that the decisions read."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES

MEMBER_CLAIMS: Final = tuple(
    f"{names.NAMESPACE}/{names.consensus_claim(f'{names.CONSENSUS}-{ordinal}')}"
    for ordinal in range(max(CONSENSUS_SIZES))
)
"""The claims of all possible etcd members."""


@dataclass(frozen=True, kw_only=True)
class BackupContents:
    objects: Mapping[str, Mapping[str, Manifest]]
    """The objects by resource, such as `deployments.apps`, and then by `qualified_name`."""
    volumes: Sequence[Manifest] = ()
    """Velero's record of each volume whose data it tried to back up."""

    def of(self, resource: str) -> Mapping[str, Manifest]:
        return self.objects.get(resource, {})


@dataclass(frozen=True, kw_only=True)
class Storage:
    """The live PVCs and pods of some namespaces, and all PersistentVolumes, by `qualified_name`."""

    claims: Mapping[str, Manifest] = field(default_factory=dict)
    pods: Mapping[str, Manifest] = field(default_factory=dict)
    volumes: Mapping[str, Manifest] = field(default_factory=dict)

    def volume_of(self, claim: str) -> Manifest | None:
        return self.volumes.get(text(self.claims.get(claim), "spec", "volumeName"))

    def volume_with_uid(self, volume_uid: str) -> Manifest | None:
        return next((each for each in self.volumes.values() if uid(each) == volume_uid), None)

    def pods_of(self, claim: str) -> list[Manifest]:
        return [pod for pod in self.pods.values() if claim in mounted_claims(pod)]

    def is_bound(self, claim: str, volume_uid: str) -> bool:
        pvc, volume = self.claims.get(claim), self.volume_of(claim)
        if pvc is None or volume is None or is_terminating(pvc) or uid(volume) != volume_uid:
            return False
        return text(pvc, "status", "phase") == "Bound" and text(volume, "spec", "claimRef", "uid") == uid(pvc)


def uid(manifest: Manifest | None) -> str:
    return text(manifest, "metadata", "uid")


def is_terminating(manifest: Manifest) -> bool:
    return "deletionTimestamp" in manifest["metadata"]


def qualified_name(manifest: Manifest) -> str:
    """Return NAMESPACE/NAME, or only the name of an object without a namespace."""
    namespace, name = text(manifest, "metadata", "namespace"), text(manifest, "metadata", "name")
    return f"{namespace}/{name}" if namespace else name


def by_name(manifests: Iterable[Manifest]) -> dict[str, Manifest]:
    return {qualified_name(each): each for each in manifests}


def namespace_of(qualified: str) -> str:
    return qualified.partition("/")[0]


def name_of(qualified: str) -> str:
    return qualified.partition("/")[2]


def namespaces_of(qualified_names: Iterable[str]) -> list[str]:
    return sorted({namespace_of(each) for each in qualified_names})


def claim_reference(volume: Manifest) -> str:
    """Return the claim that a PersistentVolume is, or last was, bound to."""
    return f"{text(volume, 'spec', 'claimRef', 'namespace')}/{text(volume, 'spec', 'claimRef', 'name')}"


def disk_handle(volume: Manifest) -> str:
    """Return DRIVER/HANDLE of a CSI volume, and "" for other volumes, whose paths can be reused."""
    handle = text(volume, "spec", "csi", "volumeHandle")
    return f"{text(volume, 'spec', 'csi', 'driver')}/{handle}" if handle else ""


def provisioner(volume: Manifest) -> str:
    return text(volume, "metadata", "annotations", "pv.kubernetes.io/provisioned-by")


def mounted_claims(pod: Manifest) -> list[str]:
    claims = []
    for volume in mappings(pod, "spec", "volumes"):
        if name := text(volume, "persistentVolumeClaim", "claimName"):
            claims.append(f"{pod['metadata']['namespace']}/{name}")
    return claims
