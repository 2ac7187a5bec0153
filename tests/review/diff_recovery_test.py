"""The two commits of a restore pass the starter pipeline, which runs `novacron diff --fail-on danger`."""

import pytest
import yaml

from tests.repository import git
from tests.review.small_fleet import SmallFleet, risks

_FILE = "fleet/production.yaml"


@pytest.mark.long(seconds=20)
def test_recovery_commits_need_no_waiver_unlike_other_pauses_of_backups(tmp_path):
    fleet = SmallFleet.copy(tmp_path, with_generated=False, only="production")
    git(tmp_path, "init", "-qb", "main")
    fleet.synth()
    fleet.commit()
    settings = yaml.safe_load((tmp_path / _FILE).read_text())
    region = settings["regions"][0]

    def merge(code):
        fleet.write({_FILE: yaml.safe_dump(settings, sort_keys=False)})
        fleet.synth()
        report = fleet.report(code=code)
        fleet.commit()
        return risks(report)

    region["backup"]["recovering"] = True
    region["postgresql"] = {"rebuilds": 1}
    settings["argocd"]["lostRegions"] = [region["name"]]
    assert "warning backups-end Schedule" in merge(code=0)

    del region["backup"]["recovering"], settings["argocd"]["lostRegions"]
    merge(code=0)

    region["patches"] = {"Schedule/novacron-hourly-backup": {"spec": {"paused": True}}}
    assert "danger backups-end Schedule" in merge(code=1)
