"""The risk that running pods keep the old value of a changed ConfigMap or Secret."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import labels
from charts_py.contract.accessors import entries, mapping, mappings, string_map, text, value_at
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.risks import RiskRule
from charts_py.contract.workload_kinds import LONG_RUNNING, ROLLOUT, template_owner
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import EXTERNAL_SECRET, Effect, ObjectReview
from charts_py.review.rule_registry import on_apply
from charts_py.validation.checks.pods import PodTemplate, pod_template

_NEW_PODS: Final = (Effect.CREATED, Effect.RECREATED, Effect.RESTARTED)
_ALL_KEYS: Final = ""
_MAX_LISTED: Final = 10
_FLEET_ADVICE: Final = f", or give each workload the annotation {labels.RESTART_ON_CONFIG_CHANGE}=true"


@dataclass(frozen=True, kw_only=True)
class _Use:
    """One way in which a workload reads a ConfigMap or Secret."""

    workload: ObjectId
    key: str
    is_updated: bool
    """Whether the kubelet updates the value in running pods. It does so only for a volume without subPath."""
    has_stable_pods: bool
    """Whether the change starts a canary or blue-green rollout, during which the old pods stay."""


@on_apply
def pods_keep_old_config(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if not review.updated:
        return
    kind, name, keys = _changed_keys(review)
    if not keys or cluster.effect(review.object) is Effect.REFUSED:
        return
    frozen: set[ObjectId] = set()
    updated: set[ObjectId] = set()
    stable: set[ObjectId] = set()
    for use in cluster.index(_uses).get((kind, review.object.namespace, name), ()):
        if use.key == _ALL_KEYS or keys & {use.key, _ALL_KEYS}:
            (stable if use.has_stable_pods else updated if use.is_updated else frozen).add(use.workload)
    if stable and not review.built_in:
        yield Finding(
            RiskRule.OLD_CONFIG_IN_USE,
            f"the stable pods of {_names(stable)} get the new value when they restart, even after an abort",
            f"give the changed {kind} a new name, so that only the new pods read it",
        )
    if frozen:
        consequence = f"the running pods of {_names(frozen)} keep the old value"
        yield Finding(
            RiskRule.OLD_CONFIG_IN_USE, consequence, _restart_advice(frozen), fleet_advice=_FLEET_ADVICE
        )
    if updated - frozen and not review.built_in:  # NovaCron's own programs reload their files
        consequence = (
            f"the running pods of {_names(updated - frozen)} get the new files, "
            "but keep the old value unless they reload them"
        )
        yield Finding(
            RiskRule.OLD_CONFIG_IN_USE,
            consequence,
            _restart_advice(updated - frozen),
            severity=Severity.NOTICE,
            fleet_advice=_FLEET_ADVICE,
        )


def _restart_advice(workloads: set[ObjectId]) -> str:
    commands = {
        "kubectl argo rollouts restart" if qualified_kind(each) == ROLLOUT else "kubectl rollout restart"
        for each in workloads
    }
    return f"restart them after the sync with {' or '.join(sorted(commands))}"


def _names(workloads: set[ObjectId]) -> str:
    listed = ", ".join(map(str, sorted(workloads)[:_MAX_LISTED]))
    return f"{listed} and {len(workloads) - _MAX_LISTED} more" if len(workloads) > _MAX_LISTED else listed


def _changed_keys(review: ObjectReview) -> tuple[str, str, set[str]]:
    """Return the kind and name of the ConfigMap or Secret that an object defines, and its changed keys."""
    name = review.object.name
    if review.is_a("ConfigMap", "Secret"):
        return review.object.kind, name, _differing_keys(review, "data", "stringData", "binaryData")
    if review.is_a("SealedSecret.bitnami.com"):
        return "Secret", name, _differing_keys(review, "spec.encryptedData", "spec.template.data")
    if not review.is_a(EXTERNAL_SECRET):
        return "", "", set()
    before, after = _remote_references(review.old), _remote_references(review.new)
    keys = {key for key in (*before, *after) if before.get(key) != after.get(key)}
    is_templated = bool(keys) and value_at(review.new, "spec", "target", "template", "data")
    if is_templated or any(
        review.changed("spec.dataFrom", "spec.secretStoreRef", "spec.target.template.data")
    ):
        keys.add(_ALL_KEYS)
    return "Secret", text(review.new, "spec", "target", "name") or name, keys


def _remote_references(external_secret: Manifest | None) -> dict[str, Any]:
    return {text(entry, "secretKey"): entry for entry in mappings(external_secret, "spec", "data")}


def _differing_keys(review: ObjectReview, *paths: str) -> set[str]:
    keys = set()
    for path in paths:
        before, after = map(mapping, review.old_and_new(path))
        keys |= {key for key in (*before, *after) if before.get(key) != after.get(key)}
    return keys


def _uses(cluster: ClusterChange) -> dict[tuple[str, str, str], list[_Use]]:
    """Index the workloads whose old pods stay, by the kind, namespace and name of each object they read."""
    index: dict[tuple[str, str, str], list[_Use]] = {}
    in_rollouts = {template_owner(ObjectId.of(each), each) for each in cluster.remaining(ROLLOUT)}
    for manifest in cluster.remaining(*LONG_RUNNING, "Pod"):
        workload = ObjectId.of(manifest)
        pod = pod_template(workload, manifest)
        effect = cluster.effect(workload)
        has_stable_pods = effect is Effect.RESTARTED and workload in in_rollouts
        if pod is None or (effect in _NEW_PODS and not has_stable_pods):
            continue
        for kind, name, key, is_updated in (*_environment_references(pod), *_volume_references(pod)):
            if has_stable_pods or not _is_restarted_by_reloader(manifest, kind, name):
                use = _Use(workload=workload, key=key, is_updated=is_updated, has_stable_pods=has_stable_pods)
                index.setdefault((kind, pod.namespace, name), []).append(use)
    return index


_Reference = tuple[str, str, str, bool]
"""The kind, name and key that a pod reads, and whether the kubelet updates the value."""


def _environment_references(pod: PodTemplate) -> Iterator[_Reference]:
    for container in pod.containers:
        for kind, prefix in (("ConfigMap", "configMap"), ("Secret", "secret")):
            for path in (f"env[].valueFrom.{prefix}KeyRef", f"envFrom[].{prefix}Ref"):
                for _, reference in entries(container.spec, path):
                    yield kind, text(reference, "name"), text(reference, "key"), False


def _volume_references(pod: PodTemplate) -> Iterator[_Reference]:
    for volume in mappings(pod.spec, "volumes"):
        for source in (volume, *mappings(volume, "projected", "sources")):
            for kind, field in (("ConfigMap", "configMap"), ("Secret", "secret")):
                reference = mapping(source, field)
                name = text(reference, "name") or text(reference, "secretName")
                if name:
                    for key, is_updated in _mounted_keys(pod, text(volume, "name"), reference):
                        yield kind, name, key, is_updated


def _mounted_keys(pod: PodTemplate, volume: str, reference: Any) -> Iterator[tuple[str, bool]]:
    """Yield each key that a container sees through a volume, and whether the kubelet updates it."""
    key_by_path = {text(item, "path"): text(item, "key") for item in mappings(reference, "items")}
    for container in pod.containers:
        for mount in mappings(container.spec, "volumeMounts"):
            if mount.get("name") != volume:
                continue
            sub_path = text(mount, "subPath")
            if sub_path and (sub_path in key_by_path or not key_by_path):
                yield key_by_path.get(sub_path, sub_path), False
                continue
            # An init container has already read its files, and does not run again.
            is_updated = not (sub_path or mount.get("subPathExpr") or container.role == "init")
            for key in key_by_path.values() or [_ALL_KEYS]:
                yield key, is_updated


def _is_restarted_by_reloader(workload: Manifest, kind: str, name: str) -> bool:
    """Return whether the workload asks Stakater's Reloader to restart it when the object changes."""
    annotations = string_map(workload, "metadata", "annotations")
    prefix = f"{kind.lower()}.reloader.stakater.com"
    if "true" in (annotations.get("reloader.stakater.com/auto"), annotations.get(f"{prefix}/auto")):
        return True
    return name in annotations.get(f"{prefix}/reload", "").replace(" ", "").split(",")
