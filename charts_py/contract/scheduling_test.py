import pytest

from charts_py.contract.scheduling import amounts, pod_resources, untolerated_taint


@pytest.mark.parametrize(
    ("toleration", "obstacle"),
    [
        ({"operator": "Exists"}, ""),
        ({"key": "tier", "value": "2"}, ""),
        ({"key": "tier"}, "tier"),
        ({"key": "other", "operator": "Exists"}, "tier"),
        ({"key": "tier", "operator": "Exists", "effect": "NoExecute"}, "tier"),
        ({"key": "tier", "operator": "Gt", "value": "2"}, "tier"),
    ],
)
def test_toleration_must_match_key_effect_and_value(toleration, obstacle):
    taints = [
        {"key": "busy", "effect": "PreferNoSchedule"},
        {"key": "tier", "value": "2", "effect": "NoSchedule"},
    ]
    assert untolerated_taint({"tolerations": [toleration]}, taints) == obstacle


def cpu(**sections):
    return {"resources": {section: {"cpu": value} for section, value in sections.items()}}


SIDECAR = {**cpu(limits=1), "restartPolicy": "Always"}


@pytest.mark.parametrize(
    ("spec", "requests", "limits"),
    [
        ({"containers": [cpu(limits=2), cpu(requests=1, limits=3)]}, 3, 5),
        ({"initContainers": [SIDECAR, cpu(limits=4)], "containers": [cpu(limits=2)]}, 5, 5),
        ({"initContainers": [cpu(limits=4), SIDECAR], "containers": [cpu(limits=2)]}, 4, 4),
        ({**cpu(limits=4), "containers": [cpu(requests=1, limits=3)] * 2}, 2, 4),
        ({**cpu(limits=4), "containers": [{}], "overhead": {"cpu": 1}}, 5, 5),
    ],
)
def test_pod_resources_follow_defaults_start_order_and_pod_level_values(spec, requests, limits):
    assert pod_resources(spec, "requests") == amounts({"cpu": requests})
    assert pod_resources(spec, "limits") == amounts({"cpu": limits})


def test_invalid_quantity_is_unknown_and_does_not_replace_the_containers_total():
    assert dict(amounts({"cpu": "1", "memory": "1GB"})) == {"cpu": 10**9}
    containers = [{"resources": {"requests": {"memory": "1Gi"}}}]
    spec = {"resources": {"requests": {"memory": "2GB"}}, "containers": containers}
    assert pod_resources(spec, "requests") == amounts({"memory": "1Gi"})
