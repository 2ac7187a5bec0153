"""An index of all objects of a cluster, which is built once and queried by every rule."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, Final, NamedTuple

from charts_py.contract import labels, selectors
from charts_py.contract.accessors import mapping, string_map, walk
from charts_py.contract.external import ExternalObject
from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId, object_id, qualified_kind
from charts_py.contract.selectors import Selector
from charts_py.contract.third_party import DEFAULT_KUBERNETES
from charts_py.contract.workload_kinds import WORKLOAD_KINDS
from charts_py.validation.checks.built_in_objects import BUILT_IN_NAMESPACES, exists_in_every_cluster
from charts_py.validation.checks.label_index import LabelIndex
from charts_py.validation.checks.memo import Memo
from charts_py.validation.checks.pods import Container, PodTemplate, embedded_pod_template, pod_template
from charts_py.validation.checks.rule import suggest, violation
from charts_py.validation.checks.secret_producers import SecretName, secret_keys, secret_producers

POD: Final = "PodSpec"
"""A pseudo-kind for `ClusterView.fields` that matches the pod spec of every workload."""
REFERRING_POD: Final = "ReferringPodSpec"
"""Like POD, for `ClusterView.referring_pods`."""

POD_NAME_LABEL: Final = "statefulset.kubernetes.io/pod-name"


class _Namespace(NamedTuple):
    position: int
    """Keeps the namespaces in messages in the order of their manifests."""
    name: str


class _NamespaceIndexes(NamedTuple):
    with_known_labels: LabelIndex[_Namespace]
    with_unknown_labels: LabelIndex[_Namespace]
    """The namespaces that the fleet file only declares under `existing`."""


class ClusterView:
    """The objects of one cluster, indexed by identity, kind and pod labels.

    An external object is one that exists in the cluster but is not among the manifests. The view records
    which external objects the rules look up, so that unreferenced ones can be reported.
    """

    def __init__(
        self,
        objects: Sequence[tuple[ObjectId, Manifest]],
        external: Sequence[ExternalObject] = (),
        kubernetes: str = DEFAULT_KUBERNETES,
        memo: Memo | None = None,
        *,
        in_fleet: bool = True,
    ) -> None:
        self.in_fleet: Final = in_fleet
        self.memo: Final = memo or Memo()
        self.kubernetes: Final = kubernetes

        self.objects: Final = tuple(objects)
        self.by_id: Final[dict[ObjectId, Manifest]] = dict(self.objects)
        self._by_kind: Final = group_by(self.objects, lambda entry: qualified_kind(entry[0]))

        self.pods: Final = tuple(self._read_pod_templates())
        self._pods_by_namespace: Final = group_by(self.pods, lambda pod: pod.namespace)
        # Of two objects with the same identity, the first one counts.
        self._pods_by_owner: Final = {pod.owner: pod for pod in reversed(self.pods)}

        self.external: Final = {item.identity: item for item in external}
        self.used_externals: Final[set[ObjectId]] = set()
        external_workloads = [item for item in external if qualified_kind(item.identity) in WORKLOAD_KINDS]
        self._external_pods: Final = group_by(external_workloads, lambda item: item.namespace)

        # These caches fill up as the rules run.
        self._namespaces_by_selector: Final[dict[str, list[str]]] = {}
        self._pods_by_selector: Final[dict[str, dict[str, list[PodTemplate]]]] = {}
        self._derived: Final[dict[object, Any]] = {}

    def _read_pod_templates(self) -> Iterator[PodTemplate]:
        for identity, manifest in self.objects:
            if qualified_kind(identity) not in WORKLOAD_KINDS:
                continue
            pod = self.memo.call(_pod_template, manifest, identity)
            if pod is not None:
                yield pod

    @cached_property
    def referring_pods(self) -> Sequence[PodTemplate]:
        """The templates whose ConfigMaps, Secrets, PVCs and ServiceAccounts are checked.

        Synth checks only `pods`, because it must not refuse a kind whose controller it does not know.
        """
        if self.in_fleet:
            return self.pods
        embedded = (embedded_pod_template(identity, manifest) for identity, manifest in self.objects)
        return (*self.pods, *filter(None, embedded))

    def derived[Derived](self, build: Callable[[ClusterView], Derived]) -> Derived:
        """Return an index that only some rules need. It is built once for this cluster."""
        if build not in self._derived:
            self._derived[build] = build(self)
        result: Derived = self._derived[build]
        return result

    def of_kinds(self, kinds: str) -> list[tuple[ObjectId, Manifest]]:
        """Return the objects of space-separated kinds in kubectl notation: `Service Deployment.apps`."""
        return [entry for kind in kinds.split() for entry in self._by_kind.get(kind, ())]

    def fields(self, kinds: str, path: str) -> Iterator[tuple[ObjectId, str, Any]]:
        """Yield the object, field and value of everything that `path` matches (see `walk`).

        For the kind POD, `path` is relative to the pod spec.
        """
        for kind in kinds.split():
            if kind in (POD, REFERRING_POD):
                for pod in self.pods if kind == POD else self.referring_pods:
                    for field, value in walk(pod.spec, path, pod.spec_field):
                        yield pod.owner, field, value
            for identity, manifest in self._by_kind.get(kind, ()):
                for field, value in walk(manifest, path):
                    yield identity, field, value

    def texts(self, kinds: str, path: str) -> Iterator[tuple[ObjectId, str, str]]:
        """Yield the results of `fields` whose values are strings."""
        return (entry for entry in self.fields(kinds, path) if isinstance(entry[-1], str))

    def containers(self) -> Iterator[tuple[PodTemplate, Container]]:
        return ((pod, container) for pod in self.pods for container in pod.containers)

    def get(self, kind: str, namespace: str, name: str) -> Manifest | None:
        return self.by_id.get(object_id(kind, namespace, name))

    def exists(self, identity: ObjectId) -> bool:
        """Return whether the object is among the manifests, is external, or is built into Kubernetes."""
        if identity in self.by_id or exists_in_every_cluster(identity):
            return True
        self._mark_external_used(identity)
        return identity in self.external

    def _mark_external_used(self, identity: ObjectId) -> None:
        """Record a reference, so that the rule `external-unused` does not report the object."""
        if identity in self.external:
            self.used_externals.add(identity)

    def suggestion(self, target: ObjectId) -> str:
        """Suggest alternatives to an object that does not exist, as a suffix for a message."""
        return suggest(target.name, self.alternatives(target))

    def alternatives(self, target: ObjectId) -> list[str]:
        """Return the names of the objects that a reference to `target` could name instead."""
        # Prefer an external object that differs only in its group or namespace.
        for item in self.external:
            if (item.kind, item.name) == (target.kind, target.name):
                return [str(item)]

        available = {
            item.name
            for item in (*self.by_id, *self.external)
            if (item.kind, item.group, item.namespace) == (target.kind, target.group, target.namespace)
        }
        if qualified_kind(target) == "Secret":
            available |= {name for namespace, name in self.secrets if namespace == target.namespace}
        return sorted(available)

    def fleet_advice(self, advice: str) -> str:
        """Return a part of a message that names a fleet's settings, or nothing in another repository."""
        return advice if self.in_fleet else ""

    def missing_object(self, owner: ObjectId, field: str, target: ObjectId) -> Finding:
        similar = self.suggestion(target)
        if qualified_kind(target) == "Secret":
            problem = f"no manifest creates {target}{similar}"
            fix = (
                "add a Certificate with that secretName, or an ExternalSecret with that target, in the same "
                "namespace"
            )
        else:
            problem = f"{target} does not exist in this cluster's manifests{similar}"
            fix = "add it or correct the reference"
        fix += self.fleet_advice(
            ". If it is created outside these manifests, declare it in the fleet file: existing: "
            f'{{"{target}": OWNER}}'
        )
        return violation(owner, field, problem, fix, target=target, candidates=self.alternatives(target))

    @cached_property
    def secrets(self) -> Mapping[SecretName, frozenset[str] | None]:
        """The keys (None if unknown) of each Secret that exists or will be created, by namespace and name."""
        return secret_keys(secret_producers(self.objects))

    def check_reference(
        self, owner: ObjectId, field: str, kind: str, namespace: str, name: str
    ) -> Iterator[Finding]:
        """Yield a problem if the object that `field` of `owner` refers to does not exist."""
        target = object_id(kind, namespace, name)
        if not self.exists(target) and not (kind == "Secret" and (namespace, name) in self.secrets):
            yield self.missing_object(owner, field, target)

    @cached_property
    def namespace_labels(self) -> Mapping[str, Mapping[str, str]]:
        """The labels of every namespace that exists, including the name label that the API server adds."""
        by_name: dict[str, dict[str, str]] = {name: {} for name in BUILT_IN_NAMESPACES}
        for identity, item in self.external.items():
            if qualified_kind(identity) == "Namespace":
                by_name[identity.name] = dict(item.labels)
        for identity, manifest in self.of_kinds("Namespace"):
            by_name[identity.name] = string_map(manifest, "metadata", "labels")
        for name, namespace_labels in by_name.items():
            namespace_labels[labels.NAMESPACE_NAME] = name
        return by_name

    def namespaces_matching(self, selector: Selector) -> list[str]:
        """Return the names of the existing namespaces whose labels satisfy `selector`."""
        key = repr(selector)
        if key not in self._namespaces_by_selector:
            self._namespaces_by_selector[key] = self._select_namespaces(selector)
        return self._namespaces_by_selector[key]

    def may_select_namespace(self, selector: Selector, name: str) -> bool:
        """Return whether `selector` may match a namespace. Only its manifest shows all of its labels."""
        if self.get("Namespace", "", name) is None:
            selector = selectors.restrict_to_key(selector, labels.NAMESPACE_NAME)
        return selectors.matches(selector, self.namespace_labels.get(name, {labels.NAMESPACE_NAME: name}))

    def _select_namespaces(self, selector: Selector) -> list[str]:
        indexes = self._namespace_indexes
        # If the labels of a namespace are unknown, only a requirement on its name can rule it out.
        name_selector = selectors.restrict_to_key(selector, labels.NAMESPACE_NAME)
        matching = [
            *self._search_namespaces(indexes.with_known_labels, selector),
            *self._search_namespaces(indexes.with_unknown_labels, name_selector),
        ]

        names = [namespace.name for namespace in sorted(matching)]
        for name in names:
            self._mark_external_used(object_id("Namespace", "", name))
        return names

    def _search_namespaces(self, index: LabelIndex[_Namespace], selector: Selector) -> Iterator[_Namespace]:
        for namespace in index.candidates(selector):
            if selectors.matches(selector, self.namespace_labels[namespace.name]):
                yield namespace

    @cached_property
    def _namespace_indexes(self) -> _NamespaceIndexes:
        indexes = _NamespaceIndexes(LabelIndex(), LabelIndex())
        for position, (name, namespace_labels) in enumerate(self.namespace_labels.items()):
            external = self.external.get(object_id("Namespace", "", name))
            if external is not None and not external.needed:
                indexes.with_unknown_labels.add(namespace_labels, _Namespace(position, name))
            else:
                indexes.with_known_labels.add(namespace_labels, _Namespace(position, name))
        return indexes

    def matching_pods(
        self, selector: Selector, namespaces: Collection[str] | None = None
    ) -> list[PodTemplate]:
        """Return the manifests' pod templates that `selector` matches in `namespaces` (None for all)."""
        if namespaces is None:
            namespaces = self._pod_indexes.keys()

        matching: list[PodTemplate] = []
        by_namespace = self._pods_by_selector.setdefault(repr(selector), {})
        for namespace in namespaces:
            if namespace in self._pod_indexes and namespace not in by_namespace:
                candidates = self._pod_indexes[namespace].candidates(selector)
                by_namespace[namespace] = [pod for pod in candidates if pod_matches(selector, pod)]
            matching += by_namespace.get(namespace, ())
        return matching

    @cached_property
    def _pod_indexes(self) -> Mapping[str, LabelIndex[PodTemplate]]:
        indexes: dict[str, LabelIndex[PodTemplate]] = {}
        for namespace, pods in self._pods_by_namespace.items():
            index = indexes[namespace] = LabelIndex(unindexed_key=POD_NAME_LABEL)
            for pod in pods:
                index.add(pod.labels, pod)
        return indexes

    def pods_in(self, namespace: str) -> Sequence[PodTemplate]:
        return self._pods_by_namespace.get(namespace, ())

    def external_pods(
        self, selector: Selector, namespaces: Collection[str] | None = None
    ) -> list[ExternalObject]:
        """Return the external workloads that `selector` matches. One without labels matches any selector."""
        if namespaces is None:
            namespaces = self._external_pods.keys()

        matching: list[ExternalObject] = []
        for namespace in namespaces:
            for item in self._external_pods.get(namespace, ()):
                if not item.labels or selectors.matches(selector, dict(item.labels)):
                    self._mark_external_used(item.identity)
                    matching.append(item)
        return matching

    def selects(self, selector: Selector, namespaces: Collection[str] | None = None) -> bool:
        """Return whether `selector` matches any pod, of a manifest or of an external workload."""
        return bool(self.matching_pods(selector, namespaces) or self.external_pods(selector, namespaces))

    def template_of(self, owner: ObjectId) -> PodTemplate | None:
        return self._pods_by_owner.get(owner)


def _pod_template(manifest: Manifest, owner: ObjectId) -> PodTemplate | None:
    return pod_template(owner, manifest)


def pod_matches(selector: Selector, pod: PodTemplate) -> bool:
    """Return whether `selector` matches the template's pods, including by a StatefulSet's pod name label."""
    pod_labels = pod.labels
    pod_name = mapping(selector, "matchLabels").get(POD_NAME_LABEL)
    if isinstance(pod_name, str) and pod.owner.kind == "StatefulSet":
        stem, _, ordinal = pod_name.rpartition("-")
        if stem == pod.owner.name and ordinal.isdecimal():
            pod_labels = {**pod_labels, POD_NAME_LABEL: pod_name}
    return selectors.matches(selector, pod_labels)
