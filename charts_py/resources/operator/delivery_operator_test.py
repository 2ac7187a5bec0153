from charts_py.contract import names
from charts_py.contract.region import Region
from charts_py.resources.operator import delivery_operator

HUB = Region(environment="hub", name="hub", cluster="hub", version="3.7.0")


def test_delivery_operator_can_modify_only_clusters_statuses_and_its_lease():
    roles = {each["kind"]: each["rules"] for each in delivery_operator.manifests(HUB) if "rules" in each}
    rules = [rule for each in roles.values() for rule in each]
    writes = {
        (resource, *rule.get("resourceNames", ()))
        for rule in rules
        for resource in rule["resources"]
        if {"patch", "update", "delete"} & {*rule["verbs"]}
    }
    assert writes == {
        ("novacronclusters",),
        ("novacronclusters/status",),
        ("dwcpfederations/status",),
        ("leases", names.DELIVERY),
    }
    # When a namespace is deleted, its Roles disappear before the objects that have a finalizer.
    assert {resource for rule in roles["Role"] for resource in rule["resources"]} == {"leases", "secrets"}
    namespaces = [rule for rule in rules if "namespaces" in rule["resources"]]
    assert [(each["verbs"], each["resourceNames"]) for each in namespaces] == [(["get"], ["kube-system"])]


def test_delivery_operator_selector_does_not_match_the_regional_operator():
    (deployment,) = [each for each in delivery_operator.manifests(HUB) if each["kind"] == "Deployment"]
    labels = deployment["spec"]["template"]["metadata"]["labels"]
    assert deployment["spec"]["selector"]["matchLabels"] == {"app": names.DELIVERY}
    assert labels["app"] == names.DELIVERY != names.OPERATOR
