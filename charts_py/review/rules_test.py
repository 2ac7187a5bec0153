"""Tests of the risks and effects for the user's own objects, each given as a whole old and new object."""

import pytest

from charts_py.contract.finding import Severity
from charts_py.contract.risks import RiskRule
from charts_py.review.fleet.files import review_files
from charts_py.review.model import Effect
from tests.fakes.manifest_changes import lookup
from tests.fakes.risky_changes import (
    BLOCK,
    CATCH_ALL,
    HOOK,
    NON_ROOT,
    OPTIONS,
    RISKY,
    annotated,
    changed_file,
    chart,
    container,
    pod,
    postgres,
    role,
    verdict,
)

HARMLESS = [
    ("Secret", "stringData: {key: plain}", annotated("version", "2", "stringData: {key: plain}")),
    (
        "Deployment",
        pod("hostNetwork: true, containers: [{name: web}]"),
        pod("hostNetwork: true, containers: [{name: web, ports: [{hostPort: 80}]}]"),
    ),
    ("Deployment", None, container(f"image: 'web:1', {NON_ROOT}")),
    (
        "Deployment",
        container("securityContext: {privileged: true}"),
        container("image: a, securityContext: {privileged: true}"),
    ),
    ("Deployment", container(NON_ROOT), pod(f"{NON_ROOT}, containers: [{{name: web}}]")),
    (
        "Deployment",
        container("securityContext: {capabilities: {}}"),
        container("securityContext: {capabilities: {add: [NET_BIND_SERVICE]}}"),
    ),
    ("Deployment", container("image: 'web:9f2c1aa'"), container("image: 'web:1b7d3ee'")),
    ("Deployment", container("image: 'web:1.9.0'"), container("image: 'web:1.10.0'")),
    ("Deployment", "spec: {replicas: 1}", ""),
    ("Cluster", postgres("17.2"), postgres("17")),
    ("Namespace", annotated(OPTIONS, "Delete=false, Prune=false"), None),
    ("Cluster", annotated(OPTIONS, "Prune=false"), annotated(OPTIONS, "Prune=confirm")),
    ("Application", chart("v1.10.0"), chart("v1.21.1")),
    ("ClusterRole", role("['*']"), role("[get]")),
    ("Secret", None, "stringData: {key: 'ENC[AES256_GCM,data:Zm9v]'}"),
    (
        "Service",
        "spec: {type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8]}",
        "spec: {type: ClusterIP}",
    ),
    ("VirtualService", f"spec: {{http: [{CATCH_ALL}]}}", f"spec: {{http: [{BLOCK}, {CATCH_ALL}]}}"),
    ("Job", annotated(HOOK, "PreSync"), None),
]


@pytest.mark.parametrize(("rule", "kind", "old", "new"), RISKY)
def test_risky_change_is_reported(rule, kind, old, new):
    assert rule in {risk.rule for risk in verdict(kind, old, new).risks}


@pytest.mark.parametrize(("kind", "old", "new"), HARMLESS)
def test_harmless_change_has_no_risk(kind, old, new):
    assert verdict(kind, old, new).risks == ()


@pytest.mark.parametrize(("kind", "severity"), [("Cluster", Severity.DANGER), ("Service", Severity.WARNING)])
def test_object_that_moves_to_another_application_can_be_pruned(kind, severity):
    (result,) = review_files(
        [changed_file(kind, "", None), changed_file(kind, None, "", layer="app")], lookup
    )
    assert [(risk.rule, risk.severity) for risk in result.risks] == [(RiskRule.APPLICATION_CHANGED, severity)]


@pytest.mark.parametrize(
    ("name", "value", "effect"),
    [
        (HOOK, "PreSync", Effect.RECREATED),
        ("helm.sh/hook", "pre-install,pre-upgrade", Effect.RECREATED),
        (OPTIONS, "Force=true,Replace=true", Effect.RECREATED),
        (OPTIONS, "Replace=true", Effect.REFUSED),
        (HOOK, "Skip", Effect.NOT_APPLIED),
        ("helm.sh/hook", "pre-delete", Effect.NOT_APPLIED),
        ("helm.sh/hook", "test", Effect.NOT_APPLIED),
        ("team", "shop", Effect.REFUSED),
    ],
)
def test_new_image_of_a_job_is_refused_unless_argo_cd_recreates_the_job(name, value, effect):
    old, new = (annotated(name, value, container(f"image: 'migrate:1.{minor}'")) for minor in (0, 1))
    assert verdict("Job", old, new).effect is effect


def test_object_with_prune_false_stays_in_the_cluster():
    assert verdict("Namespace", annotated(OPTIONS, "Prune=false"), None).effect is Effect.LEFT


@pytest.mark.parametrize(
    ("kind", "body"), [("Job", annotated(HOOK, "PreSync")), ("Cluster", annotated(OPTIONS, "Prune=false"))]
)
def test_unchanged_object_that_is_never_pruned_can_move_to_another_application(kind, body):
    """Argo CD skips hooks in `getSyncTasks`, and objects with Prune=false in `pruneObject`."""
    files = [changed_file(kind, body, None), changed_file(kind, None, body, layer="app")]
    assert review_files(files, lookup) == []
