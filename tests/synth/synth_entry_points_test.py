"""`make synth` and the cdk8s CLI generate the same manifests as `novacron synth`."""

import os
import re
import shutil
import sys
from pathlib import Path

import pytest
import yaml

from charts_py import cli
from charts_py.charts.nodejs import node_executable, npm_command
from charts_py.contract.manifest import ObjectId
from charts_py.contract.version import VERSION
from charts_py.starter.files import starter_files
from tests.packaging.cdk8s_cli import install_cdk8s_cli
from tests.repository import ROOT, Repository, clone, program_output, run_program

BIN = Path(sys.executable).parent
HELM = Path(shutil.which("helm") or ROOT / ".novacron" / "bin" / "helm")


@pytest.fixture
def clean_clone(tmp_path):
    """A clone without `generated/` and `argocd/`."""
    clone(tmp_path)
    for name in ("generated", "argocd"):
        shutil.rmtree(tmp_path / name)
    (tmp_path / ".novacron").mkdir(exist_ok=True)
    (tmp_path / ".novacron/bin").symlink_to(ROOT / ".novacron/bin")
    return Repository(root=tmp_path)


def run(command, directory):
    path = os.pathsep.join([str(BIN), str(node_executable().parent), os.environ["PATH"]])
    return run_program(
        *command, cwd=directory, PATH=path, PYTHONPATH=str(directory), CDK8S_CHECK_UPGRADE="false"
    )


@pytest.mark.long(seconds=12)
def test_make_synth_generates_the_committed_manifests(clean_clone):
    installed = clean_clone.root / ".installed"
    installed.touch()
    result = run(["make", "synth", f"BIN={BIN}", f"ENV={installed.name}"], clean_clone.root)
    assert result.returncode == 0, result.stdout + result.stderr
    assert clean_clone.generated_files() == Repository(root=ROOT).generated_files()


@pytest.mark.long(seconds=15)
def test_cdk8s_cli_generates_the_committed_manifests_and_writes_nothing_on_error(clean_clone):
    install_cdk8s_cli(clean_clone.root)
    npx = [*npm_command("npx"), "--no-install", "cdk8s-cli", "synth"]
    result = run(npx, clean_clone.root)
    assert result.returncode == 0, result.stdout + result.stderr
    assert "No manifests synthesized" not in result.stderr
    assert clean_clone.generated_files() == Repository(root=ROOT).generated_files()
    clean_clone.change("fleet/example.yaml", "environment:", "mistake: true\nenvironment:")
    result = run(npx, clean_clone.root)
    assert result.returncode != 0
    assert "mistake" in result.stdout + result.stderr
    assert clean_clone.generated_files() == Repository(root=ROOT).generated_files()


def identities(text):
    return sorted(str(ObjectId.of(each)) for each in yaml.load_all(text, yaml.CSafeLoader) if each)


def written(fleet, prefix):
    files = fleet.generated_files().items()
    return b"---\n".join(text for path, text in files if path.startswith(prefix) and path.endswith(".yaml"))


@pytest.mark.long(seconds=40)
def test_cdk8s_cli_output_directory_stdout_and_helm_chart_hold_every_object(tmp_path):
    """This uses an app whose Helm chart needs the real helm."""
    for name in ("fleet", "cdk8s.yaml"):
        source = ROOT / ("tests/fakes/two_teams" if name == "fleet" else "") / name
        (shutil.copytree if source.is_dir() else shutil.copy)(source, tmp_path / name)
    fleet = Repository(root=tmp_path)
    fleet.change("fleet/lab.yaml", "  - name: lab-1", "  - name: lab-1\n  - name: lab-2")
    fleet.change("fleet/lab.yaml", "defaults:", "defaults:\n  monitoring: {prometheus: true}")
    install_cdk8s_cli(tmp_path)
    path = os.pathsep.join([str(BIN), str(node_executable().parent), str(HELM.parent), os.environ["PATH"]])

    def synth(*options, **environment):
        npx = [*npm_command("npx"), "--no-install", "cdk8s-cli", "synth"]
        return program_output(
            *npx, *options, cwd=tmp_path, PATH=path, CDK8S_CHECK_UPGRADE="false", **environment
        )

    synth()
    output = Repository(root=tmp_path / ".novacron/cdk8s").generated_files()
    assert output == {name: text for name, text in fleet.generated_files().items() if name.endswith(".yaml")}
    assert "argocd/novacron-app.yaml" in output

    assert identities(synth("--stdout")) == identities(written(fleet, ""))
    second = identities(written(fleet, "generated/lab/lab-2/"))
    assert "Deployment.apps reports/cache" in second
    assert identities(synth("--stdout", NOVACRON_REGION="lab/lab-2")) == second

    synth("--format", "helm", "--chart-version", "1.2.3", "--output", "chart")
    program_output(HELM, "lint", "chart", cwd=tmp_path)
    rendered = program_output(
        HELM, "template", "chart", "--include-crds", "--set", "region=lab-2", cwd=tmp_path
    )
    assert identities(rendered) == second
    assert "{{ $labels." in rendered  # Helm has not evaluated the templates of the alerts


def test_app_of_cdk8s_yaml_uses_the_inactive_venv_without_a_warning(tmp_path):
    starter = starter_files(environment="lab", region="lab-1", version=VERSION, requirement="novacron")
    app = yaml.safe_load(starter["cdk8s.yaml"])["app"]
    assert app == yaml.safe_load((ROOT / "cdk8s.yaml").read_text())["app"]
    (tmp_path / ".venv").symlink_to(sys.prefix)

    result = run_program("sh", "-c", f"{app} --help", cwd=tmp_path, PATH=os.defpath)
    assert (result.returncode, result.stderr) == (0, "")


def test_module_prints_help_instead_of_running_synth(tmp_path):
    result = run_program(sys.executable, "-m", "charts_py", "--help", cwd=tmp_path)
    assert (result.returncode, result.stderr) == (0, "")
    assert result.stdout.startswith("usage: python -m charts_py")


def test_help_lists_each_command_once_and_the_daily_ones_first():
    text = cli.build_parser([]).format_help()
    assert re.findall(r"^  ([a-z][a-z-]+)  ", text, re.MULTILINE) == list(cli.COMMANDS)
    assert text.index("daily work:\n  synth") < text.index("set up a fleet:") < text.index("options:")


@pytest.mark.slow
def test_module_refuses_an_argument_instead_of_writing_the_manifests(tmp_path):
    result = run_program(sys.executable, "-m", "charts_py", "--check", cwd=tmp_path)
    assert result.returncode == 2
    assert "unrecognized arguments: --check. To pass options, run `novacron synth`" in result.stderr
    assert not list(tmp_path.iterdir())
