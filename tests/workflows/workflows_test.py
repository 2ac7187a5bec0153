"""Properties of all GitHub workflows, including the one that `novacron init` writes."""

import re

import yaml

from tests.repository import ROOT

STARTER = ROOT / "charts_py/starter/workflow.yaml"
WORKFLOWS = (*sorted((ROOT / ".github/workflows").iterdir()), STARTER)


def test_every_action_is_pinned_to_one_commit_in_all_workflows():
    uses = {action for file in WORKFLOWS for action in re.findall(r"uses: (?!\./)(.*)", file.read_text())}
    assert [use for use in uses if not re.fullmatch(r"[\w/-]+@[0-9a-f]{40} # v[\d.]+", use)] == []
    actions = sorted(use.partition("@")[0] for use in uses)
    assert actions == sorted(set(actions))
    assert "actions/checkout" in actions


def test_only_the_job_that_writes_the_report_has_credentials():
    for file in (ROOT / ".github/workflows/review.yaml", STARTER):
        workflow = yaml.safe_load(file.read_text())
        assert workflow["permissions"] == {"contents": "read"}
        *others, report = workflow.pop("jobs").values()
        assert re.findall(r"secrets\.|github\.token", str([workflow, *others])) == []
        assert [job for job in others if "permissions" in job] == []
        assert re.findall("cache|artifact", str(report)) == []


def test_own_review_workflow_has_the_safeguards_of_the_starter():
    starter = yaml.safe_load(STARTER.read_text())["jobs"]["report"]
    own = yaml.safe_load((ROOT / ".github/workflows/review.yaml").read_text())["jobs"]["review"]
    del starter["env"]["FLEET_DIRECTORY"]
    assert (own["env"], own["permissions"]) == (starter["env"], starter["permissions"])
    assert own["steps"][:2] == starter["steps"][:2]


def test_new_repositories_pin_the_helm_and_kustomize_that_the_tests_use():
    versions = yaml.safe_load(STARTER.read_text())["env"]
    gitlab = yaml.safe_load(STARTER.with_name("gitlab-jobs.yml").read_text().replace("__SUFFIX__", ""))
    variables = gitlab["novacron-manifests"]["variables"] | gitlab["novacron-review"]["variables"]
    assert versions.items() <= variables.items()
    assert f"helm.sh/helm/v4 {versions['HELM_VERSION']}\n" in (ROOT / "tools/go/helm/go.mod").read_text()
    assert (
        f"kustomize/v5 {versions['KUSTOMIZE_VERSION']}\n" in (ROOT / "tools/go/kustomize/go.mod").read_text()
    )
