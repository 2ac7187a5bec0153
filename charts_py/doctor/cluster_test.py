"""The derived checks. `tests/e2e/clouds` compares them with the real scheduler."""

from collections import defaultdict
from dataclasses import replace

import pytest

from charts_py import load_region
from charts_py.contract import labels
from charts_py.contract.manifest import ObjectId
from charts_py.contract.settings.add_ons import AddOns
from charts_py.contract.settings.databases import Postgresql, Redis
from charts_py.contract.settings.images import Images
from charts_py.contract.settings.platform import Backup, Bucket
from charts_py.contract.settings.workloads import Api
from charts_py.doctor import autoscalers, ownership, placement, storage
from charts_py.doctor.scheduler import Schedule
from charts_py.doctor.workloads import region_workloads
from charts_py.generated_files.region_files import read_region_manifests
from charts_py.resources import additions, redis, region_layers, volumes
from charts_py.resources.backup import team_namespaces
from charts_py.resources.backup.backup import schedules
from charts_py.resources.consensus import consensus
from charts_py.resources.dwcp import dwcp
from charts_py.resources.postgresql import postgresql
from charts_py.resources.prerequisites.cluster_traits import CSI_DRIVERS_PATH, NODES_PATH
from charts_py.resources.prerequisites.prerequisites import AccessDenied
from tests.harness import kwok
from tests.lab import lab
from tests.repository import ROOT

REGION = lab(provider="aws", synced_by_argocd=True, add_ons=AddOns())
NODE_SIZE = {"cpu": "2", "memory": "8Gi", "ephemeral-storage": "80Gi", "pods": "30"}


def named(name, **fields):
    return {"metadata": {"name": name}, **fields}


def node(name="a", extra_labels=()):
    own = {labels.HOSTNAME: name, labels.ZONE: "a", labels.OS: "linux", labels.ARCHITECTURE: "amd64"}
    return {
        "metadata": {"name": name, "labels": own | dict(extra_labels)},
        "status": {"allocatable": NODE_SIZE},
    }


def pod(cpu, namespace="shop", **spec):
    metadata = {"name": "web", "namespace": namespace, "labels": {"app": "web"}}
    spec["containers"] = [{"resources": {"requests": {"cpu": cpu}}}]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def cluster(contents):
    responses = defaultdict(lambda: None)
    for path, value in {NODES_PATH: [node()], **contents}.items():
        responses[path] = {"items": value} if isinstance(value, list) else value
    return responses


def place(manifests, contents):
    return list(
        placement.check_placement(REGION, manifests, region_workloads(REGION, manifests), cluster(contents))
    )


def outcome(row):
    return "ok" if row.ok else "warning" if row.warning else "failed" if row.known else "unknown"


def test_totals_include_the_pods_and_volumes_that_operators_create():
    region = lab(postgresql=Postgresql(), redis=Redis())
    total, *problems = place([*postgresql.manifests(region), *redis.manifests(region)], {})
    # Five servers with 8 CPUs, two poolers with 0.25, and six Redis pods with 1.02.
    assert total.found.startswith("46.62 CPUs, 140.6Gi of memory, 506Gi of volumes")
    assert problems[0].advice.endswith("`postgresql: {resources: {requests: {cpu: 100m, memory: 529Mi}}}`")


@pytest.mark.parametrize("strategy", ["rolling", "canary"])
def test_api_is_counted_once_at_the_minimum_of_its_autoscaler(strategy):
    region = lab(api=Api(min_replicas=7, strategy=strategy))
    manifests = region_layers.manifests(region)["core"]["api"]
    assert [each.replicas for each in region_workloads(region, manifests)] == [7]


@pytest.mark.parametrize(("namespace", "expected"), [("shop", "ok"), ("neighbor", "failed")])
def test_running_pod_counts_only_if_the_sync_does_not_replace_it(namespace, expected):
    running = pod("1500m", namespace, nodeName="a")
    assert outcome(place([pod("1500m")], {placement.PODS_PATH: [running]})[1]) == expected


@pytest.mark.parametrize(
    ("namespace", "node_name", "warns"),
    [("novacron", "b", True), ("shop", "b", True), ("novacron", "a", False), ("other", "b", False)],
)
def test_backed_up_volume_on_a_node_without_veleros_agent_is_a_warning(namespace, node_name, warns):
    region = lab(backup=Backup(enabled=True, bucket=Bucket(name="backups", region="us-east-1")))
    agent = pod("0", "velero", nodeName="a")
    agent["metadata"]["ownerReferences"] = [{"name": "node-agent"}]
    user = pod("0", namespace, nodeName=node_name, volumes=[{"persistentVolumeClaim": {}}])
    manifests = [team_namespaces.including({"shop"}, each) for each in schedules(region)]
    rows = placement.check_placement(region, manifests, [], cluster({placement.PODS_PATH: [agent, user]}))
    assert any(row.warning and "missing on b" in row.found for row in rows) == warns


def test_preemption_of_other_pods_is_a_warning():
    high = named("high", apiVersion="scheduling.k8s.io/v1", kind="PriorityClass", value=9)
    running = {placement.PODS_PATH: [pod("1500m", "argocd", nodeName="a")]}
    _, row = place([high, pod("1", priorityClassName="high")], running)
    assert (outcome(row), row.found) == ("warning", "fit only by preempting pods in argocd")


@pytest.mark.parametrize(
    ("status", "cpu", "expected"),
    [
        ("cloudProviderTarget: 1\n minSize: 1\n maxSize: 3", "1", "warning"),
        ("cloudProviderTarget=1 (minSize=1, maxSize=1)", "1", "failed"),
        ("cloudProviderTarget=1 (minSize=1, maxSize=3)", "8", "failed"),
        ("cloudProviderTarget=0 (minSize=0, maxSize=3)", "8", "warning"),
    ],
)
def test_cluster_autoscaler_helps_only_if_a_suitable_group_can_grow(status, cpu, expected):
    contents = {
        placement.PODS_PATH: [pod("2", "other", nodeName="a")],
        autoscalers.STATUS_PATH: {"data": {"status": status}},
    }
    assert outcome(place([pod(cpu)], contents)[1]) == expected


@pytest.mark.parametrize(
    ("pool", "selector", "expected"),
    [
        ({}, {labels.ZONE: "b"}, "warning"),
        ({}, {"team": "shop"}, "failed"),
        ({"taints": [{"key": "gpu", "effect": "NoSchedule"}]}, {}, "failed"),
        (
            {"requirements": [{"key": labels.ZONE, "operator": "In", "values": ["a"]}]},
            {labels.ZONE: "b"},
            "failed",
        ),
    ],
)
def test_karpenter_helps_only_if_a_pool_suits_the_pod(pool, selector, expected):
    pools = {autoscalers.NODE_POOLS_PATH: [named("pool", spec={"template": {"spec": pool}})]}
    assert outcome(place([pod("8", nodeSelector=selector)], pools)[1]) == expected


def test_agent_that_exceeds_karpenters_default_disk_fails_although_it_fits_the_nodes():
    template = {"spec": {"nodeClassRef": {"kind": "EC2NodeClass", "name": "default"}}}
    contents = {
        autoscalers.NODE_POOLS_PATH: [named("pool", spec={"template": template})],
        autoscalers.NODE_CLASSES_PATH: [named("default")],
    }
    _, row = place(dwcp.manifests(REGION), contents)
    assert outcome(row) == "failed"
    assert row.advice.endswith("`agent: {volume: {nodeDisk: 5Gi}}`")


def test_nodes_of_two_architectures_are_a_warning():
    row = place(dwcp.manifests(REGION), {NODES_PATH: [node(), node("b", {labels.ARCHITECTURE: "arm64"})]})[-1]
    assert (outcome(row), row.found) == ("warning", "linux/amd64, linux/arm64")


def architecture_rows(built, contents, selected=None):
    region = lab(images=Images(registry="r.example/team", architecture=built))
    if selected:
        region = replace(region, pods=replace(region.pods, node_selector={labels.ARCHITECTURE: selected}))
    manifests = additions.with_additions(region, dwcp.manifests(region))
    rows = placement.check_placement(
        region, manifests, region_workloads(region, manifests), cluster(contents)
    )
    return [row for row in rows if row.name == "image architecture"]


@pytest.mark.parametrize(
    ("built", "of_nodes", "expected"),
    [
        ("amd64", "arm64", ["failed"]),
        ("arm64", "amd64", ["failed"]),
        ("arm64", "arm64", []),
        (None, "arm64", ["warning"]),
        (None, "amd64", []),
    ],
)
def test_image_architecture_is_compared_with_the_nodes(built, of_nodes, expected):
    rows = architecture_rows(built, {NODES_PATH: [node("a", {labels.ARCHITECTURE: of_nodes})]})
    assert [outcome(row) for row in rows] == expected
    for row in rows:
        assert f"--publish r.example/team --environment {REGION.environment} --arch {of_nodes}`" in row.advice


@pytest.mark.parametrize(
    ("built", "of_nodes", "expected"),
    [
        ("arm64", ["arm64", "amd64"], ["failed: arm64, but pods.nodeSelector selects amd64 nodes"]),
        ("arm64", ["arm64"], ["failed: arm64, but pods.nodeSelector selects amd64 nodes"]),
        ("amd64", ["arm64"], ["warning: pods.nodeSelector selects amd64, but the nodes are arm64"]),
        ("amd64", ["arm64", "amd64"], []),
    ],
)
def test_architecture_mismatch_names_the_node_selector(built, of_nodes, expected):
    nodes = [node(each, {labels.ARCHITECTURE: each}) for each in of_nodes]
    rows = architecture_rows(built, {NODES_PATH: nodes}, selected="amd64")
    assert [f"{outcome(row)}: {row.found}" for row in rows] == expected


def test_selected_architecture_that_karpenter_can_add_is_accepted():
    contents = {
        NODES_PATH: [node("system", {labels.ARCHITECTURE: "arm64"})],
        autoscalers.NODE_POOLS_PATH: [named("pool", spec={"template": {"spec": {}}})],
    }
    assert architecture_rows("amd64", contents, selected="amd64") == []


@pytest.mark.parametrize(("offered", "expected"), [(["amd64"], []), (["amd64", "arm64"], ["warning"])])
def test_karpenter_pool_with_another_architecture_is_a_warning(offered, expected):
    requirement = {"key": labels.ARCHITECTURE, "operator": "In", "values": offered}
    pool = named("pool", spec={"template": {"spec": {"requirements": [requirement]}}})
    rows = architecture_rows("amd64", {autoscalers.NODE_POOLS_PATH: [pool]})
    assert [outcome(row) for row in rows] == expected


def test_placement_is_unknown_without_access_to_pods():
    (row,) = place([pod("1")], {placement.PODS_PATH: AccessDenied(reason="no")})
    assert outcome(row) == "unknown"


@pytest.mark.parametrize(
    ("provider", "driver", "node_labels", "advice"),
    [
        (
            "aws",
            "ebs.csi.eks.amazonaws.com",
            {"eks.amazonaws.com/compute-type": "auto"},
            "`disks: {driver: ebs.csi.eks.",
        ),
        ("aws", "efs.csi.aws.com", {}, "install that driver"),
        (
            "gcp",
            "pd.csi.storage.gke.io",
            {labels.INSTANCE_TYPE: "n4-standard-4"},
            "`disks: {type: hyperdisk-balanced}`",
        ),
        ("none", "ebs.csi.aws.com", {}, "`consensus: {volume: {storageClass: gp2}}`"),
    ],
)
def test_claim_without_usable_storage_fails_with_its_fix(provider, driver, node_labels, advice):
    region = lab(provider=provider)
    manifests = [*consensus.manifests(region), *volumes.manifests(region)]
    contents = {
        NODES_PATH: [node("a", node_labels)],
        CSI_DRIVERS_PATH: [named(driver)],
        storage.CLASSES_PATH: [named("gp2", provisioner="kubernetes.io/aws-ebs")],
    }
    (row,) = storage.check_storage(manifests, region_workloads(region, manifests), cluster(contents))
    assert outcome(row) == "failed"
    assert advice in row.advice


@pytest.mark.parametrize(
    ("annotations", "conflicts"),
    [
        ({labels.TRACKING_ID: "novacron-lab-lab-1-metrics-server:apps/Deployment:x/y"}, 0),
        ({labels.TRACKING_ID: "platform:apps/Deployment:x/y"}, 2),
        ({"meta.helm.sh/release-name": "metrics"}, 2),
    ],
)
def test_objects_and_add_ons_conflict_only_with_another_installer(annotations, conflicts):
    metadata = {"name": "metrics-server", "namespace": "kube-system", "annotations": annotations}
    responses = cluster({ownership.DEPLOYMENTS_PATH: [{"metadata": metadata}]})
    rows = ownership.check_ownership(REGION, {ObjectId.of(pod("1")): metadata}, responses)
    assert list(map(outcome, rows)) == ["failed"] * conflicts


@pytest.mark.slow
def test_every_pod_of_the_largest_example_region_is_placed_on_large_nodes():
    region = load_region("production/us-east-1", ROOT)
    workloads = region_workloads(region, list(read_region_manifests(ROOT, region.path).values()))
    schedule = Schedule(workloads, kwok.nodes("us-east-1", "abc"), [])
    placed = {each.workload.owner.kind for each in schedule.placements if each.nodes}
    assert placed >= {"Cluster", "Pooler", "RedisCluster", "OpenTelemetryCollector", "DaemonSet", "CronJob"}
    assert not any(each.pending for each in schedule.placements)
