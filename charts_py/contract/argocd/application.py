"""Read the identity, the destination and the policies of an Application."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

from charts_py.contract.accessors import mapping, text, texts, value_at
from charts_py.contract.argocd.objects import parse_options
from charts_py.contract.manifest import Manifest

IN_CLUSTER: Final = "in-cluster"
"""Argo CD's name for the cluster in which it runs."""
IN_CLUSTER_SERVER: Final = "https://kubernetes.default.svc"

DEFAULT_NAMESPACE: Final = "argocd"
"""The namespace that is assumed for an Application whose manifest has none."""

RESOURCES_FINALIZER: Final = "resources-finalizer.argocd.argoproj.io"
_CASCADING_FINALIZERS: Final = frozenset(
    {RESOURCES_FINALIZER, f"{RESOURCES_FINALIZER}/foreground", f"{RESOURCES_FINALIZER}/background"}
)


@dataclass(frozen=True, kw_only=True, eq=False)
class ArgoApplication:
    """The manifest of an Application, whether it is written by hand or generated."""

    manifest: Manifest

    @property
    def name(self) -> str:
        return text(self.manifest, "metadata", "name")

    @property
    def identity(self) -> tuple[str, str]:
        """The namespace and the name, which identify the Application within one Argo CD instance."""
        return text(self.manifest, "metadata", "namespace") or DEFAULT_NAMESPACE, self.name

    @property
    def description(self) -> str:
        """The noun phrase for the Application in messages."""
        return f"the Application {self.name}"

    @property
    def destination(self) -> str:
        """The name or the host of the destination cluster."""
        destination = mapping(self.manifest, "spec", "destination")
        server = text(destination, "server").rstrip("/")
        if server.removesuffix(":443") == IN_CLUSTER_SERVER:
            return IN_CLUSTER
        return text(destination, "name") or re.sub(r"^\w+://([^/]*@)?", "", server) or IN_CLUSTER

    @property
    def namespace(self) -> str:
        """The namespace for objects that do not specify one."""
        return text(self.manifest, "spec", "destination", "namespace")

    @property
    def sync_options(self) -> list[str]:
        return texts(self.manifest, "spec", "syncPolicy", "syncOptions")

    @property
    def option_values(self) -> dict[str, str]:
        """The sync options by name. They are the defaults for the Application's objects."""
        return parse_options(self.sync_options)

    @property
    def is_automated(self) -> bool:
        automated = value_at(self.manifest, "spec", "syncPolicy", "automated")
        return automated is not None and value_at(automated, "enabled") is not False

    def automates(self, setting: str) -> bool:
        """Return whether automated sync is on, together with a setting such as `prune`."""
        automated = mapping(self.manifest, "spec", "syncPolicy", "automated")
        return self.is_automated and automated.get(setting) is True

    @property
    def cascades(self) -> bool:
        """Whether deleting the Application deletes its objects."""
        return not _CASCADING_FINALIZERS.isdisjoint(texts(self.manifest, "metadata", "finalizers"))
