"""Tests for the app. Run them with `pytest fleet/app`."""

from pathlib import Path

import pytest

# Import from charts_py before cdk8s, so that cdk8s runs on the Node that NovaCron includes.
from charts_py import Region, check, final_objects, load_regions

# isort: split
from main import build

ROOT = Path(__file__).parents[2]
REGIONS = load_regions(ROOT)


@pytest.mark.parametrize("region", REGIONS, ids=lambda region: region.path)
def test_app_passes_validation(region: Region) -> None:
    assert [finding for finding in check(build(region), root=ROOT) if finding.severity == "error"] == []


def test_daily_report_never_runs_as_root() -> None:
    # These are the objects that generated/ gets, with the fleet's labels, patches and images.
    objects = final_objects(build(REGIONS[0]), root=ROOT)

    (job,) = [manifest for manifest in objects if manifest["metadata"]["name"] == "daily-report"]
    (container,) = job["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"]
    assert container["securityContext"]["runAsNonRoot"]
