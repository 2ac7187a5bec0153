"""Run the commands of the guide to a second environment against a real API server."""

import json
import os
import subprocess

import pytest

from charts_py.hub.files import read_hub_files
from tests.docs.doc_examples import activated_environment, examples
from tests.fakes.argocd_hub import apply, healthy_status, path_of
from tests.fakes.ordered_fleet import OrderedFleet
from tests.harness.apply import apply_crds
from tests.harness.argo import application_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.git_repository import GitRepository
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.harness.wait import wait_until
from tests.in_process_cli import novacron_output
from tests.repository import git

pytestmark = pytest.mark.long(seconds=20)

PAGE = "docs/guides/environment-order.md"


@pytest.fixture(scope="module")
def hub():
    with Supervisor() as supervisor:
        hub = start_control_plane(supervisor, start_etcd(supervisor), "hub", controllers=False)
        apply_crds(hub.kubectl, application_crds())
        hub.kubectl("create", "namespace", "argocd")
        yield hub


def start(hub, substring, directory, output=None):
    (script,) = examples(PAGE, substring)
    environment = activated_environment() | {"KUBECONFIG": str(hub.kubeconfig)}
    environment |= {
        "HUB": hub.name,
        "STAGING": hub.name,
        "PATH": f"{BINARIES}{os.pathsep}{environment['PATH']}",
    }
    command = ["timeout", "120", "bash", "-ec", script]
    return subprocess.Popen(command, cwd=directory, env=environment, stdout=output, stderr=output)


@pytest.mark.needs("jq")
def test_pipeline_moves_the_production_branch_only_after_staging_is_healthy(hub, tmp_path):
    repository = GitRepository(tmp_path)
    fleet = OrderedFleet.create(repository.work)
    fleet.set_environment("staging", ["test"], revision="staging")
    fleet.set_environment("production", ["east"], revision="production", mode="per-cluster")
    fleet.release("shop", "1")
    novacron_output(fleet, "synth")
    commit = repository.push("Release")
    hub.kubectl("apply", "--server-side", "-f", fleet.root / "argocd/install")

    def branches():
        return git(repository.bare, "branch", "--format=%(refname:short)", "--points-at", commit).split()

    log = tmp_path / "log"
    with log.open("w") as output, start(hub, "refs/heads/production", fleet.root, output) as pipeline:
        wait_until("status waits", lambda: "waits for" in log.read_text(), seconds=60, details=log.read_text)
        assert branches() == ["main", "staging"]

        for application in read_hub_files(fleet.root).applications:
            apply(hub, application)
            status = healthy_status(application, "2030-01-01T00:00:00Z")
            status["sync"]["revision"] = commit
            hub.request(path_of(application), {"status": status | {"reconciledAt": "2030-01-01T00:00:00Z"}})
        assert pipeline.wait() == 0, log.read_text()
    assert branches() == ["main", "production", "staging"]


def test_role_allows_the_approval_of_one_layer(hub, tmp_path):
    assert start(hub, "create role", tmp_path).wait() == 0

    def may_patch(team):
        attributes = {
            "namespace": "argocd",
            "verb": "patch",
            "group": "argoproj.io",
            "resource": "applications",
        }
        attributes["name"] = f"novacron-production-east-app-{team}"
        spec = {"groups": ["shop-leads"], "resourceAttributes": attributes}
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec}
        file = tmp_path / "review.json"
        file.write_text(json.dumps(review))
        return json.loads(hub.kubectl("create", "-f", file, "-o=json"))["status"]["allowed"]

    wait_until("the role is in effect", lambda: may_patch("shop"), seconds=30)
    assert not may_patch("search")
