import datetime
from dataclasses import replace

import pytest

from charts_py.contract.settings.waiver import Waiver
from charts_py.contract.waivers import find_waiver

TODAY = datetime.date(2026, 12, 15)
CLAIM = "PersistentVolumeClaim shop/data"
WAIVER = Waiver(rule="schema", object=CLAIM, reason="it is a cache", expires="2026-12-15")


def test_waiver_applies_only_to_its_rule_and_object():
    assert find_waiver([WAIVER], "schema", "shop.yaml", CLAIM, today=TODAY) is WAIVER
    assert find_waiver([WAIVER], "schema", f"{CLAIM}-2", today=TODAY) is None
    assert find_waiver([WAIVER], "secret-missing", CLAIM, today=TODAY) is None


@pytest.mark.parametrize("expires", ["2026-12-14", "2026-31-01", "2027-02-30", "never"])
def test_waiver_with_a_past_or_invalid_date_does_not_apply(expires):
    assert find_waiver([replace(WAIVER, expires=expires)], WAIVER.rule, CLAIM, today=TODAY) is None


@pytest.mark.parametrize("rule", ["duplicate-object", "data-deleted"])
def test_duplicate_object_or_risk_of_a_change_accepts_no_standing_waiver(rule):
    waiver = replace(WAIVER, rule=rule)
    assert find_waiver([waiver], waiver.rule, CLAIM, today=TODAY) is None
