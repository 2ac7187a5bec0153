from pathlib import Path

import cdk8s
import pytest
import yaml

from charts_py.charts.manifests import ManifestError, Manifests, RenderError, render
from charts_py.inputs.text import MAX_FILE_BYTES

VALUES = {
    "largest": 2**63 - 1,
    "smallest": -(2**63),
    "float": 1.5e300,
    "nothing": None,
    "empty": [[], {}, None, ""],
    "constructor": {"__proto__": {"toJSON": 1}, "prototype": 2},
    "10": {"resolve": "x", "value": 3},
}
HEAD = {"apiVersion": "example.com/v1", "kind": "Thing", "metadata": {"name": "a", "finalizers": []}}


def extended_chart():
    chart = cdk8s.Chart(cdk8s.App(), "chart")
    Manifests(chart, "none", [])
    return chart


def by_manifests(chart, _):
    Manifests(chart, "thing", [{**HEAD, "spec": VALUES}])


def by_patch(chart, _):
    cdk8s.ApiObject.of(Manifests(chart, "thing", [HEAD])).add_json_patch(
        cdk8s.JsonPatch.add("/spec", {}),
        *(cdk8s.JsonPatch.add(f"/spec/{key}", value=value) for key, value in VALUES.items()),
    )


def by_include(chart, directory):
    Manifests(chart, "none", [])
    (directory / "thing.yaml").write_text(yaml.safe_dump({**HEAD, "spec": VALUES}))
    cdk8s.Include(chart, "thing", url=str(directory / "thing.yaml"))


@pytest.mark.parametrize("add", [by_manifests, by_patch, by_include])
def test_values_survive_render_and_plain_synth(add, tmp_path: Path):
    app = cdk8s.App(outdir=str(tmp_path / "dist"))
    chart = cdk8s.Chart(app, "chart")
    add(chart, tmp_path)
    assert render(chart) == [("thing", {**HEAD, "spec": VALUES})]
    app.synth()
    written = (tmp_path / "dist/chart.k8s.yaml").read_text()
    assert yaml.safe_load(written) == {**HEAD, "spec": VALUES}


def test_included_dates_and_times_stay_strings(tmp_path: Path):
    (tmp_path / "a.yaml").write_text(f"{yaml.safe_dump(HEAD)}spec: [2030-01-31, 22:30, 0644, yes]\n")
    chart = extended_chart()
    cdk8s.Include(chart, "thing", url=str(tmp_path / "a.yaml"))
    assert render(chart)[0][1]["spec"] == ["2030-01-31", "22:30", 0o644, True]


def test_included_yaml_with_a_syntax_error_is_refused(tmp_path: Path):
    (tmp_path / "a.yaml").write_text(f"{yaml.safe_dump(HEAD)}spec: [1, 2\n")
    with pytest.raises(RuntimeError, match=r"a\.yaml is not valid YAML: .* line 7"):
        cdk8s.Include(extended_chart(), "thing", url=str(tmp_path / "a.yaml"))


def test_included_file_in_utf_16_is_refused_with_the_cause(tmp_path: Path):
    (tmp_path / "a.yaml").write_text(yaml.safe_dump(HEAD), "utf-16")
    with pytest.raises(RuntimeError, match=r"a\.yaml contains NUL bytes, as UTF-16 does"):
        cdk8s.Include(extended_chart(), "thing", url=str(tmp_path / "a.yaml"))


def test_included_file_over_the_size_limit_is_refused(tmp_path: Path):
    with (tmp_path / "a.yaml").open("wb") as file:
        file.truncate(MAX_FILE_BYTES + 1)
    with pytest.raises(RuntimeError, match=rf"a\.yaml is larger than {MAX_FILE_BYTES >> 20} MiB"):
        cdk8s.Include(extended_chart(), "thing", url=str(tmp_path / "a.yaml"))


def test_integer_that_jsii_has_rounded_is_an_error_that_names_the_field():
    chart = cdk8s.Chart(cdk8s.App(), "chart")
    cdk8s.ApiObject(chart, "a", api_version="v1", kind="Thing").metadata.add("generation", 2**63 - 1)
    with pytest.raises(RenderError, match=r"the number at metadata\.generation"):
        render(chart)


def test_testing_synth_returns_no_escapes():
    chart = cdk8s.Chart(cdk8s.App(), "chart")
    Manifests(chart, "thing", [{**HEAD, "spec": {"constructor": 2**60}}])
    assert cdk8s.Testing.synth(chart)[0]["spec"] == {"constructor": pytest.approx(2**60)}


def test_tuple_in_a_patch_is_a_list_only_beside_novacron_constructs():
    patch = cdk8s.JsonPatch.add("/spec", (1, None))
    thing = cdk8s.ApiObject(cdk8s.Chart(cdk8s.App(), "chart"), "a", api_version="v1", kind="Thing")
    thing.add_json_patch(patch)
    with pytest.raises(RuntimeError, match="cannot pass a tuple"):
        thing.to_json()
    Manifests(thing.chart, "none", [])
    assert render(thing.chart)[0][1]["spec"] == [1, None]


def test_json_patch_apply_returns_no_escapes():
    patch = cdk8s.JsonPatch.add("/b", {"constructor": 1})
    assert cdk8s.JsonPatch.apply({"a": 1}, patch) == {"a": 1, "b": {"constructor": 1}}


@pytest.mark.parametrize("data", [{"a": "\0novacron:null"}, {"\0novacron:constructor": "a"}])
def test_manifest_with_the_escape_marker_is_rejected(data):
    with pytest.raises(ManifestError, match="which NovaCron uses"):
        Manifests(extended_chart(), "thing", [{**HEAD, "data": data}])


def test_escape_marker_in_the_output_is_rejected():
    chart = extended_chart()
    cdk8s.ApiObject(chart, "a", api_version="v1", kind="Thing").metadata.add_label("a", "x\0novacron:null")
    with pytest.raises(RuntimeError, match=r"the text at metadata\.labels\.a contains"):
        chart.node.root.synth_yaml()


def test_escape_marker_that_bypasses_the_patches_is_rejected():
    class Leaking(cdk8s.ApiObject):
        def to_json(self):
            return {**HEAD, "spec": "\0novacron:null"}

    chart = extended_chart()
    Leaking(chart, "a", api_version="v1", kind="Thing")
    with pytest.raises(RenderError, match=r"the output of chart/a contains .* install the version of cdk8s"):
        render(chart)


def test_text_that_only_spells_the_escape_marker_is_kept():
    chart = extended_chart()
    Manifests(chart, "thing", [{**HEAD, "spec": r"\u0000novacron:null"}])
    assert render(chart)[0][1]["spec"] == r"\u0000novacron:null"
