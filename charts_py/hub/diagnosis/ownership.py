"""Decide which objects in a cluster belong to an Application. No I/O.

Names and selectors are not evidence: teams can share a namespace, and all regions use the same names.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from charts_py.contract import labels
from charts_py.contract.accessors import mappings, text
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest
from charts_py.hub.application import LiveApplication

_TRACKING_LABELS: Final = ("app.kubernetes.io/instance", "argocd.argoproj.io/instance")
"""With label tracking, the default of Argo CD and that of its Helm chart."""


@dataclass(frozen=True, kw_only=True)
class Resource:
    """An object that an Application's status lists."""

    group: str
    version: str
    kind: str
    namespace: str
    name: str
    is_synced: bool
    health: str = ""
    """Empty if the Application does not record it."""
    health_message: str = ""


def listed_resources(application: LiveApplication) -> list[Resource]:
    """Return the Application's objects, and the hooks of its last sync."""
    entries = mappings(application.manifest, "status", "resources")
    results = mappings(application.manifest, "status", "operationState", "syncResult", "resources")
    entries += [each for each in results if each.get("hookType")]
    # Argo CD 3 stores no health for each object by default, but its message can name the worst ones.
    worst = application.status("health", "message").replace(",", " ").split()

    def health(entry: object) -> str:
        name = "/".join(filter(None, (text(entry, "namespace"), text(entry, "name"))))
        is_worst = f"{text(entry, 'group')}/{text(entry, 'kind')}:{name}" in worst
        return text(entry, "health", "status") or (application.status("health", "status") if is_worst else "")

    return [
        Resource(
            group=text(each, "group"),
            version=text(each, "version"),
            kind=text(each, "kind"),
            namespace=text(each, "namespace"),
            name=text(each, "name"),
            is_synced=each.get("status") == "Synced",
            health=health(each),
            health_message=text(each, "health", "message"),
        )
        for each in entries
    ]


def uid(item: object) -> str:
    return text(item, "metadata", "uid")


def controller_uid(item: object) -> str:
    owners = mappings(item, "metadata", "ownerReferences")
    return next((text(owner, "uid") for owner in owners if owner.get("controller")), "")


def owned_objects(application: LiveApplication, objects: Sequence[Manifest]) -> list[Manifest]:
    """Return the objects that Argo CD tracks for the Application, their descendants, and their pods' PVCs."""
    listed = {(each.kind, each.namespace, each.name) for each in listed_resources(application)}
    by_name = {_key(each): each for each in objects}
    children = group_by(objects, controller_uid)

    pending = [each for each in objects if _key(each) in listed and _is_tracked(each, application.name)]
    owned: dict[str, Manifest] = {}
    while pending:
        item = pending.pop()
        if uid(item) in owned:
            continue
        owned[uid(item)] = item
        pending += children.get(uid(item), [])
        for volume in mappings(item, "spec", "volumes"):
            name = text(volume, "persistentVolumeClaim", "claimName")
            if claim := by_name.get(("PersistentVolumeClaim", text(item, "metadata", "namespace"), name)):
                pending.append(claim)
    return sorted(owned.values(), key=_key)


def _key(item: Manifest) -> tuple[str, str, str]:
    return text(item, "kind"), text(item, "metadata", "namespace"), text(item, "metadata", "name")


def _is_tracked(item: Manifest, application: str) -> bool:
    """An Application's name contains its environment and region, so this also rules out other regions."""
    if tracking_id := text(item, "metadata", "annotations", labels.TRACKING_ID):
        return tracking_id.partition(":")[0] == application
    return any(text(item, "metadata", "labels", key) == application for key in _TRACKING_LABELS)
