"""Every difference between two manifest trees is in the report."""

import json
import random

import pytest
import yaml

from charts_py.generated_files.git_tree import ChangedFile, WorkingTree
from charts_py.output.canonical import to_yaml
from charts_py.review.fleet.files import other_files, review_files
from charts_py.review.model import Effect, Report
from charts_py.review.redact import redacted
from charts_py.review.report import formats
from charts_py.review.report.console import console_lines
from charts_py.review.report.github_comment import markdown
from charts_py.review.unified_diff import object_diff
from tests.repository import ROOT
from tests.review.mutations import MUTATIONS, mutated, patched, shop_manifests

PATH = "generated/production/us-east-1/core/own/object.yaml"
TREE = WorkingTree(ROOT)
SHOP = {each["kind"]: each for each in shop_manifests()}


@pytest.fixture(scope="module")
def production():
    files = sorted(
        [*(ROOT / "generated/production/us-east-1").rglob("*.yaml"), *(ROOT / "argocd").rglob("*.yaml")]
    )
    return [each for file in files for each in yaml.load_all(file.read_bytes(), yaml.CSafeLoader)]


def report_of(*files):
    results = review_files(files, TREE)
    return Report(verdicts=results, other_files=other_files(files, results))


def report(old, new):
    return report_of(ChangedFile(path=PATH, old=to_yaml(old, "test"), new=to_yaml(new, "test")))


def exact(value):
    """Unlike `==`, this distinguishes 1 from true."""
    return json.dumps(value, sort_keys=True)


def with_hunks(old, diff):
    """Apply a unified diff to lines. Hunks have no line numbers, so this yields every possible result."""
    if not diff:
        yield old
        return
    end = next((index for index, line in enumerate(diff) if index and line[0] == "@"), len(diff))
    before, after = ([line[1:] for line in diff[1:end] if line[0] in signs] for signs in (" -", " +"))
    for start in range(len(old) + 1):
        if old[start : start + len(before)] == before:
            for rest in with_hunks(old[start + len(before) :], diff[end:]):
                yield [*old[:start], *after, *rest]


def check(manifests, kinds, seed):
    rng, checked = random.Random(seed), 0
    for old in manifests:
        new, paths = old, []
        for kind in kinds(rng):
            if mutation := mutated(new, kind, rng):
                new, paths = mutation[0], [*paths, f"{kind} {mutation[1]}"]
        if exact(old) == exact(new):
            continue
        checked += 1
        context = f"{old['kind']} {old['metadata']['name']}: {paths}"
        result = report(old, new)
        (verdict,) = json.loads(json.dumps(formats.to_json(result)))["verdicts"]
        old, new = redacted(old, new)
        assert exact(patched(old, verdict["changes"])) == exact(new), context
        before, after = ([line.text for line in object_diff(None, side)] for side in (old, new))
        assert after in with_hunks(before, verdict["diff"].split("\n")), context
        assert verdict["diff"] in markdown(result, full=True), context
        assert verdict["diff"] in "\n".join(line for _, line in console_lines(result, full=True)), context
    return checked


@pytest.mark.slow
@pytest.mark.parametrize("kind", MUTATIONS)
def test_reported_changes_turn_a_production_object_into_its_mutation(production, kind):
    sample = production if kind == "edit text" else random.Random(kind).sample(production, 40)
    assert check(sample, lambda _: [kind], seed=1) >= 5


@pytest.mark.slow
def test_reported_changes_turn_a_users_object_into_several_mutations():
    assert check([*SHOP.values()] * 20, lambda rng: rng.choices(list(MUTATIONS), k=4), seed=2) > 120


@pytest.mark.long(seconds=60)
@pytest.mark.parametrize("seed", range(3))
def test_reported_changes_turn_every_production_object_into_several_mutations(production, seed):
    assert check(production, lambda rng: rng.choices(list(MUTATIONS), k=5), seed) > 200


def test_redaction_hides_nothing_in_the_production_manifests(production):
    assert [each["metadata"]["name"] for each in production if redacted(each, None)[0] != each] == []


@pytest.mark.parametrize("field", ["initContainers", "env"])
def test_reordering_a_list_in_a_pod_template_is_a_restart(field):
    new = json.loads(json.dumps(SHOP["Deployment"]))
    pod = new["spec"]["template"]["spec"]
    (pod if field in pod else pod["containers"][0])[field].reverse()
    (verdict,) = report(SHOP["Deployment"], new).verdicts
    assert (verdict.effect, verdict.detail) == (Effect.RESTARTED, "3 pods, maxSurge 25%, maxUnavailable 25%")


def test_both_edits_of_a_file_in_a_config_map_are_shown():
    edited = (
        json.dumps(SHOP["ConfigMap"]).replace("30s", "60s").replace("allow 10.0.0.0/8; deny all", "allow all")
    )
    (verdict,) = report(SHOP["ConfigMap"], json.loads(edited)).verdicts
    assert [line.text.strip() for line in verdict.diff if line.sign == "+"] == [
        "location / { proxy_pass http://web:80; proxy_read_timeout 60s; }",
        "location /admin { allow all; }",
    ]


@pytest.mark.parametrize(
    ("path", "old", "new"),
    [
        (PATH, to_yaml(SHOP["Service"], "one"), to_yaml(SHOP["Service"], "another")),
        ("generated/production/us-east-1/core/notes.txt", None, b"\xff"),
    ],
)
def test_file_that_changes_no_object_is_counted_with_the_command_that_shows_it(path, old, new):
    result = report_of(ChangedFile(path=path, old=old, new=new))
    for output in (markdown(result), "\n".join(line for _, line in console_lines(result))):
        assert "nothing changes" not in output.lower()
        assert path in output
        assert "git diff BASE -- generated argocd" in output


def test_change_of_a_rollout_is_shown_in_its_applications():
    path = "argocd/rollouts/production/core/applications.jsonnet"
    old = (ROOT / path).read_bytes()
    result = report_of(ChangedFile(path=path, old=old, new=old.replace(b'"prune": true', b'"prune": false')))
    assert "+      prune: false" in markdown(result)


@pytest.mark.parametrize("suffix", [".yml", ".json"])
def test_every_file_type_that_argo_cd_applies_is_reviewed(suffix):
    file = ChangedFile(path=PATH.replace(".yaml", suffix), old=None, new=json.dumps(SHOP["Service"]).encode())
    assert [verdict.effect for verdict in report_of(file).verdicts] == [Effect.CREATED]
