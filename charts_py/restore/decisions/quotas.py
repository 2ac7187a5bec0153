"""Decide whether ResourceQuotas have room for the replacements of deleted PVCs and pods.

A dry run cannot decide this: it counts an object together with its replacement, and only one at a time.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract.accessors import mapping, mappings, text, texts
from charts_py.contract.manifest import Manifest
from charts_py.contract.scheduling import amounts, pod_resources, satisfies
from charts_py.contract.schema.quantity import Quantity
from charts_py.restore.decisions.inventory import qualified_name

_EXCEEDED: Final = re.compile(r"exceeded quota: \S+, requested: (\S+), used: ")


@dataclass(frozen=True)
class Demand:
    """An object that must be created."""

    manifest: Manifest
    reported: Mapping[str, str] = field(default_factory=dict)
    """The quantities that the API server calculated, which take precedence."""


def reported_quantities(denial: str) -> dict[str, str]:
    """Return the quantities that an object requested, if the denial is about an exceeded quota."""
    match = _EXCEEDED.search(denial)
    return dict(re.findall(r"([^,=]+)=([^,]+)", match[1])) if match else {}


def problems(quotas: Iterable[Manifest], deleted: Sequence[Manifest], created: Sequence[Demand]) -> list[str]:
    result = []
    for quota in quotas:
        remaining, needed = amounts(mapping(quota, "status", "used")), Counter[str]()
        for manifest in deleted:
            if _applies(quota, manifest):
                remaining -= _usage(manifest)
        for demand in created:
            if _applies(quota, demand.manifest):
                needed.update({**_usage(demand.manifest), **amounts(demand.reported)})

        limits = mapping(quota, "status", "hard")
        for resource, limit in amounts(limits).items():
            total = remaining[resource] + needed[resource]
            if needed[resource] and total > limit:
                quantity = Quantity(nano=total, binary=str(limits[resource]).endswith("i"))
                result.append(
                    f"ResourceQuota {qualified_name(quota)} limits {resource} to {limits[resource]}, so a "
                    f"recreated PVC or pod would be rejected. Raise the quota to at least {quantity}"
                )
    return result


def _usage(manifest: Manifest) -> Counter[str]:
    spec = manifest["spec"]
    if manifest["kind"] != "Pod":
        usage = amounts(
            {"persistentvolumeclaims": 1, "requests.storage": spec["resources"]["requests"]["storage"]}
        )
        for resource, amount in list(usage.items()):
            usage[f"{spec.get('storageClassName')}.storageclass.storage.k8s.io/{resource}"] = amount
        return usage + amounts({"count/persistentvolumeclaims": 1})

    usage = amounts({"count/pods": 1})
    if text(manifest, "status", "phase") in ("Succeeded", "Failed"):
        return usage
    for section in ("requests", "limits"):
        for resource, amount in pod_resources(spec, section).items():
            usage[f"{section}.{resource}"] = amount
    return usage + pod_resources(spec, "requests") + amounts({"pods": 1})


def _applies(quota: Manifest, manifest: Manifest) -> bool:
    if quota["metadata"]["namespace"] != manifest["metadata"]["namespace"]:
        return False
    requirements = mappings(quota, "spec", "scopeSelector", "matchExpressions")
    for scope in texts(quota, "spec", "scopes"):
        requirements.append({"scopeName": scope, "operator": "Exists"})
    scopes = _scopes(manifest)
    return all(satisfies({**each, "key": each["scopeName"]}, scopes) for each in requirements)


def _scopes(manifest: Manifest) -> dict[str, str]:
    """Return the object's quota scopes in the form of labels. CrossNamespacePodAffinity is not modeled."""
    spec = manifest["spec"]
    scopes = {}
    if name := spec.get("volumeAttributesClassName"):
        scopes["VolumeAttributesClass"] = name
    if name := spec.get("priorityClassName"):
        scopes["PriorityClass"] = name
    if manifest["kind"] == "Pod":
        resources = pod_resources(spec, "requests") + pod_resources(spec, "limits")
        scopes["NotBestEffort" if resources["cpu"] or resources["memory"] else "BestEffort"] = ""
        scopes["Terminating" if "activeDeadlineSeconds" in spec else "NotTerminating"] = ""
    return scopes
