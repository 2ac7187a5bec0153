"""Keep controllers from recreating PVCs with empty volumes during a switch.

Argo CD and the StatefulSet controller recreate a deleted PVC within seconds, and self-heal would revert any
scaling. A temporary admission policy is not in Git, so it stays until the restore removes it.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions import workloads
from charts_py.restore.decisions.errors import KubectlError
from charts_py.restore.decisions.inventory import namespaces_of
from charts_py.restore.decisions.staging import short_digest
from charts_py.restore.ownership import Owner

DENIAL: Final = "this volume is being restored"
"""The start of a hold's message. The advice after it differs between releases."""

_MESSAGE: Final = f"{DENIAL}; continue the restore, or run `novacron restore cancel`"
_KINDS: Final = (
    "validatingadmissionpolicybindings.admissionregistration.k8s.io,"
    "validatingadmissionpolicies.admissionregistration.k8s.io"
)
_COMPONENT: Final = "restore"
_CLAIMS_POLICY: Final = f"{names.RESTORE_NAMESPACE}-claims"


def place(owner: Owner, volumes: Mapping[str, str]) -> None:
    """Allow each claim to be created only for the PersistentVolume of this name, or with "" not at all.

    The new hold replaces each earlier one that has one of these claims.
    """
    allowed = json.dumps(volumes, sort_keys=True)
    name = f"{_CLAIMS_POLICY}-{short_digest([owner.progress.id, allowed])}"
    is_allowed = (
        f"request.resource.resource == 'configmaps' ? object.metadata.name != '{name}' : "
        "!(variables.claim in variables.volumes) || "
        "variables.volumes[variables.claim] == object.spec.?volumeName.orValue('-')"
    )
    policy = validating_policy(
        name,
        component=_COMPONENT,
        namespaces=namespaces_of([names.VELERO_NAMESPACE, *volumes]),
        requests=match_writes("v1", "persistentvolumeclaims", "configmaps", operations=["CREATE"]),
        variables={"volumes": allowed, "claim": "request.namespace + '/' + object.metadata.name"},
        validations=[forbid_unless(is_allowed, _MESSAGE)],
    )

    def create_and_delete_conflicting() -> str | None:
        for manifest in policy:
            owner.create_if_missing(manifest)
        if not _is_in_effect(owner.cluster, name):
            return f"the policy {name} is not in effect yet"
        for other in holding(all_policies(owner.cluster), volumes):
            if _name(other) != name and _name(other).startswith(_CLAIMS_POLICY):
                owner.delete(other)
        return None

    owner.retry_until_done(create_and_delete_conflicting)


def release(owner: Owner, claims: Collection[str]) -> None:
    """Delete the policies that hold these claims, and wake their controllers, which back off for minutes."""
    cluster = owner.cluster
    deleted: set[str] = set()

    def delete_policies() -> str | None:
        for each in holding(all_policies(cluster), claims):
            deleted.add(_name(each))
            owner.delete(each)
        active = [name for name in deleted if _is_in_effect(cluster, name)]
        return f"the policy {active[0]} is still in effect" if active else None

    def wake_controllers() -> None:
        # 3.4.0 also held the pods.
        others = ",replicasets.apps,daemonsets.apps" if owner.progress.is_format_1 else ""
        for workload in cluster.items_in(f"statefulsets.apps{others}", namespaces_of(claims)):
            if workloads.consumers(claims, [], [workload]):
                owner.touch(workload)

    owner.retry_until_done(delete_policies)
    if deleted:
        owner.retry_until_done(wake_controllers)


def all_policies(cluster: Cluster) -> list[Manifest]:
    """Return the bindings and then the policies of all holds."""
    candidates = cluster.items(_KINDS, selector=f"app.kubernetes.io/component={_COMPONENT}")
    return [each for each in candidates if _name(each).startswith(f"{names.RESTORE_NAMESPACE}-")]


def holding(objects: Sequence[Manifest], claims: Collection[str]) -> list[Manifest]:
    """Return the policies that hold one of the claims, and their bindings."""
    matching = set()
    for each in objects:
        # The first variable is JSON that has the claims.
        variables = each["spec"].get("variables")
        if variables and any(claim in claims for claim in json.loads(variables[0]["expression"])):
            matching.add(_name(each))
    return [each for each in objects if _name(each) in matching]


def _name(manifest: Manifest) -> str:
    return str(manifest["metadata"]["name"])


def _is_in_effect(cluster: Cluster, policy: str) -> bool:
    """Probe with a ConfigMap, because a quota or a LimitRange could reject a PVC first."""
    metadata = {"name": policy, "namespace": names.VELERO_NAMESPACE}
    try:
        cluster.create_object({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}, dry_run=True)
    except KubectlError as error:
        if DENIAL in str(error):
            return True
        # A quota or a webhook can reject the probe once the policy has admitted it.
        if "forbidden" not in str(error) and "denied the request" not in str(error):
            raise
    return False
