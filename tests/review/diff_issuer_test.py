"""How `novacron diff` rates a change of the issuer, and the end of the policy that guards it."""

import json

import pytest
import yaml

from tests.fakes.reviewed_change import manifest, ratings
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


def cert_manager(**issuer):
    return {"certificates": "cert-manager", "issuer": issuer}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ({}, cert_manager(name="ca"), "the ClusterIssuer ca instead of the operator"),
        (cert_manager(name="ca"), {}, "the operator instead of the ClusterIssuer ca"),
        (
            cert_manager(name="a"),
            cert_manager(name="b"),
            "the ClusterIssuer b instead of the ClusterIssuer a",
        ),
        (cert_manager(name="ca"), cert_manager(name="ca", kind="Issuer"), "the Issuer ca instead of"),
    ],
)
def test_another_issuer_is_reported_once(tmp_path, old, new, expected):
    fleet = TeamFleet.create(tmp_path / "fleet", regions=["one"])
    commit_security(fleet, **old)
    commit_security(fleet, **new)
    report = novacron(fleet, "diff", "HEAD^", "--json").stdout
    (risk,) = (each for each in all_risks(json.loads(report)) if each["rule"] == "ca-replaced")
    assert expected in json.dumps(risk)


def test_spelling_out_the_defaults_keeps_the_ca():
    def region(**spec):
        return [manifest("NovaCronRegion.novacron.io", "local", {"spec": spec}, namespace="novacron")]

    assert not ratings(region(), region(security={"certificates": "self-signed"}))
    implicit, explicit = cert_manager(name="ca"), cert_manager(name="ca", kind="ClusterIssuer")
    assert not ratings(region(security=implicit), region(security=explicit))
