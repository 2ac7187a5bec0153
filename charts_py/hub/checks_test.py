from copy import deepcopy

import pytest

from charts_py.contract.third_party import TESTED_ARGOCD_VERSION
from charts_py.hub.checks import check_argocd, check_policies, failed
from charts_py.hub.files import HUB, HubFiles

API_VERSION = "admissionregistration.k8s.io/v1"
POLICY = {
    "apiVersion": API_VERSION,
    "kind": "ValidatingAdmissionPolicy",
    "metadata": {"name": "order"},
    "spec": {
        "failurePolicy": "Fail",
        "matchConstraints": {"resourceRules": [{"resources": ["applications"]}]},
        "validations": [{"expression": "!has(object.operation)"}],
    },
}
BINDING = {
    "apiVersion": API_VERSION,
    "kind": "ValidatingAdmissionPolicyBinding",
    "metadata": {"name": "order"},
    "spec": {"policyName": "order", "validationActions": ["Deny"]},
}
FILES = HubFiles(
    instance=HUB,
    namespace="argocd",
    required_version=(3, 0),
    settings={"metadata": {"name": "argocd-cm"}},
    policies=[POLICY, BINDING],
    roots={},
    applications=[],
    paths={},
    fleet=[],
)


def problems(live_policies, live_bindings):
    responses = {
        f"/apis/{API_VERSION}/validatingadmissionpolicies": {"items": live_policies},
        f"/apis/{API_VERSION}/validatingadmissionpolicybindings": {"items": live_bindings},
    }
    return [result.found for result in failed(check_policies(FILES, responses.get))]


def edited(manifest, **fields):
    return manifest | {"spec": manifest["spec"] | fields}


def test_policy_with_server_defaults_matches_git():
    policy = deepcopy(POLICY)
    constraints = policy["spec"]["matchConstraints"]
    constraints.update(matchPolicy="Equivalent", namespaceSelector={}, objectSelector={})
    constraints["resourceRules"][0]["scope"] = "*"
    assert problems([policy], [BINDING]) == []


@pytest.mark.parametrize(
    "fields",
    [
        {"validations": [{"expression": "true"}]},
        {"failurePolicy": "Ignore"},
        {"matchConditions": [{"name": "never", "expression": "false"}]},
    ],
)
def test_edited_policy_is_reported(fields):
    assert problems([edited(POLICY, **fields)], [BINDING]) == ["order is different from Git"]


def test_edited_binding_is_reported():
    binding = edited(BINDING, validationActions=["Warn"])
    assert problems([POLICY], [binding]) == ["binding order is different from Git"]


def test_missing_binding_is_reported_although_its_policy_has_the_same_name():
    assert problems([POLICY], []) == ["binding order is missing"]


def version_check(major, minor):
    container = {"name": "application-controller", "image": f"quay.io/argoproj/argocd:v{major}.{minor}.9"}
    workloads = {"items": [{"spec": {"template": {"spec": {"containers": [container]}}}}]}
    return check_argocd(FILES, {"/apis/apps/v1/namespaces/argocd/statefulsets": workloads}.get)[0]


def test_argo_cd_that_is_newer_than_the_tested_minor_version_is_a_warning():
    major, minor = TESTED_ARGOCD_VERSION
    assert version_check(major, minor).ok
    newer = version_check(major, minor + 1)
    assert (newer.ok, newer.warning, failed([newer])) == (False, True, [])
    assert f"{major}.{minor + 1} is newer than {major}.{minor}" in newer.found
