"""The risk of deleting a Secret, or an object that creates or renews it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any, Final

from charts_py.contract import labels
from charts_py.contract.accessors import mapping, text, walk_mappings
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.risks import RiskRule
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import CRD, EXTERNAL_SECRET, SECRET_STORES, ObjectReview
from charts_py.review.pod_index import POD_KINDS
from charts_py.review.rule_registry import on_prune
from charts_py.review.rules.claims import ends_with_route

_SECRET_KINDS: Final = ("Secret", EXTERNAL_SECRET)
_PROVIDER_KINDS: Final = (
    *SECRET_STORES,
    *(f"{kind}.cert-manager.io" for kind in ("ClusterIssuer", "Issuer")),
)
_ANY_NAMESPACE: Final = "*"
_RBAC_KINDS: Final = ("ServiceAccount", "User", "Group", "Role", "ClusterRole")
"""A reference to one of these does not mean the Secret that often has the same name."""


_IN_USE: Final = Finding(
    RiskRule.DEPENDENCY_REMOVED, "pods that use it can no longer start", "remove the references to it first"
)
_UNUSED: Final = Finding(
    RiskRule.DEPENDENCY_REMOVED,
    "the Secret is deleted, and no remaining manifest of its namespace names it",
    "make sure that no Helm add-on or other client reads it",
    severity=Severity.NOTICE,
)
_POSSIBLY_IN_USE: Final = Finding(
    RiskRule.DEPENDENCY_REMOVED,
    "the Secret is deleted, and an Application that was not rendered may use it",
    "make sure that no Application reads it",
)
_RENEWAL: Final = Finding(
    RiskRule.DEPENDENCY_REMOVED,
    "the Secrets that depend on it are no longer renewed",
    "make sure that no pod uses those Secrets",
)
_NO_DEPENDENTS: Final = Finding(
    RiskRule.DEPENDENCY_REMOVED,
    "it is deleted, and no remaining manifest names it",
    "make sure that no Helm add-on or other client uses it",
    severity=Severity.NOTICE,
)


@on_prune
def renewal_ends(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if review.is_a("Certificate.cert-manager.io"):
        if not ends_with_route(review, cluster):
            yield _RENEWAL
    elif review.is_a(*_PROVIDER_KINDS):
        yield _NO_DEPENDENTS if _loses_its_dependents(review.object, cluster) else _RENEWAL


def _loses_its_dependents(provider: ObjectId, cluster: ClusterChange) -> bool:
    """A store or issuer that no manifest named before the change probably has users outside Git."""

    def is_among(named: set[tuple[str, str]]) -> bool:
        return any(
            name == provider.name and (not provider.namespace or namespace in ("", provider.namespace))
            for namespace, name in named
        )

    before, after = cluster.index(_providers_before_and_after)
    return cluster.is_complete and is_among(before) and not is_among(after)


def _providers_before_and_after(cluster: ClusterChange) -> tuple[set[tuple[str, str]], set[tuple[str, str]]]:
    replaced = (review.old for review in cluster.all_changed() if review.old is not None)
    return set(_named_providers(replaced)), set(_named_providers(cluster.all_remaining()))


def _named_providers(manifests: Iterable[Manifest]) -> Iterator[tuple[str, str]]:
    """Yield each name that can mean a store or an issuer, after the namespace of the object that has it."""
    for manifest in manifests:
        identity = ObjectId.of(manifest)
        if qualified_kind(identity) == CRD:
            continue
        for path, fields in walk_mappings(manifest):
            for key, value in fields.items():
                field = f"{path}.{key}".lower()
                if isinstance(value, str) and ("storeref" in field or "issuer" in field):
                    yield identity.namespace, value


@on_prune
def secret_deleted(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if not review.is_a(*_SECRET_KINDS) or ends_with_route(review, cluster):
        return
    name = _secret_name(review.old)
    mentions = cluster.index(_mentions)
    user = mentions.get((review.object.namespace, name)) or mentions.get((_ANY_NAMESPACE, name))
    templates = (review.old, mapping(review.old, "spec", "target", "template"))
    # Argo CD finds its Secrets by this label instead of by name.
    is_for_argocd = any(labels.ARGOCD_SECRET in mapping(each, "metadata", "labels") for each in templates)
    if user is not None and qualified_kind(user) in POD_KINDS:
        yield _IN_USE
    elif user is not None or is_for_argocd:
        yield replace(_IN_USE, problem=f"the Secret is deleted, but {user or 'Argo CD'} may still use it")
    elif cluster.region_objects.is_complete:
        yield _UNUSED
    else:
        yield _POSSIBLY_IN_USE


def _secret_name(manifest: Manifest | None) -> str:
    return text(manifest, "spec", "target", "name") or text(manifest, "metadata", "name")


def _mentions(cluster: ClusterChange) -> dict[tuple[str, str], ObjectId]:
    """Return a remaining object for each namespace and name that it may use as a Secret.

    A pod names its Secrets in known fields. Other kinds can use any field, and any namespace.
    """
    secrets = {
        (ObjectId.of(each).namespace, _secret_name(each)) for each in cluster.remaining(*_SECRET_KINDS)
    }
    mentions: dict[tuple[str, str], ObjectId] = {}
    for manifest in cluster.all_remaining():
        identity = ObjectId.of(manifest)
        if qualified_kind(identity) in (*_SECRET_KINDS, CRD):
            continue
        is_workload = qualified_kind(identity) in POD_KINDS
        for path, fields in walk_mappings(manifest):
            if path and fields.get("kind") in _RBAC_KINDS:
                continue
            for key, value in fields.items():
                if not _may_name_secret(f"{path}.{key}".lower(), is_workload=is_workload):
                    continue
                for namespace, name in _names(value):
                    # A Secret next to the object explains a plain name, so its namesakes are not meant.
                    is_plain = not namespace and not any("namespace" in str(each).lower() for each in fields)
                    if is_workload:
                        mentions[identity.namespace, name] = identity
                    elif not (is_plain and (identity.namespace, name) in secrets):
                        mentions.setdefault((_ANY_NAMESPACE, name), identity)
    return mentions


def _may_name_secret(field: str, *, is_workload: bool) -> bool:
    if "secret" in field:
        return True
    is_identity = field.startswith("metadata.") and not field.startswith("metadata.annotations.")
    return not (is_workload or is_identity or "selector" in field or "labels." in field)


def _names(value: Any) -> Iterator[tuple[str, str]]:
    """Split the names in a string or a list of strings, each written as `NAME` or `NAMESPACE/NAME`."""
    for entry in value if isinstance(value, list) else [value]:
        if isinstance(entry, str):
            namespace, _, name = entry.rpartition("/")
            yield namespace, name
