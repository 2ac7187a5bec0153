"""For each risk, a change to the production manifests that has it and one that does not."""

import pytest

from tests.fakes.manifest_changes import CASES, reported_risks


@pytest.mark.parametrize("rule", CASES)
def test_risk_is_reported_for_a_bad_change_and_not_for_a_good_one(rule):
    kind, name, path, bad, good, *before = CASES[rule]
    assert rule in reported_risks(kind, name, path, bad, *before)
    assert rule not in reported_risks(kind, name, path, good, *before)
