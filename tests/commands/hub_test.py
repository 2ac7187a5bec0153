"""`init --context`, `connect`, `status` and `doctor --hub` against a real API server with Argo CD's CRDs.

A thread stands in for the controller, and only answers refreshes. The e2e scenario `status` has the real one.
"""

import json
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest
import yaml

from charts_py.contract import labels
from charts_py.contract.argocd import records
from charts_py.fleet.read import read_regions
from charts_py.hub.source_switch import find_outdated_parents
from charts_py.resources.argocd.health import APPLICATION_KEY, REDIS_KEY
from charts_py.resources.argocd.install import health_config_map
from tests.fakes.region_objects import REFUSED_PULL, Team
from tests.harness.apply import apply_crds
from tests.harness.argo import APPLICATIONS, NEWEST, application_crds, patch_application, source_directory
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.git_repository import GitRepository
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES, find_toolchain
from tests.in_process_cli import novacron, novacron_output
from tests.repository import Repository, git

pytestmark = pytest.mark.long(seconds=10)

SETTINGS = "/api/v1/namespaces/argocd/configmaps/argocd-cm"
POLICIES = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies"
BINDING = (
    "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings/novacron-region-order-argocd.0"
)
CORE = f"{APPLICATIONS}/novacron-core"
ARGOCD = ("-n", "argocd")
CRD_STEP = f"CRD {records.CRD}"


@pytest.fixture(scope="module")
def cluster():
    with Supervisor() as supervisor, pytest.MonkeyPatch.context() as patch:
        cluster = start_control_plane(supervisor, start_etcd(supervisor), "hub", controllers=False)
        apply_crds(cluster.kubectl, application_crds())
        cluster.kubectl("create", "namespace", "argocd")
        cluster.kubectl("create", "configmap", "argocd-cm", *ARGOCD)
        patch.setenv("KUBECONFIG", str(cluster.kubeconfig))
        patch.setenv("PATH", str(BINARIES), prepend=":")
        yield cluster


@pytest.fixture(scope="module")
def fleet(cluster, tmp_path_factory):
    """A new fleet. The cluster has no metrics API, so the fleet has an add-on."""
    repository = GitRepository(tmp_path_factory.mktemp("fleet"))
    fleet = Repository(root=repository.work)
    novacron_output(fleet, "init", "--context", cluster.name, "--provider", "none")
    novacron_output(fleet, "synth")
    repository.push("First region")
    return fleet


@pytest.fixture
def conditions():
    """The conditions that each refresh reports."""
    return []


@pytest.fixture
def hub(cluster, fleet, conditions):
    for path in (POLICIES, APPLICATIONS, SETTINGS, "/apis/apps/v1/namespaces/argocd/statefulsets"):
        cluster.kubectl("delete", "--raw", path)
    cluster.kubectl("delete", "crd", records.CRD, "--ignore-not-found")
    cluster.kubectl("create", "configmap", "argocd-cm", *ARGOCD, "--from-literal=url=ours")
    stopped = Event()
    with ThreadPoolExecutor() as pool:
        head = git(fleet.root, "rev-parse", "HEAD").strip()
        controller = pool.submit(answer_refreshes, cluster, head, conditions, stopped)
        yield cluster
        stopped.set()
        controller.result()


def answer_refreshes(hub, revision, conditions, stopped):
    while not stopped.wait(0.2):
        for application in hub.request(APPLICATIONS)["items"]:
            if application["metadata"].get("annotations", {}).get(labels.REFRESH) == "hard":
                compared = {"source": application["spec"]["source"], "destination": {}}
                sync = {"status": "Synced", "revision": revision, "comparedTo": compared}
                patch = {
                    "metadata": {"annotations": {labels.REFRESH: None}},
                    "status": {"sync": sync, "conditions": conditions},
                }
                patch_application(hub, application["metadata"]["name"], patch)
                # Argo CD's next comparison uses its caches, and erases the error of the hard refresh.
                patch_application(hub, application["metadata"]["name"], {"status": {"conditions": []}})


def names(hub, path):
    return [each["metadata"]["name"] for each in hub.request(path)["items"]]


def problems(fleet):
    results = json.loads(novacron(fleet, "doctor", "--hub", "--json").stdout)
    return [each["found"] for each in results if each["known"] and not each["ok"]]


def refusal(hub, fleet):
    result = novacron(fleet, "connect", "--timeout=0")
    assert result.returncode == 2
    assert names(hub, POLICIES) == []
    return result.stderr


def report_as_healthy(hub, name, revision):
    source = hub.request(f"{APPLICATIONS}/{name}")["spec"]["source"]
    sync = {"status": "Synced", "revision": revision, "comparedTo": {"source": source, "destination": {}}}
    hub.request(f"{APPLICATIONS}/{name}", {"status": {"sync": sync, "health": {"status": "Healthy"}}})


def test_connect_applies_the_layers_only_after_the_add_ons_are_healthy(hub, fleet):
    result = json.loads(novacron_output(fleet, "connect", "--timeout=0", "--json", code=1))
    assert result["applied"] == ["admission policies", "health checks", CRD_STEP, "novacron-add-ons"]
    assert names(hub, APPLICATIONS) == ["novacron-add-ons"]
    assert hub.request(SETTINGS)["data"]["url"] == "ours"
    assert "novacron-core is missing" in novacron(fleet, "status").stderr

    hub.kubectl("apply", "-R", "-f", fleet.root / "argocd/applicationsets/add-ons")
    for name in names(hub, APPLICATIONS):
        report_as_healthy(hub, name, git(fleet.root, "rev-parse", "HEAD").strip())
    novacron_output(fleet, "connect", "--timeout=0")
    assert {"novacron-core", "novacron-dwcp"} < set(names(hub, APPLICATIONS))
    assert novacron(fleet, "status").stderr == ""


def test_connect_names_the_pod_that_an_add_on_waits_for(hub, fleet):
    novacron_output(fleet, "connect", "--timeout=0", code=1)
    hub.kubectl("apply", "-R", "-f", fleet.root / "argocd/applicationsets/add-ons")
    for name in names(hub, APPLICATIONS):
        report_as_healthy(hub, name, git(fleet.root, "rev-parse", "HEAD").strip())

    (region,) = read_regions(fleet.root / "fleet")
    add_on = Team(hub, "add-on", f"novacron-{region.environment}-{region.name}-metrics-server")
    add_on.create_namespace()
    add_on.deployment("webhook", REFUSED_PULL)
    status = {"health": {"status": "Progressing"}, "resources": add_on.resources}
    hub.request(f"{APPLICATIONS}/{add_on.application}", {"status": status})

    output = novacron_output(fleet, "connect", "--timeout=0", code=1)
    assert "Pod add-on/webhook-6d5f7-0: ImagePullBackOff" in output


def test_connect_does_not_wait_for_add_ons_from_an_unreadable_repository(hub, fleet, conditions):
    message = "Failed to load target state: authentication required"
    conditions.append({"type": "ComparisonError", "message": message})
    assert "no valid credentials" in novacron_output(fleet, "connect", code=1)
    assert names(hub, APPLICATIONS) == ["novacron-add-ons"]


def test_connect_names_the_recorded_context_and_ignores_the_current_one(hub, fleet, tmp_path, monkeypatch):
    (tmp_path / "config").write_text("current-context: other")
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"), prepend=":")
    assert f"context {hub.name} ({hub.server})" in novacron(fleet, "connect", "--timeout=0").stderr
    assert names(hub, APPLICATIONS) == ["novacron-add-ons"]


def test_override_reads_the_recorded_context(hub, fleet, tmp_path, monkeypatch):
    (tmp_path / "config").write_text("current-context: other")
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"), prepend=":")
    (region,) = read_regions(fleet.root / "fleet")
    result = novacron(fleet, "override", "--layer=core", f"--region={region.name}", "--current", "--dry-run")
    assert f"{region.environment}-{region.name}-core" in result.stderr
    assert "context other" not in result.stderr


@pytest.fixture
def unknown_region(hub, fleet):
    (crd,) = (fleet.root / "generated").rglob("CustomResourceDefinition*novacronregions*")
    apply_crds(hub.kubectl, [yaml.safe_load(crd.read_text())])
    (file,) = (fleet.root / "generated").rglob("NovaCronRegion*")
    region = yaml.safe_load(file.read_text())
    region["metadata"]["name"] = "unknown"
    hub.kubectl("create", "namespace", "novacron")
    hub.kubectl("create", "-f", "-", stdin=json.dumps(region))
    yield f"{region['spec']['cluster']}/unknown"
    hub.kubectl("delete", "novacronregion", "unknown", "-n", "novacron")


def test_unknown_region_is_a_rename_only_if_argocd_syncs_this_repository(
    hub, fleet, unknown_region, tmp_path, monkeypatch
):
    (tmp_path / "config").write_text(hub.kubeconfig.read_text())
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    subprocess.run(["kubectl", "config", "rename-context", hub.name, "mine"], check=True)
    for command in ("status", "doctor --hub", "connect --timeout=0"):
        result = novacron(fleet, *command.split(), "--context=mine")
        assert f"context mine ({hub.server})" in result.stderr
        assert f"context mine runs {unknown_region}, not " in result.stderr
    assert names(hub, POLICIES) == []

    hub.kubectl("apply", "-f", fleet.root / "argocd/novacron-add-ons.yaml")
    assert "Unless you have renamed" in novacron(fleet, "connect", "--timeout=0", "--context=mine").stderr
    assert names(hub, POLICIES) != []


def test_doctor_and_status_report_a_changed_installation_and_connect_repairs_it(hub, fleet):
    novacron(fleet, "connect", "--timeout=0")
    hub.request(SETTINGS, {"data": {APPLICATION_KEY: None}})
    hub.request(BINDING, {"spec": {"validationActions": ["Audit"]}})

    assert problems(fleet) == [
        f"{APPLICATION_KEY} is missing",
        "binding novacron-region-order-argocd.0 is different from Git",
    ]
    assert f"{APPLICATION_KEY} is missing" in novacron_output(fleet, "doctor", "--cluster", code=1)
    assert "rejected commit as Synced" in novacron_output(fleet, "status", "--wait", code=1)
    assert "delete it first" in novacron(fleet, "connect", "--timeout=0").stderr
    hub.kubectl("delete", "--raw", BINDING)
    novacron(fleet, "connect", "--timeout=0")
    assert problems(fleet) == []


def test_connect_keeps_the_users_health_check(hub, fleet):
    hub.request(SETTINGS, {"data": {APPLICATION_KEY: "return {}"}})
    assert "argocd.customHealthCheck" in refusal(hub, fleet)


def test_connect_leaves_the_users_redis_check_in_place(hub, fleet):
    hub.request(SETTINGS, {"data": {REDIS_KEY: "return {}"}})
    assert "omitting the health check for Redis" in novacron(fleet, "connect", "--timeout=0").stderr
    assert hub.request(SETTINGS)["data"][REDIS_KEY] == "return {}"
    assert problems(fleet) == []


def test_connect_leaves_argocd_cm_to_the_operator(hub, fleet):
    owner = {"apiVersion": "argoproj.io/v1beta1", "kind": "ArgoCD", "name": "main", "uid": "1"}
    hub.request(SETTINGS, {"metadata": {"ownerReferences": [owner]}})
    assert re.search(f"`kubectl patch argocd main [^`]+ --context {hub.name}`", refusal(hub, fleet))


def test_connect_does_not_hide_a_health_check_under_the_older_key(hub, fleet):
    own = json.dumps({"argoproj.io/Application": {"health.lua": "return {}"}})
    hub.request(SETTINGS, {"data": {"resource.customizations": own}})
    assert "argocd.customHealthCheck" in refusal(hub, fleet)
    assert APPLICATION_KEY not in hub.request(SETTINGS)["data"]


@pytest.fixture
def helm_upgrade(hub, tmp_path):
    """Install a release that owns argocd-cm, and return a function that upgrades it."""
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: hub, version: 0.1.0}")
    (tmp_path / "values.yaml").write_text("configs: {cm: {url: ours}}")
    (tmp_path / "templates/settings.yaml").write_text(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: argocd-cm\n"
        "data: {{- .Values.configs.cm | toYaml | nindent 2 }}"
    )

    def upgrade(*options, values=""):
        command = [BINARIES / "helm", "upgrade", "main", tmp_path, *ARGOCD, "--values=-", *options]
        return subprocess.run(command, input=values, capture_output=True, text=True, check=False)

    hub.kubectl("delete", "--raw", SETTINGS)
    upgrade("--install").check_returncode()
    yield upgrade
    hub.kubectl("delete", "--raw", "/api/v1/namespaces/argocd/secrets")


@pytest.mark.tools
@pytest.mark.parametrize("owners", ["neither", "novacron", "both"])
def test_helm_can_update_the_health_checks_after_connect(hub, fleet, helm_upgrade, owners):
    generated = (fleet.root / "argocd/install/helm.values").read_text()
    older = {APPLICATION_KEY: "return {} -- novacron 3.5.0"}
    if owners != "neither":
        # This is how `connect` of release 3.5.0 applied the checks.
        manifest = json.dumps(health_config_map("argocd", older))
        hub.kubectl("apply", "--server-side", "--field-manager=novacron", "-f", "-", stdin=manifest)
    if owners == "both":
        helm_upgrade(values=json.dumps({"configs": {"cm": older}})).check_returncode()
        assert 'conflict with "novacron"' in helm_upgrade(values=generated).stderr
    before = hub.request(SETTINGS)["data"]

    assert "upgrade the Helm release main" in refusal(hub, fleet)
    assert hub.request(SETTINGS)["data"] == before

    helm_upgrade(values=generated).check_returncode()
    result = json.loads(novacron_output(fleet, "connect", "--timeout=0", "--json", code=1))
    assert result["applied"] == ["admission policies", CRD_STEP, "novacron-add-ons"]
    assert [each["manager"] for each in hub.request(SETTINGS)["metadata"]["managedFields"]] == ["helm"]


def change_root(hub, fleet, **source):
    """Create the root with this source. The previous test's deleted policies can still deny an update."""
    objects = list(yaml.safe_load_all((fleet.root / "argocd/novacron-core.yaml").read_text()))
    (root,) = (each for each in objects if each["kind"] == "Application")
    root["spec"]["source"] |= source
    hub.kubectl.apply(objects)


def start_sync_of_branch(hub, branch, started="2026-01-01T00:00:00Z"):
    """Give the root of `core` a running sync, and return the Application."""
    source = hub.request(CORE)["spec"]["source"] | {"targetRevision": branch}
    operation = {"sync": {"source": source}}
    state = {"operation": operation, "phase": "Running", "startedAt": started}
    patch_application(hub, "novacron-core", {"operation": operation, "status": {"operationState": state}})
    return hub.request(CORE)


def test_connect_terminates_a_sync_of_the_old_branch_and_fails_while_it_has_not_ended(hub, fleet):
    change_root(hub, fleet, targetRevision="old")
    start_sync_of_branch(hub, "old")
    command = ("connect", "--timeout=0", "--json", "--skip-add-on-wait")

    result = json.loads(novacron_output(fleet, *command, code=1))
    assert result["terminated"] == ["novacron-core"]
    assert "novacron-core still syncs old of" in result["waiting"][0]
    assert hub.request(CORE)["status"]["operationState"]["phase"] == "Terminating"

    start_sync_of_branch(hub, hub.request(CORE)["spec"]["source"]["targetRevision"])
    assert json.loads(novacron_output(fleet, *command))["terminated"] == []
    assert hub.request(CORE)["status"]["operationState"]["phase"] == "Running"


def test_termination_does_not_hit_a_sync_that_started_after_the_application_was_read(hub, fleet):
    change_root(hub, fleet)
    live = start_sync_of_branch(hub, "old")
    (parent,) = find_outdated_parents([live], [live])
    start_sync_of_branch(hub, "old", started="2026-01-01T00:00:01Z")

    patch = ("patch", "applications.argoproj.io/novacron-core", *ARGOCD, "--type=json")
    assert hub.kubectl.error_output(*patch, "-p", json.dumps(parent.termination_patch()))
    assert hub.request(CORE)["status"]["operationState"]["phase"] == "Running"


def test_connect_does_not_replace_another_fleet(hub, fleet):
    change_root(hub, fleet, repoURL="file:///other")
    assert "file:///other" in refusal(hub, fleet)


@pytest.mark.parametrize("source", [{"repoURL": "file:///other"}, {"path": "other"}])
def test_root_of_another_fleet_is_not_reported_as_ours(hub, fleet, source):
    change_root(hub, fleet, **source)
    (region,) = read_regions(fleet.root / "fleet")
    override = f"override --layer=core --region={region.name} --current"
    for command, code in (("status", 2), ("doctor --hub", 1), (override, 2)):
        result = novacron(fleet, *command.split())
        assert result.returncode == code
        assert "another fleet" in result.stdout + result.stderr
        assert "delete" not in result.stdout + result.stderr


def test_root_of_this_fleet_with_another_url_spelling_and_branch_needs_connect(hub, fleet):
    url = git(fleet.root, "remote", "get-url", "origin").strip()
    change_root(hub, fleet, repoURL=f"{url}/", targetRevision="nope")
    warnings = novacron(fleet, "status", "--layer=core").stderr
    assert re.search(r"tracks nope, .* run `novacron connect`", warnings)


def test_root_of_a_moving_fleet_is_reported_with_a_warning(hub, fleet, tmp_path):
    change_root(hub, fleet)
    git(tmp_path, "clone", "--quiet", fleet.root, ".")
    file = tmp_path / "argocd/novacron-core.yaml"
    file.write_text(re.sub(r"repoURL: .*", "repoURL: file:///moved", file.read_text()))
    git(tmp_path, "commit", "--quiet", "-am", "Move")

    result = novacron(Repository(root=tmp_path), "status")
    assert result.returncode == 0
    assert "unless this fleet has moved" in result.stderr
    assert "delete" not in result.stderr


def test_old_version_and_short_wave_delay_are_found_in_argo_cds_own_manifest(hub, fleet, tmp_path):
    source = source_directory(NEWEST, find_toolchain().go)
    file = source / "manifests/base/application-controller/argocd-application-controller-statefulset.yaml"
    hub.kubectl("apply", *ARGOCD, "-f", "-", stdin=file.read_text().replace(":latest", ":v3.3.9"))
    delay = "--from-literal=controller.sync.wave.delay.seconds=0"
    hub.kubectl("create", "configmap", "argocd-cmd-params-cm", *ARGOCD, delay)

    assert problems(fleet)[:2] == ["version 3.3", "0 s"]
    assert 'set argocd.version: "3.3"' in refusal(hub, fleet)
    novacron_output(fleet, "init", str(tmp_path), "--context=hub", "--provider=none", "--repo-url=file:///a")
    assert 'version: "3.3"' in (tmp_path / "fleet/staging.yaml").read_text()


def test_status_needs_only_permission_to_list_applications(hub, fleet):
    hub.kubectl("create", "serviceaccount", "ci", *ARGOCD)
    hub.kubectl(
        "config", "set-credentials", "ci", "--token", hub.kubectl("create", "token", "ci", *ARGOCD).strip()
    )
    hub.kubectl("config", "set-context", "ci", "--user=ci", f"--cluster={hub.name}")
    assert "may not list" in novacron(fleet, "status", "--context=ci").stderr

    hub.kubectl("create", "role", "ci", *ARGOCD, "--verb=list", "--resource=applications.argoproj.io")
    hub.kubectl("create", "rolebinding", "ci", *ARGOCD, "--role=ci", "--serviceaccount=argocd:ci")
    result = json.loads(novacron_output(fleet, "status", "--context=ci", "--json"))
    assert any("could not check" in warning for warning in result["warnings"])
    assert "the right cluster" in novacron(fleet, "status", "--context=ci").stderr

    novacron_output(fleet, "connect", "--timeout=0", code=1)
    hub.kubectl("apply", "-R", "-f", fleet.root / "argocd/applicationsets/add-ons")
    for name in names(hub, APPLICATIONS):
        report_as_healthy(hub, name, git(fleet.root, "rev-parse", "HEAD").strip())
    novacron_output(fleet, "connect", "--timeout=0")
    connected = novacron(fleet, "status", "--context=ci")
    assert "could not check" in connected.stderr
    assert "the right cluster" not in connected.stderr
    assert "(not created yet)" in connected.stdout


def test_status_waits_for_a_selected_layer_whose_application_does_not_exist_yet(hub, fleet):
    options = ("--wait", "--timeout=0", "--json", "--environment=staging")
    result = json.loads(novacron_output(fleet, "status", *options, "--layer=core", code=1))
    assert {each["layer"] for each in result["rollouts"]} == {"core"}
    assert "does not exist" in result["rollouts"][-1]["waiting_for"]["reason"]

    unknown = novacron(fleet, "status", *options, "--layer=cor")
    assert unknown.returncode == 2
    assert "one of: add-ons, core, dwcp" in json.loads(unknown.stdout)["error"]
