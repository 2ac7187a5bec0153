"""A change that extends a CRD and uses the extension in the same Application is a danger."""

import pytest

from tests.fakes.reviewed_change import REGION, manifest, ratings, risks

SIZE = {"size": {"enum": ["small"]}}


def crd(properties, version="v1", **more):
    schema = {"openAPIV3Schema": {"properties": {"spec": {"properties": properties, **more}}}}
    versions = [{"name": name, "served": True, "schema": schema} for name in sorted({"v1", version})]
    spec = {"group": "example.com", "names": {"kind": "Widget"}, "versions": versions}
    return manifest("CustomResourceDefinition.apiextensions.k8s.io", "widgets", {"spec": spec}, namespace="")


def widget(version="v1", **spec):
    return {**manifest("Widget.example.com", "a", {"spec": spec}), "apiVersion": f"example.com/{version}"}


WITH_COLOR = crd({**SIZE, "color": {}})


@pytest.mark.parametrize(
    ("new_crd", "new_widget", "addition"),
    [
        (WITH_COLOR, widget(color="red"), "spec.color"),
        (crd({"size": {"enum": ["small", "large"]}}), widget(size="large"), "the value large of spec.size"),
        (crd(SIZE, "v2"), widget("v2"), "version v2"),
    ],
)
def test_addition_that_the_same_change_uses_is_a_danger(new_crd, new_widget, addition):
    before, after = [crd(SIZE), widget()], [new_crd, new_widget]
    assert ratings(before, after) == {"danger crd-field-too-early"}
    assert f"it uses {addition}," in risks(before, after)[0].problem


def test_field_that_is_unused_or_was_added_earlier_has_no_risk():
    assert not ratings([crd(SIZE), widget()], [WITH_COLOR, widget(size="small")])
    assert not ratings([WITH_COLOR, widget()], [WITH_COLOR, widget(color="red")])


def test_field_that_the_old_schema_preserved_has_no_risk():
    old = crd(SIZE, **{"x-kubernetes-preserve-unknown-fields": True})
    assert not ratings([old, widget()], [WITH_COLOR, widget(color="red")])


def test_new_object_and_object_of_another_application_do_not_block_the_crd():
    assert not ratings([crd(SIZE)], [WITH_COLOR, widget(color="red")])
    before = {f"{REGION}/core": [crd(SIZE)], f"{REGION}/app": [widget()]}
    assert not ratings(before, {f"{REGION}/core": [WITH_COLOR], f"{REGION}/app": [widget(color="red")]})


def test_version_that_the_same_change_starts_to_serve_is_a_danger():
    unserved = crd(SIZE, "v2")
    unserved["spec"]["versions"][1]["served"] = False
    assert "danger crd-field-too-early" in ratings([unserved, widget()], [crd(SIZE, "v2"), widget("v2")])
