from pathlib import Path
from typing import Any

import cdk8s
import constructs
import jsii
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from charts_py.charts.manifests import (
    ManifestError,
    Manifests,
    MissingObjectError,
    RenderError,
    render,
    synthesize,
)
from charts_py.contract.manifest import Manifest


def config_map(name: str = "settings", **fields: Any) -> Manifest:
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": "novacron"},
        **fields,
    }


def rendered(*manifests: Manifest, chart: cdk8s.Chart | None = None) -> list[Manifest]:
    chart = chart or cdk8s.Chart(cdk8s.App(), "chart")
    Manifests(chart, "part", manifests)
    return [manifest for _, manifest in render(chart)]


def keys(value: Any) -> Any:
    """Return the keys of a value in order, recursively."""
    if isinstance(value, dict):
        return [(key, keys(item)) for key, item in value.items()]
    return [keys(item) for item in value] if isinstance(value, list) else None


def test_render_reports_the_component_of_each_object() -> None:
    chart = cdk8s.Chart(cdk8s.App(), "chart")
    Manifests(chart, "api", [config_map("a")])
    Manifests(constructs.Construct(chart, "mesh"), "inner", [config_map("b")])
    assert [(component, m["metadata"]["name"]) for component, m in render(chart)] == [
        ("api", "a"),
        ("mesh", "b"),
    ]


def test_render_follows_tree_order_instead_of_creation_order() -> None:
    chart = cdk8s.Chart(cdk8s.App(), "chart")
    first = constructs.Construct(chart, "first")
    Manifests(chart, "second", [config_map("b")])
    Manifests(first, "inner", [config_map("a")])
    assert [m["metadata"]["name"] for _, m in render(chart)] == ["a", "b"]


def test_each_manifest_becomes_an_api_object_in_the_construct_tree() -> None:
    chart = cdk8s.Chart(cdk8s.App(), "chart")
    Manifests(chart, "api", [config_map("a"), config_map("b")])
    names = [child.name for child in chart.node.find_all() if isinstance(child, cdk8s.ApiObject)]
    assert names == ["a", "b"]


def test_render_preserves_key_order_of_metadata_and_data() -> None:
    original = config_map(data={"z": "1", "a": "2"})
    original["metadata"] |= {"labels": {"z": "1", "a": "2"}, "annotations": {"y": "1", "b": "2"}}
    assert keys(rendered(original)) == keys([original])


def test_render_preserves_order_of_integer_like_keys() -> None:
    original = config_map(
        data={"http": "a", "8080": "b", "80": 'c","7":', "0": {"10": 1, "9": [{"b": 1, "1": 2}]}}
    )
    assert keys(rendered(original)) == keys([original])


@pytest.mark.parametrize("key", ["\n", "\v", '"', "é", "%5C"])
def test_special_key_is_not_confused_with_an_earlier_backslash_key(key: str) -> None:
    original = [
        config_map("first", data={"a": "1", "\\": "2"}),
        config_map("second", data={"a": "1", key: "3"}),
    ]
    assert rendered(*original) == original


@pytest.mark.parametrize("key", ["constructor", "__proto__", "toJSON", "resolve", "hasOwnProperty", "length"])
def test_keys_named_like_javascript_object_properties_are_preserved(key: str) -> None:
    original = config_map(data={key: "1"})
    original["metadata"]["labels"] = {key: "1"}
    assert rendered(original) == [original]


json_values = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**63), 2**63) | st.text(max_size=8),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=4), inner, max_size=4),
    max_leaves=12,
)


# Each example has several objects, because creating a chart takes longer than creating a dozen objects.
@pytest.mark.slow
@settings(max_examples=10, deadline=None)
@given(st.lists(st.dictionaries(st.text(max_size=6), json_values, max_size=5), min_size=6, max_size=12))
def test_arbitrary_json_round_trips_unchanged(datas: list[dict[str, Any]]) -> None:
    originals = [config_map(f"settings-{number}", data=data) for number, data in enumerate(datas)]
    result = rendered(*originals)
    assert result == originals
    assert keys(result) == keys(originals)


def test_chart_namespace_is_not_applied_to_cluster_scoped_objects() -> None:
    chart = cdk8s.Chart(cdk8s.App(), "chart", namespace="elsewhere")
    role: Manifest = {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "ClusterRole",
        "metadata": {"name": "r"},
    }
    assert rendered(role, config_map(), chart=chart) == [role, config_map()]


def test_chart_labels_patches_and_metadata_changes_are_rendered() -> None:
    chart = cdk8s.Chart(cdk8s.App(), "chart", labels={"team": "a"})
    part = Manifests(chart, "part", [config_map("a"), config_map("b", data={"z": 1.0, "a": "2"})])
    render(chart)  # an earlier result must not be reused after a change
    part.object("ConfigMap", "a").metadata.add_annotation("note", "x")
    part.object("ConfigMap", "b").add_json_patch(cdk8s.JsonPatch.add("/data/m", "3"))
    (_, first), (_, second) = render(chart)
    assert first["metadata"] == {
        **config_map("a")["metadata"],
        "labels": {"team": "a"},
        "annotations": {"note": "x"},
    }
    assert repr(second["data"]) == "{'z': 1.0, 'a': '2', 'm': '3'}"


def test_change_in_one_app_does_not_reach_another_app_with_the_same_manifest() -> None:
    chart = cdk8s.Chart(cdk8s.App(), "chart")
    cdk8s.ApiObject.of(Manifests(chart, "part", [config_map()])).metadata.add_label("a", "b")
    render(chart)
    rendered(config_map())[0]["metadata"]["name"] = "changed by the caller"
    assert rendered(config_map()) == [config_map()]


def test_plain_api_objects_are_rendered_and_removed_ones_are_not() -> None:
    chart = cdk8s.Chart(cdk8s.App(), "chart")
    part = Manifests(chart, "part", [config_map("kept"), config_map("removed")])
    part.node.try_remove_child(part.object("ConfigMap", "removed").node.id)
    cdk8s.ApiObject(chart, "plain", api_version="v1", kind="ConfigMap", metadata={"name": "plain"})
    assert [(id, m["metadata"]["name"]) for id, m in render(chart)] == [("part", "kept"), ("plain", "plain")]
    assert [each.name for each in part.objects("ConfigMap")] == ["kept"]


def test_dependencies_reorder_objects_without_mixing_them_up() -> None:
    chart = cdk8s.Chart(cdk8s.App(), "chart")
    first, second = (Manifests(chart, name, [config_map(name)]) for name in "ab")
    first.node.add_dependency(second)
    assert render(chart) == [("b", config_map("b")), ("a", config_map("a"))]


def test_failed_validation_is_a_render_error() -> None:
    @jsii.implements(constructs.IValidation)
    class FailingValidation:
        def validate(self) -> list[str]:
            return ["needs an owner"]

    chart = cdk8s.Chart(cdk8s.App(), "chart")
    Manifests(chart, "part", [config_map()]).node.add_validation(FailingValidation())
    with pytest.raises(RenderError, match=r"\[chart/part\] needs an owner"):
        render(chart)


def test_app_is_validated_again_only_after_a_validation_has_added_a_construct() -> None:
    app, calls = cdk8s.App(), list[str]()

    @jsii.implements(constructs.IValidation)
    class Counting:
        def __init__(self, name: str) -> None:
            self.name = name

        def validate(self) -> list[str]:
            calls.append(self.name)
            if len(calls) == 1:
                constructs.Construct(app, "late").node.add_validation(Counting("late"))
            return []

    app.node.add_validation(Counting("app"))
    names = [f"team-{number}" for number in range(10)]
    for name in names:
        namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
        Manifests(cdk8s.Chart(app, name), "objects", [namespace])

    assert [each.manifest["metadata"]["name"] for each in synthesize(app)] == names
    assert calls == ["app", "app", "late"]


def test_failed_patch_does_not_print_the_object() -> None:
    chart = cdk8s.Chart(cdk8s.App(), "chart")
    part = Manifests(chart, "part", [config_map(data={"password": "hunter2"})])
    cdk8s.ApiObject.of(part).add_json_patch(cdk8s.JsonPatch.test("/data/user", "x"))
    with pytest.raises(RenderError, match="/data/user") as raised:
        render(chart)
    assert "hunter2" not in str(raised.value)


def test_per_resource_output_refuses_to_overwrite_an_object(tmp_path: Path) -> None:
    app = cdk8s.App(outdir=str(tmp_path), yaml_output_type=cdk8s.YamlOutputType.FILE_PER_RESOURCE)
    in_other_namespace = config_map() | {"metadata": {"name": "settings", "namespace": "other"}}
    Manifests(cdk8s.Chart(app, "chart"), "part", [config_map(), in_other_namespace])
    with pytest.raises(
        RuntimeError, match=r"several objects would be written to the file ConfigMap\.settings"
    ):
        app.synth()


def test_ambiguous_or_missing_object_lists_the_candidates() -> None:
    part = Manifests(cdk8s.Chart(cdk8s.App(), "chart"), "part", [config_map("a"), config_map("b")])
    for kind, problem in (("ConfigMap", "more than one"), ("Secret", "no")):
        with pytest.raises(MissingObjectError, match=f"has {problem} {kind}.* novacron/a, .* novacron/b"):
            part.object(kind)


def test_duplicate_objects_are_rejected_before_they_reach_cdk8s() -> None:
    with pytest.raises(ManifestError, match="part: ConfigMap novacron/settings is in the list twice"):
        rendered(config_map(), config_map())


def test_objects_that_differ_only_in_api_group_are_distinct() -> None:
    first = {**config_map(), "kind": "Cluster", "apiVersion": "a.io/v1"}
    second = {**first, "apiVersion": "b.io/v1"}
    assert rendered(first, second) == [first, second]


def test_manifest_without_a_name_is_rejected() -> None:
    with pytest.raises(ManifestError, match=r"part\[0\] is not a valid manifest"):
        rendered({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {}})


@pytest.mark.parametrize("value", [float("nan"), {1, 2}, object()])
def test_value_that_is_not_json_compatible_is_rejected(value: Any) -> None:
    with pytest.raises(ManifestError, match="JSON-compatible"):
        rendered(config_map(data=value))
