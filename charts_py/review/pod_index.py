"""Find the workloads of a cluster whose pods match a label selector."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Final

from charts_py.contract import selectors
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.workload_kinds import WORKLOAD_KINDS
from charts_py.review.cluster_change import ClusterChange
from charts_py.validation.checks.label_index import LabelIndex
from charts_py.validation.checks.pods import PodTemplate, pod_template

POD_KINDS: Final = tuple(kind for kind in WORKLOAD_KINDS if kind != "PodTemplate")
"""The kinds that create pods from a template."""


class PodIndex:
    """Pod templates by namespace and by label."""

    def __init__(self, manifests: Iterable[Manifest]) -> None:
        self.by_namespace: dict[str, list[PodTemplate]] = {}
        self._by_label: dict[str, LabelIndex[PodTemplate]] = defaultdict(LabelIndex)
        for manifest in manifests:
            pod = pod_template(ObjectId.of(manifest), manifest)
            if pod is None:
                continue
            self.by_namespace.setdefault(pod.namespace, []).append(pod)
            self._by_label[pod.namespace].add(pod.labels, pod)

    def matching(self, namespace: str, selector: selectors.Selector) -> Iterator[PodTemplate]:
        candidates = self._by_label[namespace].candidates(selector)
        return (pod for pod in candidates if selectors.matches(selector, pod.labels))


def remaining_pods(cluster: ClusterChange) -> PodIndex:
    """Index the workloads that exist after the sync. Pass this function to `ClusterChange.index`."""
    return PodIndex(cluster.remaining(*POD_KINDS))


def deleted_pods(cluster: ClusterChange) -> PodIndex:
    """Index the workloads that the sync deletes. Pass this function to `ClusterChange.index`."""
    return PodIndex(cluster.deleted(*POD_KINDS))
