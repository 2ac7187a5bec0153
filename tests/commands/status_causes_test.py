"""`status` inspects a region through real kubectl and a real API server. The statuses are simulated."""

import json
import socket
import sys
import time
from copy import deepcopy
from textwrap import indent

import pytest
import yaml

from charts_py.contract import labels, names
from charts_py.hub import wait
from charts_py.hub.diagnosis import inspector
from charts_py.hub.files import read_hub_files
from charts_py.kubectl import REQUEST_TIMEOUT_SECONDS
from charts_py.resources.operator import crds, operator
from tests import worker
from tests.fakes.region_objects import READY, REFUSED_PULL, Team, set_context, waiting, with_condition
from tests.harness.apply import apply_crds
from tests.harness.argo import APPLICATIONS, application_crds
from tests.harness.control_plane import LOOPBACK, start_control_plane, start_etcd
from tests.harness.git_repository import GitRepository
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.in_process_cli import novacron, novacron_output
from tests.lab import lab as lab_region
from tests.repository import ROOT, Repository

pytestmark = pytest.mark.long(seconds=10)

CONTEXT = "production-eu"
SHOP = ("status", "--layer", "app/shop")
COMMAND = f"kubectl --context {CONTEXT} get pods,pvc,services,events -n shop"
SINCE = "2026-10-05T09:12:40Z"


class Lab:
    """Two teams share a namespace and their pod labels, and both are broken."""

    def __init__(self, cluster, directory):
        self.cluster = cluster
        self.origin = GitRepository(directory)
        self.fleet = Repository(root=self.origin.work)
        self.teams = {}
        self.generate()
        self.sync()

        shop, billing = self.teams["shop"], self.teams["billing"]
        shop.create_namespace()
        shop.deployment("web", REFUSED_PULL, REFUSED_PULL, READY)
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        claim = shop.create("v1", "PersistentVolumeClaim", "uploads", spec=spec)
        subject = {"kind": claim["kind"], "namespace": "shop", "uid": claim["metadata"]["uid"]}
        message = "no persistent volumes available for this claim and no storage class is set"
        shop.create("v1", "Event", "unbound", involvedObject=subject, type="Normal", message=message)
        billing.deployment("invoices", waiting("CrashLoopBackOff", lastState={"terminated": {"exitCode": 3}}))

    def generate(self):
        for team in ("shop", "billing"):
            file = self.fleet.root / f"fleet/manifests/production/{team}/namespace.yaml"
            file.parent.mkdir(parents=True)
            file.write_text(f"{{apiVersion: v1, kind: Namespace, metadata: {{name: {team}}}}}")
        settings = {
            "environment": "production",
            "runtime": False,
            "applications": "separate",
            "argocd": {"mode": "hub", "repoURL": self.origin.url, "admissionPolicies": False},
            "regions": [{"name": "eu-west-1", "context": CONTEXT}],
        }
        (self.fleet.root / "fleet/production.yaml").write_text(yaml.safe_dump(settings))
        novacron_output(self.fleet, "synth")
        self.origin.push("Two teams")

    def sync(self):
        applications = deepcopy(read_hub_files(self.fleet.root).applications)
        for application in applications:
            metadata, source = application["metadata"], application["spec"]["source"]
            source.setdefault("targetRevision", self.origin.head)
            compared = {"source": source, "destination": {}}
            sync = {"status": "Synced", "revision": self.origin.head, "comparedTo": compared}
            application["status"] = {"sync": sync, "health": {"status": "Healthy"}}
            if labels.REGION in metadata["labels"]:
                self.teams[metadata["labels"][labels.CHART]] = Team(self.cluster, "shop", metadata["name"])
        self.cluster.kubectl.apply(applications)

    def report(self, name, *, health="Progressing", resources=None, destination="eu-west-1"):
        team = self.teams[name]
        status = {"health": {"status": health, "lastTransitionTime": SINCE}}
        status["resources"] = resources or team.resources
        patch = {"spec": {"destination": {"name": destination}}, "status": status}
        self.cluster.request(f"{APPLICATIONS}/{team.application}", patch)

    def diagnosis(self, team="shop"):
        result = json.loads(novacron_output(self.fleet, "status", f"--layer=app/{team}", "--json"))
        return result["rollouts"][-1]["waiting_for"]["diagnosis"]


@pytest.fixture(scope="module")
def shared_lab(tmp_path_factory):
    with Supervisor() as supervisor, pytest.MonkeyPatch.context() as patch:
        cluster = start_control_plane(supervisor, start_etcd(supervisor), "hub", controllers=False)
        apply_crds(cluster.kubectl, application_crds())
        cluster.kubectl("create", "namespace", "argocd")
        patch.setenv("KUBECONFIG", str(cluster.kubeconfig))
        patch.setenv("PATH", str(BINARIES), prepend=":")
        yield Lab(cluster, tmp_path_factory.mktemp("fleet"))


@pytest.fixture
def timed_lab(shared_lab):
    set_context(shared_lab.cluster, CONTEXT)
    for team in shared_lab.teams:
        shared_lab.report(team)
    return shared_lab


@pytest.fixture
def lab(timed_lab, monkeypatch):
    """A busy computer must not turn a response into a timeout."""
    monkeypatch.setattr(inspector, "_COMMAND_SECONDS", 60)
    return timed_lab


def test_each_team_sees_only_its_own_causes(lab):
    assert [each["name"] for each in lab.diagnosis()["causes"]] == ["uploads", "web-6d5f7-0"]
    billing = lab.diagnosis("billing")
    assert [each["message"] for each in billing["causes"]] == ["it exited with code 3 (container web)"]
    assert billing["commands"] == [f"kubectl --context {CONTEXT} logs invoices-6d5f7-0 -c web -n shop"]
    causes = novacron_output(lab.fleet, *SHOP).partition("\n\n")[2]
    assert "waits for" in causes
    assert indent(causes, "   ") in (ROOT / "docs/guides/rollout-status.md").read_text(), causes


def test_missing_context_prints_a_command_that_works_with_the_context(lab):
    set_context(lab.cluster, "personal")
    output = novacron_output(lab.fleet, *SHOP)
    assert output.endswith(
        f"  Could not inspect eu-west-1: the kubeconfig has no context {CONTEXT}; add it, or set the "
        f"region's `context` in the fleet file\n  Run: {COMMAND}\n"
    )
    set_context(lab.cluster, CONTEXT)
    assert "ErrImagePull" in lab.cluster.kubectl.shell(COMMAND)


def test_region_in_the_hubs_cluster_needs_no_context_of_its_own(lab):
    set_context(lab.cluster, "personal")
    lab.report("shop", destination="in-cluster")
    diagnosis = lab.diagnosis()
    assert (diagnosis["context"], len(diagnosis["causes"])) == ("hub", 2)


def test_same_named_objects_of_another_region_are_not_blamed(lab):
    other = Team(lab.cluster, "shop", lab.teams["shop"].application.replace("production", "staging"))
    other.deployment("search", REFUSED_PULL)
    lab.report("shop", resources=other.resources)
    diagnosis = lab.diagnosis()
    assert diagnosis["causes"] == []
    assert "check that it is the region's cluster" in diagnosis["error"]


def test_condition_of_the_novacron_region_is_a_cause(lab):
    (crd,) = (ROOT / "generated/example/local").rglob("CustomResourceDefinition*novacronregions*")
    apply_crds(lab.cluster.kubectl, [yaml.safe_load(crd.read_text())])
    (example,) = (ROOT / "generated/example/local").rglob("NovaCronRegion.*")
    status = with_condition("Ready", "False", "NoQuorum", "1 of 3 voters") | {"observedGeneration": 1}
    status["conditions"][0] |= {"lastTransitionTime": SINCE, "observedGeneration": 1}
    team = Team(lab.cluster, "shop", lab.teams["shop"].application)
    spec = yaml.safe_load(example.read_text())["spec"]
    team.create("novacron.io/v1", "NovaCronRegion", "local", spec=spec, status=status)
    lab.report("shop", resources=team.resources)
    assert "  NovaCronRegion shop/local: NoQuorum: 1 of 3 voters\n" in novacron_output(lab.fleet, *SHOP)


@pytest.mark.parametrize(("allowed", "causes"), [("configmaps", 0), ("pods,replicasets,deployments", 1)])
def test_user_with_few_permissions_gets_the_readable_causes_and_the_command(lab, allowed, causes):
    name = f"reader-{causes}"
    lab.cluster.kubectl("create", "role", name, "-n=shop", "--verb=list", f"--resource={allowed}")
    lab.cluster.kubectl("create", "rolebinding", name, "-n=shop", f"--role={name}", f"--user={name}")
    set_context(lab.cluster, CONTEXT, user={"token": lab.cluster.token, "as": name})
    diagnosis = lab.diagnosis()
    assert "is forbidden" in diagnosis["error"]
    assert (len(diagnosis["causes"]), diagnosis["commands"]) == (causes, [COMMAND])


def test_refused_connection_is_reported(lab):
    set_context(lab.cluster, CONTEXT, server=f"https://{LOOPBACK}:{worker.port()}")
    assert "connection refused" in lab.diagnosis()["error"]


@pytest.mark.parametrize("hanging", ["server", "login"])
def test_hanging_region_is_abandoned(timed_lab, hanging):
    with socket.create_server((LOOPBACK, 0)) as silent:
        if hanging == "server":
            set_context(timed_lab.cluster, CONTEXT, server=f"https://{LOOPBACK}:{silent.getsockname()[1]}")
        else:
            script = f"import socket; socket.create_connection({silent.getsockname()}).recv(1)"
            plugin = {"apiVersion": "client.authentication.k8s.io/v1beta1", "command": sys.executable}
            set_context(timed_lab.cluster, CONTEXT, user={"exec": {**plugin, "args": ["-c", script]}})
        started = time.monotonic()
        diagnosis = timed_lab.diagnosis()
        assert time.monotonic() - started < REQUEST_TIMEOUT_SECONDS
    assert "did not respond" in diagnosis["error"]
    assert diagnosis["commands"] == [COMMAND]


def test_region_is_not_contacted_for_a_healthy_selection(lab, monkeypatch):
    monkeypatch.setattr(inspector, "Proxy", lambda *_: pytest.fail("the region was contacted"))
    lab.report("shop", health="Healthy")
    assert "is rolled out" in novacron_output(lab.fleet, *SHOP, "--wait")


def test_wait_prints_each_cause_once_and_follows_changes(lab, monkeypatch):
    team = Team(lab.cluster, "shop", lab.teams["shop"].application)
    team.deployment("cart", REFUSED_PULL)
    lab.report("shop", resources=team.resources)
    printed = []

    def fix_the_printed_cause(line):
        printed.append(line)
        if "ImagePullBackOff" in line:
            status = waiting("CreateContainerConfigError", 'secret "cart" not found')
            lab.cluster.request("/api/v1/namespaces/shop/pods/cart-6d5f7-0/status", {"status": status})
        elif 'secret "cart"' in line:
            lab.report("shop", health="Healthy")

    monkeypatch.setattr(wait, "print_diagnostic", fix_the_printed_cause)
    monkeypatch.setattr(wait, "POLL_SECONDS", 0.1)
    monkeypatch.setattr(inspector, "REFRESH_SECONDS", 0.5)
    assert novacron(lab.fleet, *SHOP, "--wait", "--timeout=60").returncode == 0
    assert len(printed) == len(set(printed))


@pytest.mark.parametrize("reason", ["ZonesUnbalanced", "AllReady"])
def test_healthy_region_with_a_notice_gets_a_warning_if_its_context_exists(lab, reason):
    (crd,) = (each for each in crds.manifests() if each["spec"]["names"]["kind"] == "NovaCronRegion")
    apply_crds(lab.cluster.kubectl, [crd])
    lab.cluster.kubectl.apply(
        [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": names.NAMESPACE}}]
    )
    team = Team(lab.cluster, names.NAMESPACE, lab.teams["shop"].application)
    ready = {"type": "Ready", "status": "True", "reason": reason, "message": "Move it"}
    spec = operator.novacron_region(lab_region())["spec"]
    status = {"conditions": [{**ready, "lastTransitionTime": SINCE}]}
    team.create(names.API_VERSION, "NovaCronRegion", "eu-west-1", spec=spec, status=status)
    lab.report("shop", health="Healthy", resources=team.resources)

    def notices():
        result = json.loads(novacron_output(lab.fleet, *SHOP, "--json"))
        assert result["complete"]
        return [each for each in result["warnings"] if each.startswith("eu-west-1")]

    assert notices() == ([] if reason == "AllReady" else ["eu-west-1 reports ZonesUnbalanced: Move it"])
    set_context(lab.cluster, "personal")
    assert notices() == []
