"""The workflow that `novacron init` writes, and this repository's `review.yaml`, run from start to end."""

import re
import shutil
import tarfile

import pytest
import yaml

from charts_py.review.report.github_comment import HEADING
from charts_py.starter.pipelines import WORKFLOW
from tests.fakes.team_fleet import claim, deployment
from tests.in_process_cli import novacron_output
from tests.repository import ROOT, Repository, git, write_program
from tests.review.overridden_fleet import OverriddenFleet, settings
from tests.review.pull_requests import commit
from tests.workflows.runner import RUN_URL, Runner, fake_novacron

FLEET = "fleet/staging.yaml"
SETTINGS = "fleet/manifests/staging/settings.yaml"
REVIEW = ROOT / ".github/workflows/review.yaml"
CHECK_FAILED = "**Danger** `manifests-outdated`: `novacron synth --check` failed"
NO_PROGRAMS = {"pip": "true", "novacron": "true"}
"""For tests that only look at which jobs and steps run."""


def write(fleet, name, text):
    (fleet.root / name).parent.mkdir(parents=True, exist_ok=True)
    (fleet.root / name).write_text(text)


def config_map(value):
    metadata = {"name": "blog", "namespace": "default"}
    return yaml.safe_dump(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"a": value}}
    )


def commit_unchecked(fleet):
    git(fleet.root, "add", "--all")
    git(fleet.root, "commit", "-qm", "Change the fleet")


def add_fleet(top, folder, *options):
    novacron_output(Repository(root=top), "init", folder, *options)
    fleet = Repository(root=top / folder)
    write(fleet, "requirements.txt", "novacron-cli[synth]==base\n")
    write(fleet, "requirements.lock", "")
    return fleet


@pytest.fixture
def top(tmp_path):
    """A Git repository with one commit."""
    directory = tmp_path / "a repository"
    directory.mkdir()
    git(directory, "init", "-qb", "main")
    git(directory, "commit", "-qm", "Begin", "--allow-empty")
    return directory


@pytest.fixture
def fleet(top):
    repository = add_fleet(top, "infra/a fleet")
    write(repository, SETTINGS, config_map("one"))
    commit(repository)
    return repository


@pytest.fixture
def runner(top):
    return Runner(repository=top, workflow=top / WORKFLOW)


@pytest.mark.slow
def test_comment_says_what_to_run_when_the_check_has_failed(fleet, runner):
    fleet.change(FLEET, "minReplicas: 1", "minReplicas: 2")
    commit_unchecked(fleet)
    jobs = runner.run()
    assert (jobs["manifests"].result, jobs["report"].result) == ("failure", "failure")
    for text in (jobs["report"].file("comment"), jobs["report"].file("summary")):
        assert CHECK_FAILED in text
        assert "Run `novacron synth` and commit the result" in text
        assert "Nothing changes" not in text


@pytest.mark.slow
def test_comment_says_what_to_run_when_the_diff_cannot_be_computed(fleet, runner):
    next((fleet.root / "generated").rglob("Service_*.yaml")).write_text("<<<<<<< HEAD\n")
    commit_unchecked(fleet)
    report = runner.run()["report"]
    assert report.result == "failure"
    assert report.file("comment").startswith(
        f"Fleet `infra/a fleet`\n\n{HEADING}\n\n`novacron diff` "
        f"failed; see [the log]({RUN_URL}). Run `novacron synth`"
    )


@pytest.mark.slow
def test_two_valid_branches_that_merge_into_outdated_manifests_fail_after_the_merge(fleet, runner):
    git(fleet.root, "checkout", "-qb", "new-region")
    fleet.change(FLEET, "  - name: region-1\n", "  - name: region-1\n  - name: region-2\n")
    commit(fleet)
    git(fleet.root, "checkout", "-q", "main")
    write(fleet, SETTINGS, config_map("two"))
    commit(fleet)
    git(fleet.root, "merge", "-qm", "Merge", "new-region")
    git(fleet.root, "commit", "-qm", "Change nothing", "--allow-empty")  # a push can have several commits
    for event in ("merge_group", "push"):
        jobs = runner.run(event)
        assert jobs["manifests"].result == "failure"
        assert "generated/staging/region-2/core/own/" in jobs["manifests"].log
        assert "report" not in jobs


@pytest.mark.slow
@pytest.mark.parametrize("folder", ["infra/a fleet", "."], ids=["novacron.yaml", "review.yaml"])
def test_job_with_credentials_runs_nothing_from_the_pull_request(top, runner, folder):
    fleet = add_fleet(top, folder)
    commit(fleet)
    write(fleet, SETTINGS, config_map("one"))
    novacron_output(fleet, "synth")
    shutil.rmtree(fleet.root / ".novacron")

    record = 'echo "$0" >> "$RUNNER_TEMP/executed"'
    python = "import os\nopen(os.environ['RUNNER_TEMP'] + '/executed', 'a').write(__file__)\n"
    write(fleet, "requirements.txt", "novacron==changed\n")
    for name in ("fleet/app/main.py", "sitecustomize.py", "yaml.py", "charts_py/__init__.py"):
        write(fleet, name, python)
    write(fleet, "fleet/manifests/staging/overlay/kustomization.yaml", "resources: []\n")
    write_program(fleet.root / ".novacron/bin/kubectl", record)
    (fleet.root / "fleet/manifests/staging/link.yaml").symlink_to(top.parent / "outside.yaml")
    git(top, "add", "--all", "--force")
    git(top, "commit", "-qm", "Change the fleet")

    if folder == ".":
        runner.workflow = REVIEW
    runner.programs = {"kustomize": record, "kubectl": record}
    *_, report = runner.run().values()
    assert report.file("executed") == ""
    assert report.file("installed").endswith("==base\n")
    assert not (report.temp / "workspace" / folder / "fleet/manifests/staging/link.yaml").is_symlink()
    assert "default/blog" in report.file("comment")


@pytest.mark.slow
def test_report_fails_if_the_fleet_directory_looks_like_a_git_repository(fleet, runner):
    """Git would read that directory's `config`, which can name programs to run."""
    for name in ("objects/keep", "refs/keep", "requirements.txt"):
        write(fleet, name, "")
    write(fleet, "HEAD", "ref: refs/heads/main\n")
    commit_unchecked(Repository(root=runner.repository))
    report = runner.run()["report"]
    assert report.result == "failure"
    assert "safe.bareRepository" in report.log


@pytest.mark.slow
def test_upgrade_gets_a_report_from_both_versions(fleet, runner):
    write(fleet, "requirements.txt", "novacron==newer\n")
    write(fleet, SETTINGS, config_map("two"))
    commit(fleet)
    jobs = runner.run()
    assert [job.result for job in jobs.values()] == ["success"] * 2
    assert jobs["manifests"].file("installed") == "novacron==newer\n"
    assert jobs["report"].file("installed") == "novacron-cli==base\n"
    assert "default/blog" in jobs["manifests"].file("summary")
    assert "default/blog" in jobs["report"].file("comment")
    assert jobs["report"].file("comment").endswith(f"[the summary of the job `manifests`]({RUN_URL}).\n")


@pytest.mark.slow
def test_pull_request_that_adds_novacron_links_to_its_own_report(fleet, runner):
    runner.values = {"secrets.NOVACRON_KUBECONFIG": "unused"}
    jobs = runner.run()
    assert [job.result for job in jobs.values()] == ["success"] * 2
    assert "default/blog" in jobs["manifests"].file("summary")
    assert jobs["report"].file("installed") == ""
    assert jobs["report"].file("summary").startswith("The base branch has no NovaCron")


def results(runner):
    return [job.result for job in runner.run().values()]


@pytest.mark.long(seconds=10)
def test_danger_outside_the_fleet_fails_both_checks_until_its_waiver_is_pasted(top, runner):
    spec = {
        "source": {"repoURL": top.as_uri(), "path": "legacy"},
        "destination": {"name": "legacy", "namespace": "default"},
        "syncPolicy": {"automated": {"prune": True}},
    }
    application = {
        "apiVersion": "argoproj.io/v1alpha1",
        "kind": "Application",
        "metadata": {"name": "legacy"},
    }
    fleet = add_fleet(top, ".", "--no-runtime")
    write(fleet, "argocd/legacy.yaml", yaml.safe_dump({**application, "spec": spec}))
    write(fleet, "legacy/data.yaml", yaml.safe_dump(claim("default")))
    write(fleet, "legacy/settings.yaml", config_map("one"))
    commit(fleet)

    (top / "legacy/data.yaml").unlink()
    commit_unchecked(fleet)
    jobs = runner.run()
    comment = jobs["report"].file("comment")
    assert [job.result for job in jobs.values()] == ["failure", "failure"]
    assert CHECK_FAILED not in comment

    file, waiver = re.search(r"this waiver as `(.+?)`.*?```yaml\n(.+?)```", comment, re.DOTALL).groups()
    write(fleet, file, waiver)
    git(top, "add", "--all")
    git(top, "commit", "-q", "--amend", "--no-edit")
    assert results(runner) == ["success", "success"]


@pytest.mark.slow
def test_refused_update_fails_both_checks(top, runner):
    fleet = add_fleet(top, ".", "--no-runtime")
    web = yaml.safe_dump(deployment("default"))
    for text in (web, web.replace("app: web", "app: shop")):
        write(fleet, SETTINGS, text)
        commit(fleet)

    jobs = runner.run()
    assert [job.result for job in jobs.values()] == ["failure", "failure"]
    assert "Refused by the API server" in jobs["manifests"].file("summary")


@pytest.mark.long(seconds=20)
def test_failing_test_of_the_app_fails_both_checks(top, runner):
    fleet = add_fleet(top, "infra", "--no-runtime", "--app")
    commit(fleet)
    assert results(runner) == ["success", "success"]

    write(fleet, "fleet/app/test_app.py", "def test_shop():\n    assert False\n")
    commit_unchecked(fleet)
    assert results(runner) == ["failure", "failure"]

    (fleet.root / "fleet/app/test_app.py").unlink()
    commit_unchecked(fleet)
    assert results(runner) == ["success", "success"]


@pytest.mark.slow
def test_unrelated_pull_request_is_checked_but_gets_no_comment(fleet, runner):
    write(fleet, "../notes.md", "")
    commit_unchecked(fleet)

    jobs = runner.run()
    assert [job.result for job in jobs.values()] == ["success", "success"]
    assert "Nothing changes" in jobs["manifests"].file("summary")
    assert jobs["report"].file("comment") == ""


@pytest.mark.slow
def test_failed_download_fails_both_checks(top, runner):
    commit_unchecked(add_fleet(top, "infra"))
    runner.programs = {**NO_PROGRAMS, "curl": "exit 6"}
    assert results(runner) == ["failure", "failure"]


@pytest.mark.slow
def test_pinned_helm_and_kustomize_are_installed(top, runner, tmp_path):
    fleet = add_fleet(top, "infra/platform")
    archive = tmp_path / "release.tar.gz"
    with tarfile.open(archive, "w:gz") as release:
        for name in ("linux-amd64/helm", "kustomize"):
            write_program(tmp_path / "release" / name, f"echo pinned {name}")
            release.add(tmp_path / "release" / name, name)
    runner.programs = {
        "curl": f'echo "$6" >> "$RUNNER_TEMP/downloaded"; cat "{archive}"',
        "tar": 'PATH=/usr/bin:/bin exec tar "$@"',
        "pip": "true",
        "novacron": "helm; kustomize; true",
        "helm": "true",
        "kustomize": "true",
    }

    commit_unchecked(fleet)
    job = runner.run("merge_group")["manifests"]
    assert job.log.endswith("pinned linux-amd64/helm\npinned kustomize\n")
    versions = yaml.safe_load(runner.workflow.read_text())["env"]
    helm_url, kustomize_url = job.file("downloaded").split()
    assert helm_url.endswith(f"/helm-{versions['HELM_VERSION']}-linux-amd64.tar.gz")
    assert kustomize_url.endswith(f"/kustomize_{versions['KUSTOMIZE_VERSION']}_linux_amd64.tar.gz")


@pytest.mark.slow
def test_changed_chart_is_fetched_only_in_the_job_without_credentials(top, runner):
    fleet = add_fleet(top, "infra/platform")
    for replicas in (1, 2):
        values = "".join(f"  key{number}: 1\n" for number in range(10))
        write(
            fleet, "argocd/add-on.yaml", f"source:\n  chart: metrics-server\n{values}  replicas: {replicas}\n"
        )
        commit_unchecked(fleet)
    runner.programs = fake_novacron('echo "$*" >> "$RUNNER_TEMP/calls"')
    manifests, report = runner.run().values()
    assert ("/helm-" in manifests.file("downloaded"), "--fetch" in manifests.file("calls")) == (True, True)
    assert (report.file("downloaded"), "--fetch" in report.file("calls")) == ("", False)
    assert "does not look inside Helm charts" in report.file("comment")


@pytest.mark.slow
def test_report_fails_if_an_unchanged_novacron_cannot_be_installed(top, runner):
    commit_unchecked(add_fleet(top, "infra"))
    git(top, "commit", "-qm", "Change nothing", "--allow-empty")
    runner.programs = {**NO_PROGRAMS, "novacron": '[ "$2" != --help ]'}
    assert results(runner) == ["success", "failure"]


@pytest.mark.slow
def test_each_fleet_of_a_monorepo_updates_only_its_own_comment(top, runner):
    fleets = [add_fleet(top, folder, "--no-runtime") for folder in ("infra/first", "infra/second")]
    for value in ("one", "two"):
        for fleet in fleets:
            write(fleet, SETTINGS, config_map(f"{value}-{fleet.root.name}"))
            novacron_output(fleet, "synth")
        commit_unchecked(fleets[0])
    quotation = f"Fleet `infra/first`\n\n{HEADING}"
    runner.comments += [{"id": number, "user": {"login": "a"}, "body": quotation} for number in range(120)]

    for name in ("novacron", "novacron-infra-second", "novacron"):
        runner.workflow = runner.workflow.with_stem(name)
        assert results(runner) == ["success", "success"]
    first, second = (comment["body"] for comment in runner.comments[120:])
    assert ("two-first" in first, "two-second" in first, "two-second" in second) == (True, False, True)


@pytest.mark.slow
def test_comment_shows_a_rollback_to_an_old_commit(top, runner):
    add_fleet(top, ".")
    shutil.rmtree(top / "fleet")
    fleet = OverriddenFleet.with_layout(top)
    good = fleet.head
    fleet.release(shop=[settings(2)])
    fleet.override(west=good)
    fleet.commit()

    report = runner.run()["report"]
    assert report.result == "success", report.log
    assert "shop/settings</code>: <b>patched in place</b> in <code>lab/west</code>" in report.file("comment")


@pytest.mark.long(seconds=30)
def test_expired_waiver_does_not_block_an_override_or_its_merge(top, runner):
    add_fleet(top, ".")
    shutil.rmtree(top / "fleet")
    fleet = OverriddenFleet.with_expired_waiver(top)
    fleet.run_override("--commit=HEAD^")
    fleet.commit()

    assert results(runner) == ["success", "success"]
    assert runner.run("push")["manifests"].result == "success"
