"""How `novacron diff` rates each change that can shorten the history of the VMs."""

import json
from dataclasses import fields

import pytest
import yaml

from charts_py.contract.settings.dwcp import History
from tests.docs.fleet_edits import ONE_REGION, edited
from tests.in_process_cli import novacron_output
from tests.repository import git
from tests.review.small_fleet import SmallFleet, risks

pytestmark = pytest.mark.slow

HOSTS = "defaults: {store: {hosts: [{name: kvm-1.example}]}, network: {dwcpEndpoint: 'dwcp.example:8888'}}"
OLD_IMAGE = "images: {dwcpNetwork: {tag: 3.7.0}}"
XFS = "defaults: {provider: aws, store: {fileSystem: xfs}}"
XFS_WITHOUT_EFFECT = "defaults: {provider: aws, store: {fileSystem: xfs, volume: {storageClass: gp3}}}"
LONG = {"minAgeHours": 24, "keepHourly": 48, "keepDaily": 30, "keepWeekly": 52}


def history(**keys):
    return json.dumps({"defaults": {"store": {"history": keys}}})


def patch(name, body):
    return json.dumps({"defaults": {"patches": {name: body}}})


def patch_store(**container):
    pod = {"containers": [{"name": "dwcp-network", **container}]}
    return patch("StatefulSet/novacron-dwcp-store", {"spec": {"template": {"spec": pod}}})


def commit(root, *excerpts, **top_level):
    fleet = SmallFleet(root=root)
    git(root, "init", "-qb", "main")
    settings = yaml.safe_load(ONE_REGION)
    for excerpt in (HOSTS, *excerpts):
        if excerpt == OLD_IMAGE:
            settings["images"] |= yaml.safe_load(excerpt)["images"]
        else:
            settings = edited(settings, excerpt)
    fleet.write({"fleet/production.yaml": json.dumps(settings | top_level), ".gitignore": ".novacron\n"})
    novacron_output(fleet, "synth")
    fleet.commit()
    return git(root, "rev-parse", "HEAD").strip()


def losses(root):
    """Return the regions and the details of each `data-deleted` danger of the last commit."""
    output = novacron_output(SmallFleet(root=root), "diff", "HEAD^", "--json", "--synth-check", "success")
    result = []
    for verdict in json.loads(output)["verdicts"]:
        for risk in verdict["risks"]:
            if (risk["severity"], risk["rule"]) == ("danger", "data-deleted"):
                result.append((verdict["clusters"], risk["consequence"].partition(": ")[2]))
    return result


SHORTER = {
    "removed": (
        [history(**LONG)],
        [],
        "minAgeHours falls from 24 to 0; keepHourly falls from 48 to 0; keepDaily falls from 30 to 7; "
        "keepWeekly falls from 52 to 0",
    ),
    "one key for another": ([history(keepWeekly=8)], [history(keepDaily=60)], "keepWeekly falls from 8 to 0"),
    "below the default": ([], [history(keepDaily=6)], "keepDaily falls from 7 to 6"),
    "explicit default removed": (
        [history(keepDaily=7)],
        [],
        "without reflinks, the default daily ones count towards a host's --keep",
    ),
    "older image": ([], [OLD_IMAGE], "version 3.7.0 keeps no daily ones by default without reflinks"),
    "below the default on XFS": ([XFS, history(keepDaily=8)], [XFS], "keepDaily falls from 8 to 7"),
    "older image with another StorageClass": (
        [XFS_WITHOUT_EFFECT],
        [XFS_WITHOUT_EFFECT, OLD_IMAGE],
        "version 3.7.0 keeps no daily ones by default without reflinks",
    ),
    "default of an older image": (
        [history(keepDaily=3), OLD_IMAGE],
        [OLD_IMAGE],
        "version 3.7.0 keeps no daily ones by default without reflinks",
    ),
    "patched file": (
        [history(keepWeekly=8)],
        [
            history(keepWeekly=8),
            patch(
                "ConfigMap/novacron-dwcp-config",
                {
                    "data": {
                        "dwcp.yaml": "environment: production\nregion: us-east-1\nhistory: {keepWeekly: 2}\n"
                    }
                },
            ),
        ],
        "keepWeekly falls from 8 to 2",
    ),
    "another file": (
        [history(keepWeekly=8)],
        [history(keepWeekly=8), patch_store(env=[{"name": "NOVACRON_CONFIG", "value": "/data/own.yaml"}])],
        "keepWeekly falls from 8 to 0",
    ),
}

NOT_SHORTER = {
    "longer": ([], [history(**LONG)]),
    "explicit defaults": ([], [history(minAgeHours=0, keepDaily=7)]),
    "from no daily ones to the default": ([history(keepDaily=0)], []),
    "upgrade": ([OLD_IMAGE], []),
    "older image with an explicit policy": ([history(keepDaily=7)], [history(keepDaily=7), OLD_IMAGE]),
    "explicit default removed on XFS": ([XFS, history(keepDaily=7)], [XFS]),
    "older image on XFS": ([XFS], [XFS, OLD_IMAGE]),
    "another setting": (
        [history(**LONG)],
        [history(**LONG), "defaults: {store: {scrub: {intervalDays: 3}}}"],
    ),
}


def test_example_policy_has_every_key():
    assert len(LONG) == len(fields(History))


@pytest.mark.parametrize(("old", "new", "expected"), SHORTER.values(), ids=SHORTER)
def test_shorter_history_is_one_danger(old, new, expected, tmp_path):
    commit(tmp_path, *old)
    commit(tmp_path, *new)
    assert losses(tmp_path) == [(["production/us-east-1"], expected)]


@pytest.mark.parametrize(("old", "new"), NOT_SHORTER.values(), ids=NOT_SHORTER)
def test_history_that_is_not_shorter_is_no_danger(old, new, tmp_path):
    commit(tmp_path, *old)
    commit(tmp_path, *new)
    assert losses(tmp_path) == []


def test_file_that_cannot_be_parsed_is_not_evaluated(tmp_path):
    commit(tmp_path)
    commit(tmp_path, patch("ConfigMap/novacron-dwcp-config", {"data": {"dwcp.yaml": "history: {keepDaily"}}))
    fleet = SmallFleet(root=tmp_path)
    assert "the agents' memory limits were not checked" in novacron_output(fleet, "synth", "--all-warnings")
    report = json.loads(novacron_output(fleet, "diff", "HEAD^", "--json", "--synth-check", "success"))
    assert "danger not-evaluated ConfigMap" in risks(report)


def test_renamed_region_is_compared_with_the_store_in_its_cluster(tmp_path):
    commit(tmp_path, history(keepWeekly=8))
    commit(tmp_path, regions=[{"name": "virginia", "cluster": "us-east-1"}])
    assert [details for _, details in losses(tmp_path)] == ["keepWeekly falls from 8 to 0"]


def test_only_the_region_with_the_shorter_history_has_the_danger(tmp_path):
    east = {"name": "us-east-1"}
    west = {"name": "eu-west-1", "network": {"dwcpEndpoint": "west.example:8888"}}
    issuer = "defaults: {security: {certificates: cert-manager, issuer: {name: ca}}}"
    commit(tmp_path, issuer, history(keepWeekly=8), regions=[east, west])
    west["store"] = {"history": {"keepWeekly": 2}}
    commit(tmp_path, issuer, history(keepWeekly=8), regions=[east, west])
    assert losses(tmp_path) == [(["production/eu-west-1"], "keepWeekly falls from 8 to 2")]


def test_override_with_a_commit_that_has_a_shorter_history_is_a_danger(tmp_path):
    earlier = commit(tmp_path)
    commit(tmp_path, history(keepWeekly=8))
    override = {"argocd": {"layers": {"dwcp": {"overrides": {"us-east-1": earlier}}}}}
    commit(tmp_path, history(keepWeekly=8), json.dumps(override))
    assert losses(tmp_path) == [(["production/us-east-1"], "keepWeekly falls from 8 to 0")]
