"""Rules for ConfigMaps and Secrets: the objects and keys that pods read, and the objects that create them."""

from __future__ import annotations

import posixpath
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from charts_py.contract.accessors import mapping, mappings, text, walk
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId, object_id
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.pods import CONTAINERS, PodTemplate
from charts_py.validation.checks.rule import RuleSeverity, rule, suggest, violation
from charts_py.validation.checks.secret_producers import SecretName, secret_producers


@dataclass(frozen=True, kw_only=True)
class ConfigReference:
    """A pod's reference to one key of a ConfigMap or Secret, or to the whole object if `key` is empty."""

    kind: str
    name: str
    key: str
    field: str
    is_optional: bool


REFERENCE_PATHS: Final = (
    ("ConfigMap", f"{CONTAINERS}.env[].valueFrom", "configMapKeyRef"),
    ("Secret", f"{CONTAINERS}.env[].valueFrom", "secretKeyRef"),
    ("ConfigMap", f"{CONTAINERS}.envFrom[]", "configMapRef"),
    ("Secret", f"{CONTAINERS}.envFrom[]", "secretRef"),
    ("ConfigMap", "volumes[].configMap", ""),
    ("Secret", "volumes[].secret", ""),
    ("Secret", "volumes[].csi.nodePublishSecretRef", ""),
    ("ConfigMap", "volumes[].projected.sources[].configMap", ""),
    ("Secret", "volumes[].projected.sources[].secret", ""),
    ("Secret", "imagePullSecrets[]", ""),
)
"""The referenced kind, the path that findings report, and the key under it that holds the reference."""


def _required_references(pod: PodTemplate) -> list[ConfigReference]:
    return [reference for reference in references(pod) if not reference.is_optional]


def references(pod: PodTemplate) -> Iterator[ConfigReference]:
    for kind, path, key in REFERENCE_PATHS:
        for field, value in walk(pod.spec, path, pod.spec_field):
            reference = mapping(value, key) if key else mapping(value)
            name = text(reference, "name") or text(reference, "secretName")
            if name:
                is_optional = reference.get("optional") is True
                keys = [text(reference, "key"), *(text(item) for _, item in walk(reference, "items[].key"))]
                for data_key in list(filter(None, keys)) or [""]:
                    yield ConfigReference(
                        kind=kind, name=name, key=data_key, field=field, is_optional=is_optional
                    )


def _references_to(view: ClusterView, kind: str) -> Iterator[tuple[PodTemplate, ConfigReference]]:
    for pod in view.referring_pods:
        for ref in view.memo.call(_required_references, pod):
            if ref.kind == kind:
                yield pod, ref


def _key_references(view: ClusterView, kind: str) -> Iterator[tuple[PodTemplate, ConfigReference]]:
    yield from _references_to(view, kind)
    if view.in_fleet:
        return  # Synth must keep accepting the fleets of releases that did not check subPath.
    for pod in view.pods:
        for ref in _sub_path_references(pod, kind):
            yield pod, ref


def _sub_path_references(pod: PodTemplate, kind: str) -> Iterator[ConfigReference]:
    """Yield the keys that are mounted as single files. The kubelet mounts a directory for a missing one."""
    names_by_volume = {}
    for volume in mappings(pod.spec, "volumes"):
        source = mapping(volume, "configMap" if kind == "ConfigMap" else "secret")
        if not source.get("items") and not source.get("optional"):
            names_by_volume[text(volume, "name")] = text(source, "name") or text(source, "secretName")

    for field, mount in walk(pod.spec, f"{CONTAINERS}.volumeMounts[]", pod.spec_field):
        name = names_by_volume.get(text(mount, "name"))
        key = posixpath.normpath(text(mount, "subPath"))
        if name and key != ".":
            yield ConfigReference(kind=kind, name=name, key=key, field=f"{field}.subPath", is_optional=False)


@rule("config-map-missing", RuleSeverity.REFERENCE)
def config_map_missing(view: ClusterView) -> Iterator[Finding]:
    """Every ConfigMap that a pod reads exists in the pod's namespace, unless the reference is optional."""
    for pod, ref in _references_to(view, "ConfigMap"):
        yield from view.check_reference(pod.owner, ref.field, ref.kind, pod.namespace, ref.name)


@rule("secret-missing", RuleSeverity.REFERENCE)
def secret_missing(view: ClusterView) -> Iterator[Finding]:
    """Every Secret that a pod reads exists or is created in the pod's namespace.

    Optional references are exempt.
    """
    for pod, ref in _references_to(view, "Secret"):
        yield from view.check_reference(pod.owner, ref.field, ref.kind, pod.namespace, ref.name)


def _missing_key(pod: PodTemplate, ref: ConfigReference, problem: str, keys: Iterable[str]) -> Finding:
    target, known = object_id(ref.kind, pod.namespace, ref.name), sorted(keys)
    problem += suggest(ref.key, known)
    fix = "correct the key"
    return violation(pod.owner, ref.field, problem, fix, target=target, missing=ref.key, candidates=known)


@rule("config-map-key-missing", RuleSeverity.REFERENCE)
def config_map_key_missing(view: ClusterView) -> Iterator[Finding]:
    """Every ConfigMap key that a pod reads exists."""
    for pod, ref in _key_references(view, "ConfigMap"):
        config_map = view.get("ConfigMap", pod.namespace, ref.name)
        keys = [*mapping(config_map, "data"), *mapping(config_map, "binaryData")]
        if config_map is not None and ref.key and ref.key not in keys:
            problem = f"ConfigMap {ref.name} has no key {ref.key!r}"
            yield _missing_key(pod, ref, problem, keys)


@rule("secret-key-missing", RuleSeverity.REFERENCE)
def secret_key_missing(view: ClusterView) -> Iterator[Finding]:
    """Every Secret key that a pod reads is written by the object that creates the Secret."""
    for pod, ref in _key_references(view, "Secret"):
        keys = view.secrets.get(SecretName(pod.namespace, ref.name))
        if keys is not None and ref.key and ref.key not in keys:
            problem = f"Secret {ref.name} will have no key {ref.key!r}"
            yield _missing_key(pod, ref, problem, keys)


CERT_MANAGER_NAMESPACE: Final = "cert-manager"
"""cert-manager's cluster resource namespace, from which a ClusterIssuer reads its Secrets."""

INJECT_CA_ANNOTATION: Final = "cert-manager.io/inject-ca-from"


@rule("issuer-secret-missing", RuleSeverity.REFERENCE)
def issuer_secret_missing(view: ClusterView) -> Iterator[Finding]:
    """Every CA issuer's Secret exists in the Issuer's namespace.

    A ClusterIssuer's Secret exists in cert-manager's namespace.
    """
    issuers = "Issuer.cert-manager.io ClusterIssuer.cert-manager.io"
    for identity, field, name in view.texts(issuers, "spec.ca.secretName"):
        if name:
            namespace = identity.namespace or CERT_MANAGER_NAMESPACE
            yield from view.check_reference(identity, field, "Secret", namespace, name)


@rule("secret-made-twice", RuleSeverity.STYLE)
def secret_made_twice(view: ClusterView) -> Iterator[Finding]:
    """Every Secret is created by only one object."""
    first: dict[SecretName, ObjectId] = {}
    for producer in secret_producers(view.objects):
        if not producer.is_owner:
            continue
        secret = producer.secret
        other = first.setdefault(secret, producer.creator)
        if other != producer.creator:
            problem = (
                f"Secret {secret.namespace}/{secret.name} is also created by {other}, so the two would "
                "overwrite each other"
            )
            yield violation(producer.creator, producer.field, problem, "use different Secret names")


@rule("injected-certificate-missing", RuleSeverity.REFERENCE)
def injected_certificate_missing(view: ClusterView) -> Iterator[Finding]:
    """Every Certificate that a cert-manager.io/inject-ca-from annotation names exists."""
    for identity, manifest in view.objects:
        if certificate := text(manifest, "metadata", "annotations", INJECT_CA_ANNOTATION):
            namespace, _, name = certificate.partition("/")
            field = f"metadata.annotations[{INJECT_CA_ANNOTATION}]"
            yield from view.check_reference(identity, field, "Certificate.cert-manager.io", namespace, name)
