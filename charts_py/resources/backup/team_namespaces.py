"""Decide which namespaces the Schedules include besides the configured ones.

A backup also has every Secret of its namespaces, so a namespace without volumes stays out.

A namespace has volumes if it has a PVC, or an object that creates or mounts one. A custom resource whose
operator may create PVCs counts, and so does the destination of the user's own Argo CD Application, except in
the namespaces of Argo CD and the built-in add-ons.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import identify, mapping, text, texts
from charts_py.contract.backup_coverage.declared import declared_claims
from charts_py.contract.backup_coverage.namespace_patterns import listed_namespaces, to_pattern
from charts_py.contract.backup_coverage.records import Selection, has_exclusion_label
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.region import Region
from charts_py.contract.schema.patterns import DNS_LABEL
from charts_py.resources.patch import patched
from charts_py.resources.prerequisites.add_ons import ADD_ONS

_GROUPS_WITHOUT_VOLUMES: Final = (
    *("k8s.io", names.API_GROUP, "argoproj.io", "bitnami.com", "cert-manager.io", "cilium.io"),
    *("external-secrets.io", "istio.io", "karmada.io", "keda.sh", "traefik.io", "velero.io"),
    "monitoring.coreos.com",
)
"""These groups and their subgroups have no operator that creates PVCs, except for `_KINDS_WITH_VOLUMES`."""
_SUFFIXES_WITHOUT_VOLUMES: Final = tuple(f".{group}" for group in _GROUPS_WITHOUT_VOLUMES)

_KINDS_WITH_VOLUMES: Final = frozenset(
    f"{kind}.monitoring.coreos.com" for kind in ("Alertmanager", "Prometheus", "ThanosRuler")
)

_DESTINATIONS: Final = {
    "Application.argoproj.io": ("spec", "destination"),
    "ApplicationSet.argoproj.io": ("spec", "template", "spec", "destination"),
}


def with_volumes(region: Region, manifests: Sequence[Manifest]) -> set[str]:
    """Return the namespaces in which these objects or the user's add-ons may have a volume to back up."""
    certain = {claim.owner.namespace for claim in declared_claims(manifests) if not claim.is_excluded}
    certain.update(region.add_on_volume_namespaces)

    possible: set[str] = set()
    for manifest in manifests:
        identity = identify(manifest)
        if identity is not None and not has_exclusion_label(manifest):
            possible.update(delegated_namespaces(identity, manifest))

    # The Secrets of these namespaces control the cluster, so only a declared volume justifies their upload.
    platform = {region.monitoring.namespace, names.ARGOCD_NAMESPACE, names.ISTIO_NAMESPACE}
    platform.update(chart.namespace for add_on in ADD_ONS for chart in add_on.charts)
    excluded = {"", names.VELERO_NAMESPACE, names.DRILL_NAMESPACE, *_excluded_by_label(manifests)}
    return (certain | (possible - platform)) - excluded


def _excluded_by_label(manifests: Sequence[Manifest]) -> set[str]:
    identities = filter(None, map(identify, filter(has_exclusion_label, manifests)))
    return {each.name for each in identities if qualified_kind(each) == "Namespace"}


def delegated_namespaces(identity: ObjectId, manifest: Manifest) -> Iterator[str]:
    """Yield the namespace in which an operator or Argo CD may create volumes for this object."""
    kind, group = qualified_kind(identity), f".{identity.group}"
    if kind in _DESTINATIONS:
        destination = mapping(manifest, *_DESTINATIONS[kind])
        server, namespace = text(destination, "server"), text(destination, "namespace")
        is_local = server == "https://kubernetes.default.svc" or text(destination, "name") == "in-cluster"
        if is_local and re.fullmatch(DNS_LABEL, namespace):
            yield namespace
        return

    is_known = "." not in identity.group or group.endswith(_SUFFIXES_WITHOUT_VOLUMES)
    if kind in _KINDS_WITH_VOLUMES or not is_known:
        yield identity.namespace


def is_generated_schedule(manifest: Manifest) -> bool:
    identity = identify(manifest) if manifest.get("kind") == "Schedule" else None
    if identity is None or qualified_kind(identity) != "Schedule.velero.io":
        return False
    return identity.namespace == names.VELERO_NAMESPACE and identity.name in names.BACKUP_SCHEDULES


def scheduled(manifests: Sequence[Manifest]) -> set[str]:
    """Return the namespaces that NovaCron's Schedules among these objects list."""
    schedules = filter(is_generated_schedule, manifests)
    return {name for each in schedules for name in listed_namespaces(mapping(each, "spec", "template"))}


def including(namespaces: set[str], schedule: Manifest) -> Manifest:
    """Return the Schedule with these namespaces, except those that a patch already includes or excludes.

    Each team's namespace becomes a pattern. NovaCron's own stay names, because no backup may lack them.
    """
    template = mapping(schedule, "spec", "template")
    selection = Selection.of(template)
    added = sorted(each for each in namespaces if not selection.mentions(each))
    before = texts(template, "includedNamespaces")
    own = (names.NAMESPACE, names.SYSTEM_NAMESPACE)
    after = [each if each in own else to_pattern(each) for each in (*selection.included, *added)]
    if after == (before or ["*"]):
        return schedule
    extended: Manifest = patched(schedule, {"spec": {"template": {"includedNamespaces": after}}})
    return extended
