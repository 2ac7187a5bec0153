"""Install NovaCron into a fresh environment as a user does, and create a fleet repository with it."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from charts_py.charts.nodejs import node_executable
from charts_py.contract.version import VERSION
from charts_py.output.generator_version import VERSION_FILE
from tests.packaging.cdk8s_cli import install_cdk8s_cli
from tests.packaging.wheels import CLI_PROJECT, FULL_PROJECT, RUNTIME_PROJECT, build
from tests.repository import ROOT, clone, git

UV = Path(sys.executable).with_name("uv")
NO_REGISTRY = ("error sending request", "dns error", "Network is unreachable", "could not be downloaded")


def run_isolated(command, directory, **variables):
    # The test environment must not supply anything that is missing from the fresh one.
    environment = {
        name: value for name, value in os.environ.items() if name not in ("PYTHONPATH", "VIRTUAL_ENV")
    }
    environment["CDK8S_CHECK_UPGRADE"] = "false"
    if (bare := directory / "bare").is_dir():
        environment["PATH"] = str(bare)
    environment |= variables
    return subprocess.run(
        command, cwd=directory, env=environment, capture_output=True, text=True, timeout=900
    )


def run_checked(command, directory, **variables):
    result = run_isolated(command, directory, **variables)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def wheel(directory, project):
    """Build the wheel of a project in this checkout, and return its URL and the commit."""
    return build(project, directory / "wheel").as_uri(), git(ROOT, "rev-parse", "HEAD")


def git_url(directory, project):
    """Commit this checkout's files to a new Git repository. Return the project's URL and the commit."""
    clone_dir = directory / "clone"
    clone(clone_dir)
    for argv in (("init", "--quiet"), ("add", "."), ("commit", "--quiet", "--message", "All")):
        git(clone_dir, *argv)
    fragment = "" if project == ROOT else f"#subdirectory={project.name}"
    return f"git+{clone_dir.as_uri()}{fragment}", git(clone_dir, "rev-parse", "HEAD")


def restrict_path(directory):
    """Restrict later commands in `directory` to Git and its scripts' tools, without compilers."""
    (directory / "bare").mkdir()
    for name in ("git", "basename", "sed", "uname"):
        (directory / "bare" / name).symlink_to(shutil.which(name))


def install(directory, *requirement):
    """Install into the environment `fresh`, which is created if necessary, and return its Python."""
    python = directory / "fresh" / "bin" / "python"
    if not python.exists():
        run_checked([UV, "venv", "--quiet", "--python", sys.executable, "fresh"], directory)
        restrict_path(directory)
    result = run_isolated([UV, "pip", "install", "--python", python, *requirement], directory)
    if result.returncode and any(strings in result.stderr for strings in NO_REGISTRY):
        pytest.skip("the package index is unreachable, so nothing was installed")
    assert result.returncode == 0, result.stderr
    return python


@pytest.mark.long(seconds=30)
@pytest.mark.parametrize("source", [wheel, git_url])
def test_installed_cli_is_small_and_its_requirements_file_adds_synth(source, tmp_path):
    url, commit = source(tmp_path, CLI_PROJECT)
    novacron = install(tmp_path, f"novacron-cli @ {url}").with_name("novacron")
    files = [path for path in (tmp_path / "fresh/lib").rglob("*") if path.is_file()]
    assert sum(path.stat().st_size for path in files) <= 70_000_000
    assert run_isolated([novacron, "--version"], tmp_path).stderr == f"commit {commit}"
    run_checked([novacron, "validate", ROOT / "examples/rendered"], tmp_path)

    run_checked([novacron, "init", "--app", "own"], tmp_path)
    refused = run_isolated([novacron, "synth"], tmp_path / "own")
    assert (refused.returncode, "extra `synth`" in refused.stderr) == (3, True)
    install(tmp_path, "--requirement", "own/requirements.txt")
    assert "Generated and validated" in run_checked([novacron, "synth"], tmp_path / "own")
    assert "CONFLICT" not in run_checked([novacron, "doctor"], tmp_path / "own")


@pytest.mark.long(seconds=20)
@pytest.mark.parametrize("source", [wheel, git_url])
def test_installed_runtime_runs_its_commands(source, tmp_path):
    url, commit = source(tmp_path, RUNTIME_PROJECT)
    python = install(tmp_path, f"novacron-runtime @ {url}")
    version = run_isolated([python.with_name("dwcp"), "--version"], tmp_path)
    assert (version.stdout, version.stderr) == (f"dwcp {VERSION}\n", f"commit {commit}")
    assert "--config" in run_checked([python.with_name("dwcp-runtime"), "network", "--help"], tmp_path)


@pytest.mark.long(seconds=60)
@pytest.mark.parametrize("source", [wheel, git_url])
def test_installed_novacron_creates_and_synthesizes_a_fleet_without_a_checkout(source, tmp_path):
    url, commit = source(tmp_path, FULL_PROJECT)
    python = install(tmp_path, f"novacron @ {url}")
    assert "replicate VMs" in run_checked([python.with_name("dwcp"), "--help"], tmp_path)
    novacron = python.with_name("novacron")
    version = run_isolated([novacron, "--version"], tmp_path)
    assert (version.stdout, version.stderr) == (f"novacron {VERSION}\n", f"commit {commit}")

    fleet_dir = tmp_path / "own"
    run_checked([novacron, "init", "--app", "own"], tmp_path)
    install(tmp_path, "--requirement", "own/requirements.txt")
    assert "Generated and validated" in run_checked([novacron, "synth"], fleet_dir)
    assert "nothing changed" in run_checked([python, "-m", "charts_py"], fleet_dir)
    checks = run_checked([novacron, "doctor"], fleet_dir)
    assert "MISSING" not in checks
    assert "CONFLICT" not in checks
    for strings in (("init", "--quiet"), ("add", "."), ("commit", "--quiet", "--message", "First")):
        git(fleet_dir, *strings)

    app = fleet_dir / "fleet/app/main.py"
    app.write_text(app.read_text().replace('minReadySeconds", 30', 'minReadySeconds", 45'))
    install_cdk8s_cli(tmp_path)
    path = os.pathsep.join((str(python.parent), str(node_executable().parent), os.defpath))
    cdk8s = [tmp_path / "node_modules/.bin/cdk8s", "synth"]
    run_checked(cdk8s, fleet_dir, PATH=path)
    (changed,) = git(fleet_dir, "diff", "--name-only", "generated").splitlines()
    assert (fleet_dir / ".novacron/cdk8s" / changed).read_bytes() == (fleet_dir / changed).read_bytes()
    assert "minReadySeconds: 45" in run_checked([novacron, "diff"], fleet_dir)
    region = str(Path(*Path(changed).parts[:3]))
    assert "minReadySeconds: 45" in run_checked([novacron, "diff", "HEAD", "--directory", region], fleet_dir)
    run_checked([novacron, "validate", region], fleet_dir)
    manifest = fleet_dir / changed
    manifest.write_text(manifest.read_text().replace("minReadySeconds", "minReadySecs"))
    rejected = run_isolated([novacron, "validate", region], fleet_dir)
    assert (rejected.returncode, "minReadySecs" in rejected.stdout + rejected.stderr) == (1, True)

    (fleet_dir / VERSION_FILE).write_text("99.0.0\n")
    refused = run_isolated(cdk8s, fleet_dir, PATH=path)
    assert (refused.returncode != 0, "generated by NovaCron 99.0.0" in refused.stderr) == (True, True)
