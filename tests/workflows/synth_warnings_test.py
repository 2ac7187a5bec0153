"""Synth's warnings reach the pull request, even if it changes no manifest."""

import json
import shlex
import shutil
import threading

import pytest
import yaml

from charts_py.renderers.conftest import cache_directory, tools
from charts_py.review.report.github_comment import MAX_COMMENT
from charts_py.starter.pipelines import WORKFLOW
from tests.in_process_cli import novacron_output
from tests.repository import Repository, git
from tests.review.pull_requests import commit
from tests.workflows.gitlab import NotesApi, Pipeline
from tests.workflows.runner import Runner

__all__ = ["cache_directory", "tools"]
pytestmark = pytest.mark.usefixtures("tools")

FOLDER = "infra/a fleet"
APP = "fleet/app/main.py"
VALUE = "marmalade"
FILES = {
    "requirements.txt": "novacron-cli[synth]==base\n",
    "web/Chart.yaml": "{apiVersion: v2, name: web, version: 1.0.0}",
    "web/templates/all.yaml": "{apiVersion: v1, kind: ServiceAccount, metadata: {name: web}}",
    APP: f"""
import shutil
import cdk8s
from charts_py import RegionApp

def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "shop", namespace="default")
    values = dict.fromkeys(["older"], "{VALUE}")
    cdk8s.Helm(chart, "web", chart="web", helm_executable=shutil.which("helm"), values=values)
    return app
""",
}


def write(fleet, files):
    for name, text in files.items():
        (fleet.root / name).parent.mkdir(parents=True, exist_ok=True)
        (fleet.root / name).write_text(text)


def fleet_with_a_warning(top, *options):
    top.mkdir()
    git(top, "init", "-qb", "main")
    novacron_output(Repository(root=top), "init", FOLDER, "--no-runtime", *options)
    fleet = Repository(root=top / FOLDER)
    write(fleet, FILES)
    commit(fleet)
    return fleet


def add_unused_values(fleet, *keys):
    fleet.change(APP, '"older"', ", ".join(map(json.dumps, ["older", *keys])))


@pytest.fixture
def top(tmp_path):
    return tmp_path / "a repository"


@pytest.fixture
def programs(tools):
    return {"helm": f'exec {shlex.quote(shutil.which("helm"))} "$@"'}


@pytest.fixture
def runner(top, programs):
    return Runner(repository=top, workflow=top / WORKFLOW, programs=programs)


@pytest.mark.long(seconds=20)
def test_only_a_new_warning_gets_a_comment_and_an_annotation_and_neither_has_the_value(top, runner):
    fleet = fleet_with_a_warning(top)
    git(top, "commit", "-qm", "Change nothing", "--allow-empty")
    assert "does not read older" in runner.run()["manifests"].file("summary")
    assert runner.comments == []

    add_unused_values(fleet, "newer")
    commit(fleet)
    assert git(top, "diff", "--name-only", "HEAD~").strip() == f"{FOLDER}/{APP}"
    manifests, report = runner.run().values()

    assert (manifests.result, report.result) == ("success", "success")
    visible, collapsed = report.file("comment").split("<details>")
    assert "does not read newer" in visible
    assert "does not read older" in collapsed
    (annotation,) = (line for line in manifests.log.splitlines() if line.startswith("::warning"))
    assert annotation.startswith(f"::warning file={FOLDER}/{APP},")
    assert "does not read newer" in annotation
    assert VALUE not in manifests.log + manifests.file("summary") + report.log + report.file("comment")


@pytest.mark.long(seconds=15)
def test_longest_comment_still_has_space_for_a_warning(top, runner):
    fleet = fleet_with_a_warning(top)
    add_unused_values(fleet, *(letter * 900 for letter in "abcdefgh"))
    for number in range(100):
        manifest = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": f"page-{number}", "namespace": "default"},
            "data": {f"line-{line}": f"text of page {number} " * 4 for line in range(10)},
        }
        write(fleet, {f"fleet/manifests/staging/{number}.yaml": yaml.safe_dump(manifest)})
    commit(fleet)

    comment = runner.run()["report"].file("comment")
    assert MAX_COMMENT - 2048 < len(comment.encode()) <= MAX_COMMENT
    assert comment.index("does not read aaa") < comment.index("did not fit") < comment.index("#### Changes")


@pytest.mark.long(seconds=20)
def test_new_warning_is_the_only_new_entry_in_gitlabs_code_quality_report(top, programs):
    fleet = fleet_with_a_warning(top, "--ci", "gitlab")
    with NotesApi() as api:
        threading.Thread(target=api.serve_forever, args=(0.01,), daemon=True).start()
        pipeline = Pipeline(repository=top, api=api, programs=programs)
        main = pipeline.run(base=None)["novacron-manifests"]
        add_unused_values(fleet, "newer")
        commit(fleet)
        branch = pipeline.run()["novacron-manifests"]
        api.shutdown()

    before, after = (json.loads(job.file("project/novacron-code-quality.json")) for job in (main, branch))
    (issue,) = (each for each in after if each not in before)
    assert "does not read newer" in issue["description"]
    assert issue["location"]["path"] == f"{FOLDER}/{APP}"
    assert VALUE not in f"{after}{branch.log}{api.notes}"


@pytest.mark.slow
def test_synth_prints_the_warning_of_the_last_edit_ahead_of_older_ones(top):
    fleet = fleet_with_a_warning(top)
    add_unused_values(fleet, "first", "second", "third")
    novacron_output(fleet, "synth")

    add_unused_values(fleet, "youngest")
    output = novacron_output(fleet, "synth")
    assert "does not read youngest" in output
    assert "there are 4 more warnings" in output
