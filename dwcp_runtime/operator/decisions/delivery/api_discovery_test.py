from dwcp_runtime.operator.decisions.delivery.api_discovery import (
    ServedApis,
    parse_discovery,
    skipped_kind_messages,
)
from dwcp_runtime.operator.kube.kind import Kind

POLICY = Kind("admissionregistration.k8s.io/v1", "MutatingAdmissionPolicy", None)
BUDGET = Kind("policy/v1", "PodDisruptionBudget", None)
MONITOR = Kind("monitoring.coreos.com/v1", "PodMonitor", None)
REGION = Kind("novacron.io/v1", "NovaCronRegion", None)
ALL = (POLICY, BUDGET, MONITOR, REGION, Kind("v1", "Service", None))


def group(name, *kinds, version="v1", **extra):
    resources = [{"resource": kind.lower(), "responseKind": {"kind": kind}} for kind in kinds]
    return {"metadata": {"name": name}, "versions": [{"version": version, "resources": resources, **extra}]}


def test_kind_is_missing_if_its_group_is_served_without_it():
    older = group("admissionregistration.k8s.io", "ValidatingAdmissionPolicy")
    older["versions"] += group("", "MutatingAdmissionPolicy", version="v1beta1")["versions"]
    apis = parse_discovery(
        {"items": [older, group("policy", "PodDisruptionBudget"), group("novacron.io")]}, ALL
    )
    assert apis.groups == {"admissionregistration.k8s.io", "policy", "novacron.io"}
    assert apis.missing_kinds == {POLICY}
    (message,) = skipped_kind_messages(apis.missing_kinds)
    assert message == (
        "the cluster does not serve MutatingAdmissionPolicy in admissionregistration.k8s.io/v1, "
        "so those objects are skipped"
    )


def test_kinds_of_a_stale_aggregated_api_are_not_missing():
    assert not parse_discovery(
        {"items": [group("monitoring.coreos.com", freshness="Stale")]}, ALL
    ).missing_kinds


def test_legacy_discovery_reports_groups_and_no_missing_kinds():
    assert parse_discovery({"groups": [{"name": "policy"}]}, ALL) == ServedApis(groups=frozenset({"policy"}))
