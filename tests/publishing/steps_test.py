"""Test workflow steps in situations that do not occur in a first release."""

import os

import pytest

from charts_py.contract.settings.images import Images
from tests.harness.report import CheckError
from tests.publishing.workflow import Job
from tests.repository import GIT_ENVIRONMENT, ROOT, git, write_program


@pytest.fixture
def checkout(tmp_path):
    directory = tmp_path / "checkout"
    directory.mkdir()
    git(directory, "init", "--quiet", "--initial-branch", "main")
    git(directory, "commit", "--quiet", "--allow-empty", "--message", "Begin")
    return directory


def job(workflow, name, checkout, **environment):
    """Return a workflow job whose PATH starts with the `bin` directory next to the checkout."""
    runner = {
        "GITHUB_ACTOR": "ann",
        "GITHUB_REF_NAME": "v3.1.0",
        "GITHUB_REPOSITORY_OWNER": "Acme",
        "PATH": f"{checkout.parent / 'bin'}{os.pathsep}{os.environ['PATH']}",
    }
    return Job(
        file=ROOT / ".github" / "workflows" / workflow,
        name=name,
        directory=checkout,
        values={"github.token": "", "runner.temp": str(checkout.parent)},
        environment={**GIT_ENVIRONMENT, **runner, **environment},
    )


FAKE_SKOPEO = """\
[ "$1" = login ] && exit
for published in $PUBLISHED; do
  [ "$3" = "docker://ghcr.io/acme/novacron/consensus:$published" ] && exit
done
echo "reading manifest: $ANSWER" >&2
exit 1
"""
"""Simulates a registry that has the versions in $PUBLISHED, and fails with $ANSWER for all others."""


def run_scan(checkout, published, error_message="manifest unknown"):
    """Run the weekly scan's image selection in a repository with three tags, and return the job's output."""
    for tag in ("v3.9.0", "v3.10.0-rc.1", "v3.10.0"):
        git(checkout, "tag", tag)
    output = checkout.parent / "output"
    output.touch()
    write_program(checkout.parent / "bin/skopeo", FAKE_SKOPEO)
    variables = {"GITHUB_OUTPUT": str(output), "PUBLISHED": published, "ANSWER": error_message}
    scan = job("scan.yaml", "images", checkout, **variables)
    for step in scan.steps():
        scan.run(step)
    return output.read_text()


@pytest.mark.parametrize(
    ("published", "expected"),
    [
        ("3.9.0 3.10.0-rc.1 3.10.0", "image=ghcr.io/acme/novacron/consensus:3.10.0\n"),
        ("3.9.0", "image=ghcr.io/acme/novacron/consensus:3.9.0\n"),
        ("", ""),
    ],
)
def test_weekly_scan_selects_newest_published_release(checkout, published, expected):
    assert run_scan(checkout, published) == expected


def test_weekly_scan_fails_if_registry_is_unreachable(checkout):
    with pytest.raises(CheckError, match="connection refused"):
        run_scan(checkout, "3.9.0", error_message="connection refused")


@pytest.mark.parametrize(("environment", "flat"), [({}, False), ({"IMAGE_PREFIX": "novacron-"}, True)])
def test_release_pushes_and_signs_images_under_names_that_fleets_expect(
    checkout, tmp_path, environment, flat
):
    programs, call_log = tmp_path / "bin", tmp_path / "told"
    for program in ("skopeo", "cosign"):
        write_program(programs / program, 'echo "$*" >>"$TOLD"')
    (checkout / ".novacron/images").mkdir(parents=True)
    (checkout / ".novacron/images/release.txt").write_text("3.1.0\n--digest=api=sha256:11\n")
    for arch in ("amd64", "arm64"):
        built = checkout / f".novacron/built/images-{arch}"
        built.mkdir(parents=True)
        (built / "release.txt").write_text("3.1.0\n--digest=api=sha256:22\n")
    publish = job("release.yaml", "publish", checkout, TOLD=str(call_log), **environment)
    publish.run(next(step for step in publish.steps() if step.name == "Push, sign and attest"))

    expected = Images(registry="ghcr.io/acme", flat=flat).reference("api", "3.1.0")
    (pushed,) = (line.split()[-1] for line in call_log.read_text().splitlines() if line.startswith("copy "))
    assert pushed == f"docker://{expected}"
    name = expected.removesuffix(":3.1.0")
    signed = [
        line.split()[-1] for line in call_log.read_text().splitlines() if line.startswith(("sign", "attest"))
    ]
    assert signed == [f"{name}@sha256:11", f"{name}@sha256:22", f"{name}@sha256:22"]


def test_rerun_of_release_updates_deployment_branch(checkout, tmp_path):
    origin = tmp_path / "origin.git"
    git(checkout, "clone", "--quiet", "--bare", ".", str(origin))
    programs = tmp_path / "bin"
    for run in ("first", "second"):
        clone = tmp_path / run
        git(tmp_path, "clone", "--quiet", str(origin), run)
        for directory in (".novacron/images", "fleet", "generated", "argocd"):
            (clone / directory).mkdir(parents=True)
        (clone / ".novacron/images/release.txt").write_text("3.1.0\n")
        write_program(clone / ".venv/bin/novacron", f"echo {run} >fleet/lab.yaml")
        write_program(programs / "make", "touch generated/lab argocd/lab")
        write_program(programs / "gh", "")
        publish = job("release.yaml", "publish", clone, REGISTRY="r")
        publish.run(next(step for step in publish.steps() if step.name == "Open a deployment pull request"))

    assert git(origin, "show", "deploy-v3.1.0:fleet/lab.yaml") == "second\n"
