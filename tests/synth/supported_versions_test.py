"""Each way to select an image before 3.7 gets a refusal that names the fix."""

import json

import pytest

from charts_py import Region, load_region
from charts_py.contract.version import VERSION
from charts_py.fleet.problem import FleetError
from charts_py.fleet.python_region import RegionError, validate_region
from tests.in_process_cli import novacron, novacron_output
from tests.repository import Repository, git

pytestmark = pytest.mark.slow

LAB = "fleet/lab.yaml"
CURRENT = f"version: {VERSION}"
RELEASE = f"run `novacron release {VERSION} --environment lab`"
EDIT = f"set it to {VERSION}, or remove the key"


@pytest.fixture
def fleet(tmp_path):
    repository = Repository.copy(tmp_path / "fleet", with_generated=False, only="example")
    (repository.root / "fleet/example.yaml").unlink()
    write(repository)
    return repository


def write(fleet, top=CURRENT, region="", name="lab"):
    regions = f"[{{name: {name}-1, {region}}}, {{name: {name}-2}}]"
    (fleet.root / f"fleet/{name}.yaml").write_text(f"environment: {name}\n{top}\nregions: {regions}\n")


def refusal(fleet, *command):
    result = novacron(fleet, *command)
    assert result.returncode == 2, result.stdout + result.stderr
    assert result.stderr.count("is older than 3.7.0") == 1, result.stderr
    return result.stderr


def commit(fleet):
    git(fleet.root, "add", "--all")
    git(fleet.root, "commit", "--quiet", "--message=Change the fleet")
    return git(fleet.root, "rev-parse", "HEAD").strip()


@pytest.mark.parametrize(
    ("top", "region", "place", "advice"),
    [
        ("version: 3.0.0", "", "2:10: version", RELEASE),
        (f"{CURRENT}\nimages: {{api: {{tag: 3.6.0}}}}", "", "3:21: images.api.tag", RELEASE),
        (CURRENT, "version: 3.6.0", "regions[0].version", EDIT),
        (CURRENT, "images: {dwcpNetwork: {tag: 3.6.0}}", "regions[0].images.dwcpNetwork.tag", EDIT),
    ],
)
def test_synth_and_the_library_refuse_an_old_setting_at_its_line(fleet, top, region, place, advice):
    write(fleet, top, region)

    output = refusal(fleet, "synth")
    assert place in output
    assert advice in output
    assert "first upgrade to 3.7.0" in output
    assert not fleet.generated_files()
    with pytest.raises(FleetError, match=r"older than 3\.7\.0"):
        load_region("lab-1", fleet.root)


def test_advised_command_raises_the_version_and_the_tags(fleet):
    write(fleet, "version: 3.0.0\nimages: {operator: {tag: 3.0.0}}")
    novacron_output(fleet, *RELEASE.split("`")[1].split()[1:])
    novacron_output(fleet, "synth")


def test_old_environment_does_not_block_the_synthesis_of_another(fleet):
    write(fleet, "version: 3.6.0", name="old")

    result = novacron(fleet, "synth", "--environment", "lab")

    assert "fleet/old.yaml:2:10: version: 3.6.0 is older" in result.stdout
    assert (fleet.root / "generated/lab/lab-1").is_dir()
    assert not (fleet.root / "generated/old").exists()
    refusal(fleet, "synth", "--environment", "old")


def test_fleet_without_the_runtime_may_keep_an_old_version(fleet):
    write(fleet, "version: 3.0.0\nruntime: false")
    novacron_output(fleet, "synth")


def test_region_built_in_python_is_refused():
    with pytest.raises(RegionError, match=r"version: 3\.6\.0 is older than 3\.7\.0"):
        validate_region(Region(environment="lab", name="a", cluster="a", version="3.6.0"))


def test_patch_that_selects_an_old_image_is_a_finding(fleet):
    pod = {"containers": [{"name": "api", "image": "novacron/api:3.6.0"}]}
    patches = {"Deployment/novacron-api": {"spec": {"template": {"spec": pod}}}}
    write(fleet, region=f"patches: {json.dumps(patches)}")

    assert "runtime-image-unsupported" in novacron_output(fleet, "synth", code=1)


def test_team_image_that_selects_an_old_image_is_a_finding(fleet):
    pod = {"containers": [{"name": "sender", "image": f"novacron/dwcp-network:{VERSION}"}]}
    metadata = {"name": "sender", "namespace": "default"}
    for path, content in {
        "manifests/lab/sender.yaml": {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod},
        "images/default/lab.yaml": {"novacron/dwcp-network": {"image": "novacron/dwcp-network:3.6.0"}},
    }.items():
        file = fleet.root / "fleet" / path
        file.parent.mkdir(parents=True)
        file.write_text(json.dumps(content))

    assert "runtime-image-unsupported" in novacron_output(fleet, "synth", code=1)


@pytest.mark.parametrize("command", ["release 3.6.0", "operator deployment --registry r.example --tag 3.6.0"])
def test_commands_refuse_an_old_version_as_an_argument(fleet, command):
    refusal(fleet, *command.split())
    assert CURRENT in (fleet.root / LAB).read_text()


def test_restore_refuses_an_old_target_but_not_an_old_source(fleet, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(fleet.root / "none"))
    backup = "defaults: {provider: aws, backup: {enabled: true, bucket: {name: backups, region: eu-west-1}}}"
    write(fleet, f"{CURRENT}\n{backup}", "version: 3.3.0")

    assert "lab/lab-1: version" in refusal(fleet, "restore", "run", "lab-2", "--into", "lab-1")
    assert "has no context lab-2" in novacron(fleet, "restore", "run", "lab-1", "--into", "lab-2").stderr


@pytest.fixture
def old_commit(fleet):
    """A commit of version 3.6.0 whose tags do not show that. The working tree raises the version."""
    images = ", ".join(f"{key}: {{tag: tested}}" for key in ("api", "consensus", "dwcpNetwork", "operator"))
    argocd = "argocd: {mode: hub, repoURL: 'https://git.example.com/fleet.git'}"
    write(fleet, f"{CURRENT}\nimages: {{{images}}}\n{argocd}")
    git(fleet.root, "init", "--quiet", "--initial-branch=main")
    novacron_output(fleet, "synth")
    for file in (fleet.root / LAB, *fleet.root.glob("generated/**/*.yaml")):
        file.write_text(file.read_text().replace(CURRENT, "version: 3.6.0"))
    old = commit(fleet)

    novacron_output(fleet, "release", VERSION)
    novacron_output(fleet, "synth")
    return old


def test_change_that_raises_the_version_is_reviewed_with_its_cause(fleet, old_commit):
    verdicts = json.loads(novacron_output(fleet, "diff", old_commit, "--json"))["verdicts"]

    (api,) = (each for each in verdicts if each["object"] == "Deployment.apps novacron/novacron-api")
    assert api["effect"] == "rolling restart"
    assert any(cause.startswith(f"{LAB}:2:") for cause in api["causes"])


def test_override_to_an_old_commit_is_refused(fleet, old_commit):
    commit(fleet)
    override = ("override", "--layer", "core", "--region", "lab-1", "--commit", old_commit)
    assert "choose a newer commit" in refusal(fleet, *override)

    file = fleet.root / "fleet/overrides/dwcp/lab.yaml"
    file.parent.mkdir(parents=True)
    file.write_text(f"lab-1: '{old_commit}'\n")
    assert "fleet/overrides/dwcp/lab.yaml" in refusal(fleet, "synth")
