"""`novacron dry-run` against a real API server: it finds what validation misses, and changes nothing."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from charts_py.commands import exit_codes
from charts_py.starter.pipelines import WORKFLOW
from tests.harness.control_plane import ControlPlane, start_control_plane, start_etcd
from tests.harness.kubectl import run
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.in_process_cli import novacron_output
from tests.repository import Repository, git, write_program
from tests.review.pull_requests import commit
from tests.workflows.runner import Runner

NEEDED = ("kube-apiserver", "etcd", "kubectl")
pytestmark = [
    pytest.mark.long(seconds=30),
    pytest.mark.skipif(
        not all((BINARIES / name).is_file() for name in NEEDED), reason="needs a control plane: make tools"
    ),
]

SETTINGS = """
defaults:
  patches:
    Deployment/novacron-api: {spec: {template: {spec: {tolerations: [{effect: NoSchedule}]}}}}
    Service/novacron-api: {spec: {externalTrafficPolicy: Local}}
    Deployment/novacron-operator: {spec: {strategy: {type: Recreate, rollingUpdate: {maxSurge: 1}}}}
"""
NAMESPACE = """
apiVersion: v1
kind: Namespace
metadata: {name: tools, labels: {pod-security.kubernetes.io/enforce: restricted}}
"""
JOB = """
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly, namespace: tools}
spec:
  schedule: "0 0 3 * * *"
  jobTemplate:
    spec:
      template:
        metadata: {labels: {app: nightly}}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
          containers:
            - name: nightly
              image: registry.example.com/nightly:1.0.0
              resources: {requests: {cpu: 10m, memory: 16Mi}, limits: {memory: 32Mi}}
              securityContext:
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
                readOnlyRootFilesystem: true
"""
PVC = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: claim, namespace: tools}
spec: {resources: {requests: {storage: 1Gi}}}
"""
REFUSALS = {
    "CronJob.batch tools/nightly": "expected exactly 5 fields, found 6",
    "PersistentVolumeClaim tools/claim": "at least 1 access mode is required",
    "Service novacron/novacron-api": "may only be set for externally-accessible services",
    "Deployment.apps novacron/novacron-api": "operator must be Exists when `key` is empty",
    "Deployment.apps novacron-system/novacron-operator": "may not be specified when strategy `type`",
}


@pytest.fixture(scope="module")
def cluster() -> Iterator[ControlPlane]:
    with Supervisor() as supervisor:
        yield start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False)


def dry_run(repository: Repository, cluster: ControlPlane, *argv: str):
    variables = {**cluster.kubectl.environment, "PATH": f"{BINARIES}:/usr/bin:/bin"}
    return repository.novacron("dry-run", *argv, **variables)


def list_objects(cluster: ControlPlane) -> str:
    return cluster.kubectl("get", "namespaces,crds,services,clusterroles", "-A", "-o", "name")


def test_production_manifests_pass_in_an_empty_cluster_and_leave_it_unchanged(
    tmp_path: Path, cluster: ControlPlane
):
    repository = Repository.copy(tmp_path)
    before = list_objects(cluster)
    result = dry_run(repository, cluster, "production/us-east-1")

    assert result.returncode == exit_codes.OK, result.stdout + result.stderr
    assert "objects: their CRD is in the generated manifests" in result.stdout
    assert list_objects(cluster) == before


def test_objects_that_the_api_server_rejects_are_reported_with_their_source(
    tmp_path: Path, cluster: ControlPlane
):
    repository = Repository.copy(tmp_path, with_generated=False, only="example")
    # Synth finds these faults too, so only a waiver lets them reach the API server.
    waiver = {"rule": "field-invalid", "reason": "for the dry run", "expires": "2999-01-01"}
    waivers = json.dumps([waiver | {"object": object_id} for object_id in REFUSALS])
    repository.change("fleet/example.yaml", "\nregions:\n", f"{SETTINGS}waivers: {waivers}\nregions:\n")
    directory = tmp_path / "fleet/manifests/example"
    directory.mkdir(parents=True)
    for name, text in {"namespace": NAMESPACE, "job": JOB, "claim": PVC}.items():
        (directory / f"{name}.yaml").write_text(text.lstrip())
    assert repository.novacron("synth").returncode == exit_codes.OK
    result = dry_run(repository, cluster, "--json")
    refused = {
        each["object"]: each for each in json.loads(result.stdout)["findings"] if each["how"] == "refused"
    }

    assert result.returncode == exit_codes.CHECK_FAILED
    for object_id, message in REFUSALS.items():
        assert message in refused[object_id]["message"]
        assert (tmp_path / refused[object_id]["file"]).is_file()
    pvc = refused["PersistentVolumeClaim tools/claim"]
    assert pvc["field"] == "spec.accessModes"
    assert pvc["cause"] == "fleet/manifests/example/claim.yaml:1:1: spec.accessModes"
    assert 'defaults.patches["Service/novacron-api"]' in refused["Service novacron/novacron-api"]["cause"]


def test_unknown_field_is_reported_unless_the_change_also_updates_its_crd(
    tmp_path: Path, cluster: ControlPlane
):
    """The cluster already has the region's CRDs and admission policies, and one kind gets a new field."""
    repository = Repository.copy(tmp_path, only="example")
    files = sorted((tmp_path / "generated/example/local").rglob("*.yaml"))
    for prefix in ("Namespace_", "CustomResourceDefinition", "ValidatingAdmissionPolicy"):
        cluster.kubectl.apply_files([file for file in files if file.name.startswith(prefix)])
    (region,) = (file for file in files if file.name.startswith("NovaCronRegion"))
    region.write_text(region.read_text().replace("spec:\n", "spec:\n  later: true\n"))
    assert "later" in dry_run(repository, cluster).stdout

    (crd,) = (file for file in files if file.name.endswith("_novacronregions.novacron.io.yaml"))
    text = crd.read_text()
    properties = text.index("            properties:\n", text.index("          spec:\n"))
    crd.write_text(
        f"{text[:properties]}            properties:\n              later: {{type: boolean}}\n"
        f"{text[properties + len('            properties:') + 1 :]}"
    )
    result = dry_run(repository, cluster)
    assert "this change also updates their CRD, which must be applied first" in result.stdout
    assert result.returncode == exit_codes.OK, result.stdout


def test_missing_permission_to_apply_is_reported(tmp_path: Path, cluster: ControlPlane):
    repository = Repository.copy(tmp_path, only="example")
    cluster.kubectl("create", "serviceaccount", "reader", "-n", "default")
    cluster.kubectl(
        "create", "clusterrole", "reader", "--verb=get", "--resource=namespaces,customresourcedefinitions"
    )
    cluster.kubectl(
        "create", "clusterrolebinding", "reader", "--clusterrole=reader", "--serviceaccount=default:reader"
    )
    kubeconfig = tmp_path / "kubeconfig"
    kubeconfig.write_text(cluster.kubeconfig.read_text())
    token = cluster.kubectl("create", "token", "reader", "-n", "default").strip()
    environment = {"KUBECONFIG": str(kubeconfig)}
    run(
        [BINARIES / "kubectl", "config", "set-credentials", "lab", f"--token={token}"],
        environment=environment,
    )
    result = repository.novacron("dry-run", KUBECONFIG=str(kubeconfig), PATH=f"{BINARIES}:/usr/bin:/bin")

    assert result.returncode == exit_codes.BAD_INPUT
    assert "a dry run needs the same permissions as applying the manifests" in result.stderr


def test_pull_request_workflow_dry_runs_the_clusters_that_it_has_credentials_for(
    tmp_path: Path, cluster: ControlPlane
):
    repository = Repository(root=tmp_path / "fleet")
    repository.root.mkdir()
    git(repository.root, "init", "-qb", "main")
    novacron_output(repository, "init")
    commit(repository)
    kubeconfig = tmp_path / "login"
    kubeconfig.write_text(cluster.kubeconfig.read_text())
    for arguments in (("rename-context", "lab", "staging/region-1"), ("set-context", "staging/region-2")):
        run([BINARIES / "kubectl", "config", *arguments], environment={"KUBECONFIG": str(kubeconfig)})
    runner = Runner(
        repository=repository.root,
        workflow=repository.root / WORKFLOW,
        programs={"kubectl": f'exec "{BINARIES}/kubectl" "$@"'},
    )

    # NovaCron prefers the kubectl in .novacron/bin, but this one comes from the pull request.
    write_program(repository.root / ".novacron/bin/kubectl", "exit 1")
    git(repository.root, "add", "--force", ".novacron/bin/kubectl")
    repository.change("fleet/staging.yaml", "- name: region-1\n", "- name: region-1\n  - name: region-2\n")
    commit(repository)
    report = runner.run()["report"]
    assert report.result == "success"
    assert "objects checked" not in report.log

    runner.values = {"secrets.NOVACRON_KUBECONFIG": kubeconfig.read_text()}
    report = runner.run()["report"]
    assert report.result == "success", report.log
    assert "staging/region-1 (context staging/region-1)" in report.log
    assert "skipped staging/region-2" in report.log

    git(repository.root, "reset", "-q", "--hard", "HEAD^")
    # Only the cluster knows its range of Service addresses.
    service = repository.root / "fleet/manifests/staging/service.yaml"
    service.parent.mkdir(parents=True)
    service.write_text(
        "{apiVersion: v1, kind: Service, metadata: {name: fixed, namespace: default},"
        " spec: {clusterIP: 203.0.113.1, ports: [{port: 80}]}}"
    )
    commit(repository)
    report = runner.run()["report"]
    assert report.result == "failure"
    assert "203.0.113.1" in report.log
