from pathlib import Path

import pytest
import yaml

from bench.synth.fleet import change_one_field, write_fleet
from charts_py.fleet.read import read_fleet


@pytest.mark.parametrize("regions", [None, 1, 7])
def test_scaled_fleet_is_valid_and_has_the_requested_number_of_regions(
    tmp_path: Path, regions: int | None
) -> None:
    write_fleet(regions, tmp_path / "production.yaml")
    (environment,) = read_fleet(tmp_path)
    assert len(environment.regions) == (regions or 3)


@pytest.mark.slow
def test_change_one_field_always_changes_exactly_one_value(tmp_path: Path) -> None:
    fleet = tmp_path / "production.yaml"
    write_fleet(4, fleet)
    for _ in range(60):
        before = yaml.safe_load(fleet.read_text())
        change_one_field(fleet)
        after = yaml.safe_load(fleet.read_text())
        assert after["regions"][0]["api"].pop("minReplicas") != before["regions"][0]["api"].pop("minReplicas")
        assert after == before
