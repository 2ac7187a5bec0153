"""Risks that a sync waits forever, because an object needs another one from a later phase or wave.

Argo CD starts a wave only when the previous one is healthy. It moves Namespaces and CRDs forward by itself.
The rules assume the standard health checks, unless the same cluster has an `argocd-cm` with a custom one.
The end-to-end scenario `stuck-syncs` has a case for each of these predictions.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from charts_py.contract.accessors import mapping, string_map, text, value_at
from charts_py.contract.argocd import objects as argo
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, ObjectId, object_id, qualified_kind
from charts_py.contract.risks import RiskRule
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import Effect, ObjectReview
from charts_py.review.pod_index import POD_KINDS
from charts_py.review.pod_references import CLAIM, references, references_to
from charts_py.review.rule_registry import on_apply
from charts_py.review.storage_classes import class_of
from charts_py.validation.checks.pods import PodTemplate, pod_template
from charts_py.validation.checks.secret_producers import secret_producers

_CONTROLLER_REFERENCES: Final = {
    "Certificate.cert-manager.io": ("issuerRef", "Issuer"),
    "ExternalSecret.external-secrets.io": ("secretStoreRef", "SecretStore"),
}
"""For each kind, the field that names the object without which it stays unhealthy, and the default kind."""


class _Step(NamedTuple):
    """The position of an object in a sync. Steps sort in the order in which Argo CD runs them."""

    phase_index: int
    wave: int

    @property
    def phase(self) -> str:
        return argo.PHASES[self.phase_index]

    def described_after(self, earlier: _Step) -> str:
        if self.phase == earlier.phase:
            return f"the later sync wave {self.wave}"
        return f"the later {self.phase} phase"


class _Consumer(NamedTuple):
    step: _Step
    object: ObjectId


def _step_of(manifest: Manifest | None) -> _Step | None:
    phases = argo.sync_phases(manifest) if manifest else []
    return _Step(argo.PHASES.index(phases[0]), argo.sync_wave(manifest)) if phases else None


@on_apply
def needs_later_object(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    required = _requirements(review.object, review.new)
    if not required or review.built_in:
        return
    step = _step_of(review.new)
    if step is None:
        return

    already_required = _requirements(review.object, review.old)
    if step == _step_of(review.old):
        required -= already_required

    for needed in sorted(required):
        provider = _provider_of(needed, cluster)
        if provider is not None and _holds_back(review, step, provider, cluster):
            # If the old version had the same need, the object exists although it was not in Git.
            is_missing = cluster.effect(provider.object) is Effect.CREATED and needed not in already_required
            yield _later_object_risk(step, provider, is_hook=argo.is_hook(review.new), is_missing=is_missing)


class _Provider(NamedTuple):
    """A required object, or the object from which a controller creates it."""

    object: ObjectId
    step: _Step


def _provider_of(needed: ObjectId, cluster: ClusterChange) -> _Provider | None:
    manifest = cluster.get(needed) or cluster.index(_new_secret_producers).get(needed)
    step = _step_of(manifest)
    if manifest is None or step is None:
        return None
    return _Provider(ObjectId.of(manifest), step)


def _holds_back(review: ObjectReview, step: _Step, provider: _Provider, cluster: ClusterChange) -> bool:
    """Return whether Argo CD applies the provider only after the reviewed object is healthy."""
    return (
        provider.step > step
        and _is_synced_with(review, provider.object, cluster)
        and not _has_custom_health(review.object, cluster)
    )


def _later_object_risk(step: _Step, provider: _Provider, *, is_hook: bool, is_missing: bool) -> Finding:
    kind = provider.object.kind
    if step.phase == provider.step.phase:
        fix = f"move the {kind} to sync wave {step.wave}"
    elif is_hook:
        fix = (
            f"run this hook in the {provider.step.phase} phase, in the wave of the {kind}, "
            "and move the workloads that must wait for the hook to a later wave"
        )
    else:
        fix = f"remove the hook annotation from the {kind}"

    subject = f"this {step.phase} hook" if is_hook else "it"
    later_step = provider.step.described_after(step)
    outcome = "the sync cannot finish" if is_missing else "the first sync in a new cluster can stall"
    return Finding(
        RiskRule.HOOK_NEEDS_LATER_OBJECT if is_hook else RiskRule.SYNC_DEADLOCK,
        f"{subject} needs {provider.object}, which belongs to {later_step}, so {outcome}",
        fix,
        severity=Severity.DANGER if is_missing else Severity.WARNING,
    )


@on_apply
def moves_after_its_consumer(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if review.old is None or review.new is None or review.built_in:
        return
    old_step = _step_of(review.old)
    step = _step_of(review.new)
    if old_step is None or step is None or step <= old_step:
        return

    consumers = cluster.index(_established_consumers)
    for provided in (review.object, *_produced_secrets({review.object: review.new})):
        for consumer in consumers.get(provided, ()):
            if not old_step <= consumer.step < step:
                continue
            if not _is_synced_with(review, consumer.object, cluster):
                continue
            if _has_custom_health(consumer.object, cluster):
                continue
            yield Finding(
                RiskRule.SYNC_DEADLOCK,
                f"{consumer.object} needs it, but it now belongs to {step.described_after(consumer.step)}, "
                "so the first sync in a new cluster can stall",
                f"keep it in the phase and sync wave of the {consumer.object.kind}, or in an earlier one",
                severity=Severity.WARNING,  # Existing clusters already have the object.
            )
            return


@on_apply
def claim_waits_for_later_pod(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if not review.is_a(CLAIM) or review.old is not None or text(review.new, "spec", "volumeName"):
        return
    step = _step_of(review.new)
    consumers = cluster.index(_claim_consumers).get(review.object)
    if step is None or not consumers:
        return
    first_step, first_consumer = min(consumers)
    if first_step <= step or _has_custom_health(review.object, cluster):
        return
    if not all(_is_synced_with(review, consumer, cluster) for _, consumer in consumers):
        return

    storage_class = class_of(review.new, cluster)
    if text(storage_class, "volumeBindingMode") == "WaitForFirstConsumer":
        condition = "because its StorageClass uses WaitForFirstConsumer"
    elif storage_class is None and value_at(review.new, "spec", "storageClassName") != "":
        condition = "if its StorageClass uses WaitForFirstConsumer"
    else:
        return
    may_exist = any(cluster.effect(consumer) is None for _, consumer in consumers)
    yield Finding(
        RiskRule.SYNC_DEADLOCK,
        f"the sync cannot finish {condition}: Argo CD waits until the PVC is bound, but its first consumer, "
        f"{first_consumer}, belongs to {first_step.described_after(step)}",
        "put the PVC and that workload in the same phase and sync wave",
        severity=Severity.WARNING if storage_class is None or may_exist else Severity.DANGER,
    )


def _requirements(identity: ObjectId, manifest: Manifest | None) -> set[ObjectId]:
    """Return the objects that must exist before Argo CD considers an object healthy."""
    if manifest is None:
        return set()
    if pod := pod_template(identity, manifest):
        return _pod_requirements(pod) if _health_depends_on_pods(manifest) else set()
    if qualified_kind(identity) in _CONTROLLER_REFERENCES:
        field, default_kind = _CONTROLLER_REFERENCES[qualified_kind(identity)]
        reference = mapping(manifest, "spec", field)
        kind = text(reference, "kind") or default_kind
        namespace = "" if kind.startswith("Cluster") else identity.namespace
        group = text(reference, "group") or identity.group
        return {ObjectId(group=group, kind=kind, namespace=namespace, name=text(reference, "name"))}
    return set()


def _health_depends_on_pods(workload: Manifest) -> bool:
    if workload["kind"] in ("CronJob", "PodTemplate") or value_at(workload, "spec", "replicas") == 0:
        return False
    return text(workload, "spec", "updateStrategy", "type") != "OnDelete"


def _pod_requirements(pod: PodTemplate) -> set[ObjectId]:
    required = {reference.target for reference in references(pod) if not reference.is_optional}
    if pod.service_account != "default":  # Kubernetes creates this account in every namespace.
        required.add(object_id("ServiceAccount", pod.namespace, pod.service_account))
    if name := text(pod.spec, "priorityClassName"):
        required.add(object_id("PriorityClass.scheduling.k8s.io", "", name))
    return required


def _new_secret_producers(cluster: ClusterChange) -> dict[ObjectId, Manifest]:
    """Return the added objects from which a controller creates a Secret, by that Secret."""
    added = {each.object: each.new for each in cluster.all_changed() if each.new and not each.old}
    return _produced_secrets(added)


def _produced_secrets(objects: dict[ObjectId, Manifest]) -> dict[ObjectId, Manifest]:
    producers = secret_producers(objects.items())
    return {object_id("Secret", *producer.secret): objects[producer.creator] for producer in producers}


def _established_consumers(cluster: ClusterChange) -> dict[ObjectId, list[_Consumer]]:
    """Return the consumers of each object, except for the new needs that `needs_later_object` checks."""
    consumers: dict[ObjectId, list[_Consumer]] = {}
    for old in cluster.previous(*POD_KINDS, *_CONTROLLER_REFERENCES):
        identity = ObjectId.of(old)
        new = cluster.get(identity)
        step = _step_of(new)
        if step is None or step != _step_of(old):
            continue
        for needed in _requirements(identity, old) & _requirements(identity, new):
            consumers.setdefault(needed, []).append(_Consumer(step, identity))
    return consumers


def _claim_consumers(cluster: ClusterChange) -> dict[ObjectId, list[_Consumer]]:
    consumers: dict[ObjectId, list[_Consumer]] = {}
    for workload in cluster.remaining(*POD_KINDS):
        pod, step = pod_template(ObjectId.of(workload), workload), _step_of(workload)
        if pod is None or step is None:
            continue
        for reference in references_to(CLAIM, pod):
            consumers.setdefault(reference.target, []).append(_Consumer(step, pod.owner))
    return consumers


def _is_synced_with(review: ObjectReview, other: ObjectId, cluster: ClusterChange) -> bool:
    """Return whether one Application syncs both objects. Waves do not order different Applications."""
    for changed in cluster.changed(qualified_kind(other)):
        if changed.object == other:
            return changed.application == review.application
    application = review.region_objects.application(review.application)
    return application is None or other in map(ObjectId.of, application.read_objects())


def _has_custom_health(identity: ObjectId, cluster: ClusterChange) -> bool:
    """Return whether `argocd-cm` replaces the health check for the object's kind."""
    key = "resource.customizations.health." + f"{identity.group}_{identity.kind}".lstrip("_")
    for config_map in cluster.remaining("ConfigMap"):
        if text(config_map, "metadata", "name") == "argocd-cm":
            settings = string_map(config_map, "data")
            if key in settings or f"{identity.kind}:" in settings.get("resource.customizations", ""):
                return True
    return False
