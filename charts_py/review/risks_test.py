"""For each risk, a change to the production manifests that has it and one that does not."""

import pytest

from charts_py.generated_files.destinations import Destinations
from charts_py.review.fleet.files import review_files
from tests.fakes.manifest_changes import (
    CASES,
    LAYER_REMOVED,
    MOVED,
    SWAPPED,
    changed_file,
    emptied_layers,
    layer_of,
    lookup,
    moved_layers,
    unchanged_file,
)


def reported_risks(kind, name, path, value, before=None):
    if value in (MOVED, SWAPPED):
        us, eu = (unchanged_file(kind, name, region) for region in ("us-east-1", "eu-west-1"))
        clusters = {layer_of(us): ("a", "b")} | ({layer_of(eu): ("b", "a")} if value is SWAPPED else {})
        files, destinations = [us, eu][: len(clusters)], moved_layers(clusters)
    else:
        files = [changed_file(kind, name, path, value, before)]
        destinations = emptied_layers(layer_of(files[0])) if value is LAYER_REMOVED else Destinations()
    return {risk.rule.id for verdict in review_files(files, lookup, destinations) for risk in verdict.risks}


@pytest.mark.parametrize("rule", CASES)
def test_risk_is_reported_for_a_bad_change_and_not_for_a_good_one(rule):
    kind, name, path, bad, good, *before = CASES[rule]
    assert rule in reported_risks(kind, name, path, bad, *before)
    assert rule not in reported_risks(kind, name, path, good, *before)
