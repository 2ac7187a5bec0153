"""The guides' commands that delete a region keep the teams' objects if, and only if, the reader asks to."""

import shlex
import shutil

import pytest
import yaml

from tests.docs.fleet_edits import ONE_REGION
from tests.harness.apply import apply_tree
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.processes import Supervisor
from tests.harness.region_tree import read_region
from tests.platform import guides
from tests.repository import ROOT, Repository, git, program_output

pytestmark = pytest.mark.long(seconds=40)

REGION = "production/us-east-1"
APP = """\
import cdk8s
from charts_py import RegionApp

def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "search")
    cdk8s.ApiObject(chart, "search", api_version="v1", kind="Namespace", metadata={"name": "search"})
    cdk8s.ApiObject(app.core, "wiki", api_version="v1", kind="Namespace", metadata={"name": "wiki"})
    return app
"""
TEAM_OBJECTS = {
    "Namespace shop",
    "Namespace blog",
    "Namespace search",
    "Namespace wiki",
    "PersistentVolumeClaim uploads",
    "Deployment photos",
}


@pytest.fixture
def root(tmp_path):
    """A fleet whose teams use shared manifests, their own directory, their own chart and the core chart."""
    root = tmp_path / "fleet"
    manifests = root / "fleet/manifests/production"
    (manifests / "blog").mkdir(parents=True)
    (manifests / "blog/blog.yaml").write_text("{apiVersion: v1, kind: Namespace, metadata: {name: blog}}")
    shutil.copy(ROOT / "tests/platform/disaster/team.yaml", manifests)
    (root / "fleet/app").mkdir()
    (root / "fleet/app/main.py").write_text(APP)
    (root / "fleet/production.yaml").write_text(f"{ONE_REGION}applications: separate\n")

    git(root, "init", "--quiet", "--initial-branch=main")
    Repository(root=root).synth()
    git(root, "add", "--all")
    git(root, "commit", "--quiet", "--message=Describe the fleet")
    return root


@pytest.fixture
def kubectl(root):
    with Supervisor() as supervisor:
        kubectl = start_control_plane(supervisor, start_etcd(supervisor), "lab").kubectl
        apply_tree(kubectl, read_region(root / "generated" / REGION))
        yield kubectl


def remaining(kubectl):
    objects = kubectl.items("namespaces,pvc,deployments", "--all-namespaces")
    kept = [each for each in objects if "deletionTimestamp" not in each["metadata"]]
    return {f"{each['kind']} {each['metadata']['name']}" for each in kept}


def follow(kubectl, root, *commands):
    kubectl.shell("\n".join([f"cd {shlex.quote(str(root))}", f"REGION={REGION} COMMIT=main", *commands]))


def test_uninstall_keeps_the_teams_objects_whose_manifests_were_removed(kubectl, root):
    follow(kubectl, root, guides.command("uninstall", "rm -rf"), guides.command("uninstall", "delete -R -f"))

    objects = remaining(kubectl)
    assert objects >= TEAM_OBJECTS
    assert not [each for each in objects if "novacron" in each]


def test_removing_a_region_deletes_the_teams_objects_by_default(kubectl, root):
    assert remaining(kubectl) >= TEAM_OBJECTS

    check_out = guides.command("manage-regions", "git worktree")
    follow(kubectl, root, check_out, guides.command("manage-regions", "--wait=false"))

    assert not remaining(kubectl) & TEAM_OBJECTS


@pytest.mark.parametrize(
    "argocd", [{"mode": "hub"}, {"mode": "per-cluster"}, {"admissionPolicies": False}], ids=str
)
def test_uninstall_deletes_the_installed_files_of_any_mode_and_keeps_argocd_cm(tmp_path, argocd):
    settings = yaml.safe_load(ONE_REGION)
    settings["argocd"] |= argocd
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet/production.yaml").write_text(yaml.safe_dump(settings))
    Repository(root=tmp_path).synth()
    (command,) = (
        line for line in guides.command("uninstall", "delete appproject").splitlines() if "install/" in line
    )

    with Supervisor() as supervisor:
        kubectl = start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False).kubectl
        kubectl("create", "namespace", "argocd")
        kubectl.apply_files([tmp_path / "argocd/install"])
        follow(kubectl, tmp_path, command)

        left = kubectl("get", "-f", tmp_path / "argocd/install", "--ignore-not-found", "-o", "name")
        assert left.split() == ["configmap/argocd-cm"]


def test_deleting_a_regions_add_ons_selects_all_of_them_and_no_others():
    stubs = 'argocd() { echo "$4"; }; kubectl() { :; }; novacron() { :; }'
    command = guides.command("manage-regions", "argocd app delete")
    selector = program_output("bash", "-euc", f"{stubs}\nREGION={REGION} HUB=hub\n{command}").strip()
    required = dict(each.split("=") for each in selector.split(","))

    applications = {
        (file.relative_to(ROOT).as_posix(), required.items() <= each["metadata"]["labels"].items())
        for file in ROOT.glob("argocd/applicationsets/**/*.yaml")
        for each in yaml.safe_load_all(file.read_text())
    }
    own_file = f"argocd/applicationsets/add-ons/{REGION}.yaml"
    assert {file for file, is_selected in applications if is_selected} == {own_file}
    assert (own_file, False) not in applications
