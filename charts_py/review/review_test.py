"""Changes to the published tree itself, and what is said of them."""

import pytest

from charts_py.contract.program.user_error import UserError
from charts_py.contract.risks import Severity
from charts_py.review.git_tree import ChangedFile
from charts_py.review.model import Effect
from charts_py.review.review import verdicts
from charts_py.review.risks_test import (
    API,
    CONSENSUS,
    CONTAINER,
    DEFINITION,
    GONE,
    IMAGE,
    OPERATOR,
    ROOT,
    STORAGE,
    beside,
    changed,
    place,
    removed,
)

REGIONS = ("us-east-1", "eu-west-1")
AGENT = "novacron-dwcp-network"
CLAIM = "spec/volumeClaimTemplates/0/spec"
MEMORY = f"{CONTAINER}/resources/requests/memory"


@pytest.mark.parametrize(
    ("kind", "name", "path", "value", "effect", "words"),
    [
        ("StatefulSet", CONSENSUS, IMAGE, "x:1", Effect.RESTARTED, "one at a time"),
        ("DaemonSet", AGENT, IMAGE, "x:1", Effect.RESTARTED, "10% at a time"),
        ("Deployment", API, "spec/minReadySeconds", 99, Effect.PATCHED, ""),
        ("Deployment", API, "spec", GONE, Effect.REFUSED, "spec.selector is immutable"),
        ("Deployment", API, "spec/selector/matchLabels/app", "x", Effect.REFUSED, "--cascade=orphan"),
        ("StatefulSet", CONSENSUS, "spec/serviceName", "x", Effect.REFUSED, "spec.serviceName is immutable"),
        ("StatefulSet", CONSENSUS, f"{CLAIM}/storageClassName", "x", Effect.REFUSED, "[data].spec.storage"),
        ("StatefulSet", CONSENSUS, STORAGE, "200Gi", Effect.PATCHED, ""),
        ("StatefulSet", "novacron-dwcp-store", STORAGE, "200Gi", Effect.PATCHED, ""),
        ("StorageClass", CONSENSUS, "provisioner", "x", Effect.REFUSED, "provisioner is immutable"),
        ("PriorityClass", "novacron-critical", "value", 5, Effect.REFUSED, "value is immutable"),
        (
            "CustomResourceDefinition",
            DEFINITION,
            "spec/scope",
            "Cluster",
            Effect.REFUSED,
            "keep the old value",
        ),
        ("RoleBinding", OPERATOR, "roleRef/name", "x", Effect.REFUSED, "roleRef.name is immutable"),
        ("ConfigMap", "novacron-dwcp-config", "data/dwcp.yaml", "x", Effect.PATCHED, ""),
        ("Namespace", "novacron", "", GONE, Effect.PRUNED, "everything in it is deleted"),
    ],
)
def test_an_update_has_the_effect_that_the_api_server_gives_it(kind, name, path, value, effect, words):
    files = [changed(kind, name, path, value)]
    (verdict,) = verdicts(files, beside)
    assert (verdict.effect, words in verdict.words) == (effect, True), verdict.words


def test_nobody_is_told_to_delete_what_takes_data_along():
    (verdict,) = verdicts([changed("CustomResourceDefinition", DEFINITION, "spec/scope", "Cluster")], beside)
    assert "delete" not in verdict.words


@pytest.mark.parametrize(
    ("region", "words"),
    [
        ("us-east-1", "20 to 100 pods, as a canary rollout"),
        ("eu-west-1", "25 to 166 pods across 2 clusters, maxSurge 1, maxUnavailable 0"),
    ],
)
def test_restart_has_the_pod_count_of_the_autoscaler(region, words):
    (verdict,) = verdicts([changed("Deployment", API, IMAGE, "novacron/api:3.1.0", region=region)], beside)
    assert verdict.words == words


def test_another_notation_of_a_quantity_is_shown_but_restarts_nothing():
    (verdict,) = verdicts([changed("Deployment", API, MEMORY, "32768Mi", before="32Gi")], beside)
    assert (verdict.effect, verdict.words) == (Effect.PATCHED, "only the notation of a quantity changes")
    assert [(change.old, change.new) for change in verdict.changes] == [("32Gi", "32768Mi")]


def test_spelling_out_a_default_restarts_nothing():
    files = [
        changed("Deployment", API, "spec/template/spec/dnsPolicy", each)
        for each in ("ClusterFirst", "Default")
    ]
    assert [verdicts([file], beside)[0].effect for file in files] == [Effect.PATCHED, Effect.RESTARTED]


def test_the_same_change_in_two_regions_is_told_once():
    files = [changed("Deployment", API, "spec/minReadySeconds", 99, region=region) for region in REGIONS]
    (verdict,) = verdicts(files, beside)
    assert verdict.clusters == tuple(f"production/{region}" for region in REGIONS)


def test_what_the_api_server_refuses_comes_first():
    files = [
        changed("HorizontalPodAutoscaler", "novacron-api-hpa", "spec/minReplicas", 3),
        changed("PriorityClass", "novacron-critical", "value", 5),
    ]
    assert [each.effect for each in verdicts(files, beside)] == [Effect.REFUSED, Effect.PATCHED]


def test_what_a_removed_region_or_part_leaves_stays_and_is_no_loss():
    folder = place("Namespace", "novacron").parents[1]
    files = [
        ChangedFile(path=file.relative_to(ROOT).as_posix(), old=file.read_bytes(), new=None)
        for file in folder.rglob("*.yaml")
    ]
    found = verdicts(files, beside, removed(folder.relative_to(ROOT).as_posix()))
    assert {verdict.effect for verdict in found} == {Effect.LEFT}
    assert {risk.rule.id for verdict in found for risk in verdict.risks} == {"left-running"}
    assert max(verdict.severity for verdict in found) < Severity.DANGER


@pytest.mark.parametrize("text", [b"<<<<<<< HEAD\na: 1\n=======\na: 2\n>>>>>>> work\n", b"a: 1\n", b"a\n"])
def test_a_file_that_holds_no_manifest_is_named_and_one_that_held_none_is_new(text):
    file = place("StatefulSet", CONSENSUS)
    path = file.relative_to(ROOT).as_posix()
    with pytest.raises(UserError, match=f"{path}: .* run novacron synth"):
        verdicts([ChangedFile(path=path, old=file.read_bytes(), new=text)], beside)
    (verdict,) = verdicts([ChangedFile(path=path, old=text, new=file.read_bytes())], beside)
    assert verdict.effect is Effect.CREATED
