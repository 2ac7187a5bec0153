"""`novacron dry-run` against a real API server: what no check of ours finds, and that nothing changes."""

import json
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from charts_py.commands import exit_codes
from tests.e2e.control_plane import ControlPlane, start_control_plane, start_etcd
from tests.e2e.kubectl import run
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.repository import Repository, ran

NEEDED = ("kube-apiserver", "etcd", "kubectl")
pytestmark = [
    pytest.mark.long(seconds=30),
    pytest.mark.skipif(
        not all((BINARIES / name).is_file() for name in NEEDED), reason="needs a control plane: make tools"
    ),
]

SETTINGS = """
defaults:
  pods: {tolerations: [{effect: NoSchedule}]}
  patches:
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
CLAIM = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: claim, namespace: tools}
spec: {resources: {requests: {storage: 1Gi}}}
"""


@pytest.fixture(scope="module")
def cluster() -> Iterator[ControlPlane]:
    with Supervisor() as supervisor:
        yield start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False)


def ask(repository: Repository, cluster: ControlPlane, *words: str):
    variables = {**cluster.kubectl.environment, "PATH": f"{BINARIES}:/usr/bin:/bin"}
    return repository.novacron("dry-run", *words, **variables)


def there(cluster: ControlPlane) -> str:
    return cluster.kubectl("get", "namespaces,crds,services,clusterroles", "-A", "-o", "name")


def test_our_own_tree_passes_in_an_empty_cluster_and_leaves_it_so(tmp_path: Path, cluster: ControlPlane):
    repository = Repository.copy(tmp_path)
    before = there(cluster)
    done = ask(repository, cluster, "production/us-east-1")

    assert done.returncode == exit_codes.OK, done.stdout + done.stderr
    assert "objects: their CRD is in the generated manifests" in done.stdout
    assert there(cluster) == before


def test_what_the_api_server_refuses_is_told_with_its_place_in_the_fleet(
    tmp_path: Path, cluster: ControlPlane
):
    repository = Repository.copy(tmp_path, published=False, only="example")
    repository.change("fleet/example.yaml", "\nregions:\n", f"{SETTINGS}\nregions:\n")
    folder = tmp_path / "fleet/manifests/example"
    folder.mkdir(parents=True)
    for name, text in {"namespace": NAMESPACE, "job": JOB, "claim": CLAIM}.items():
        (folder / f"{name}.yaml").write_text(text.lstrip())
    assert repository.novacron("synth").returncode == exit_codes.OK
    done = ask(repository, cluster, "--json")
    said = {each["object"]: each for each in json.loads(done.stdout)["findings"] if each["how"] == "refused"}

    assert done.returncode == exit_codes.DIFFERENT
    for found, words in {
        "CronJob.batch tools/nightly": "expected exactly 5 fields, found 6",
        "PersistentVolumeClaim tools/claim": "at least 1 access mode is required",
        "Service novacron/novacron-api": "may only be set for externally-accessible services",
        "Deployment.apps novacron/novacron-api": "operator must be Exists when `key` is empty",
        "Deployment.apps novacron-system/novacron-operator": "may not be specified when strategy `type`",
    }.items():
        assert words in said[found]["message"]
        assert (tmp_path / said[found]["file"]).is_file()
    claim = said["PersistentVolumeClaim tools/claim"]
    assert claim["field"] == "spec.accessModes"
    assert claim["cause"] == "fleet/manifests/example/claim.yaml:1:1: spec.accessModes"


def test_admission_policies_and_later_definitions_count(tmp_path: Path, cluster: ControlPlane):
    """In a cluster that runs the region already, one of whose kinds gets a new field."""
    repository = Repository.copy(tmp_path, only="example")
    tree = sorted((tmp_path / "generated/example/local").rglob("*.yaml"))
    for part in ("Namespace_", "CustomResourceDefinition", "ValidatingAdmissionPolicy"):
        cluster.kubectl.apply_files([file for file in tree if file.name.startswith(part)])
    (region,) = (file for file in tree if file.name.startswith("NovaCronRegion"))
    region.write_text(region.read_text().replace("spec:\n", "spec:\n  later: true\n"))
    assert "later" in ask(repository, cluster).stdout

    (definition,) = (file for file in tree if file.name.endswith("_novacronregions.novacron.io.yaml"))
    text = definition.read_text()
    properties = text.index("            properties:\n", text.index("          spec:\n"))
    definition.write_text(
        f"{text[:properties]}            properties:\n              later: {{type: boolean}}\n"
        f"{text[properties + len('            properties:') + 1 :]}"
    )
    done = ask(repository, cluster)
    assert "this change also updates their CRD, which must be applied first" in done.stdout
    assert done.returncode == exit_codes.OK, done.stdout


def test_whoever_may_not_apply_the_tree_is_told_so(tmp_path: Path, cluster: ControlPlane):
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
    done = repository.novacron("dry-run", KUBECONFIG=str(kubeconfig), PATH=f"{BINARIES}:/usr/bin:/bin")

    assert done.returncode == exit_codes.BAD_INPUT
    assert "a dry run needs the same permissions as applying the manifests" in done.stderr


def test_the_check_of_pull_requests_asks_the_clusters_whose_login_it_has(
    tmp_path: Path, cluster: ControlPlane
):
    repository = Repository(root=tmp_path)
    for command in ("init", "synth"):
        assert repository.novacron(command).returncode == exit_codes.OK
    workflow = yaml.safe_load((tmp_path / ".github/workflows/novacron.yaml").read_text())
    (step,) = (each for each in workflow["jobs"]["manifests"]["steps"] if "CLUSTERS" in each.get("env", ()))
    kubeconfig = tmp_path / "login"
    kubeconfig.write_text(cluster.kubeconfig.read_text())
    rename = ("config", "rename-context", "lab", "staging/region-1")
    run([BINARIES / "kubectl", *rename], environment={"KUBECONFIG": str(kubeconfig)})

    def asked(clusters: str):
        path = f"{Path(sys.executable).parent}:{BINARIES}:/usr/bin:/bin"
        variables = {"CLUSTERS": clusters, "RUNNER_TEMP": str(tmp_path), "PATH": path}
        return ran("bash", "-ec", step["run"], cwd=tmp_path, **variables)

    assert (asked("").returncode, asked("").stdout) == (0, "")
    done = asked(kubeconfig.read_text())
    assert "staging/region-1 (context staging/region-1)" in done.stdout, done.stderr
    assert done.returncode == exit_codes.OK
    (service,) = (tmp_path / "generated/staging/region-1").rglob("Service_novacron_novacron-api.yaml")
    service.write_text(service.read_text().replace("protocol: TCP", "protocol: TPC"))
    assert asked(kubeconfig.read_text()).returncode == exit_codes.DIFFERENT
