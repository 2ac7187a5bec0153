"""Commands and alerts reach the cluster that the fleet names, whatever the current context is."""

import json
import os
import re
import shutil

import pytest
import yaml

from charts_py import contexts
from charts_py.contract import labels
from charts_py.contract.program.user_error import UserError
from charts_py.fleet.read import read_fleet, read_regions, read_sources
from charts_py.fleet.warnings import context_warnings
from charts_py.kubectl import Kubectl
from tests.harness.apply import apply_crds
from tests.harness.argo import application_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.kubectl import run
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.in_process_cli import novacron, novacron_output
from tests.repository import ROOT, Repository, run_program

ARN = "arn:aws:eks:eu-west-1:111122223333:cluster/production"
IN_CLUSTER = {"cluster": "in-cluster"}
long = pytest.mark.long(seconds=10)


def write_fleet(root, first, environment="lab", **argocd):
    fleet = {
        "environment": environment,
        "version": "3.7.0",
        "argocd": {"mode": "hub", "repoURL": "https://git.example.com/fleet.git", **argocd},
        "defaults": {
            "monitoring": {"prometheus": True},
            "backup": {"enabled": True, "bucket": {"name": "backups", "region": "eu-west-1"}},
        },
        "regions": [{"name": "eu", **first}, {"name": "us", "cluster": f"{environment}-us"}],
    }
    (root / "fleet").mkdir(exist_ok=True)
    (root / f"fleet/{environment}.yaml").write_text(yaml.safe_dump(fleet))
    return Repository(root=root)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    if not (BINARIES / "kube-apiserver").is_file():
        pytest.skip("needs a control plane: make tools")
    with Supervisor() as supervisor:
        plane = start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False)
        (crd,) = (ROOT / "generated/example").rglob("CustomResourceDefinition*novacronregions*")
        plane.kubectl("create", "-f", crd)
        plane.kubectl("create", "namespace", "novacron")
        plane.kubectl("wait", "--for=jsonpath={.status.acceptedNames.kind}=NovaCronRegion", "-f", crd)
        plane.kubectl("wait", "--for=condition=Established", "-f", crd)
        yield plane


@pytest.fixture
def kubeconfig(cluster, tmp_path, monkeypatch):
    """The context `mine` reaches an empty cluster, and no context is current."""
    for name, value in cluster.kubectl.environment.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("KUBECONFIG", str(shutil.copy(os.environ["KUBECONFIG"], tmp_path / "kubeconfig")))
    monkeypatch.setenv("PATH", str(BINARIES), prepend=os.pathsep)
    run(["kubectl", "config", "rename-context", "lab", "mine"])
    run(["kubectl", "config", "unset", "current-context"])
    cluster.kubectl("delete", "novacronregions", "--all", "-n", "novacron")


def deploy(cluster, path):
    environment, name = path.split("/")
    (file,) = (ROOT / "generated/example").rglob("NovaCronRegion*")
    region = yaml.safe_load(file.read_text())
    region["metadata"]["name"] = name
    region["spec"]["cluster"] = environment
    cluster.kubectl("create", "-f", "-", stdin=json.dumps(region))


def add_alias(name, mine="mine"):
    (command,) = re.findall(r"```bash\n(.*?)```", (ROOT / "docs/guides/contexts.md").read_text(), re.DOTALL)
    return run_program("bash", "-c", command, MINE=mine, CLUSTER=name)


def alert_commands(root):
    commands = []
    for file in (root / "generated/lab/eu").rglob("PrometheusRule*"):
        for group in yaml.safe_load(file.read_text())["spec"]["groups"]:
            alerts = [rule for rule in group["rules"] if "alert" in rule]
            commands += [alert["annotations"]["description"].splitlines()[-1] for alert in alerts]
    return commands


@pytest.mark.parametrize(
    ("first", "argocd", "region", "hub"),
    [
        ({}, {}, "eu", None),
        ({"cluster": "argo-eu"}, {"context": "hub"}, "argo-eu", "hub"),
        ({"context": ARN}, {}, ARN, None),
        (IN_CLUSTER, {}, "eu", None),
        (IN_CLUSTER, {"context": ARN}, ARN, ARN),
        (IN_CLUSTER | {"context": ARN}, {}, ARN, ARN),
        (IN_CLUSTER | {"context": ARN}, {"context": "hub"}, ARN, "hub"),
    ],
)
def test_default_contexts(tmp_path, first, argocd, region, hub):
    write_fleet(tmp_path, first, **argocd)
    fleet = read_fleet(tmp_path / "fleet")
    assert [each.kube_context for each in fleet[0].regions] == [region, "lab-us"]
    assert contexts.hub_context(fleet) == hub


def test_per_cluster_argocd_has_the_context_of_its_region(tmp_path):
    write_fleet(tmp_path, {"context": ARN}, mode="per-cluster")
    fleet = read_fleet(tmp_path / "fleet")
    assert [contexts.hub_context(fleet, path) for path in ("lab/eu", "lab/us")] == [ARN, None]


@pytest.mark.parametrize("name", ["a b", "$(id)", "{{ x }}", "--all", "a\n"])
def test_context_that_would_break_a_pasted_command_is_rejected(tmp_path, name):
    write_fleet(tmp_path, {"context": name})
    with pytest.raises(UserError, match=r"(?s)regions\[0\].context.*alias"):
        read_fleet(tmp_path / "fleet")


def test_advice_names_the_context_once():
    unchanged = "`kubectl config get-contexts`, `novacron restore cancel`, `kubectl --context b get pods`"
    assert contexts.in_advice(unchanged, "a") == unchanged
    advice = contexts.in_advice("`kubectl get pods`, `velero backup get`, `novacron restore undo eu`", "a b")
    assert advice.split(", ") == [
        "`kubectl get pods --context 'a b'`",
        "`velero backup get --kubecontext 'a b'`",
        "`novacron restore undo eu --context 'a b'`",
    ]


@pytest.mark.slow
def test_environments_of_one_hub_must_agree_on_its_context(tmp_path):
    write_fleet(tmp_path, {}, context="a")
    result = novacron(write_fleet(tmp_path, {"cluster": "other"}, "test", context="b"), "synth")
    assert result.returncode == 2
    assert "argocd.context is a in lab and b in test" in result.stderr


@long
def test_alias_makes_commands_and_alerts_work_for_a_colleague(tmp_path, cluster, kubeconfig):
    fleet = write_fleet(tmp_path, IN_CLUSTER | {"context": ARN})
    assert "context" not in novacron_output(fleet, "synth")
    deploy(cluster, "lab/eu")
    run(["kubectl", "config", "use-context", "mine"])
    commands = ("doctor --hub", "doctor --cluster eu", "dry-run eu", "leftovers eu", "restore volumes eu")
    for command in commands:
        result = novacron(fleet, *command.split())
        assert result.returncode == 2
        assert f"kubectl config set-context {ARN} " in result.stderr

    add_alias(ARN)
    for command in commands:
        result = novacron(fleet, *command.split())
        assert f"context {ARN}" in result.stdout + result.stderr
        assert "has no context" not in result.stderr
    assert "(context mine)" in novacron(fleet, "leftovers", "eu", "--context", "mine").stdout

    alerts = alert_commands(tmp_path)
    assert {re.match(r"CLUSTER=([^ ;]+)", alert)[1] for alert in alerts} == {ARN}
    alert = next(each for each in alerts if each.endswith("get novacronregions -n novacron"))
    assert "\neu " in run(["bash", "-c", alert])


@long
def test_fleet_without_a_context_synthesizes_and_gets_the_fix(tmp_path, kubeconfig):
    fleet = write_fleet(tmp_path, IN_CLUSTER)
    for command, code in {"synth": 0, "restore cancel eu": 2}.items():
        result = novacron(fleet, *command.split())
        assert result.returncode == code
        assert "Add `context: NAME`" in result.stdout + result.stderr
        assert "fleet/lab.yaml" in result.stdout + result.stderr

    add_alias("in-cluster")
    assert "the kubeconfig has no context eu" in novacron(fleet, "restore", "cancel", "eu").stderr


@long
def test_commands_that_change_a_cluster_name_it_and_refuse_another_region(tmp_path, cluster, kubeconfig):
    fleet = write_fleet(tmp_path, {"context": "mine"})
    deploy(cluster, "lab/us")
    for command in (
        "doctor --cluster eu --probe",
        "restore run eu --namespace shop --yes",
        "restore run us --into eu --yes",
        "restore cancel eu --yes",
        "restore undo eu --yes --context mine",
        "restore switch eu --to pvc-1 --yes",
        "restore delete-volumes eu pvc-1 --yes",
    ):
        result = novacron(fleet, *command.split())
        assert result.returncode == 2
        assert re.match(r"Using context mine \(https://\S+:\d+\) for lab/eu", result.stderr), result.stderr
        assert "runs lab/us, not lab/eu" in result.stderr
    assert "warning: context mine runs lab/us" in novacron(fleet, "doctor", "--cluster", "eu").stderr


@long
@pytest.mark.parametrize(
    ("running", "is_refused"),
    [(None, False), ("lab/eu", False), ("lab/old-name", False), ("test/eu", True), ("other/fleet", True)],
)
def test_new_renamed_and_shared_clusters_are_accepted(tmp_path, cluster, kubeconfig, running, is_refused):
    write_fleet(tmp_path, IN_CLUSTER | {"context": "mine"})
    write_fleet(tmp_path, {}, "test")
    (tmp_path / "fleet/apps.yaml").write_text(
        "environment: apps\nruntime: false\nregions: [{name: shop, cluster: in-cluster}]\n"
        "argocd: {mode: hub, repoURL: 'https://git.example.com/fleet.git'}\n"
    )
    if running:
        deploy(cluster, running)

    regions = {region.path: region for region in read_regions(tmp_path / "fleet")}
    for path in ("lab/eu", "apps/shop"):
        problem = contexts.mismatch(tmp_path, regions[path], Kubectl(tmp_path, "mine"))
        assert bool(problem and problem.blocks_changes) == is_refused


def add_other_server(name):
    """Add a context that the commands only look up."""
    run(["kubectl", "config", "set-cluster", name, "--server=https://other.invalid"])
    run(["kubectl", "config", "set-context", name, f"--cluster={name}"])


@long
@pytest.mark.parametrize(
    ("first", "is_refused"),
    [({"context": ARN}, True), (IN_CLUSTER, True), ({"context": "mine"}, False), ({}, False)],
)
def test_unknown_region_of_the_same_environment_is_reported(tmp_path, cluster, kubeconfig, first, is_refused):
    write_fleet(tmp_path, first)
    add_other_server(ARN)
    deploy(cluster, "lab/unknown")
    problem = contexts.mismatch(tmp_path, read_regions(tmp_path / "fleet")[0], Kubectl(tmp_path, "mine"))
    assert "runs lab/unknown, not lab/eu" in problem.message
    assert problem.blocks_changes == is_refused


@long
def test_renamed_region_is_recognized_by_any_url_of_the_repository(tmp_path, cluster, kubeconfig):
    write_fleet(tmp_path, IN_CLUSTER, namespace="renamed")
    (region, _) = read_regions(tmp_path / "fleet")
    deploy(cluster, "lab/old-name")
    apply_crds(cluster.kubectl, application_crds())
    cluster.kubectl("create", "namespace", "renamed")

    for url, is_refused in (("git@git.example.com:fleet", False), ("git@git.example.com:other", True)):
        application = {
            "apiVersion": "argoproj.io/v1alpha1",
            "kind": "Application",
            "metadata": {"name": "root", "namespace": "renamed", "labels": {labels.PART: "root"}},
            "spec": {"project": "default", "destination": {}, "source": {"repoURL": url}},
        }
        cluster.kubectl("apply", "-f", "-", stdin=json.dumps(application))
        assert contexts.mismatch(tmp_path, region, Kubectl(tmp_path, "mine")).blocks_changes == is_refused


@long
def test_empty_cluster_on_another_server_gets_a_warning(tmp_path, kubeconfig, capsys):
    write_fleet(tmp_path, {"context": ARN})
    add_other_server(ARN)
    contexts.confirm_region(tmp_path, read_regions(tmp_path / "fleet")[0], Kubectl(tmp_path, "mine"))
    assert f"{ARN}, which has another server (https://other.invalid)" in capsys.readouterr().err


@long
@pytest.mark.parametrize(("first", "expected"), [({}, "mine"), ({"context": ARN}, "lab-us")])
def test_only_a_fleet_without_contexts_uses_the_current_one(tmp_path, kubeconfig, first, expected):
    write_fleet(tmp_path, first, mode="per-cluster")
    add_alias("lab-us")
    run(["kubectl", "config", "use-context", "mine"])
    assert contexts.for_reading(tmp_path, read_regions(tmp_path / "fleet")[1], None).context == expected
    assert contexts.for_hub(tmp_path, "lab/us", None).context == expected


@long
@pytest.mark.parametrize("mine", ["typo", ""])
def test_mistyped_alias_leaves_the_kubeconfig_unchanged(tmp_path, kubeconfig, mine):
    assert add_alias(ARN).returncode == 0
    before = (tmp_path / "kubeconfig").read_text()
    assert add_alias(ARN, mine).returncode != 0
    assert (tmp_path / "kubeconfig").read_text() == before


@pytest.mark.parametrize(
    ("first", "hub", "expected"),
    [
        ({"context": "lab-us"}, "hub", "both have the context lab-us"),
        (IN_CLUSTER | {"context": ARN}, "other", "the hub's is other"),
    ],
)
def test_contradictory_contexts_get_a_warning(tmp_path, first, hub, expected):
    write_fleet(tmp_path, first, context=hub)
    (warning,) = context_warnings(read_sources(tmp_path / "fleet"))
    assert expected in str(warning)


@long
def test_host_reads_the_recorded_context(tmp_path, kubeconfig):
    first = {
        "context": ARN,
        "network": {"dwcpEndpoint": "dwcp.example.com:8888"},
        "store": {"hosts": [{"name": "kvm.example.com", "cidrs": ["192.0.2.0/24"]}]},
    }
    fleet = write_fleet(tmp_path, first)
    add_alias(ARN)
    run(["kubectl", "config", "use-context", "mine"])
    assert f"context {ARN} does not point to" in novacron(fleet, "host", "kvm.example.com").stderr
