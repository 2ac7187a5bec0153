"""Tests for the add-on charts that Argo CD installs."""

from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings.add_ons import BUILT_IN_FIELDS, AddOns, AddOnSettings
from charts_py.contract.settings.additions import PodAdditions, Pods
from charts_py.contract.settings.databases import Postgresql
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.platform import Backup, Bucket, Dns, Monitoring, ServiceMesh
from charts_py.contract.settings.workloads import Api
from charts_py.resources.argocd.add_ons import (
    WAVES_PER_REGION,
    applications,
    charts_project,
    helm_releases,
)
from charts_py.resources.argocd.layers import dependency_depths
from charts_py.resources.argocd.projects import Destination
from charts_py.resources.monitoring import gateway_metrics
from charts_py.resources.prerequisites import availability
from charts_py.resources.prerequisites.add_ons import ADD_ONS
from tests.lab import lab

CHARTS = [chart for add_on in ADD_ONS for chart in add_on.charts]
REGION = lab(
    name="eu",
    cluster="eu",
    provider="aws",
    service_mesh=ServiceMesh(enabled=True),
    monitoring=Monitoring(prometheus=True),
    api=Api(requests_per_second=100),
    add_ons=AddOns(),
)
TEST_DIR = Path(__file__).resolve().parent
ARGOCD = ArgoCd(mode="hub", repo_url="https://git.example/fleet.git")


def charts(region):
    return [each.chart.name for each in helm_releases(region)]


def applications_by_chart(region, argocd=ARGOCD):
    """Return the Application of each chart, by chart name."""
    generated = applications(region, argocd, Destination.named(region.cluster))
    return {each["spec"]["source"]["chart"]: each for each in generated}


def waves(region, argocd=ARGOCD):
    by_chart = applications_by_chart(region, argocd)
    return {
        name: int(each["metadata"]["annotations"]["argocd.argoproj.io/sync-wave"])
        for name, each in by_chart.items()
    }


def values(region, name):
    (chart_values,) = (each.values for each in helm_releases(region) if each.chart.name == name)
    return chart_values


def test_region_gets_only_the_charts_that_its_settings_require():
    assert {"istiod", "kube-prometheus-stack", "prometheus-adapter"} <= set(charts(REGION))
    assert not {"velero", "redis-operator"} & set(charts(REGION))
    assert charts(replace(REGION, add_ons=None)) == []


def test_unmanaged_and_cloud_provided_add_ons_are_not_installed():
    own_mesh = replace(REGION, add_ons=AddOns(istio=AddOnSettings(managed=False)))
    assert not {"base", "cni", "istiod", "gateway"} & set(charts(own_mesh))
    assert "metrics-server" in charts(REGION)
    assert "metrics-server" not in charts(replace(REGION, provider="gcp"))


def test_chart_is_in_a_later_wave_than_its_dependencies():
    charts_, by_name = [each.chart for each in helm_releases(REGION)], waves(REGION)
    chart_waves = {chart.release_name: by_name[chart.name] for chart in charts_}
    pairs = {
        (need, chart.release_name) for chart in charts_ for need in chart.depends_on if need in chart_waves
    }
    assert {("istio-base", "istiod"), ("istiod", "istio-gateway")} <= pairs
    assert [pair for pair in pairs if chart_waves[pair[0]] >= chart_waves[pair[1]]] == []


def test_chart_dependencies_exist_and_fit_in_the_waves_of_one_region():
    names = {chart.release_name for chart in CHARTS}
    assert {chart.name: unknown for chart in CHARTS if (unknown := {*chart.depends_on} - names)} == {}
    pairs = [(need, chart.release_name) for chart in CHARTS for need in chart.depends_on]
    assert max(dependency_depths(pairs).values()) < WAVES_PER_REGION


def test_next_region_uses_later_waves_unless_region_by_region_is_off():
    second = replace(REGION, name="us", cluster="us", position=1)
    assert max(waves(REGION).values()) < min(waves(second).values())
    assert waves(second, replace(ARGOCD, region_by_region=False)) == waves(REGION)


def test_fleet_values_override_defaults_and_null_is_passed_to_helm():
    values = {"istiod": {"pilot": {"replicaCount": 2}, "meshConfig": None}}
    region = replace(REGION, add_ons=AddOns(istio=AddOnSettings(version="1.30.4", values=values)))
    (istiod,) = (each for each in helm_releases(region) if each.chart.name == "istiod")
    assert istiod.version == "1.30.4"
    assert istiod.values["pilot"] == {"cni": {"enabled": True}, "replicaCount": 2}
    assert istiod.values["meshConfig"] is None


def test_values_for_an_unknown_chart_are_rejected_with_the_valid_names():
    values = {"credentials": {"useSecret": False}}
    region = replace(REGION, add_ons=AddOns(istio=AddOnSettings(values=values)))
    with pytest.raises(
        UserError, match=r"lab/eu: .* Istio have .* key credentials, .* one of: base, cni, istiod"
    ):
        list(helm_releases(region))


@pytest.mark.parametrize("field", BUILT_IN_FIELDS.values())
def test_every_setting_has_an_add_on_with_charts(field):
    entries = [each for each in ADD_ONS if each.field == field]
    assert len(entries) == 1, f'ADD_ONS in prerequisites/add_ons.py needs one entry with field="{field}"'
    assert entries[0].charts, f"{entries[0].name} needs the charts by which Argo CD installs it"


@pytest.mark.parametrize("add_on", [each for each in ADD_ONS if each.field], ids=lambda each: each.name)
def test_every_add_on_with_charts_has_a_setting_and_exact_versions(add_on):
    assert hasattr(AddOns(), add_on.field), f"AddOns in settings/add_ons.py has no field {add_on.field}"
    for chart in add_on.charts:
        assert chart.version.removeprefix("v").replace(".", "").isdigit()


def test_external_dns_owner_id_differs_between_regions():
    dns = replace(REGION, dns=Dns(provider="route53"))
    owners = {
        each.values["txtOwnerId"]
        for region in (dns, replace(dns, name="us"))
        for each in helm_releases(region)
        if each.chart.name == "external-dns"
    }
    (add_on,) = (each for each in ADD_ONS if each.name == "external-dns")
    assert owners == {"novacron-lab-eu", "novacron-lab-us"}
    assert "--txt-owner-id" in add_on.install


def test_external_dns_requires_an_explicit_provider_when_dns_provider_is_other():
    other = replace(REGION, dns=Dns(provider="other"))
    with pytest.raises(
        UserError, match=r"lab/eu: .*addOns\.externalDns\.values\.external-dns\.provider\.name"
    ):
        charts(other)
    for provider in ({"name": "azure"}, "azure"):
        add_ons = AddOns(external_dns=AddOnSettings(values={"external-dns": {"provider": provider}}))
        assert values(replace(other, add_ons=add_ons), "external-dns")["provider"] == provider
    assert "external-dns" not in charts(
        replace(other, add_ons=AddOns(external_dns=AddOnSettings(managed=False)))
    )


def test_external_dns_watches_istio_gateways_only_with_a_mesh():
    region = replace(REGION, dns=Dns(provider="route53"))
    assert "istio-gateway" in values(region, "external-dns")["sources"]
    assert (
        "istio-gateway" not in values(replace(region, service_mesh=ServiceMesh()), "external-dns")["sources"]
    )


def test_barman_cloud_plugin_leaves_a_lost_node_early_because_failover_waits_for_it():
    tolerations = availability.default_values("plugin-barman-cloud", {})["tolerations"]
    seconds = {toleration["key"]: toleration["tolerationSeconds"] for toleration in tolerations}
    assert seconds == {"node.kubernetes.io/not-ready": 15, "node.kubernetes.io/unreachable": 15}


@pytest.mark.parametrize(
    ("chart", "image"), [("12.0.3", {"tag": "v1.18.3"}), ("12.1.0", {"tag": "v1.18.3"}), ("13.0.0", None)]
)
def test_velero_image_is_replaced_only_in_charts_with_an_earlier_patch_release(chart, image):
    backup = Backup(enabled=True, bucket=Bucket(name="backups", region="x"))
    region = replace(REGION, backup=backup, add_ons=AddOns(velero=AddOnSettings(version=chart)))
    assert values(region, "velero").get("image") == image


def test_barman_cloud_image_matches_the_lock_file_unless_another_chart_is_chosen():
    backup = Backup(enabled=True, bucket=Bucket(name="backups", region="x"))
    region = replace(REGION, backup=backup, postgresql=Postgresql())
    lock = yaml.safe_load((TEST_DIR.parents[2] / "schemas" / "lock.yaml").read_text())
    (release,) = (each["release"] for each in lock["upstreams"] if each["project"] == "plugin-barman-cloud")
    tag = {"tag": f"v{release}"}
    pinned = values(region, "plugin-barman-cloud")
    assert (pinned["image"], pinned["sidecarImage"]) == (tag, tag)

    def with_chart(version):
        add_ons = AddOns(barman_cloud=AddOnSettings(version=version))
        return values(replace(region, add_ons=add_ons), "plugin-barman-cloud")

    assert with_chart("0.7.0")["sidecarImage"] == {"tag": "v0.14.0"}, "`release --pin` of 3.5.0 wrote 0.7.0"
    for version in ("0.6.0", "0.7.1", "0.8.0"):
        assert not {"image", "sidecarImage"} & with_chart(version).keys()


@pytest.mark.parametrize("provider", ["aws", "gcp"])
def test_istio_avoids_the_retired_repository_and_registry(provider):
    by_chart = applications_by_chart(replace(REGION, provider=provider))
    sources = {name: by_chart[name]["spec"]["source"] for name in ("base", "cni", "istiod", "gateway")}
    assert {each["repoURL"] for each in sources.values()} == {"https://blob.istio.io/istio-release/charts"}
    platform = {"platform": "gke"} if provider == "gcp" else {}
    for name in ("cni", "istiod"):
        assert sources[name]["helm"]["valuesObject"]["global"] == {"hub": "docker.io/istio", **platform}


@pytest.mark.parametrize(
    ("written", "url"),
    [
        ("https://mirror.example/charts/", "https://mirror.example/charts/"),
        ("oci://mirror.example:5000/charts/", "mirror.example:5000/charts"),
    ],
)
def test_repository_setting_reaches_every_application_and_the_project(written, url):
    mirrored = AddOns(**{name: AddOnSettings(repository=written) for name in BUILT_IN_FIELDS.values()})
    region = replace(REGION, add_ons=mirrored)
    assert {each["spec"]["source"]["repoURL"] for each in applications_by_chart(region).values()} == {url}
    assert charts_project(ARGOCD, [(Destination.named("eu"), region)])["spec"]["sourceRepos"] == [url]


AWS_LOAD_BALANCER = "service.beta.kubernetes.io/aws-load-balancer"
PUBLIC = replace(REGION, api=Api(host="api.example.com"))


def test_gateway_on_aws_is_internet_facing_only_if_it_serves_a_host():
    expected = {"annotations": {f"{AWS_LOAD_BALANCER}-scheme": "internet-facing"}}
    assert values(PUBLIC, "gateway")["service"] == expected
    assert values(replace(REGION, has_gateways=True), "gateway")["service"] == expected
    assert values(REGION, "gateway")["service"] == {"type": "ClusterIP"}
    assert "service" not in values(replace(PUBLIC, provider="gcp"), "gateway")


@pytest.mark.parametrize(
    "user_values",
    [
        {"service": {"annotations": {f"{AWS_LOAD_BALANCER}-scheme": "internal"}}},
        {"service": {"annotations": {f"{AWS_LOAD_BALANCER}-internal": "true"}}},
        {"annotations": {f"{AWS_LOAD_BALANCER}-scheme": "internal"}},
    ],
)
def test_gateway_that_the_fleet_file_made_internal_stays_internal(user_values):
    region = replace(PUBLIC, add_ons=AddOns(istio=AddOnSettings(values={"gateway": user_values})))
    unexposed = {**values(REGION, "gateway"), "podAnnotations": gateway_metrics.pod_annotations()}
    del unexposed["service"]
    gateway = values(region, "gateway")
    del gateway["env"], gateway["terminationGracePeriodSeconds"]  # these only delay the pod's shutdown
    assert gateway == {**unexposed, **user_values}


WITH_BACKUPS = replace(REGION, backup=Backup(enabled=True, bucket=Bucket(name="backups", region="x")))


def privileged_namespaces(region, owned=()):
    result = []
    for application in applications(region, ARGOCD, Destination.named("eu"), owned_namespaces=owned):
        if metadata := application["spec"]["syncPolicy"].get("managedNamespaceMetadata"):
            assert metadata == {"labels": {"pod-security.kubernetes.io/enforce": "privileged"}}
            result.append(application["spec"]["destination"]["namespace"])
    return sorted(result)


def test_one_application_labels_each_namespace_with_privileged_pods_unless_the_region_owns_it():
    assert privileged_namespaces(WITH_BACKUPS) == ["istio-system", "monitoring", "velero"]
    assert privileged_namespaces(WITH_BACKUPS, owned={"monitoring", "velero"}) == ["istio-system"]


def test_namespace_is_not_privileged_if_the_values_disable_its_privileged_pods():
    add_ons = AddOns(
        velero=AddOnSettings(values={"velero": {"deployNodeAgent": False}}),
        prometheus=AddOnSettings(values={"kube-prometheus-stack": {"nodeExporter": {"enabled": False}}}),
    )
    assert privileged_namespaces(replace(WITH_BACKUPS, add_ons=add_ons)) == ["istio-system"]


def test_generated_monitoring_namespace_is_labeled_only_by_the_core_layer():
    path = TEST_DIR.parents[2] / "argocd/applicationsets/add-ons/production/us-east-1.yaml"
    specs = [application["spec"] for application in yaml.load_all(path.read_text(), yaml.CSafeLoader)]
    labeling = [spec for spec in specs if "managedNamespaceMetadata" in spec["syncPolicy"]]
    assert {spec["destination"]["namespace"] for spec in labeling} == {"istio-system", "velero"}


def test_node_agent_tolerates_only_the_taints_of_pods_with_volumes():
    shared, etcd, api = ({"key": key, "operator": "Exists"} for key in ("shared", "etcd", "api"))
    pods = Pods(
        tolerations=(shared,),
        consensus=PodAdditions(tolerations=(shared, {**etcd, "tolerationSeconds": 60})),
        api=PodAdditions(tolerations=(api,)),
    )
    assert values(replace(WITH_BACKUPS, pods=pods), "velero")["nodeAgent"]["tolerations"] == [shared, etcd]
    assert "tolerations" not in values(WITH_BACKUPS, "velero")["nodeAgent"]


def test_gateway_istiod_and_the_postgresql_operator_have_two_pods():
    gateway = values(REGION, "gateway")
    assert gateway["autoscaling"] == {"minReplicas": 2}
    assert gateway["podDisruptionBudget"] == {"maxUnavailable": 1}
    assert values(REGION, "istiod")["autoscaleMin"] == 2
    operator = values(replace(REGION, postgresql=Postgresql()), "cloudnative-pg")
    assert operator["replicaCount"] == 2
    assert operator["resources"]["requests"].keys() == {"cpu", "memory"}


def test_default_values_do_not_replace_the_pods_that_keep_data_without_a_volume():
    stack = values(REGION, "kube-prometheus-stack")
    assert not {"alertmanager", "grafana"} & stack.keys()
    assert all(key.endswith("SelectorNilUsesHelmValues") for key in stack["prometheus"]["prometheusSpec"])


def test_only_aks_ignores_the_providers_expressions_in_webhook_selectors():
    assert "ignoreDifferences" not in applications_by_chart(REGION)["istiod"]["spec"]

    spec = applications_by_chart(replace(REGION, provider="azure"))["istiod"]["spec"]
    assert "kubernetes.azure.com/managedby" in str(spec["ignoreDifferences"])
    assert "RespectIgnoreDifferences=true" not in spec["syncPolicy"]["syncOptions"]


def test_only_a_recovery_replaces_the_gateway_pods():
    backup = Backup(enabled=True, bucket=Bucket(name="backups", region="eu-west-1"), recovering=True)
    assert "podAnnotations" not in values(REGION, "gateway")
    assert values(replace(REGION, backup=backup), "gateway")["podAnnotations"]


def test_nulls_become_parameters_because_argo_cd_drops_them_from_its_status():
    overrides = {"istiod": {"podLabels": {"example.com/a": None, "b": ""}, "meshConfig": None}}
    region = replace(REGION, add_ons=AddOns(istio=AddOnSettings(values=overrides)))

    helm = applications_by_chart(region)["istiod"]["spec"]["source"]["helm"]

    assert helm["valuesObject"]["podLabels"] == {"b": ""}
    assert "meshConfig" not in helm["valuesObject"]
    assert helm["parameters"] == [
        {"name": r"podLabels.example\.com/a", "value": "null"},
        {"name": "meshConfig", "value": "null"},
    ]
