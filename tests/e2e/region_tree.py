"""A region's part of the generated tree, in the order in which it is applied."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

import yaml

from charts_py.contract.names import ALL_PARTS
from tests.e2e.kubectl import Object

WAVE = "argocd.argoproj.io/sync-wave"


EARLY = ("Namespace", "CustomResourceDefinition")
"""Kinds that others of their wave need."""


@dataclass(frozen=True, kw_only=True)
class File:
    path: Path
    object: Object

    @property
    def wave(self) -> int:
        return int(self.object["metadata"].get("annotations", {}).get(WAVE, "0"))

    @property
    def kind(self) -> str:
        kind: str = self.object["kind"]
        return kind

    @property
    def group(self) -> str:
        """Its API group; empty for the core group."""
        group, _, version = self.object["apiVersion"].rpartition("/")
        return group if version else ""

    @property
    def words(self) -> tuple[str, ...]:
        """What `kubectl get` needs to find it."""
        metadata = self.object["metadata"]
        kind = f"{self.kind}.{self.group}" if self.group else self.kind
        namespace = ("-n", metadata["namespace"]) if "namespace" in metadata else ()
        return (kind, metadata["name"], *namespace)


@dataclass(frozen=True, kw_only=True)
class RegionTree:
    environment: str
    region: str
    files: Sequence[File]

    @property
    def name(self) -> str:
        return f"{self.environment}-{self.region}"

    def waves(self) -> Iterator[tuple[int, list[File]]]:
        """What is applied at once, each with its wave. In it namespaces come first, then definitions."""

        def turn(file: File) -> tuple[int, int]:
            return file.wave, EARLY.index(file.kind) if file.kind in EARLY else len(EARLY)

        for (wave, _), files in groupby(sorted(self.files, key=turn), key=turn):
            yield wave, list(files)

    def of_kind(self, kind: str) -> list[File]:
        return [file for file in self.files if file.kind == kind]

    def foreign_namespaces(self) -> list[str]:
        """Namespaces that objects are in and that the tree doesn't make: those of the cluster's add-ons."""
        used = {file.object["metadata"].get("namespace") for file in self.files} - {None}
        return sorted(used - {file.object["metadata"]["name"] for file in self.of_kind("Namespace")})

    @property
    def consensus_members(self) -> int:
        """How many consensus members the fleet asks for: what the operator would scale to."""
        (region,) = self.of_kind("NovaCronRegion")
        members: int = region.object["spec"]["dwcp"]["acp"]["nodes"]
        return members

    @property
    def api_replicas(self) -> int:
        (region,) = self.of_kind("NovaCronRegion")
        least: int = region.object["spec"]["api"]["minReplicas"]
        return least

    def groups(self) -> set[str]:
        return {file.group for file in self.files}


def read_regions(generated: Path) -> list[RegionTree]:
    """Read `generated/<environment>/<region>/<part>/...`; regions sorted by environment and name."""
    return [read_region(folder) for folder in sorted(generated.glob("*/*/"))]


def read_region(folder: Path) -> RegionTree:
    return RegionTree(environment=folder.parent.name, region=folder.name, files=_files(folder))


_WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet")
_KEYS = ("ca.crt", "tls.crt", "tls.key")


def issued(tree: RegionTree) -> list[Object]:
    """The certificates' Secrets, as cert-manager or the operator would issue them, with nothing in them."""
    made = {_identity(file.object) for file in tree.of_kind("Secret")}
    return [
        {
            "apiVersion": "v1",
            "kind": "Secret",
            "type": "kubernetes.io/tls",
            "metadata": {"namespace": namespace, "name": name},
            "stringData": dict.fromkeys(_KEYS, "played"),
        }
        for namespace, name in sorted(set(_mounted(tree)) - made)
    ]


def _mounted(tree: RegionTree) -> Iterator[tuple[str, str]]:
    for workload in (file.object for kind in _WORKLOADS for file in tree.of_kind(kind)):
        for volume in workload["spec"]["template"]["spec"].get("volumes", []):
            if "secret" in volume and not volume["secret"].get("optional"):
                yield workload["metadata"]["namespace"], volume["secret"]["secretName"]


def _identity(secret: Object) -> tuple[str, str]:
    return secret["metadata"]["namespace"], secret["metadata"]["name"]


def _files(folder: Path) -> list[File]:
    return [
        File(path=path, object=yaml.load(path.read_bytes(), Loader=_LOADER))
        for part in ALL_PARTS
        for path in sorted((folder / part).rglob("*.yaml"))
    ]


_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
