from collections import Counter

import pytest

from charts_py.charts._jsii import cdk8s, jsii
from charts_py.charts.constant_properties import caching_constant_properties


@pytest.fixture
def reads(monkeypatch):
    """Count the reads that reach Node.js, by property."""
    counts, get = Counter(), jsii.get

    def counting_get(target, name):
        counts[name] += 1
        return get(target, name)

    monkeypatch.setattr(jsii, "get", counting_get)
    return counts


def test_constant_properties_are_read_once_for_each_construct(reads):
    chart = cdk8s.Chart(cdk8s.App(), "shop")
    objects = [cdk8s.ApiObject(chart, kind, api_version="v1", kind=kind) for kind in ("Pod", "Service")]

    with caching_constant_properties():
        values = [(each.kind, each.node.path, each.chart) for each in objects * 3]

    assert values == [("Pod", "shop/Pod", chart), ("Service", "shop/Service", chart)] * 3
    assert reads == {"kind": 2, "node": 2, "path": 2, "chart": 2}


def test_variable_properties_follow_the_app():
    chart = cdk8s.Chart(cdk8s.App(), "shop")
    with caching_constant_properties():
        assert chart.node.children == []
        pod = cdk8s.ApiObject(chart, "pod", api_version="v1", kind="Pod")
        assert chart.node.children == [pod]


def test_same_name_in_another_class_is_read_each_time(reads):
    chart = cdk8s.Chart(cdk8s.App(), "shop")
    metadata = cdk8s.ApiObject(chart, "pod", api_version="v1", kind="Pod", metadata={"name": "a"}).metadata
    with caching_constant_properties():
        assert [metadata.name, metadata.name] == ["a", "a"]
    assert reads["name"] == 2


def test_jsii_is_restored_after_an_error():
    get = jsii.get
    with pytest.raises(KeyError), caching_constant_properties():
        raise KeyError
    assert jsii.get is get
