import datetime

import pytest

from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment
from charts_py.contract.settings.waiver import Waiver
from charts_py.validation.checks.waivers import expiry_warnings, parse_object_id, unwaived_findings

TODAY = datetime.date(2030, 1, 15)
OBJECT = ObjectId(group="apps", kind="Deployment", namespace="novacron", name="novacron-api")


def finding(rule: str = "image-latest", cluster: str = "test/one", item: ObjectId = OBJECT) -> Finding:
    return Finding(rule=rule, cluster=cluster, object=item, field="spec", problem="wrong")


def waiver(rule: str = "image-latest", item: str = str(OBJECT), expires: str = "2030-01-15") -> Waiver:
    return Waiver(rule=rule, object=item, reason="until the next release", expires=expires)


def apply(findings: list[Finding], *waivers: Waiver) -> list[Finding]:
    environment = Environment(name="test", version="3.0.0", argocd=ArgoCd(), regions=(), waivers=waivers)
    return unwaived_findings([environment], {"argocd": findings}, TODAY)


def after_waivers(findings: list[Finding], *waivers: Waiver) -> list[tuple[str, str, ObjectId]]:
    unwaived = apply(findings, *waivers)
    return [(item.rule, item.cluster, item.object) for item in unwaived]


def test_waiver_applies_in_every_cluster_through_its_expiry_date() -> None:
    assert after_waivers([finding(), finding(cluster="test/two")], waiver()) == []


def test_waiver_does_not_affect_other_rules_or_objects() -> None:
    other = ObjectId(group="apps", kind="Deployment", namespace="novacron", name="other")
    unrelated = [finding(rule="image-untagged"), finding(item=other)]
    assert after_waivers([finding(), *unrelated], waiver()) == sorted(
        (item.rule, item.cluster, item.object) for item in unrelated
    )


def test_expired_waiver_is_reported_and_suppresses_nothing() -> None:
    assert after_waivers([finding()], waiver(expires="2030-01-14")) == [
        ("image-latest", "test/one", OBJECT),
        ("waiver-expired", "test", OBJECT),
    ]


@pytest.mark.parametrize(
    "rule", ["schema", "secret-missing", "role-subject-missing", "data-deleted", "object-refused"]
)
def test_waiver_that_matches_nothing_is_reported_for_any_rule(rule: str) -> None:
    assert after_waivers([], waiver(rule=rule)) == [("waiver-unused", "test", OBJECT)]


@pytest.mark.parametrize(
    ("misspelled", "hint"),
    [
        (waiver(rule="image-latst"), "image-latest"),
        (waiver(item="Deployment novacron/novacron-api"), str(OBJECT)),
    ],
)
def test_misspelled_waiver_gets_a_suggestion(misspelled: Waiver, hint: str) -> None:
    messages = [item.message for item in apply([finding()], misspelled)]
    assert any(f"available: {hint}" in message for message in messages)


def test_waiver_cannot_suppress_an_unwaivable_rule() -> None:
    duplicate = finding(rule="duplicate-object")
    assert after_waivers([duplicate], waiver(rule="duplicate-object")) == [
        ("duplicate-object", "test/one", OBJECT),
        ("waiver-unused", "test", OBJECT),
    ]


@pytest.mark.parametrize("rule", ["not-evaluated", "object-refused", "value-unused"])
def test_waiver_of_a_source_is_reported_only_after_it_expires(rule: str) -> None:
    assert apply([], waiver(rule, "charts/web")) == []
    assert [each.rule for each in apply([], waiver(rule, "charts/web", "2030-01-14"))] == ["waiver-expired"]


def test_invalid_object_id_is_kept_as_the_name() -> None:
    assert parse_object_id("novacron-api").name == "novacron-api"


@pytest.mark.parametrize(
    ("expires", "warned"),
    [("2030-01-14", False), ("2030-01-15", True), ("2030-01-28", True), ("2030-01-29", False)],
)
def test_waiver_causes_a_warning_in_its_last_two_weeks(expires: str, warned: bool) -> None:
    lab = Environment(
        name="lab", version="3.0.0", argocd=ArgoCd(), regions=(), waivers=(waiver(expires=expires),)
    )
    lines = expiry_warnings([lab], TODAY)
    assert len(lines) == warned
    assert all(f"expires on {expires}" in line.message for line in lines)


def test_every_environment_can_waive_a_finding_about_its_own_argo_cd() -> None:
    first, second = (
        Environment(name=name, version="3.0.0", argocd=ArgoCd(), regions=(), waivers=waivers)
        for name, waivers in (("first", ()), ("second", (waiver(),)))
    )
    by_cluster = {"argocd": [finding(cluster="second/one")]}
    assert unwaived_findings([first, second], by_cluster, TODAY) == []
    assert unwaived_findings([first], by_cluster, TODAY) == by_cluster["argocd"]
