from dwcp_runtime.operator.decisions.delivery.api_discovery import Served, left_out, served
from dwcp_runtime.operator.kube.kind import Kind

POLICY = Kind("admissionregistration.k8s.io/v1", "MutatingAdmissionPolicy", None)
BUDGET = Kind("policy/v1", "PodDisruptionBudget", None)
MONITOR = Kind("monitoring.coreos.com/v1", "PodMonitor", None)
REGION = Kind("novacron.io/v1", "NovaCronRegion", None)
ALL = (POLICY, BUDGET, MONITOR, REGION, Kind("v1", "Service", None))


def group(name, *kinds, version="v1", **more):
    resources = [{"resource": kind.lower(), "responseKind": {"kind": kind}} for kind in kinds]
    return {"metadata": {"name": name}, "versions": [{"version": version, "resources": resources, **more}]}


def test_a_kind_is_lacking_where_its_group_is_known_without_it():
    older = group("admissionregistration.k8s.io", "ValidatingAdmissionPolicy")
    older["versions"] += group("", "MutatingAdmissionPolicy", version="v1beta1")["versions"]
    found = served({"items": [older, group("policy", "PodDisruptionBudget"), group("novacron.io")]}, ALL)
    assert found.groups == {"admissionregistration.k8s.io", "policy", "novacron.io"}
    assert found.lacking == {POLICY}
    (told,) = left_out(found.lacking)
    assert told == (
        "the cluster does not serve MutatingAdmissionPolicy in admissionregistration.k8s.io/v1, "
        "so those objects are skipped"
    )


def test_what_another_server_has_that_is_away_is_not_lacking():
    assert not served({"items": [group("monitoring.coreos.com", freshness="Stale")]}, ALL).lacking


def test_an_api_server_that_tells_groups_alone_lacks_nothing_that_is_known():
    assert served({"groups": [{"name": "policy"}]}, ALL) == Served(groups=frozenset({"policy"}))
