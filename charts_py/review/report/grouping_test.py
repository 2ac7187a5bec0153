"""The report pairs renamed objects and summarizes routine changes, and JSON keeps everything."""

from dataclasses import replace

import pytest

from charts_py.contract.finding import Finding, Severity
from charts_py.contract.risks import RiskRule
from charts_py.generated_files.destinations import Destinations, Revision
from charts_py.review import renames
from charts_py.review.model import AFTER_OVERRIDE, Report
from charts_py.review.report.console import console_lines
from charts_py.review.report.formats import to_json
from charts_py.review.report.github_comment import markdown
from tests.fakes.reviewed_change import REGION, manifest, verdicts, workload

OPTIONS = {f"OPTION_{number}": "enabled" for number in range(30)}


def terminal(report, full=False):
    return "\n".join(text for _, text in console_lines(report, full=full))


def edits(text):
    return [line for line in text.splitlines() if line.startswith(("+", "-  ", "-api"))]


def config_map(name, **data):
    return manifest("ConfigMap", name, {"data": data})


def pairs(before, after):
    results = verdicts(before, after)
    return {
        results[old].object.name: results[new].object.name
        for new, old in renames.find_renames(results).items()
    }


@pytest.mark.parametrize("render", [terminal, markdown])
def test_hash_suffixed_config_map_shows_only_what_differs_and_keeps_both_effects(render):
    old, new = (
        config_map("blog-7g4t7m57mg", **OPTIONS, THEME="light"),
        config_map("blog-dc5dg9m84f", **OPTIONS, THEME="dark"),
    )
    report = Report(verdicts=verdicts([old], [new]))
    assert edits(render(report)) == [
        "-  name: blog-7g4t7m57mg",
        "+  name: blog-dc5dg9m84f",
        "-  THEME: light",
        "+  THEME: dark",
    ]
    assert "compared with" in render(report)
    assert "1 pruned, 1 created" in render(report)
    listed = [(verdict["effect"], verdict["manifest"]) for verdict in to_json(report)["verdicts"]]
    assert listed == [("pruned", old), ("created", new)]


def test_hash_suffix_pairs_objects_that_share_no_value():
    before = [config_map("a-7g4t7m57mg", key="1"), config_map("b-7g4t7m57mg", key="2")]
    after = [config_map("a-dc5dg9m84f", key="2"), config_map("b-bfkmtchgdd", key="3")]
    assert pairs(before, after) == {"a-7g4t7m57mg": "a-dc5dg9m84f", "b-7g4t7m57mg": "b-bfkmtchgdd"}


def test_secret_value_of_a_renamed_object_never_looks_unchanged():
    old, new = config_map("a-7g4t7m57mg", password="first"), config_map("a-dc5dg9m84f", password="second")
    assert edits(terminal(Report(verdicts=verdicts([old], [new]))))[2:] == [
        "-  password: (old hidden value 1)",
        "+  password: (hidden value 1)",
    ]


def test_unrelated_objects_are_not_paired():
    assert not pairs([config_map("a", **OPTIONS)], [config_map("b", mode="fast")])
    assert not pairs([config_map("a", **OPTIONS)], [manifest("Secret", "b", {"data": OPTIONS})])
    assert not pairs({"lab/a/app": [config_map("a", **OPTIONS)]}, {"lab/b/app": [config_map("b", **OPTIONS)]})


@pytest.mark.slow
def test_many_renamed_objects_are_paired_with_a_linear_number_of_comparisons(monkeypatch):
    def team(prefix):
        return [
            workload(f"{prefix}{n}", f"containers: [{{name: main, image: 'app-{n}:1'}}]") for n in range(200)
        ]

    comparisons, similarity = [], renames._similarity
    monkeypatch.setattr(renames, "_similarity", lambda *sides: comparisons.append(1) or similarity(*sides))
    assert pairs(team("old"), team("new")) == {f"old{n}": f"new{n}" for n in range(200)}
    assert len(comparisons) == 200


@pytest.mark.parametrize("render", [terminal, markdown])
def test_objects_of_a_removed_region_are_counted_unless_the_report_is_full(render):
    removed = Destinations(after=Revision(empty_layers=frozenset({f"generated/{REGION}/app"})))
    objects = [workload("web"), *(config_map(f"c{number}", **OPTIONS) for number in range(20))]
    report = Report(verdicts=verdicts(objects, [], removed))
    text = render(report)
    assert len(text.splitlines()) < 30
    assert all(
        part in text for part in ("21 objects", "20 ConfigMap", "left-running", "novacron diff --full")
    )
    assert render(report, full=True).count("OPTION_29") == 20


def crd(wording, **more):
    properties = {
        name: {"type": "string", "description": f"{wording} {name}"}
        for name in ("a", "b", "c", "description")
    }
    schema = {"openAPIV3Schema": {"properties": {"spec": {"properties": properties, **more}}}}
    spec = {"versions": [{"name": "v1", "schema": schema}]}
    return manifest("CustomResourceDefinition.apiextensions.k8s.io", "widgets", {"spec": spec})


def alerts(wording, limit=1, count=4):
    rules = [
        {"alert": f"A{n}", "expr": f"up < {limit}", "annotations": {"summary": wording}} for n in range(count)
    ]
    return manifest(
        "PrometheusRule.monitoring.coreos.com", "alerts", {"spec": {"groups": [{"rules": rules}]}}
    )


@pytest.mark.parametrize("render", [terminal, markdown])
@pytest.mark.parametrize(
    ("old", "new", "visible"),
    [
        (crd("first"), crd("second"), "widgets"),
        (crd("first"), crd("second", default={"description": "kept"}), "description: kept"),
        (alerts("first"), alerts("second", limit=2), "expr: up < 2"),
    ],
)
def test_reworded_descriptions_are_counted_and_other_changes_are_shown(render, old, new, visible):
    report = Report(verdicts=verdicts([old], [new]))
    assert "second" not in render(report)
    assert all(part in render(report) for part in (visible, "4 descriptions changed", "novacron diff --full"))
    assert "second" in render(report, full=True)
    assert "second" in to_json(report)["verdicts"][0]["diff"]


def test_single_reworded_description_is_shown():
    assert "second" in terminal(
        Report(verdicts=verdicts([alerts("first", count=1)], [alerts("second", count=1)]))
    )


@pytest.mark.parametrize("render", [terminal, markdown])
def test_notices_with_one_fix_are_merged_unless_the_report_is_full(render):
    workloads = [workload(f"web-{n}", f"containers: [{{name: web, image: 'shop/{n}:1'}}]") for n in range(11)]
    staging = {"staging/one/app": [config_map("other")]}
    report = Report(verdicts=verdicts(staging, {**staging, "production/one/app": workloads}))

    assert render(report).count("image-not-promoted") == 1
    assert "8 similar notices" in render(report)
    assert render(report, full=True).count("image-not-promoted") == 11


@pytest.mark.parametrize("render", [terminal, markdown])
def test_few_built_in_objects_are_named(render):
    text = render(Report(verdicts=verdicts({}, {f"{REGION}/core": [config_map("a"), config_map("b")]})))
    assert "2 built-in objects" in text
    assert "ConfigMap shop/a" in text
    assert "ConfigMap shop/b" in text


@pytest.mark.parametrize("render", [terminal, markdown])
@pytest.mark.parametrize("prefixes", [("", AFTER_OVERRIDE), (AFTER_OVERRIDE, ""), (AFTER_OVERRIDE,)])
def test_accepted_risk_has_its_sentence_once_if_a_region_is_overridden(render, prefixes):
    problem = "its volumes are deleted with it"
    accepted = Finding(RiskRule.DATA_DELETED, problem, "accepted: intended", severity=Severity.NOTICE)
    (removal,) = verdicts([config_map("blog")], [])
    regional = [
        replace(removal, clusters=(f"lab/r{index}",), risks=(replace(accepted, problem=prefix + problem),))
        for index, prefix in enumerate(prefixes)
    ]

    (line,) = (each for each in render(Report(verdicts=regional)).lower().splitlines() if "accepted" in each)

    assert line.count(problem) == 1
    assert (AFTER_OVERRIDE in line) == ("" not in prefixes)
