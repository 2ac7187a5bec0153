"""One index over all objects of a cluster, built once and asked by every rule."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, Final

from charts_py.contract import labels
from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.tree.checks import selectors
from charts_py.tree.checks.accessors import mapping, mappings, string_map, text, value_at, walk
from charts_py.tree.checks.pods import TEMPLATE_FIELDS, Container, PodTemplate, pod_template
from charts_py.tree.checks.rule import Problem, suggest
from charts_py.tree.checks.selectors import Selector

BUILT_IN_NAMESPACES: Final = ("default", "kube-node-lease", "kube-public", "kube-system")
BUILT_IN: Final = frozenset(
    {("Namespace", name) for name in BUILT_IN_NAMESPACES}
    | {("PriorityClass.scheduling.k8s.io", f"system-{what}-critical") for what in ("cluster", "node")}
    | {("ClusterRole.rbac.authorization.k8s.io", name) for name in ("cluster-admin", "admin", "edit", "view")}
    | {("ServiceAccount", "default"), ("ConfigMap", "kube-root-ca.crt")}
)
"""What every API server makes at its start, and in each namespace."""

POD: Final = "PodSpec"
"""Stands for the pods of every workload where kinds are asked for."""

POD_NAME_LABEL: Final = "statefulset.kubernetes.io/pod-name"


class ClusterView:
    """The objects of one cluster by identity, kind and pod labels.

    The view remembers which externals were asked for, so that one that nobody needs can be reported.
    """

    def __init__(
        self, objects: Sequence[tuple[ObjectId, Manifest]], external: Sequence[ExternalObject] = ()
    ) -> None:
        self.objects: Final = tuple(objects)
        self.external: Final = {item.identity: item for item in external}
        self.used_externals: Final[set[ObjectId]] = set()
        self.by_id: Final[dict[ObjectId, Manifest]] = dict(self.objects)
        self._by_kind: Final[dict[str, list[tuple[ObjectId, Manifest]]]] = {}
        self._pods_by_namespace: Final[dict[str, list[PodTemplate]]] = {}
        self._external_pods: Final[dict[str, list[ExternalObject]]] = {}
        pods: list[PodTemplate] = []
        for identity, manifest in self.objects:
            self._by_kind.setdefault(qualified_kind(identity.group, identity.kind), []).append(
                (identity, manifest)
            )
            if (pod := pod_template(identity, manifest)) is not None:
                pods.append(pod)
                self._pods_by_namespace.setdefault(pod.namespace, []).append(pod)
        self.pods: Final = tuple(pods)
        for item in external:
            if (item.group, item.kind) in TEMPLATE_FIELDS:
                self._external_pods.setdefault(item.namespace, []).append(item)

    def of_kinds(self, kinds: str) -> list[tuple[ObjectId, Manifest]]:
        """The objects of some kinds, which are written as for kubectl: `Service Deployment.apps`."""
        return [entry for kind in kinds.split() for entry in self._by_kind.get(kind, ())]

    def fields(self, kinds: str, path: str) -> Iterator[tuple[ObjectId, str, Any]]:
        """Object, field and value of all that lies at `path` (see `walk`), for POD from the pods' spec on."""
        for kind in kinds.split():
            if kind == POD:
                for pod in self.pods:
                    for field, value in walk(pod.spec, path, pod.spec_field):
                        yield pod.owner, field, value
            for identity, manifest in self._by_kind.get(kind, ()):
                for field, value in walk(manifest, path):
                    yield identity, field, value

    def texts(self, kinds: str, path: str) -> Iterator[tuple[ObjectId, str, str]]:
        """Those of `fields` that are text."""
        return (entry for entry in self.fields(kinds, path) if isinstance(entry[-1], str))

    def containers(self) -> Iterator[tuple[PodTemplate, Container]]:
        return ((pod, container) for pod in self.pods for container in pod.containers)

    def get(self, kind: str, namespace: str, name: str) -> Manifest | None:
        return self.by_id.get(object_id(kind, namespace, name))

    def exists(self, identity: ObjectId) -> bool:
        """Whether the tree, an external or Kubernetes itself provides the object."""
        if identity in self.by_id or _is_built_in(identity):
            return True
        if identity in self.external:
            self.used_externals.add(identity)
            return True
        return False

    def suggestion(self, target: ObjectId) -> str:
        """What to write instead of a name that doesn't exist, for the end of a message."""
        # Said to be there, with another group or namespace.
        for item in self.external:
            if (item.kind, item.name) == (target.kind, target.name):
                return f" (available: {item})"
        available = {
            item.name
            for item in (*self.by_id, *self.external)
            if (item.kind, item.group, item.namespace) == (target.kind, target.group, target.namespace)
        }
        if (target.group, target.kind) == ("", "Secret"):
            available |= {name for namespace, name in self.secrets if namespace == target.namespace}
        return suggest(target.name, sorted(available))

    def reference_problem(self, kind: str, namespace: str, name: str) -> str:
        """What is wrong with a reference to the object of that identity; "" where it exists."""
        target = object_id(kind, namespace, name)
        is_created = kind == "Secret" and (namespace, name) in self.secrets
        return "" if is_created or self.exists(target) else self.missing_message(target)

    def missing_message(self, target: ObjectId) -> str:
        hint = (
            "If it is created outside these manifests, declare it in the fleet file: existing: "
            f'{{"{target}": OWNER}}.'
        )
        similar = self.suggestion(target)
        if (target.group, target.kind) == ("", "Secret"):
            return (
                f"no manifest creates {target}{similar}. Add a Certificate with that secretName, or an "
                f"ExternalSecret with that target, in the same namespace. {hint}"
            )
        return (
            f"{target} does not exist in this cluster's manifests{similar}. Add it or correct the reference. "
            f"{hint}"
        )

    @cached_property
    def secrets(self) -> Mapping[tuple[str, str], frozenset[str] | None]:
        """Secrets that exist or will be made, by namespace and name, with their keys (None: unknown)."""
        return {secret: keys for secret, _, _, keys in secret_producers(self.objects)}

    def check_reference(
        self, owner: ObjectId, field: str, kind: str, namespace: str, name: str
    ) -> Iterator[Problem]:
        """The problem with what `field` of `owner` names, if that doesn't exist."""
        if message := self.reference_problem(kind, namespace, name):
            yield owner, field, message

    @cached_property
    def namespace_labels(self) -> Mapping[str, Mapping[str, str]]:
        """Labels of every namespace that exists, with the one that the API server adds."""
        by_name: dict[str, dict[str, str]] = {name: {} for name in BUILT_IN_NAMESPACES}
        for identity, item in self.external.items():
            if (identity.group, identity.kind) == ("", "Namespace"):
                by_name[identity.name] = dict(item.labels)
        for identity, manifest in self.of_kinds("Namespace"):
            by_name[identity.name] = string_map(manifest, "metadata", "labels")
        for name, namespace_labels in by_name.items():
            namespace_labels[labels.NAMESPACE_NAME] = name
        return by_name

    @cached_property
    def _declared_namespaces(self) -> frozenset[str]:
        """Those that a fleet file says to be there. They may have any labels."""
        return frozenset(
            item.name for item in self.external.values() if item.kind == "Namespace" and not item.needed
        )

    def namespaces_matching(self, selector: Selector) -> list[str]:
        """Names of the existing namespaces whose labels satisfy `selector`."""
        by_name = selectors.restrict_to_key(selector, labels.NAMESPACE_NAME)
        matching = [
            name
            for name, namespace_labels in self.namespace_labels.items()
            if selectors.matches(by_name if name in self._declared_namespaces else selector, namespace_labels)
        ]
        for name in matching:
            self.exists(object_id("Namespace", "", name))
        return matching

    def matching_pods(
        self, selector: Selector, namespaces: Collection[str] | None = None
    ) -> list[PodTemplate]:
        """The tree's pod templates that `selector` selects, in `namespaces` or (None) everywhere."""
        scope = self._pods_by_namespace if namespaces is None else namespaces
        candidates = (pod for namespace in scope for pod in self._pods_by_namespace.get(namespace, ()))
        return [pod for pod in candidates if pod_matches(selector, pod)]

    def external_pods(
        self, selector: Selector, namespaces: Collection[str] | None = None
    ) -> list[ExternalObject]:
        """The externals that run pods which `selector` selects. One that tells no labels may run any pod."""
        matching: list[ExternalObject] = []
        for namespace in self._external_pods if namespaces is None else namespaces:
            for item in self._external_pods.get(namespace, ()):
                if not item.labels or selectors.matches(selector, dict(item.labels)):
                    self.used_externals.add(item.identity)
                    matching.append(item)
        return matching

    def selects(self, selector: Selector, namespaces: Collection[str] | None = None) -> bool:
        """Whether any pod, the tree's or an external's, is selected."""
        return bool(self.matching_pods(selector, namespaces)) or bool(
            self.external_pods(selector, namespaces)
        )

    def template_of(self, owner: ObjectId) -> PodTemplate | None:
        return next(
            (pod for pod in self._pods_by_namespace.get(owner.namespace, ()) if pod.owner == owner), None
        )


def qualified_kind(group: str, kind: str) -> str:
    return f"{kind}.{group}" if group else kind


def object_id(kind: str, namespace: str, name: str) -> ObjectId:
    """The identity of an object whose kind is spelt as `qualified_kind` does."""
    kind, _, group = kind.partition(".")
    return ObjectId(group=group, kind=kind, namespace=namespace, name=name)


def _is_built_in(identity: ObjectId) -> bool:
    if identity.group == "rbac.authorization.k8s.io" and identity.name.startswith("system:"):
        return True
    return (qualified_kind(identity.group, identity.kind), identity.name) in BUILT_IN


def pod_matches(selector: Selector, pod: PodTemplate) -> bool:
    """Whether `selector` selects pods of the template, whose StatefulSet may add each pod's own name."""
    pod_labels = pod.labels
    pod_name = mapping(selector, "matchLabels").get(POD_NAME_LABEL)
    if isinstance(pod_name, str) and pod.owner.kind == "StatefulSet":
        stem, _, ordinal = pod_name.rpartition("-")
        if stem == pod.owner.name and ordinal.isdecimal():
            pod_labels = {**pod_labels, POD_NAME_LABEL: pod_name}
    return selectors.matches(selector, pod_labels)


CERTIFICATE_KEYS: Final = frozenset(["tls.crt", "tls.key", "ca.crt"])
KEYSTORES: Final[Mapping[str, tuple[str, ...]]] = {
    "jks": ("keystore.jks", "truststore.jks"),
    "pkcs12": ("keystore.p12", "truststore.p12"),
}


def secret_producers(
    objects: Sequence[tuple[ObjectId, Manifest]],
) -> Iterator[tuple[tuple[str, str], ObjectId, str, frozenset[str] | None]]:
    """Every object that makes a Secret: (namespace, name), the maker, its field, the keys (None: unknown)."""
    for identity, manifest in objects:
        kind = (identity.group, identity.kind)
        if kind == ("", "Secret"):
            keys = {*mapping(manifest, "data"), *mapping(manifest, "stringData")}
            yield (identity.namespace, identity.name), identity, "metadata.name", frozenset(keys)
        elif kind == ("cert-manager.io", "Certificate"):
            name = text(manifest, "spec", "secretName")
            if name:
                yield (identity.namespace, name), identity, "spec.secretName", _certificate_keys(manifest)
        elif kind == ("external-secrets.io", "ExternalSecret"):
            name = text(manifest, "spec", "target", "name") or identity.name
            yield (identity.namespace, name), identity, "spec.target.name", _external_secret_keys(manifest)
        elif kind == ("bitnami.com", "SealedSecret"):
            name = text(manifest, "spec", "template", "metadata", "name") or identity.name
            keys = {*mapping(manifest, "spec", "encryptedData")}
            yield (identity.namespace, name), identity, "metadata.name", frozenset(keys)


def _certificate_keys(manifest: Manifest) -> frozenset[str]:
    keys = set(CERTIFICATE_KEYS)
    for store, files in KEYSTORES.items():
        if value_at(manifest, "spec", "keystores", store, "create") is True:
            keys.update(files)
    for output in mappings(manifest, "spec", "additionalOutputFormats"):
        keys.add("key.der" if output.get("type") == "DER" else "tls-combined.pem")
    return frozenset(keys)


def _external_secret_keys(manifest: Manifest) -> frozenset[str] | None:
    template = mapping(manifest, "spec", "target", "template")
    if value_at(manifest, "spec", "dataFrom") or "data" in template or "templateFrom" in template:
        return None
    return frozenset(text(entry, "secretKey") for entry in mappings(manifest, "spec", "data"))
