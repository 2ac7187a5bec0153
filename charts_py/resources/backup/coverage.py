"""Generate what the operator and the restore test need to find the volumes that no backup contains.

The ConfigMap's key `namespaces` has one namespace on each line.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import identify, text
from charts_py.contract.backup_coverage.scope import scope_data
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources import rbac
from charts_py.resources.objects import manifest
from charts_py.resources.rbac import rule

CLUSTER_RULES: Final = (
    rule("", ["namespaces", "persistentvolumeclaims", "persistentvolumes"], ["list"]),
    rule("snapshot.storage.k8s.io", ["volumesnapshotclasses"], ["list"]),
)
"""For the roles of the operator and the restore test. Pods can hold credentials, and are omitted."""

_RULES_BY_NAMESPACE: Final = {
    names.VELERO_NAMESPACE: [
        rule("", ["configmaps"], ["get"], names.BACKUP_COVERAGE),
        rule("velero.io", ["backups", "datauploads", "podvolumebackups", "schedules"], ["list"]),
    ],
    # The database's volumes can outlive the `postgresql` setting.
    names.NAMESPACE: [rule("postgresql.cnpg.io", ["clusters"], ["list"])],
}


def manifests(region: Region) -> list[Manifest]:
    accounts = [rbac.account(names.OPERATOR, names.SYSTEM_NAMESPACE)]
    if region.drill is not None:
        accounts.append(rbac.account(names.DRILL, names.DRILL_NAMESPACE))

    name, data = names.BACKUP_COVERAGE, scope_data(region_namespaces(region))
    objects = [
        manifest("v1", "ConfigMap", name, namespace=names.VELERO_NAMESPACE, component="backup", data=data)
    ]
    for namespace, rules in _RULES_BY_NAMESPACE.items():
        objects += rbac.role_and_binding(name, rules, *accounts, namespace=namespace, component="backup")
    return objects


def region_namespaces(region: Region, generated: Iterable[Mapping[str, Any]] = ()) -> set[str]:
    """Return the namespaces whose volumes need a backup. `generated` can add those of a cdk8s app."""
    objects = [identify(each) for each in (*region.manifests, *filter(_may_have_volumes, generated))]
    objects += [each for each in map(ObjectId.read, region.existing) if each and each.kind == "Namespace"]
    used = {each.name if each.kind == "Namespace" else each.namespace for each in objects if each}
    used.update(region.add_on_volume_namespaces)

    # These volumes hold metrics or temporary data, or belong to the cluster's provider.
    used -= {
        region.monitoring.namespace,
        names.ARGOCD_NAMESPACE,
        names.ISTIO_NAMESPACE,
        names.KUBE_NAMESPACE,
        names.VELERO_NAMESPACE,
        names.DRILL_NAMESPACE,
    }
    return {names.NAMESPACE, names.SYSTEM_NAMESPACE, *(region.backup.namespaces or ()), *filter(None, used)}


def _may_have_volumes(generated: Mapping[str, Any]) -> bool:
    """NovaCron also generates roles and Secrets in namespaces that belong to others."""
    is_built_in = text(generated, "metadata", "labels", labels.MANAGED_BY_KEY) == labels.MANAGED_BY
    return not is_built_in or generated.get("kind") in ("PersistentVolumeClaim", "StatefulSet")
