"""The pipeline that `novacron init --ci gitlab` writes, run from start to end."""

import json
import shutil
import threading

import pytest
import yaml

from charts_py.review.model import Report
from charts_py.review.report.github_comment import HEADING, markdown
from charts_py.starter.pipelines import GITLAB_JOBS, GITLAB_PIPELINE, WORKFLOW
from tests.in_process_cli import novacron_output
from tests.repository import Repository, git
from tests.review.overridden_fleet import OverriddenFleet
from tests.review.pull_requests import commit
from tests.workflows.gitlab import BOT, NotesApi, Pipeline
from tests.workflows.runner import fake_novacron

pytestmark = pytest.mark.slow

FOLDER = "infra/a fleet"
FLEET = "fleet/staging.yaml"
MANIFEST = "fleet/manifests/staging/blog.yaml"
BINDING = """\
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: blog}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: bloggers}]
"""
NO_CHANGE = markdown(Report())
LABEL = f"Fleet `{FOLDER}`\n\n"
REPORT = f"{HEADING}\n\nFirst line\n/merge"
PASSED = {"manifests": "success", "review": "success", "report": "success"}
FAKE_NOVACRON = fake_novacron(f"[ $1 = code-quality ] && cat || echo '{REPORT}'")
"""For tests that only look at the jobs and the note."""


def write(fleet, name, text):
    (fleet.root / name).parent.mkdir(parents=True, exist_ok=True)
    (fleet.root / name).write_text(text)


def commit_file(fleet, name, text):
    write(fleet, name, text)
    git(fleet.root, "add", "--all")
    git(fleet.root, "commit", "-qm", "Change a file")


def results(jobs):
    return {name.removeprefix("novacron-"): job.result for name, job in jobs.items()}


def issues(job):
    return json.loads(job.file("project/novacron-code-quality.json"))


@pytest.fixture
def top(tmp_path):
    directory = tmp_path / "a repository"
    directory.mkdir()
    git(directory, "init", "-qb", "main")
    git(directory, "commit", "-qm", "Begin", "--allow-empty")
    return directory


@pytest.fixture
def fleet(top):
    novacron_output(Repository(root=top), "init", FOLDER, "--ci", "gitlab", "--no-runtime")
    repository = Repository(root=top / FOLDER)
    commit_file(repository, "requirements.txt", "novacron-cli[synth]==base\n")
    return repository


@pytest.fixture
def pipeline(top):
    with NotesApi() as api:
        threading.Thread(target=api.serve_forever, args=(0.01,), daemon=True).start()
        yield Pipeline(repository=top, api=api)
        api.shutdown()


@pytest.fixture
def quick_pipeline(fleet, pipeline):
    commit_file(fleet, MANIFEST, BINDING)
    pipeline.programs = FAKE_NOVACRON
    return pipeline


def test_init_keeps_an_existing_pipeline_and_remembers_gitlab(top):
    (top / GITLAB_PIPELINE).write_text("test: {script: [make]}\n")
    output = novacron_output(Repository(root=top), "init", "cost$", "--ci", "gitlab")
    assert f"add `- local: {GITLAB_JOBS}` to its `include`" in output
    assert "NOVACRON_GITLAB_TOKEN" in output
    assert (
        yaml.safe_load((top / GITLAB_JOBS).read_text())[".novacron-job"]["variables"]["FLEET_DIRECTORY"]
        == "cost$$"
    )
    novacron_output(Repository(root=top), "init", "cost$", "--app")
    assert not (top / WORKFLOW).exists()


def test_danger_fails_the_pipeline_and_reaches_the_note_and_the_code_quality_report(fleet, pipeline):
    commit(fleet)
    write(fleet, MANIFEST, BINDING)
    commit(fleet)
    jobs = pipeline.run()
    assert results(jobs) == {**PASSED, "review": "failure"}
    (note,) = pipeline.api.notes
    assert note["body"].startswith(LABEL + HEADING)
    assert "cluster-admin" in note["body"]
    assert "this waiver as .novacron-waivers/more-subjects-" in jobs["novacron-review"].log
    assert "cluster-admin" in jobs["novacron-report"].file("project/novacron-report.html")
    assert [job.file("installed") for job in jobs.values()] == [
        "novacron-cli[synth]==base\n",
        "novacron-cli[synth]==base\n",
        "novacron-cli==base\n",
    ]
    issue = next(each for each in issues(jobs["novacron-report"]) if "blog" in each["description"])
    assert issue.keys() == {"description", "check_name", "fingerprint", "severity", "location"}
    assert issue["severity"] == "critical"
    assert issue["location"] == {"path": f"{FOLDER}/{MANIFEST}", "lines": {"begin": 1}}


def test_failed_check_is_annotated_and_the_note_warns(fleet, pipeline):
    commit(fleet)
    commit_file(fleet, MANIFEST, f"# The blog.\n{BINDING}subject: []\n")
    jobs = pipeline.run()
    assert results(jobs) == {"manifests": "failure", "report-failure": "success"}
    (issue,) = issues(jobs["novacron-manifests"])
    assert issue["severity"] == "blocker"
    assert issue["location"] == {"path": f"{FOLDER}/{MANIFEST}", "lines": {"begin": 2}}
    assert "`novacron synth --check` failed" in pipeline.api.notes[0]["body"]


def test_job_with_the_token_runs_nothing_from_the_merge_request(fleet, pipeline):
    commit(fleet)
    write(fleet, MANIFEST, BINDING)
    novacron_output(fleet, "synth")
    shutil.rmtree(fleet.root / ".novacron")
    python = "import os\nopen(os.environ['RUNNER_TEMP'] + '/executed', 'a').write(__file__)\n"
    for name in ("fleet/app/main.py", "sitecustomize.py", "json.py", "yaml.py", "charts_py/__init__.py"):
        write(fleet, name, python)
    write(fleet, "fleet/manifests/staging/overlay/kustomization.yaml", "resources: []\n")
    (fleet.root / "fleet/manifests/staging/link.yaml").symlink_to(pipeline.repository.parent / "outside.yaml")
    commit_file(fleet, "requirements.txt", "novacron-cli[synth]==changed\n")
    pipeline.programs = {"kustomize": 'echo "$0" >> "$RUNNER_TEMP/executed"'}
    *_, report = pipeline.run().values()
    assert (report.file("executed"), report.file("installed")) == ("", "novacron-cli==base\n")
    (link,) = report.temp.glob(f"*/head/{FOLDER}/fleet/manifests/staging/link.yaml")
    assert not link.is_symlink()
    assert "cluster-admin" in pipeline.api.notes[0]["body"]
    assert "changes `requirements.txt`" in pipeline.api.notes[0]["body"]


def test_own_note_is_updated_on_any_page_and_runs_no_quick_action(quick_pipeline):
    api = quick_pipeline.api
    note = api.add_note(BOT, f"{LABEL}{HEADING}\n\nOutdated")
    for _ in range(150):
        api.add_note(BOT + 1, f"{LABEL}{HEADING}\n\nA quotation")
    api.add_note(BOT, "A note of another tool")
    assert results(quick_pipeline.run()) == PASSED
    assert note["body"] == LABEL + REPORT.replace("/merge", "\\/merge")
    assert (len(api.notes), api.quick_actions) == (152, [])


def test_each_fleet_of_a_monorepo_has_its_own_jobs_and_note(top, fleet, quick_pipeline):
    novacron_output(Repository(root=top), "init", "second", "--no-runtime")
    for text in ("one", "two"):
        commit_file(fleet, "notes.md", text)
    assert results(quick_pipeline.run()) == PASSED | {f"{name}-second": "success" for name in PASSED}
    assert {note["body"].split("`")[1] for note in quick_pipeline.api.notes} == {FOLDER, "second"}


def test_pipeline_of_an_older_commit_writes_no_note(quick_pipeline):
    quick_pipeline.variables = {"CI_MERGE_REQUEST_SOURCE_BRANCH_SHA": "0" * 40}
    assert "has a newer commit" in quick_pipeline.run()["novacron-report"].log
    assert quick_pipeline.api.notes == []


def test_merge_request_without_a_fleet_change_only_updates_an_existing_note(fleet, quick_pipeline):
    commit_file(fleet, "../notes.md", "")
    quick_pipeline.programs = {
        "pip": "true",
        "novacron": FAKE_NOVACRON["novacron"].replace(REPORT, NO_CHANGE),
    }
    assert results(quick_pipeline.run()) == PASSED
    assert quick_pipeline.api.notes == []
    note = quick_pipeline.api.add_note(BOT, LABEL + REPORT)
    quick_pipeline.run()
    assert note["body"] == LABEL + NO_CHANGE


def test_default_branch_is_always_checked_and_publishes_a_baseline(fleet, pipeline):
    commit(fleet)
    commit_file(fleet, "../notes.md", "")
    job = pipeline.run(base=None)["novacron-manifests"]
    assert ("valid and up to date" in job.log, issues(job)) == (True, [])


def test_token_without_an_environment_scope_stops_the_merge_requests_code(quick_pipeline):
    quick_pipeline.token_scope = "*"
    job = quick_pipeline.run()["novacron-manifests"]
    assert job.result == "failure"
    assert job.log.endswith("environment scope to novacron-report.\n")


@pytest.mark.parametrize(
    ("token", "source_project", "result", "message"),
    [
        ("", "12", "failure", "NOVACRON_GITLAB_TOKEN is not set"),
        ("glpat-expired", "12", "failure", "401: Unauthorized. Check the role, scope and expiry"),
        ("glpat-a\nb", "12", "failure", "the token contains a line break"),
        ("", "13", "success", "A pipeline in a fork cannot write a note"),
    ],
)
def test_unusable_token_is_explained(quick_pipeline, token, source_project, result, message):
    quick_pipeline.token = token
    quick_pipeline.variables = {"CI_MERGE_REQUEST_SOURCE_PROJECT_ID": source_project}
    job = quick_pipeline.run()["novacron-report"]
    assert (job.result, message in job.log, "glpat" in job.log) == (result, True, False)


def test_failed_diff_fails_the_job_and_replaces_the_note(quick_pipeline):
    quick_pipeline.programs = fake_novacron('[ "$1" != diff ]')
    note = quick_pipeline.api.add_note(BOT, LABEL + REPORT)
    assert quick_pipeline.run()["novacron-report"].result == "failure"
    assert "`novacron diff` failed" in note["body"]


def test_merge_request_that_adds_novacron_links_to_its_own_report(fleet, pipeline):
    pipeline.programs = FAKE_NOVACRON
    jobs = pipeline.run()
    assert results(jobs) == PASSED
    assert REPORT in jobs["novacron-review"].file("project/novacron-report.html")
    assert "The target branch has no NovaCron" in jobs["novacron-report"].log


def test_changed_chart_is_fetched_only_in_the_job_without_the_token(fleet, pipeline):
    commit_file(fleet, "argocd/add-on.yaml", "source:\n  chart: metrics-server\n")
    record = 'echo "$* $NOVACRON_CACHE_DIR" >> "$RUNNER_TEMP/calls"\n'
    pipeline.programs = {"pip": "true", "novacron": record + FAKE_NOVACRON["novacron"]}
    _, review, report = pipeline.run().values()
    assert ("/helm-" in review.file("downloaded"), "--fetch" in review.file("calls")) == (True, True)
    (cached,) = yaml.safe_load((pipeline.repository / GITLAB_JOBS).read_text())["novacron-review"]["cache"][
        "paths"
    ]
    assert review.file("calls").endswith(f"/project/{cached}\n")
    assert (report.file("downloaded"), "--fetch" in report.file("calls")) == ("", False)
    assert "does not look inside Helm charts" in pipeline.api.notes[0]["body"]


@pytest.mark.parametrize(("test", "result"), [("", "success"), ("def test_shop(): assert False", "failure")])
def test_tests_of_the_app_decide_the_review(fleet, quick_pipeline, test, result):
    write(fleet, "fleet/app/main.py", "")
    commit_file(fleet, "fleet/app/test_app.py", test)
    assert results(quick_pipeline.run()) == {**PASSED, "review": result}


@pytest.mark.long(seconds=40)
def test_expired_waiver_blocks_only_a_merge_request_with_more_than_overrides(top, pipeline):
    novacron_output(Repository(root=top), "init", ".", "--ci", "gitlab", "--no-runtime")
    (top / "requirements.txt").write_text("novacron-cli[synth]==base\n")
    shutil.rmtree(top / "fleet")
    fleet = OverriddenFleet.with_expired_waiver(top)
    fleet.run_override("--commit=HEAD^")
    fleet.commit()

    jobs = pipeline.run()
    assert results(jobs) == PASSED
    assert "expired on 2020-01-01" in jobs["novacron-manifests"].log
    assert results(pipeline.run(None)) == {"manifests": "success", "review": "success"}
    assert results(pipeline.run("HEAD~2"))["manifests"] == "failure"
