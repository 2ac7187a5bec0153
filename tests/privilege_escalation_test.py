from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from charts_py.contract import names
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Access
from charts_py.fleet.read import read_fleet
from charts_py.tree.checks.cluster_view import ClusterView
from charts_py.tree.checks.rules.rbac import COMMANDS, command_gives_more_rights, powers
from tests.feature_matrix_test import CASES, made, read
from tests.repository import ROOT

PEOPLE = Access(viewers=("staff",), operators=("platform",))


def regions(folder: Path) -> Iterator[Region]:
    for choices in CASES:
        (environment,) = read(folder, choices)
        yield environment.regions[0]
    for environment in read_fleet(ROOT / "fleet"):
        yield from environment.regions


@pytest.mark.slow
def test_no_setting_lets_people_get_more_rights_than_they_were_granted(tmp_path: Path) -> None:
    seen = set()
    for region in regions(tmp_path):
        named = replace(region, access=PEOPLE)
        found = [each for objects in made(named).values() for each in objects]
        view = ClusterView([(ObjectId.of(each), each) for each in found])
        assert list(command_gives_more_rights.check(view)) == []
        roles = {(each["kind"], each["metadata"]["name"]): each for each in found if "rules" in each}
        for each in found:
            if any(subject["kind"] == "Group" for subject in each.get("subjects", ())):
                rules = roles[each["roleRef"]["kind"], each["roleRef"]["name"]]["rules"]
                seen |= {(each["metadata"].get("namespace", ""), power) for power in powers(rules)}
    assert seen == {(names.NAMESPACE, COMMANDS)}
