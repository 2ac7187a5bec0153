"""Objects that a region's tree refers to and that somebody else installs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from charts_py.contract import names
from charts_py.contract.manifest import ObjectId


@dataclass(frozen=True, kw_only=True, order=True)
class SecretContent:
    """What people put into a Secret."""

    keys: tuple[str, ...] = ()
    """Its keys. Empty where people choose them."""
    type: str = "Opaque"


@dataclass(frozen=True, kw_only=True, order=True)
class ExternalObject:
    """An object that somebody else installs in the cluster before NovaCron comes."""

    group: str
    """Empty for core kinds."""
    kind: str
    namespace: str
    """Empty for cluster-scoped kinds."""
    name: str
    owner: str
    """The add-on or team that installs it."""
    labels: tuple[tuple[str, str], ...] = ()
    """Of the pods that a workload runs, or of a Namespace. A workload without labels may run any pod."""
    content: SecretContent | None = None
    """Of a Secret that people fill. None for all others."""
    needed: bool = True
    """False for what pods do without, and what the fleet file only says to be there. Nothing has to refer to
    that."""

    @classmethod
    def create(
        cls, kind: str, name: str, owner: str, *, labels: Mapping[str, str] | None = None, **fields: Any
    ) -> ExternalObject:
        """kind: as `Deployment.apps`. more: the other fields."""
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
        """A Secret that people fill. keys: empty where they choose them."""
        content = SecretContent(keys=keys, type=type)
        return cls.create("Secret", name, owner, namespace=namespace, content=content)

    @property
    def identity(self) -> ObjectId:
        return ObjectId(group=self.group, kind=self.kind, namespace=self.namespace, name=self.name)
