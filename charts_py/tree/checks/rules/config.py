"""ConfigMaps and Secrets: who reads them, which keys, and who makes them."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from charts_py.contract.manifest import ObjectId
from charts_py.tree.checks.accessors import mapping, text, walk
from charts_py.tree.checks.cluster_view import ClusterView, makers
from charts_py.tree.checks.pods import CONTAINERS, PodTemplate
from charts_py.tree.checks.rule import Problem, nearest, rule


@dataclass(frozen=True, kw_only=True)
class Use:
    """A pod's need of a ConfigMap or Secret, of one key or (key "") of the whole."""

    kind: str
    name: str
    key: str
    field: str


PLACES: Final = (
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
"""What pods refer to, where people are told of it, and the key below that holds the reference."""


def uses(pod: PodTemplate) -> Iterator[Use]:
    """Everything that a pod reads, unless it is optional."""
    for kind, path, key in PLACES:
        for field, found in walk(pod.spec, path, pod.spec_field):
            reference = mapping(found, key) if key else mapping(found)
            name = text(reference, "name") or text(reference, "secretName")
            if name and reference.get("optional") is not True:
                wanted = [text(reference, "key"), *(text(item) for _, item in walk(reference, "items[].key"))]
                for each in list(filter(None, wanted)) or [""]:
                    yield Use(kind=kind, name=name, key=each, field=field)


def _missing(view: ClusterView, kind: str) -> Iterator[Problem]:
    for pod in view.pods:
        for use in uses(pod):
            if use.kind == kind:
                yield from view.unresolved(pod.owner, use.field, kind, pod.namespace, use.name)


@rule("config-map-missing")
def config_map_missing(view: ClusterView) -> Iterator[Problem]:
    """Every ConfigMap that a pod reads exists in the pod's namespace, unless the reference is optional."""
    return _missing(view, "ConfigMap")


@rule("secret-missing")
def secret_missing(view: ClusterView) -> Iterator[Problem]:
    """Every Secret that a pod reads exists or is created in the pod's namespace, unless the reference is
    optional."""
    return _missing(view, "Secret")


@rule("config-map-key-missing")
def config_map_key_missing(view: ClusterView) -> Iterator[Problem]:
    """Every ConfigMap key that a pod reads exists."""
    for pod in view.pods:
        for use in uses(pod):
            found = view.get("ConfigMap", pod.namespace, use.name) if use.kind == "ConfigMap" else None
            keys = [*mapping(found, "data"), *mapping(found, "binaryData")]
            if found is not None and use.key and use.key not in keys:
                message = (
                    f"ConfigMap {use.name} has no key {use.key!r}{nearest(use.key, keys)}. Correct the key."
                )
                yield pod.owner, use.field, message


@rule("secret-key-missing")
def secret_key_missing(view: ClusterView) -> Iterator[Problem]:
    """Every Secret key that a pod reads is written by the object that creates the Secret."""
    for pod in view.pods:
        for use in uses(pod):
            keys = view.secrets.get((pod.namespace, use.name)) if use.kind == "Secret" else None
            if keys is not None and use.key and use.key not in keys:
                there = nearest(use.key, sorted(keys))
                message = f"Secret {use.name} will have no key {use.key!r}{there}. Correct the key."
                yield pod.owner, use.field, message


CERT_MANAGER_NAMESPACE: Final = "cert-manager"
"""Where a ClusterIssuer looks for its Secrets: cert-manager's cluster resource namespace."""

INJECT: Final = "cert-manager.io/inject-ca-from"


@rule("issuer-secret-missing")
def issuer_secret_missing(view: ClusterView) -> Iterator[Problem]:
    """Every CA issuer's Secret exists in the Issuer's namespace or, for a ClusterIssuer, in cert-manager's
    namespace."""
    issuers = "Issuer.cert-manager.io ClusterIssuer.cert-manager.io"
    for identity, field, name in view.texts(issuers, "spec.ca.secretName"):
        if name:
            namespace = identity.namespace or CERT_MANAGER_NAMESPACE
            yield from view.unresolved(identity, field, "Secret", namespace, name)


@rule("secret-made-twice")
def secret_made_twice(view: ClusterView) -> Iterator[Problem]:
    """Every Secret is created by only one object."""
    first: dict[tuple[str, str], ObjectId] = {}
    for secret, maker, field, _ in makers(view.objects):
        other = first.setdefault(secret, maker)
        if other != maker:
            message = (
                f"Secret {secret[0]}/{secret[1]} is also created by {other}, so the two would overwrite "
                "each other. Use different Secret names."
            )
            yield maker, field, message


@rule("injected-certificate-missing")
def injected_certificate_missing(view: ClusterView) -> Iterator[Problem]:
    """Every Certificate that a cert-manager.io/inject-ca-from annotation names exists."""
    for identity, manifest in view.objects:
        if wanted := text(manifest, "metadata", "annotations", INJECT):
            namespace, _, name = wanted.partition("/")
            field = f"metadata.annotations[{INJECT}]"
            yield from view.unresolved(identity, field, "Certificate.cert-manager.io", namespace, name)
