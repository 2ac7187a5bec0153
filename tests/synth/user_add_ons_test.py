"""Any Helm chart can be an add-on, and a listed add-on is installed with and without the runtime."""

import json
import os
from collections import defaultdict

import pytest
import yaml

from charts_py import load_region
from charts_py.contract.backup_coverage.scope import parse_scope
from charts_py.contract.labels import NO_BACKUP
from charts_py.doctor import ownership
from charts_py.resources.prerequisites.prerequisites import check_prerequisites
from charts_py.validation.schemas.served_apis import served_apis
from tests.fakes import scaler_chart
from tests.fakes.scaler_chart import custom_resource
from tests.fakes.source_server import serve_sources
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.in_process_cli import novacron, novacron_output
from tests.publishing import registry
from tests.repository import program_output
from tests.review.small_fleet import FLEET, WEST, SmallFleet, all_risks, risks

ADD_ONS = "argocd/applicationsets/add-ons"
UNUSED = {"chart": "scaler", "repository": "oci://registry.example.com/charts", "version": "1.0.0"}
PASSWORD = "k8Vq2mXz7LpR"
RUNTIME = "version: 3.7.0\nimages: {registry: registry.example.com/team}"

renders = pytest.mark.long(seconds=5)


@pytest.fixture
def scaler(tmp_path, monkeypatch):
    """Serve the chart, and return the settings of its add-on."""
    monkeypatch.setenv("NOVACRON_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("HELM_CONFIG_HOME", str(tmp_path / "helm"))
    monkeypatch.setenv("PATH", f"{BINARIES}{os.pathsep}{os.environ['PATH']}")
    with serve_sources(tmp_path / "server") as server:
        for version in ("1.0.0", "1.1.0"):
            server.add_chart(scaler_chart.chart_files(version))
        yield {"chart": "scaler", "repository": f"{server.url}/charts", "version": "1.0.0"}


@pytest.fixture
def fleet(tmp_path):
    (tmp_path / "repository").mkdir()
    return SmallFleet.uncommitted(tmp_path / "repository")


def set_add_ons(fleet, **add_ons):
    file = fleet.root / FLEET
    lines = [line for line in file.read_text().splitlines(keepends=True) if not line.startswith("  addOns:")]
    file.write_text("".join(lines).replace("defaults:\n", f"defaults:\n  addOns: {json.dumps(add_ons)}\n"))


def applications(fleet, region="east"):
    documents = yaml.safe_load_all((fleet.root / ADD_ONS / f"lab/{region}.yaml").read_text())
    return {each["metadata"]["name"].removeprefix(f"novacron-lab-{region}-"): each for each in documents}


def wave(application):
    return int(application["metadata"]["annotations"]["argocd.argoproj.io/sync-wave"])


def allowed(fleet):
    """Return the kinds and the namespaces of the add-ons' AppProject."""
    (file,) = (fleet.root / ADD_ONS).glob("AppProject*")
    spec = yaml.safe_load(file.read_text())["spec"]
    return {
        *(f"cluster {each['kind']}" for each in spec["clusterResourceWhitelist"]),
        *(each["kind"] for each in spec["namespaceResourceWhitelist"]),
        *(each["namespace"] for each in spec["destinations"]),
    }


def failure(fleet):
    result = novacron(fleet, "synth")
    assert result.returncode != 0
    assert not (fleet.root / "argocd").exists()
    return " ".join((result.stdout + result.stderr).split())


@pytest.mark.parametrize(
    ("add_ons", "expected"),
    [
        ({"certManger": {}}, ["defaults.addOns.certManger: unknown add-on", "did you mean certManager"]),
        ({"metrics-server": {"version": "1.2.3"}}, ["unknown add-on", "did you mean metricsServer"]),
        ({"keda": {}}, ["set chart, repository and version"]),
        (
            {"keda": {"chart": "keda", "version": "1.0.0"}},
            ["addOns.keda.repository: required key is missing"],
        ),
        ({"keda": UNUSED | {"version": "2.x"}}, ["addOns.keda.version: must be an exact version"]),
        ({"keda": UNUSED | {"version": ">=2.20.2"}}, ["must be an exact version"]),
        ({"keda": UNUSED | {"valeus": {}}}, ["unknown key", "did you mean values"]),
        (
            {"keda": UNUSED | {"values": {"replicas": 2}}},
            ["nest the Helm values under the name of their chart"],
        ),
        (
            {"keda": UNUSED | {"repository": f"https://me:{PASSWORD}@example.com"}},
            ["URL without credentials"],
        ),
        ({"sealedSecrets": UNUSED}, ["lower-case letters"]),
        ({"monitoring": UNUSED}, ["reserved for the Application of a layer"]),
        ({"cert-manager": UNUSED}, ["configure addOns.certManager instead"]),
    ],
)
def test_invalid_add_on_is_one_error_before_any_download(fleet, add_ons, expected):
    set_add_ons(fleet, **add_ons)
    output = failure(fleet)
    assert [each for each in expected if each not in output] == [], output
    assert output.count("lab.yaml:") == 1, output
    assert PASSWORD not in output


def test_misspelled_removal_in_a_region_is_an_error(fleet):
    set_add_ons(fleet, velero={})
    fleet.change(FLEET, WEST, "  - {name: west, addOns: {velro: null}}\n")
    assert "did you mean velero" in failure(fleet)


@pytest.mark.parametrize("mode", ["runtime: false", RUNTIME])
def test_listed_add_on_asks_for_the_add_on_that_it_needs(fleet, mode):
    fleet.change(FLEET, "runtime: false", mode)
    set_add_ons(fleet, prometheusAdapter={})
    assert "defaults.addOns.prometheusAdapter: this add-on needs prometheus" in failure(fleet)


@pytest.mark.slow
def test_upgrade_installs_a_listed_add_on_that_the_runtime_does_not_need_and_the_diff_names_it(fleet):
    fleet.change(FLEET, "runtime: false", RUNTIME)
    set_add_ons(fleet)
    fleet.set_objects()
    # Release 3.7.0 generated these files for a fleet that lists the add-on.
    set_add_ons(fleet, argoRollouts={})
    fleet.commit()

    assert "no effect" not in fleet.set_objects()
    assert applications(fleet).keys() == {"argo-rollouts", "metrics-server"}
    output = " ".join(novacron_output(fleet, "diff", "HEAD").split())
    assert "starts to install the chart argo-rollouts" in output
    assert "the chart metrics-server" not in output


@renders
def test_chart_gets_an_application_its_order_and_exactly_its_permissions(fleet, scaler):
    values = {"scaler": {"issuer": True, "watched": "shop"}}
    set_add_ons(
        fleet, certManager={}, keda=scaler | {"values": values}, other=scaler | {"namespace": "tools"}
    )
    fleet.change(FLEET, WEST, "  - {name: west, addOns: {keda: {version: 1.1.0}, other: null}}\n")
    assert "no effect" not in fleet.set_objects()

    east, west = applications(fleet), applications(fleet, "west")
    assert east["keda"]["spec"]["source"] == {
        "repoURL": scaler["repository"],
        "chart": "scaler",
        "targetRevision": "1.0.0",
        "helm": {"releaseName": "keda", "valuesObject": values["scaler"]},
    }
    assert [east[name]["spec"]["destination"]["namespace"] for name in ("keda", "other")] == ["keda", "tools"]
    assert (west["keda"]["spec"]["source"]["targetRevision"], "other" in west) == ("1.1.0", False)
    assert wave(east["cert-manager"]) < wave(east["keda"]) < wave(west["cert-manager"]) < wave(west["keda"])
    assert {"cluster RuntimeClass", "LimitRange", "keda", "tools", "shop"} <= allowed(fleet)
    assert not {"*", "cluster *"} & allowed(fleet)


@renders
def test_volumes_of_an_installed_chart_are_backed_up_unless_they_are_excluded(fleet, scaler):
    def with_volume(**labels):
        return scaler | {"values": {"scaler": {"volume": {"labels": labels}}}}

    fleet.change(FLEET, "runtime: false", RUNTIME)
    backup = "provider: aws, backup: {enabled: true, bucket: {name: acme-backups, region: us-east-1}}"
    fleet.change(FLEET, "{name: east}", f"{{name: east, {backup}}}")
    fleet.change(FLEET, WEST, "")
    fleet.change(
        FLEET, "checks: {style: ignore}", "checks: {style: ignore, rules: {backup-namespace-missing: error}}"
    )
    set_add_ons(
        fleet,
        queue=with_volume(),
        owned=with_volume(),
        stateless=scaler,
        cache=with_volume(**{NO_BACKUP: "true"}),
        foreign=with_volume() | {"managed": False},
    )
    fleet.set_objects(owned=[{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "owned"}}])

    directory = fleet.root / "generated/lab/east/core/backup"
    schedules = [yaml.safe_load(file.read_text()) for file in directory.glob("Schedule*")]
    listed = {frozenset(each["spec"]["template"]["includedNamespaces"]) for each in schedules}
    assert listed == {frozenset({"novacron", "novacron-system", "owne[d]", "queu[e]"})}
    (scope,) = directory.glob("ConfigMap*coverage.yaml")
    assert "queue" in parse_scope(yaml.safe_load(scope.read_text()))


@renders
def test_chart_that_one_region_drops_is_pruned_only_there(fleet, scaler):
    set_add_ons(fleet, keda=scaler)
    fleet.set_objects()
    fleet.commit()
    fleet.change(FLEET, WEST, "  - {name: west, addOns: {keda: null}}\n")
    fleet.set_objects()

    east, west = (applications(fleet, region)["keda"]["spec"] for region in ("east", "west"))
    assert ("chart" in east["source"], "chart" in west["source"]) == (True, False)
    assert "Prune=confirm" in west["syncPolicy"]["syncOptions"]


@renders
def test_chart_comes_from_an_oci_registry_with_the_users_helm_login(fleet, scaler, tmp_path, monkeypatch):
    (package,) = tmp_path.glob("server/charts/scaler-1.0.0.tgz")
    with Supervisor() as supervisor:
        server = registry.Registry.start(supervisor)
        monkeypatch.setenv("SSL_CERT_FILE", str(server.ca_bundle))
        repository = f"oci://{server.host}/team/charts"
        set_add_ons(fleet, keda=scaler | {"repository": f"{repository}/"})
        assert "defaults.addOns.keda: the chart scaler 1.0.0" in failure(fleet)

        login = (f"--username={registry.USER}", f"--password={registry.PASSWORD}")
        program_output("helm", "registry", "login", server.host, *login)
        program_output("helm", "push", package, repository)
        fleet.set_objects(shop=[custom_resource("shop", maxReplicas=3)])

    # With the scheme, Argo CD would ignore `chart`.
    source = applications(fleet)["keda"]["spec"]["source"]
    assert (source["repoURL"], source["chart"]) == (f"{server.host}/team/charts", "scaler")
    (project,) = (fleet.root / ADD_ONS).glob("AppProject*")
    assert yaml.safe_load(project.read_text())["spec"]["sourceRepos"] == [source["repoURL"]]
    assert "cluster RuntimeClass" in allowed(fleet)

    fleet.commit()
    set_add_ons(fleet, keda=scaler | {"repository": repository, "values": {"scaler": {"replicas": 2}}})
    fleet.set_objects()
    verdicts = fleet.report("--fail-on", "never", code=0)["verdicts"]
    assert "Deployment.apps keda/keda" in [each["object"] for each in verdicts]


@renders
def test_teams_custom_resources_are_checked_against_the_crds_of_the_chart(fleet, scaler):
    fleet.write({"fleet/manifests/lab/shop/objects.yaml": [custom_resource("shop", maxReplicas="many")]})
    assert "no schema for scaler.example.com/v1 ScaledObject" in failure(fleet)
    set_add_ons(fleet, keda=scaler)
    assert "at spec.maxReplicas (lab/east, lab/west) got string" in failure(fleet)

    fleet.set_objects(
        shop=[custom_resource("shop", maxReplicas=3), custom_resource("shop", "ClusterTrigger")]
    )
    assert {file.name for file in fleet.root.glob("generated/lab/east/**/*.example.com_*.yaml")} == {
        "ScaledObject.scaler.example.com_shop_web.yaml",
        "ClusterTrigger.scaler.example.com_web.yaml",
    }
    assert "scaler.example.com/v1/ScaledObject" in served_apis(load_region("east", fleet.root))


@renders
def test_unavailable_chart_and_credential_in_values_are_refused(fleet, scaler):
    set_add_ons(fleet, keda=scaler | {"version": "9.0.0"})
    output = failure(fleet)
    assert "defaults.addOns.keda: the chart scaler 9.0.0" in output

    token = "ghp_" + "a1B2c3D4e5F6" * 3
    set_add_ons(fleet, keda=scaler | {"values": {"scaler": {"token": token}}})
    output = failure(fleet)
    assert "credential" in output
    assert "defaults.addOns" in output
    assert token not in output


@renders
def test_diff_reviews_the_objects_of_the_chart_and_argo_cd_can_prune_them(fleet, scaler):
    set_add_ons(fleet, keda=scaler | {"values": {"scaler": {"watched": "shop"}}})
    fleet.set_objects()
    fleet.commit()

    set_add_ons(fleet, keda=scaler | {"version": "1.1.0"})
    fleet.set_objects()
    verdicts = {each["object"]: each for each in fleet.report("--fail-on", "never", code=0)["verdicts"]}
    assert "addOns.keda.version" in str(verdicts["Deployment.apps keda/keda"]["causes"])
    assert verdicts["LimitRange shop/keda"]["effect"] == "pruned"
    assert {"LimitRange", "shop"} <= allowed(fleet)
    fleet.commit()

    set_add_ons(fleet, certManager={})
    novacron_output(fleet, "synth", "--forget-removed")
    emptied = applications(fleet)["keda"]["spec"]
    assert ("chart" in emptied["source"], emptied["destination"]["namespace"]) == (False, "keda")
    assert "Prune=confirm" in emptied["syncPolicy"]["syncOptions"]
    assert {"cluster RuntimeClass", "keda"} <= allowed(fleet)
    assert "warning workload-removed Application" in risks(fleet.report("--fail-on", "never", code=0))
    fleet.commit()

    novacron_output(fleet, "synth", "--forget-removed")
    assert applications(fleet).keys() == {"cert-manager"}
    assert not {"cluster RuntimeClass", "LimitRange", "keda", "shop"} & allowed(fleet)


@renders
@pytest.mark.parametrize("freezes", ["", "{name: weekend, start: Fri 16:00, end: Mon 08:00, timeZone: UTC}"])
def test_team_cannot_enter_the_namespace_of_an_add_on_unnoticed(fleet, scaler, freezes):
    set_add_ons(fleet, keda=scaler)
    fleet.change(FLEET, "mode: hub", f"freezes: [{freezes}], mode: hub")
    fleet.change(FLEET, "existing:\n", "existing:\n    Namespace keda: Argo CD\n")
    fleet.set_objects(shop=[custom_resource("shop")])
    fleet.commit()
    fleet.set_objects(shop=[custom_resource("keda")])
    assert "namespace keda of the platform" in str(all_risks(fleet.report(code=1)))


@renders
def test_doctor_looks_for_the_crds_and_workloads_of_the_chart(fleet, scaler):
    set_add_ons(fleet, keda=scaler)
    region = load_region("east", fleet.root)

    def row(responses):
        return next(each for each in check_prerequisites(region, responses, ["keda"]) if each.name == "keda")

    missing = row(defaultdict(lambda: None))
    assert (missing.owner, "scaler.example.com" in missing.found) == ("Argo CD", True)

    metadata = {"name": "keda", "namespace": "keda", "annotations": {"meta.helm.sh/release-name": "keda"}}
    responses = defaultdict(dict, {ownership.DEPLOYMENTS_PATH: {"items": [{"metadata": metadata}]}})
    assert row(responses).ok
    (conflict,) = ownership.check_ownership(region, {}, responses)
    assert conflict.found == "the Helm release keda owns Deployment keda/keda"

    responses["/apis/apps/v1/namespaces/keda/deployments/keda"] = None
    assert row(responses).found.endswith("deployments/keda")


@pytest.mark.parametrize(("values", "ok"), [({}, False), ({"cni": {"global": {"platform": "k3s"}}}, True)])
def test_doctor_requires_istios_platform_on_k3s(fleet, values, ok):
    set_add_ons(fleet, istio={"values": values})
    responses = defaultdict(lambda: None, {"/version": {"gitVersion": "v1.34.1+k3s1"}})
    rows = check_prerequisites(load_region("east", fleet.root), responses, ["istio"])
    assert [row.ok for row in rows if row.name == "Istio on k3s"] == [ok]
