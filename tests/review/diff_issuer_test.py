"""How `novacron diff` rates the end of the policy that guards the ClusterIssuer."""

import json

import pytest
import yaml

from tests.fakes.team_fleet import TeamFleet
from tests.in_process_cli import novacron
from tests.review.small_fleet import all_risks


def commit_security(fleet, **security):
    settings = fleet.read("fleet/lab.yaml") | {"runtime": True, "version": "3.7.0"}
    settings["regions"] = [{"name": "one", "security": security}]
    fleet.write("fleet/lab.yaml", yaml.safe_dump(settings))
    fleet.commit()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("security", "is_danger"),
    [
        ({"certificates": "self-signed"}, False),
        # The Issuer can have the same CA as the ClusterIssuer, which every team can then use freely.
        ({"certificates": "cert-manager", "issuer": {"name": "ca", "kind": "Issuer"}}, True),
    ],
)
def test_end_of_the_policy_is_a_danger_while_etcd_may_trust_the_issuer(tmp_path, security, is_danger):
    fleet = TeamFleet.create(tmp_path / "fleet", regions=["one"])
    commit_security(fleet, certificates="cert-manager", issuer={"name": "ca"})
    commit_security(fleet, **security)
    report = json.loads(novacron(fleet, "diff", "HEAD^", "--json").stdout)
    assert ("admission-weakened" in {each["rule"] for each in all_risks(report)}) is is_danger
