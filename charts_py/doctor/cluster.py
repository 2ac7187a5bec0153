"""Query a region's cluster, and run every check on it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Final

from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.region import Region
from charts_py.contract.scheduling import Object
from charts_py.doctor import (
    backup_coverage,
    backup_password,
    backup_probe,
    load_balancers,
    network_probe,
    ownership,
    placement,
    results,
    storage,
    webhook_probe,
)
from charts_py.doctor.served_kinds import ServedKinds
from charts_py.doctor.workloads import region_workloads
from charts_py.generated_files.region_files import read_region_manifests
from charts_py.kubectl import MAX_CONCURRENT_REQUESTS, Kubectl
from charts_py.resources.additions import with_additions
from charts_py.resources.api import api
from charts_py.resources.argocd.add_ons import installed_add_ons
from charts_py.resources.prerequisites.network_policy_probe import ProbeResult, to_prerequisite
from charts_py.resources.prerequisites.prerequisites import Prerequisite, check_prerequisites, required_paths
from charts_py.restore.cluster import Cluster
from charts_py.synth.add_on_charts import ChartError, with_add_on_objects

_PRIORITY_CLASSES_PATH: Final = "/apis/scheduling.k8s.io/v1/priorityclasses"
_PATHS: Final = (
    _PRIORITY_CLASSES_PATH,
    ownership.DEPLOYMENTS_PATH,
    *placement.PATHS,
    *storage.PATHS,
    *webhook_probe.PATHS,
)


def check_cluster(root: Path, region: Region, kubectl: Kubectl, *, probe: bool) -> Iterator[Prerequisite]:
    """Yield the rows of the report. Only `probe` allows temporary objects in the cluster."""
    try:
        region = with_add_on_objects(root, region)
    except ChartError as error:
        yield results.unknown(f"chart of {error.key}", "not checked", str(error))
    responses = kubectl.get_many(sorted({*required_paths(region), *load_balancers.paths(region), *_PATHS}))
    yield from check_prerequisites(region, responses, installed_add_ons(region))
    try:
        manifests = list(read_region_manifests(root, region.path).values())
    except UserError as error:
        yield results.unknown("generated manifests", "not checked", str(error))
    else:
        yield from _check_manifests(region, manifests, kubectl, responses)
        cluster = Cluster(root, kubectl.context, backup_probe.VELERO_TIMEOUT_SECONDS)
        yield from backup_probe.check_locations(region, manifests, cluster, probe=probe)
        if region.runtime and region.backup.enabled:
            pods = responses[placement.PODS_PATH]
            yield from backup_coverage.check_volumes(region, manifests, cluster, pods)
            yield from backup_coverage.check_alerts(region, manifests)
    if region.runtime and region.backup.enabled:
        yield backup_password.check_password(kubectl.get(backup_password.PATH))
    yield from (
        network_probe.run_probe(region, kubectl) if probe else [to_prerequisite(ProbeResult.NOT_TESTED)]
    )


def _check_manifests(
    region: Region, manifests: Sequence[Manifest], kubectl: Kubectl, responses: Mapping[str, object]
) -> Iterator[Prerequisite]:
    priority_classes = mappings(responses[_PRIORITY_CLASSES_PATH], "items")
    workloads = region_workloads(region, [*manifests, *_federated_api(region)], priority_classes)
    yield from placement.check_placement(region, manifests, workloads, responses)
    yield from storage.check_storage(manifests, workloads, responses)
    yield from load_balancers.check_load_balancers(region, manifests, responses)

    kinds = ServedKinds(kubectl, manifests)
    live_metadata, unreadable = _live_metadata(kubectl, kinds, manifests)
    conflicts = list(ownership.check_ownership(region, live_metadata, responses))
    if unreadable:
        conflicts.append(results.denied(ownership.NAME, join_truncated(sorted(unreadable), 3)))
    yield from conflicts or [results.passed(ownership.NAME, "no conflicts")]
    yield from webhook_probe.probe_webhooks(kubectl, kinds, manifests, workloads, responses)


def _federated_api(region: Region) -> list[Manifest]:
    """Return the region's share of the API if Karmada deploys it, because its manifests then lack it."""
    if region.federation is None:
        return []
    (deployment,) = with_additions(region, [api.workload(region)])
    return [{**deployment, "spec": {**deployment["spec"], "replicas": region.api.min_replicas}}]


def _live_metadata(
    kubectl: Kubectl, kinds: ServedKinds, manifests: Sequence[Manifest]
) -> tuple[dict[ObjectId, Object], set[str]]:
    """Return the metadata of the manifests' live objects, and the kinds that could not be listed."""
    by_path = group_by(filter(kinds.resource, manifests), kinds.collection_path)
    if not by_path:
        return {}, set()
    with ThreadPoolExecutor(MAX_CONCURRENT_REQUESTS) as pool:
        responses = list(pool.map(partial(kubectl.connect(), "GET", metadata_only=True), by_path))

    metadata, unreadable = {}, set()
    for group, response in zip(by_path.values(), responses, strict=True):
        live = {text(each, "metadata", "name"): each for each in mappings(response.body, "items")}
        for identity in map(ObjectId.of, group):
            if not response.ok:
                unreadable.add(identity.kind)
            elif identity.name in live:
                metadata[identity] = mapping(live[identity.name], "metadata")
    return metadata, unreadable
