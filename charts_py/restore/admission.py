"""Check that the PVCs and pods that a switch deletes can be created again. Nothing in the cluster changes.

Quotas, admission rules and Pod Security levels leave existing objects alone, so a running workload does not
prove that it can start. A pod that is not ready never prevents a switch, which may be what repairs it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping
from charts_py.contract.manifest import Manifest
from charts_py.restore import holds
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions import controllers, quotas, rescheduling
from charts_py.restore.decisions.errors import ConflictError, KubectlError, RestoreError
from charts_py.restore.decisions.inventory import (
    Storage,
    by_name,
    mounted_claims,
    namespaces_of,
    qualified_name,
)
from charts_py.restore.decisions.switching import claim_manifest

_ATTEMPTS: Final = 3
_RETRY_SECONDS: Final = 2.0
"""A webhook can be unavailable for a moment, and a new quota has no status yet."""

_INCONCLUSIVE: Final = (holds.DENIAL, "does not support dry run")
"""The denials of a hold, which the switch replaces, and of a webhook that has side effects."""

_DENIALS: Final = ("forbidden", "denied", "is invalid", "failed calling webhook")


@dataclass
class _Findings:
    problems: list[str] = field(default_factory=list)
    deleted: list[Manifest] = field(default_factory=list)
    created: list[quotas.Demand] = field(default_factory=list)


def require(cluster: Cluster, targets: Mapping[str, str], manifests: Mapping[str, Manifest]) -> None:
    """Raise RestoreError if there are any `problems`."""
    if reasons := problems(cluster, targets, manifests):
        lines = [
            "the switch would delete PVCs or pods that cannot be recreated:",
            *(f"  {each}" for each in reasons),
            "They were not deleted. Fix each cause, and run the command again. If a pod may stay down, "
            "stop it first",
        ]
        raise RestoreError("\n".join(lines))


def problems(cluster: Cluster, targets: Mapping[str, str], manifests: Mapping[str, Manifest]) -> list[str]:
    """Return why the switch would leave a claim without its PVC, or stop a running workload for good.

    `targets` has the UID of each claim's new PersistentVolume, or "" if it does not exist yet. `manifests`
    has the PVCs of the claims that have no live one.
    """
    namespaces = namespaces_of(targets)
    storage = cluster.storage(namespaces)
    volumes = {}
    for claim, target in targets.items():
        if not storage.is_bound(claim, target):
            volumes[claim] = storage.volume_with_uid(target)

    findings = _Findings()
    for claim, volume in volumes.items():
        if claim in storage.claims:
            findings.deleted.append(storage.claims[claim])
        if source := storage.claims.get(claim) or manifests.get(claim):
            _check_claim(cluster, claim_manifest(source), volume, findings)
    _check_pods(cluster, volumes, storage, findings)

    limits = cluster.items_in("resourcequotas", namespaces)
    return findings.problems + quotas.problems(limits, findings.deleted, findings.created)


def _check_claim(cluster: Cluster, claim: Manifest, volume: Manifest | None, findings: _Findings) -> None:
    if volume is not None:
        claim["spec"]["volumeName"] = qualified_name(volume)
    findings.created.append(quotas.Demand(claim))
    denial = _denial(cluster, claim)
    if denial and not quotas.reported_quantities(denial):
        findings.problems.append(f"PVC {qualified_name(claim)} would be rejected: {denial}")


def _check_pods(
    cluster: Cluster, volumes: Mapping[str, Manifest | None], storage: Storage, findings: _Findings
) -> None:
    deleted = by_name(pod for claim in volumes for pod in storage.pods_of(claim) if "nodeName" in pod["spec"])
    findings.deleted += deleted.values()
    owners = cluster.items_in(controllers.RESOURCES, namespaces_of(deleted))

    moves = []
    for pod in deleted.values():
        if not controllers.is_ready(pod) or not controllers.owner_of(pod):
            continue
        controller = controllers.controller_of(pod, owners)
        replacement = _check_pod(cluster, pod, controller, findings)
        if problem := rescheduling.order_problem(pod, controller, storage, volumes):
            findings.problems.append(problem)
        mounted = [volumes.get(claim, storage.volume_of(claim)) for claim in mounted_claims(pod)]
        moves.append(
            rescheduling.Move(
                pod=replacement, node=pod["spec"]["nodeName"], volumes=list(filter(None, mounted))
            )
        )

    if moves:
        nodes = cluster.items("nodes")
        staying = [pod for name, pod in storage.pods.items() if name not in deleted]
        findings.problems += rescheduling.problems(
            moves, staying, nodes, has_autoscaler=_has_autoscaler(cluster, nodes)
        )


def _check_pod(cluster: Cluster, pod: Manifest, controller: Manifest | None, findings: _Findings) -> Manifest:
    """Submit the pod's replacement as a dry run, and return it as the scheduler would see it."""
    replacement = controllers.replacement(pod, controller)
    denial = _denial(cluster, replacement)
    reported = quotas.reported_quantities(denial)
    # Without a template, a webhook may only be rejecting its own earlier changes to the live pod.
    is_certain = controller is not None or "violates PodSecurity" in denial
    if denial and is_certain and not reported:
        findings.problems.append(f"Pod {qualified_name(pod)} would be rejected: {denial}")

    # Only the live pod has the sidecars, default requests and tolerations that admission adds.
    findings.created.append(quotas.Demand(pod, reported if controller else {}))
    spec = replacement["spec"]
    spec["tolerations"] = [*spec.get("tolerations", []), *pod["spec"].get("tolerations", [])]
    return replacement


def _denial(cluster: Cluster, manifest: Manifest, attempts: int = _ATTEMPTS) -> str:
    """Return why the API server rejects the object, or "".

    The server checks quotas after all other admission rules, and the name last. An exceeded quota or an
    existing name therefore shows that the earlier checks have passed.
    """
    try:
        cluster.create_object(manifest, dry_run=True)
    except ConflictError:
        # This includes a missing namespace, which has nothing to delete.
        return ""
    except KubectlError as error:
        message = error.reason
        if any(each in message for each in _INCONCLUSIVE):
            return ""
        is_denial = any(each in message for each in _DENIALS)
        may_pass = not is_denial or "failed calling webhook" in message or "status unknown" in message
        if may_pass and attempts > 1:
            cluster.sleep(_RETRY_SECONDS)
            return _denial(cluster, manifest, attempts - 1)
        if not is_denial:
            raise
        return message
    return ""


def _has_autoscaler(cluster: Cluster, nodes: Collection[Manifest]) -> bool:
    if any("karpenter.sh/nodepool" in mapping(node, "metadata", "labels") for node in nodes):
        return True
    return cluster.find("configmaps", names.AUTOSCALER_STATUS, names.KUBE_NAMESPACE) is not None
