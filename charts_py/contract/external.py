"""Objects that a region's generated manifests refer to, but that an add-on or an administrator installs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from charts_py.contract import names
from charts_py.contract.manifest import ObjectId


@dataclass(frozen=True, kw_only=True, order=True)
class SecretContent:
    """The content that an administrator must put into a Secret."""

    keys: tuple[str, ...] = ()
    """The Secret's keys. Empty if the administrator chooses them."""
    type: str = "Opaque"


@dataclass(frozen=True, kw_only=True, order=True)
class ExternalObject:
    """An object that must be installed in the cluster before NovaCron is deployed."""

    group: str
    """Empty for core kinds."""
    kind: str
    namespace: str
    """Empty for cluster-scoped kinds."""
    name: str
    owner: str
    """The add-on or team that installs it."""
    labels: tuple[tuple[str, str], ...] = ()
    """The labels of a workload's pods, or of a Namespace. A workload without labels may run any pod."""
    content: SecretContent | None = None
    """The expected content of a Secret that an administrator fills. None for all other objects."""
    needed: bool = True
    """False for objects that pods can run without, and for objects that the fleet file only declares to
    exist. No manifest has to refer to such an object.
    """

    @classmethod
    def create(
        cls, kind: str, name: str, owner: str, *, labels: Mapping[str, str] | None = None, **fields: Any
    ) -> ExternalObject:
        """Describe an external object. `kind` includes the API group, as in `Deployment.apps`."""
        kind, _, group = kind.partition(".")
        defaults = {"group": group, "kind": kind, "namespace": "", **fields}
        return cls(name=name, owner=owner, labels=tuple((labels or {}).items()), **defaults)

    @classmethod
    def secret(
        cls,
        name: str,
        owner: str,
        *keys: str,
        namespace: str = names.NAMESPACE,
        type: str = SecretContent.type,
    ) -> ExternalObject:
        """Describe a Secret that an administrator fills. Pass no `keys` if the administrator chooses them."""
        content = SecretContent(keys=keys, type=type)
        return cls.create("Secret", name, owner, namespace=namespace, content=content)

    @property
    def identity(self) -> ObjectId:
        return ObjectId(group=self.group, kind=self.kind, namespace=self.namespace, name=self.name)
