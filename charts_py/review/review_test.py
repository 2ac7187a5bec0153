"""Tests of the verdicts for changes to this repository's generated manifests."""

import pytest

from charts_py.contract.finding import Severity
from charts_py.contract.program.user_error import UserError
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.review.fleet.files import review_files
from charts_py.review.model import Effect
from tests.fakes.manifest_changes import (
    API,
    CONSENSUS,
    CONTAINER,
    CRD_NAME,
    IMAGE,
    OPERATOR,
    REMOVED,
    ROOT,
    STORAGE,
    changed_file,
    emptied_layers,
    lookup,
    manifest_path,
)

REGIONS = ("us-east-1", "eu-west-1")
AGENT = "novacron-dwcp-network"
PVC_TEMPLATE = "spec/volumeClaimTemplates/0/spec"
MEMORY = f"{CONTAINER}/resources/requests/memory"


@pytest.mark.parametrize(
    ("kind", "name", "path", "value", "effect", "detail"),
    [
        ("StatefulSet", CONSENSUS, IMAGE, "x:1", Effect.RESTARTED, "one at a time"),
        ("DaemonSet", AGENT, IMAGE, "x:1", Effect.RESTARTED, "10% at a time"),
        ("Deployment", API, "spec/minReadySeconds", 99, Effect.PATCHED, ""),
        ("Deployment", API, "spec", REMOVED, Effect.REFUSED, "spec.selector is immutable"),
        ("Deployment", API, "spec/selector/matchLabels/app", "x", Effect.REFUSED, "--cascade=orphan"),
        ("StatefulSet", CONSENSUS, "spec/serviceName", "x", Effect.REFUSED, "spec.serviceName is immutable"),
        (
            "StatefulSet",
            CONSENSUS,
            f"{PVC_TEMPLATE}/storageClassName",
            "x",
            Effect.REFUSED,
            "[data].spec.storage",
        ),
        ("StatefulSet", CONSENSUS, STORAGE, "200Gi", Effect.PATCHED, ""),
        ("StatefulSet", "novacron-dwcp-store", STORAGE, "200Gi", Effect.PATCHED, ""),
        ("StorageClass", CONSENSUS, "provisioner", "x", Effect.REFUSED, "provisioner is immutable"),
        ("PriorityClass", "novacron-critical", "value", 5, Effect.REFUSED, "value is immutable"),
        (
            "CustomResourceDefinition",
            CRD_NAME,
            "spec/scope",
            "Cluster",
            Effect.REFUSED,
            "keep the old value",
        ),
        ("RoleBinding", OPERATOR, "roleRef/name", "x", Effect.REFUSED, "roleRef.name is immutable"),
        ("ConfigMap", "novacron-dwcp-config", "data/dwcp.yaml", "x", Effect.PATCHED, ""),
        ("Namespace", "novacron", "", REMOVED, Effect.PRUNED, "everything in it is deleted"),
    ],
)
def test_update_effect_matches_api_server_behavior(kind, name, path, value, effect, detail):
    files = [changed_file(kind, name, path, value)]
    (verdict,) = review_files(files, lookup)
    assert (verdict.effect, detail in verdict.detail) == (effect, True), verdict.detail


def test_refused_crd_change_does_not_suggest_deleting_the_crd():
    (verdict,) = review_files(
        [changed_file("CustomResourceDefinition", CRD_NAME, "spec/scope", "Cluster")], lookup
    )
    assert "delete" not in verdict.detail


@pytest.mark.parametrize(
    ("region", "detail"),
    [
        ("us-east-1", "20 to 100 pods, as a canary rollout"),
        ("eu-west-1", "25 to 166 pods across 2 clusters, maxSurge 1, maxUnavailable 0"),
    ],
)
def test_restart_has_the_pod_count_of_the_autoscaler(region, detail):
    (verdict,) = review_files(
        [changed_file("Deployment", API, IMAGE, "novacron/api:3.1.0", region=region)], lookup
    )
    assert verdict.detail == detail


def test_equivalent_quantity_is_shown_but_causes_no_restart():
    (verdict,) = review_files([changed_file("Deployment", API, MEMORY, "32768Mi", before="32Gi")], lookup)
    assert (verdict.effect, verdict.detail) == (Effect.PATCHED, "only the notation of a quantity changes")
    assert [(change.old, change.new) for change in verdict.changes] == [("32Gi", "32768Mi")]


def test_setting_a_field_to_its_default_causes_no_restart():
    files = [
        changed_file("Deployment", API, "spec/template/spec/dnsPolicy", each)
        for each in ("ClusterFirst", "Default")
    ]
    assert [review_files([file], lookup)[0].effect for file in files] == [Effect.PATCHED, Effect.RESTARTED]


def test_same_change_in_two_regions_is_one_verdict():
    files = [changed_file("Deployment", API, "spec/minReadySeconds", 99, region=region) for region in REGIONS]
    (verdict,) = review_files(files, lookup)
    assert verdict.clusters == tuple(f"production/{region}" for region in REGIONS)


def test_refused_updates_are_sorted_first():
    files = [
        changed_file("HorizontalPodAutoscaler", "novacron-api-hpa", "spec/minReplicas", 3),
        changed_file("PriorityClass", "novacron-critical", "value", 5),
    ]
    assert [each.effect for each in review_files(files, lookup)] == [Effect.REFUSED, Effect.PATCHED]


def test_objects_of_removed_layer_stay_in_the_cluster_and_only_cluster_admin_is_dangerous():
    directory = manifest_path("Namespace", "novacron").parents[1]
    files = [
        ChangedFile(path=file.relative_to(ROOT).as_posix(), old=file.read_bytes(), new=None)
        for file in directory.rglob("*.yaml")
    ]
    verdicts = review_files(files, lookup, emptied_layers(directory.relative_to(ROOT).as_posix()))
    assert {verdict.effect for verdict in verdicts} == {Effect.LEFT}
    assert {risk.rule for verdict in verdicts for risk in verdict.risks} == {"access-left", "left-running"}
    (dangerous,) = (verdict for verdict in verdicts if verdict.severity == Severity.DANGER)
    assert [risk.problem for risk in dangerous.risks] == [
        "the role cluster-admin stays granted to Group novacron-emergency"
    ]


@pytest.mark.parametrize("text", [b"<<<<<<< HEAD\na: 1\n=======\na: 2\n>>>>>>> work\n", b"a: 1\n", b"a\n"])
def test_invalid_new_file_is_an_error_and_invalid_old_file_counts_as_created(text):
    file = manifest_path("StatefulSet", CONSENSUS)
    path = file.relative_to(ROOT).as_posix()
    with pytest.raises(UserError, match=f"{path}: .* run novacron synth"):
        review_files([ChangedFile(path=path, old=file.read_bytes(), new=text)], lookup)
    (verdict,) = review_files([ChangedFile(path=path, old=text, new=file.read_bytes())], lookup)
    assert verdict.effect is Effect.CREATED
