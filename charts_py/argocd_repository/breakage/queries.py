"""Describe the untouched sources that the review of a changed object needs. No I/O."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from charts_py.contract.accessors import entries, string_map, text, texts
from charts_py.contract.kinds import is_built_in
from charts_py.contract.manifest import Manifest, qualified_kind
from charts_py.contract.workload_kinds import AUTOSCALER_KINDS
from charts_py.review.breakage.findings import named_references
from charts_py.review.breakage.triggers import can_change_references
from charts_py.review.model import APPLICATIONS, CRD, PROJECT, ObjectReview
from charts_py.review.pod_index import POD_KINDS
from charts_py.review.rules.connections import can_affect_connections
from charts_py.validation.checks.pods import pod_template
from charts_py.validation.checks.route_backends import GATEWAY_GROUP, HTTP_PROXY, ISTIO_GATEWAY
from charts_py.validation.checks.rules.workloads import REQUIRED_AFFINITY
from charts_py.validation.checks.secret_producers import secret_producers

_CLUSTER_WIDE_POLICIES: Final = (
    "CiliumClusterwideNetworkPolicy",
    "GlobalNetworkPolicy",
    "AdminNetworkPolicy",
)
_LISTENER_KINDS: Final = ("Gateway", "ListenerSet", "XListenerSet")
_SHARED_KINDS: Final = ("Service", "ServiceAccount", "Certificate", "VirtualService", *_LISTENER_KINDS)
"""Objects of other namespaces can refer to these kinds."""
_SECOND_HOST_LABEL: Final = re.compile(
    r"(?<![\w.-])[\w-]+\.([a-z0-9-]+)(?![\w-]|\.(?!svc))|\.([a-z0-9-]+)\.svc"
)


@dataclass(frozen=True, kw_only=True)
class SourceQuery:
    """Selects the sources that meet all of its conditions."""

    namespace: str = ""
    """The source deploys to this namespace, or names it."""
    words: tuple[str, ...] = ()
    """The source's files or settings contain all of these."""
    project: str = ""


def queries_for(review: ObjectReview) -> Iterator[SourceQuery]:
    if review.is_a(*APPLICATIONS):
        return
    if review.is_a(PROJECT):
        if any(change.op != "add" or "Resource" in change.path for change in review.changes):
            yield SourceQuery(project=review.object.name)
        return

    yield from _constraints(review)
    if can_change_references(review):
        yield from _consumers(review)
        yield from _providers(review)
    if changes_policies(review):
        yield SourceQuery(words=(f".{namespace_of(review)}",))
    if can_affect_connections(review):
        yield from _policies(review)


def namespace_of(review: ObjectReview) -> str:
    return review.object.name if review.is_a("Namespace") else review.object.namespace


def changes_policies(review: ObjectReview) -> bool:
    if review.is_a("Namespace"):
        return any(review.changed("metadata.labels"))
    return review.object.kind.endswith("NetworkPolicy") and bool(review.object.namespace)


def namespaces_in_host_names(manifest: Manifest | None) -> set[str]:
    """Return each word that can be the namespace in a name such as `redis.cache` or `redis.cache.svc`."""
    content = str(manifest).replace("\\n", " ")
    return {match[1] or match[2] for match in _SECOND_HOST_LABEL.finditer(content)}


def _constraints(review: ObjectReview) -> Iterator[SourceQuery]:
    """Find the objects that decide whether the cluster accepts the new object."""
    identity = review.object
    if review.new is None:
        return
    if not is_built_in(identity.group):
        yield SourceQuery(words=("CustomResourceDefinition", identity.group, identity.kind))
    if review.is_a(*POD_KINDS, *AUTOSCALER_KINDS):
        yield SourceQuery(namespace=identity.namespace, words=("ResourceQuota",))
    if review.old is None and review.is_a("PersistentVolumeClaim"):
        yield SourceQuery(words=("StorageClass", "provisioner"))
        yield SourceQuery(words=("resource.customizations", "PersistentVolumeClaim"))


def _consumers(review: ObjectReview) -> Iterator[SourceQuery]:
    identity = review.object
    namespace = namespace_of(review)
    if namespace:
        yield SourceQuery(namespace=namespace)
    if review.old is None:
        # Another Application may already own the object.
        yield SourceQuery(namespace=namespace, words=(identity.kind, identity.name))
        return

    if review.is_a(CRD):
        yield SourceQuery(
            words=(text(review.old, "spec", "group"), text(review.old, "spec", "names", "kind"))
        )
    elif namespace:
        # If a namespace has too many sources to render, those that name the object come first.
        yield SourceQuery(namespace=namespace, words=(identity.name,))
        for producer in secret_producers([(identity, review.old)]):
            yield SourceQuery(namespace=namespace, words=(producer.secret.name,))
        if identity.kind in _SHARED_KINDS:
            yield SourceQuery(words=(namespace, identity.name))
    elif review.new is None or (
        identity.kind == "ClusterSecretStore" and any(review.changed("spec.conditions"))
    ):
        yield SourceQuery(words=(identity.name,))


def _providers(review: ObjectReview) -> Iterator[SourceQuery]:
    references = named_references(review.new)
    for target in sorted(references):
        # Many sources name a Gateway's namespace, but few have its listeners.
        if target.kind in _LISTENER_KINDS:
            word = "servers" if qualified_kind(target) == ISTIO_GATEWAY else "listeners"
            yield SourceQuery(namespace=target.namespace, words=(word,))
    if review.is_a(HTTP_PROXY):
        yield SourceQuery(words=("includes", review.object.name))

    for target in sorted(references - named_references(review.old)):
        if target.group == GATEWAY_GROUP and review.old is None:
            continue
        if target.namespace:
            yield SourceQuery(namespace=target.namespace)
            # If the namespace has too many sources to render, the likely providers come first.
            yield SourceQuery(namespace=target.namespace, words=(target.name,))
        else:
            yield SourceQuery(words=(target.kind, target.name))

    pod = pod_template(review.object, review.new or {})
    for _, term in entries(pod.spec if pod else {}, REQUIRED_AFFINITY):
        if term.get("namespaces") or "namespaceSelector" in term:
            yield from (SourceQuery(namespace=name) for name in texts(term, "namespaces"))
            if values := string_map(term, "labelSelector", "matchLabels").values():
                yield SourceQuery(words=tuple(values))


def _policies(review: ObjectReview) -> Iterator[SourceQuery]:
    yield SourceQuery(namespace=namespace_of(review), words=("NetworkPolicy",))
    for kind in _CLUSTER_WIDE_POLICIES:
        yield SourceQuery(words=(kind,))
    for namespace in sorted(namespaces_in_host_names(review.new)):
        yield SourceQuery(namespace=namespace)
