"""Guess whether a controller creates further objects for a manifest. A guess never raises a severity."""

from __future__ import annotations

from typing import Final

from charts_py.contract.accessors import mapping, value_at, walk, walk_mappings
from charts_py.contract.kinds import is_built_in
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.workload_kinds import AUTOSCALER_KINDS
from charts_py.validation.checks.secret_producers import declared_secret

_PASSIVE_GROUPS: Final = ("argoproj.io", "istio.io", "cilium.io", "traefik.io", "autoscaling.k8s.io")
_PASSIVE_KINDS: Final = (
    "Monitor",
    "Route",
    "Rule",
    "Policy",
    "Issuer",
    "SecretStore",
    "ExternalSecret",
    "SealedSecret",
    "Certificate",
)
"""The endings of the groups and kinds of custom resources that create no workloads or volumes."""
_COPY_ANNOTATIONS: Final = ("reflector.v1.k8s.emberstack.com/", "replicator.v1.mittwald.de/")


def is_run_by_operator(identity: ObjectId) -> bool:
    """Return whether an operator may create workloads, volumes or other unknown objects for it."""
    if is_built_in(identity.group) or qualified_kind(identity) in AUTOSCALER_KINDS:
        return False
    return not (identity.group.endswith(_PASSIVE_GROUPS) or identity.kind.endswith(_PASSIVE_KINDS))


def may_create(identity: ObjectId, manifest: Manifest, namespace: str, names: list[str]) -> bool:
    """Return whether the manifest can lead to an object in `namespace` with one of these names."""
    producer = declared_secret(identity, manifest)
    if producer is not None or identity.kind == "ConfigMap":
        name = producer.secret.name if producer else identity.name
        return name in names and any(prefix in str(manifest) for prefix in _COPY_ANNOTATIONS)
    if identity.namespace not in ("", namespace):
        return False

    if identity.kind in ("Ingress", "Gateway", "Service"):
        annotations = str(value_at(manifest, "metadata", "annotations"))
        requests_certificate = "cert-manager.io/" in annotations or "serving-cert-secret-name" in annotations
        return requests_certificate and any(name in text_values(manifest) for name in names)
    if identity.kind == "Job":
        commands = str(list(walk(manifest, "spec.template.spec.containers[].args|command")))
        return any(name in commands for name in names)
    if not is_run_by_operator(identity) and identity.kind != "ClusterExternalSecret":
        return False

    # Operators derive names from that of the custom resource, or take them from its spec.
    mentioned = text_values(mapping(manifest, "spec"))
    return any(f"-{identity.name}-" in f"-{name}-" or name in mentioned for name in names)


def text_values(value: object) -> list[str]:
    texts = []
    for _, fields in walk_mappings(value):
        texts += [entry for entry in fields.values() if isinstance(entry, str)]
    return texts
