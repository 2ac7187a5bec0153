"""The clusters that are registered in Argo CD, which its cluster generator lists."""

from __future__ import annotations

import base64
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract.accessors import mapping, text
from charts_py.contract.argocd.application import IN_CLUSTER, IN_CLUSTER_SERVER
from charts_py.contract.labels import ARGOCD_SECRET
from charts_py.contract.manifest import Manifest


@dataclass(frozen=True, kw_only=True)
class Cluster:
    """A registered cluster, without its credentials."""

    name: str
    server: str
    project: str = ""
    labels: Mapping[str, str] = field(default_factory=dict)
    annotations: Mapping[str, str] = field(default_factory=dict)


LOCAL_CLUSTER: Final = Cluster(name=IN_CLUSTER, server=IN_CLUSTER_SERVER)
"""The cluster in which Argo CD runs. It needs no Secret."""


def is_cluster_secret(manifest: Manifest) -> bool:
    return manifest["kind"] == "Secret" and text(manifest, "metadata", "labels", ARGOCD_SECRET) == "cluster"


def cluster_of_secret(secret: Manifest) -> Cluster | None:
    """Return the cluster that a Secret registers, or None if its name or address is encrypted or missing."""
    fields = {}
    for key in ("name", "server", "project"):
        try:
            encoded = text(secret, "data", key)
            fields[key] = text(secret, "stringData", key) or base64.b64decode(encoded, validate=True).decode()
        except ValueError:
            return None
    if "://" not in fields["server"]:
        return None
    return Cluster(
        name=fields["name"],
        server=fields["server"],
        project=fields["project"],
        labels=mapping(secret, "metadata", "labels"),
        annotations=mapping(secret, "metadata", "annotations"),
    )
