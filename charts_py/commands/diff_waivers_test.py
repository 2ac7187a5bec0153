import datetime

import pytest

from charts_py.commands.diff_waivers import apply_waivers
from charts_py.contract import labels
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.fleet.raw_file import read_waiver
from charts_py.review.model import Effect, Verdict

TODAY = datetime.date(2030, 1, 15)
OBJECT = ObjectId(group="apps", kind="StatefulSet", namespace="novacron", name="novacron-consensus")
RISK = Finding(RiskRule.CONSENSUS_REMOVED, "all is lost", "don't")


def severity(expires: str, *clusters: str) -> Severity:
    waiver = read_waiver(
        {"rule": RISK.rule, "object": str(OBJECT), "reason": "the region moves", "expires": expires}
    )
    verdict = Verdict(
        clusters=clusters, object=OBJECT, effect=Effect.PRUNED, detail="", changes=(), risks=(RISK,)
    )
    waived = apply_waivers(verdict, {"lab": [waiver], "production": []}, TODAY)
    assert ("the region moves" in waived.risks[0].fix) is (waived.severity == Severity.NOTICE)
    return waived.severity


def test_waived_risk_is_a_notice_until_the_waiver_expires() -> None:
    assert severity("2030-01-15", "lab/one") == Severity.NOTICE
    assert severity("2030-01-14", "lab/one") == Severity.DANGER
    assert severity("2030-31-01", "lab/one") == Severity.DANGER
    assert severity(2031, "lab/one") == Severity.DANGER


def test_risk_is_waived_only_if_every_affected_environment_has_a_waiver() -> None:
    assert severity("2030-02-01", "lab/one", "lab/two") == Severity.NOTICE
    assert severity("2030-02-01", "lab/one", "production/one") == Severity.DANGER


@pytest.mark.parametrize(
    ("environment", "waived_in", "expected"),
    [
        ("lab", ["lab"], Severity.NOTICE),
        ("lab", ["production"], Severity.DANGER),
        ("removed", ["lab"], Severity.DANGER),
        ("removed", ["lab", "production"], Severity.NOTICE),
        (None, ["lab"], Severity.DANGER),
        (None, ["lab", "production"], Severity.NOTICE),
    ],
)
def test_argo_cd_object_needs_a_waiver_in_its_environment_or_in_all(environment, waived_in, expected):
    waiver = read_waiver(
        {"rule": RISK.rule, "object": str(OBJECT), "reason": "reviewed", "expires": "2030-02-01"}
    )
    manifest = {"metadata": {"labels": {labels.ENVIRONMENT: environment} if environment else {}}}
    verdict = Verdict(
        clusters=("argocd",),
        object=OBJECT,
        effect=Effect.PRUNED,
        detail="",
        changes=(),
        risks=(RISK,),
        old=manifest,
    )
    waivers = {name: [waiver] if name in waived_in else [] for name in ("lab", "production")}
    waived = apply_waivers(verdict, waivers, TODAY)
    assert waived.severity == expected


def test_risk_says_that_its_waiver_has_expired() -> None:
    waiver = read_waiver(
        {"rule": RISK.rule, "object": str(OBJECT), "reason": "planned", "expires": "2030-01-14"}
    )
    verdict = Verdict(
        clusters=("lab/one",), object=OBJECT, effect=Effect.PRUNED, detail="", changes=(), risks=(RISK,)
    )
    (risk,) = apply_waivers(verdict, {"lab": [waiver]}, TODAY).risks
    assert risk.problem == f"{RISK.problem} (its waiver expired on 2030-01-14)"
