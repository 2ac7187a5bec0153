"""Argo CD's own health checks pass for every generated object once its controller has finished with it.

Otherwise a sync wave waits forever, and later regions get no release. The annotation `ignore-healthcheck`
does not count, because sync waves disregard it.
"""

import json
from dataclasses import replace

import pytest
import yaml

from charts_py import load_region
from charts_py.contract.accessors import value_at
from charts_py.contract.manifest import ObjectId
from charts_py.resources.credentials import postgresql, redis
from charts_py.resources.credentials.accounts import Account
from tests.fakes import feature_matrix
from tests.harness.kubectl import run
from tests.harness.toolchain import BINARIES
from tests.repository import ROOT

pytestmark = pytest.mark.long(seconds=40)

ACCOUNT = Account(service="postgresql", namespace="shop", name="app")
NO_CHECK = "Health script is not configured"


def condition(kind, status="True", reason="Ready"):
    return {"conditions": [{"type": kind, "status": status, "reason": reason, "message": ""}]}


def pods(manifest):
    counts = ("replicas", "readyReplicas", "updatedReplicas", "availableReplicas")
    return {"observedGeneration": 1, **dict.fromkeys(counts, manifest["spec"].get("replicas", 1))}


def database(manifest, region):
    """CloudNativePG 1.30, `Reconcile` in internal/management/controller/database_controller.go."""
    if region.postgresql.replica_of:
        return {"message": "waiting for the cluster to become primary"}
    return {"applied": True, "observedGeneration": 1}


def schedule(manifest, region):
    """Velero 1.18, `SetupWithManager` in pkg/controller/schedule_controller.go, skips a paused Schedule.

    Its status is not a subresource, so the API server stores the status of the manifest.
    """
    return manifest.get("status") if manifest["spec"].get("paused") else {"phase": "Enabled"}


NODES = dict.fromkeys(("desiredNumberScheduled", "updatedNumberScheduled", "numberAvailable"), 3)
STATUSES = {
    "Deployment": lambda manifest, _: pods(manifest),
    "StatefulSet": lambda manifest, _: pods(manifest) | {"currentRevision": "a", "updateRevision": "a"},
    "DaemonSet": {"observedGeneration": 1, **NODES},
    "Service": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}},
    "CronJob": {},
    "CustomResourceDefinition": condition("Established", reason="InitialNamesAccepted"),
    "HorizontalPodAutoscaler": condition("AbleToScale", reason="ReadyForNewScale"),
    # The condition of a budget that allows no eviction, as with one etcd member.
    "PodDisruptionBudget": condition("DisruptionAllowed", "False", "InsufficientPods"),
    **dict.fromkeys(("Certificate", "NodePool"), condition("Ready")),
    **dict.fromkeys(("ExternalSecret", "SecretStore", "ClusterSecretStore"), condition("Ready")),
    "ApplicationSet": condition("ResourcesUpToDate", reason="ApplicationSetUpToDate"),
    "Rollout": {"observedGeneration": "1", "phase": "Healthy"},
    "OpenTelemetryCollector": {"scale": {"statusReplicas": "1/1"}},
    # A replica cluster has the same phase.
    "Cluster": {"phase": "Cluster in healthy state", **condition("Ready", reason="ClusterIsReady")},
    "Database": database,
    "Schedule": schedule,
}
"""The final status of each kind that has a health check. Other kinds are assessed without a status."""


def live(manifest, region):
    status = STATUSES.get(manifest["kind"])
    if callable(status):
        status = status(manifest, region)
    return {**manifest, "metadata": {**manifest["metadata"], "generation": 1}, "status": status}


def region_objects(region):
    manifests = [each for layer in feature_matrix.manifests_by_layer(region).values() for each in layer]
    if region.postgresql:
        manifests += postgresql.manifests(region, ACCOUNT)
    if region.redis:
        manifests += redis.manifests(replace(ACCOUNT, service="redis"))
    return [live(manifest, region) for manifest in manifests]


def example_regions():
    primary = load_region("production/us-east-1", ROOT)
    yield primary
    yield replace(primary, postgresql=replace(primary.postgresql, replica_of="eu-west-1"))
    yield replace(primary, backup=replace(primary.backup, recovering=True))


@pytest.fixture
def samples(tmp_path):
    """Return one live object for each kind, status and update strategy."""
    regions = list(example_regions())
    rows = list(feature_matrix.single())
    karpenter = {**rows[0], "defaults.provider": "aws", "defaults.api.spot": True, "nodes": "groups"}
    for choices in (*rows, karpenter):
        (environment,) = feature_matrix.load_environments(tmp_path, choices)
        regions.append(environment.regions[0])
    objects = [each for region in regions for each in region_objects(region)]
    for path in (ROOT / "argocd").glob("*/*/*.yaml"):
        objects += [live(each, None) for each in yaml.safe_load_all(path.read_text()) if "kind" in each]

    def variant(item):
        return json.dumps(
            [item["apiVersion"], item["kind"], item["status"], value_at(item, "spec", "updateStrategy")]
        )

    return list({variant(item): item for item in objects}.values())


def test_no_generated_object_stays_unhealthy(samples, tmp_path):
    settings, file = tmp_path / "argocd-cm.yaml", tmp_path / "object.json"
    settings.write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: argocd-cm}}")
    command = [BINARIES / "argocd", "admin", "settings", "resource-overrides", "health", file]

    problems, assessed = {}, set()
    for item in samples:
        file.write_text(json.dumps(item))
        result = run([*command, f"--argocd-cm-path={settings}"], environment={"HOME": str(tmp_path)})
        if NO_CHECK not in result:
            assessed.add(item["kind"])
            if "STATUS: Healthy" not in result:
                problems[str(ObjectId.of(item))] = result

    assert problems == {}
    assert assessed == set(STATUSES)
