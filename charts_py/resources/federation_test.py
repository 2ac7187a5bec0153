"""Tests for the Karmada objects of a federated API."""

import random
from copy import deepcopy
from dataclasses import replace

from charts_py.contract.labels import ISSUE_CERTIFICATE, SYNC_WAVE
from charts_py.contract.manifest import ObjectId
from charts_py.contract.settings.platform import FederatedRegion, Federation
from charts_py.contract.settings.workloads import Api
from charts_py.fleet.check import check_document
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.resources import federation
from charts_py.resources.additions import with_additions
from charts_py.resources.api import api
from charts_py.resources.argocd.applications import application_set, rollout_applications
from charts_py.resources.argocd.deployed import HUB
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.resources.argocd.projects import Destination
from tests.lab import lab

FIRST = lab(
    name="eu",
    cluster="lab-eu",
    federation=Federation(karmada="karmada"),
    federated=(
        FederatedRegion(cluster="lab-eu", min_replicas=20, max_replicas=100),
        FederatedRegion(cluster="lab-us", min_replicas=10, max_replicas=30),
    ),
)
SECOND = replace(FIRST, name="us", cluster="lab-us", federated=(), api=Api(min_replicas=10, max_replicas=30))


def only_of_kind(region, kind):
    (manifest,) = (each for each in federation.manifests(region) if each["kind"] == kind)
    return manifest


def set_at(manifest, path, value):
    *parents, last = path.removeprefix("/").split("/")
    for step in parents:
        manifest = manifest[step]
    manifest[last] = value


def divided(total, regions):
    """Divide as Karmada does: round each share down, then give one more pod to each of the first regions."""
    weights = sum(region.min_replicas for region in regions)
    shares = [total * region.min_replicas // weights for region in regions]
    return [share + (position < total - sum(shares)) for position, share in enumerate(shares)]


def test_region_without_federation_has_its_own_deployment_and_no_karmada_objects():
    alone = replace(FIRST, federation=None, federated=())
    assert federation.manifests(alone) == []
    assert {"Deployment", "HorizontalPodAutoscaler"} <= {each["kind"] for each in api.manifests(alone)}
    assert not {"Deployment", "HorizontalPodAutoscaler"} & {each["kind"] for each in api.manifests(FIRST)}


def test_override_policy_turns_the_shared_deployment_into_the_regional_one():
    deployment = only_of_kind(FIRST, "Deployment")
    (rule,) = only_of_kind(SECOND, "OverridePolicy")["spec"]["overrideRules"]
    for change in rule["overriders"]["plaintext"]:
        set_at(deployment, change["path"], change["value"])

    assert rule["targetCluster"] == {"clusterNames": ["lab-us"]}
    assert deployment == api.workload(SECOND)
    assert deployment != api.workload(FIRST)


def test_fleet_patch_is_included_in_the_override_policy():
    patch = {"spec": {"template": {"spec": {"dnsPolicy": "Default"}}}}
    region = replace(SECOND, patches={"Deployment/novacron-api": patch})
    (rule,) = only_of_kind(region, "OverridePolicy")["spec"]["overrideRules"]
    (template,) = (
        each["value"] for each in rule["overriders"]["plaintext"] if each["path"] == "/spec/template"
    )
    assert template["spec"]["dnsPolicy"] == "Default"


def test_every_region_stays_within_its_min_and_max_replicas():
    rng = random.Random(18)
    for _ in range(300):
        regions = [
            FederatedRegion(
                cluster=str(position), min_replicas=minimum, max_replicas=rng.randint(minimum, 100)
            )
            for position, minimum in enumerate(rng.choices(range(1, 101), k=rng.randint(1, 6)))
        ]
        minimum, maximum = sum(region.min_replicas for region in regions), federation.max_replicas(regions)
        for total in (minimum, rng.randint(minimum, maximum), maximum):
            for share, region in zip(divided(total, regions), regions, strict=True):
                assert region.min_replicas <= share <= region.max_replicas, (total, regions)


FLEET = """\
environment: lab
version: 3.7.0
argocd: {mode: hub, repoURL: 'https://git.example/fleet.git'}
defaults: {federation: {karmada: karmada}}
regions:
  - {name: eu, api: {minReplicas: 15}}
  - {name: a, api: {minReplicas: 10, resources: {requests: {cpu: 8}}}, pods: {env: {ZONE: a}}}
"""


def environment(text=FLEET):
    return check_document(read_yaml(text.encode(), "lab.yaml"), "lab").environment


def propagated(objects, cluster):
    """Return the Deployment's spec in a member cluster.

    Karmada applies policies in the order of their names.
    """
    (deployment,) = (deepcopy(each) for each in objects if each["kind"] == "Deployment")
    policies = [each for each in objects if each["kind"] == "OverridePolicy"]
    for policy in sorted(policies, key=lambda each: each["metadata"]["name"]):
        for rule in policy["spec"]["overrideRules"]:
            if cluster in rule["targetCluster"]["clusterNames"]:
                for change in rule["overriders"]["plaintext"]:
                    set_at(deployment, change["path"], change["value"])
    return {key: value for key, value in deployment["spec"].items() if key != "replicas"}


def unfederated(region):
    (deployment,) = with_additions(region, [api.workload(region)])
    return deployment["spec"]


def test_new_federation_starts_at_the_sum_of_the_minimums_and_argo_cd_then_keeps_the_live_count():
    fleet = environment()
    assert only_of_kind(fleet.regions[0], "Deployment")["spec"]["replicas"] == 25
    for by_region in (True, False):
        argocd = replace(fleet.argocd, region_by_region=by_region)
        karmada = Destination.named("karmada")
        layers = [
            RegionLayer(
                region=region,
                name="federation",
                instance=HUB,
                destination=karmada,
                objects=[ObjectId.of(manifest) for manifest in federation.manifests(region)],
            )
            for region in fleet.regions
        ]
        application = (
            rollout_applications(argocd, layers, "novacron", {})[0]
            if by_region
            else application_set(argocd, layers, "novacron")["spec"]["template"]
        )
        assert "RespectIgnoreDifferences=true" in application["spec"]["syncPolicy"]["syncOptions"]
        assert [each["jsonPointers"] for each in application["spec"]["ignoreDifferences"]] == [
            ["/spec/replicas"]
        ]


def test_replica_count_is_omitted_for_tools_that_would_reapply_it():
    first, _ = environment(FLEET.replace("mode: hub", "mode: none")).regions
    assert "replicas" not in only_of_kind(first, "Deployment")["spec"]


def test_region_has_its_own_pod_template_before_its_own_policy_is_synced():
    first, second = environment().regions
    assert propagated(federation.manifests(first), "a") == unfederated(second) != unfederated(first)
    assert propagated(federation.manifests(first), "eu") == unfederated(first)


def test_new_version_reaches_a_later_region_only_with_its_own_policy():
    _, old_second = environment().regions
    first, second = environment(FLEET.replace("3.7.0", "3.8.0")).regions
    for synced in (old_second, second):
        objects = [*federation.manifests(first), *federation.manifests(synced)]
        assert propagated(objects, "a") == unfederated(synced)


def test_each_region_decides_whether_the_operator_issues_its_api_certificate():
    request = {ISSUE_CERTIFICATE: "novacron-api-tls"}
    for certificates, operator in (("self-signed", "add"), ("cert-manager", "remove")):
        region = replace(SECOND, security=replace(SECOND.security, certificates=certificates))
        (rule,) = only_of_kind(region, "OverridePolicy")["spec"]["overrideRules"]
        assert rule["overriders"]["annotationsOverrider"] == [{"operator": operator, "value": request}]


def test_renaming_all_regions_keeps_the_name_of_every_object_in_karmada():
    """The Applications of the old names are deleted without pruning, so a renamed object would stay."""

    def object_ids(text):
        identities = set()
        for region in environment(text).regions:
            identities |= set(map(ObjectId.of, federation.manifests(region)))
        return identities

    renamed = FLEET.replace("name: eu,", "name: eu-1, cluster: eu,").replace(
        "name: a,", "name: b, cluster: a,"
    )
    assert object_ids(renamed) == object_ids(FLEET)


def test_propagation_policy_is_applied_after_the_overrides_and_before_the_deployment():
    first, _ = environment().regions
    waves = {
        each["kind"]: int(each["metadata"]["annotations"][SYNC_WAVE]) for each in federation.manifests(first)
    }
    assert max(waves["OverridePolicy"], waves["FederatedHPA"]) < waves["PropagationPolicy"]
    # A first region that leaves has no OverridePolicy, so it would run the next region's pod template.
    assert waves["PropagationPolicy"] < waves["Deployment"]
