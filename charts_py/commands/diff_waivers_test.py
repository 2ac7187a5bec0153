import datetime

from charts_py.commands.diff_waivers import accepted
from charts_py.contract.manifest import ObjectId
from charts_py.contract.risks import RiskRule, Severity
from charts_py.review.model import Effect, Risk, Verdict

TODAY = datetime.date(2030, 1, 15)
OBJECT = ObjectId(group="apps", kind="StatefulSet", namespace="novacron", name="novacron-consensus")
RISK = Risk(RiskRule.CONSENSUS_REMOVED, "all is lost", "don't")


def severity(expires: str, *clusters: str) -> int:
    waiver = {"rule": RISK.rule.id, "object": str(OBJECT), "reason": "the region moves", "expires": expires}
    verdict = Verdict(
        clusters=clusters, object=OBJECT, effect=Effect.PRUNED, words="", changes=(), risks=(RISK,)
    )
    (found,) = accepted([verdict], {"lab": [waiver]}, TODAY)
    assert ("the region moves" in found.risks[0].fix) is (found.severity == Severity.NOTICE)
    return found.severity


def test_an_accepted_risk_is_a_note_until_its_last_day() -> None:
    assert severity("2030-01-15", "lab/one") == Severity.NOTICE
    assert severity("2030-01-14", "lab/one") == Severity.DANGER


def test_a_risk_for_several_environments_is_accepted_by_all_of_them_or_not_at_all() -> None:
    assert severity("2030-02-01", "lab/one", "lab/two") == Severity.NOTICE
    assert severity("2030-02-01", "lab/one", "production/one") == Severity.DANGER
