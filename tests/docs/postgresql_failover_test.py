"""Follow the PostgreSQL failover and its way back in the example fleet, and review each pull request."""

import json

import pytest

from tests.fakes.waivers import paste_waiver
from tests.in_process_cli import novacron_output
from tests.platform import failover_commits
from tests.platform.fleet import Fleet
from tests.repository import Repository, git
from tests.review.small_fleet import all_risks


def review(repository, fail_on):
    return json.loads(novacron_output(repository, "diff", "HEAD^", "--json", "--fail-on", fail_on))


def changed_objects(report):
    return {(verdict["object"], *verdict["clusters"]) for verdict in report["verdicts"]}


@pytest.mark.long(seconds=20)
def test_failover_changes_three_objects_and_no_rollout_except_that_of_core(tmp_path):
    fleet = Fleet.create(tmp_path / "git")
    repository = Repository.copy(fleet.root, with_generated=False, only="production")
    start = fleet.synth_and_push("Describe the fleet")

    def changed_rollouts():
        return git(fleet.root, "diff", "--name-only", start, "--", "argocd").split()

    promotion = failover_commits.promote(fleet)
    report = review(repository, "danger")
    assert [risk["rule"] for risk in all_risks(report)] == ["standby-promoted"]
    assert changed_objects(report) == {
        ("Cluster.postgresql.cnpg.io novacron/novacron-postgresql", "production/eu-west-1"),
        ("NovaCronRegion.novacron.io novacron/eu-west-1", "production/eu-west-1"),
    }

    failover_commits.override(fleet)
    (application,) = review(repository, "warning")["verdicts"]
    assert application["object"] == "Application.argoproj.io argocd/novacron-production-eu-west-1-core"
    assert [change["new"] for change in application["changes"]] == [promotion]
    assert changed_rollouts() == ["argocd/rollouts/production/core/applications.jsonnet"]

    failover_commits.bring_back(fleet)
    paste_waiver(fleet.root, review(repository, "never"))
    report = review(repository, "danger")
    rules = {risk["rule"] for risk in all_risks(report)}
    assert "backups-end" in rules, "the guide names a needless waiver"
    assert "rollout-weakened" not in rules
    assert len(changed_objects(report)) == 9
    assert not changed_rollouts()
