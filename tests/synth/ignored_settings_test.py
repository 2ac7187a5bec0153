from pathlib import Path

import pytest

from charts_py.contract.clouds import CLOUDS
from charts_py.contract.version import VERSION
from charts_py.fleet.empty_keys import empty_key_warnings
from charts_py.fleet.problem import format_path, headline
from charts_py.fleet.read import read_sources
from charts_py.starter.files import starter_files
from charts_py.starter.target import Target
from charts_py.synth.ignored_settings import ignored_setting_warnings

ROOT = Path(__file__).parents[2]
BUCKET = "bucket: {name: backups, region: eu-west-1}"
URL = "https://git.example.com/fleet.git"


@pytest.fixture
def warnings(tmp_path):
    def read(defaults="", east="", west="", top=""):
        file = tmp_path / "lab.yaml"
        file.write_text(
            f"environment: lab\nversion: {VERSION}\n{top}\ndefaults: {{{defaults}}}\n"
            f"regions:\n- {{name: east, {east}}}\n- {{name: west, {west}}}\n"
        )
        return {format_path(each.keys): each for each in ignored_setting_warnings(read_sources(file))}

    return read


def test_ignored_default_gets_one_warning_with_its_line_and_fix(warnings):
    (warning,) = warnings(f"backup: {{{BUCKET}}}").values()
    assert headline(warning).endswith(
        "lab.yaml:4:21: defaults.backup.bucket: this setting has no effect in east, west, because it applies "
        "only if backup.enabled is true. Set backup.enabled to true, or remove the setting"
    )


def test_default_that_one_region_uses_is_not_ignored(warnings):
    assert not warnings(f"backup: {{{BUCKET}}}", west="backup: {enabled: true}")


def test_default_is_ignored_if_the_only_region_that_could_use_it_overrides_it(warnings):
    found = warnings("api: {spot: true}", west="provider: aws, api: {spot: false}")
    assert "no effect in east," in found["defaults.api.spot"].message


def test_anchor_that_one_region_uses_is_not_ignored(warnings):
    assert not warnings(east="api: &api {spot: true}", west="provider: aws, api: *api")
    assert list(warnings(east="api: &api {spot: true}", west="api: *api")) == ["regions[0].api.spot"]


@pytest.mark.parametrize(
    ("default", "override", "keys"),
    [
        ("api: {minReplicas: 4, maxReplicas: 9}", "api: {minReplicas: 5}", ["defaults.api.minReplicas"]),
        ("api: {minReplicas: 4}", "api: {minReplicas: 4}", []),
        ("api: {minReplicas: 4}", "api: ", []),
        ("labels: {team: a, site: b}", "labels: {team: c}", ["defaults.labels.team"]),
        (
            "consensus: {rights: [{name: a}, {name: b}]}",
            "consensus: {rights: []}",
            ["defaults.consensus.rights"],
        ),
        ("postgresql: {}", "postgresql: {replicas: 2}", []),
        ("postgresql: {}", "postgresql: null", ["defaults.postgresql"]),
    ],
)
def test_default_that_every_region_overrides_is_ignored(warnings, default, override, keys):
    assert list(warnings(default, override, override)) == keys
    assert not warnings(default, override)


def test_written_default_of_a_disabled_feature_gets_no_warning(warnings):
    assert not warnings("api: {spot: false}, monitoring: {namespace: monitoring}", top="argocd: {mode: none}")


@pytest.mark.parametrize(
    ("mesh", "entry", "keys"),
    [
        ("true", "{name: web, namespace: shop}", []),
        ("true", "{name: novacron-api}", []),
        ("true", "{name: web}", []),
        ("false", "{name: web}", []),
        ("false", "{name: web, namespace: shop}", ["defaults.consensus.rights[0].namespace"]),
    ],
)
def test_right_that_no_client_can_match_gets_a_warning(warnings, mesh, entry, keys):
    settings = f"serviceMesh: {{enabled: {mesh}}}, consensus: {{rights: [{entry}]}}"
    assert list(warnings(settings)) == keys


def test_warning_does_not_advise_removing_a_sibling_that_is_in_use(warnings):
    add_ons = "addOns: {metricsServer: {managed: false, version: 1.2.3}}"
    found = warnings(add_ons, top=f"argocd: {{mode: hub, repoURL: '{URL}'}}")
    assert list(found) == ["defaults.addOns.metricsServer.version"]


@pytest.mark.parametrize(
    ("settings", "keys"),
    [
        ("mode: per-cluster, soak: 10m, waveSizes: [1]", ["argocd.soak", "argocd.waveSizes"]),
        ("mode: per-cluster, regionByRegion: true", ["argocd.regionByRegion"]),
        ("revision: release", ["argocd"]),
        ("mode: hub, regionByRegion: false, soak: 10m", ["argocd.soak"]),
        ("mode: per-cluster, soak: 0s", []),
        ("mode: hub, regionByRegion: true, soak: 10m, waveSizes: [1]", []),
    ],
)
def test_rollout_setting_without_effect_gets_a_warning(warnings, settings, keys):
    assert list(warnings(top=f"argocd: {{repoURL: '{URL}', {settings}}}")) == keys


def test_min_streams_under_a_rate_limit_gets_a_warning_unless_max_streams_needs_it(warnings):
    limit = "dwcp: {networking: {rateLimit: 5000000}}"
    assert list(warnings(limit, "dwcp: {amst: {minStreams: 64}}")) == ["regions[0].dwcp.amst.minStreams"]
    assert not warnings(limit, "dwcp: {amst: {minStreams: 2, maxStreams: 4}}")


def test_registry_without_the_runtime_gets_a_warning(warnings):
    assert "images" in warnings(top="runtime: false\nimages: {registry: example.com}")


def headlines(location):
    sources = read_sources(location)
    ignored = ignored_setting_warnings(sources, has_app=(location / "app/main.py").exists())
    return [headline(each) for each in (*ignored, *empty_key_warnings(sources))]


def test_example_fleets_get_no_warning():
    fleets = [ROOT / "fleet", *ROOT.glob("examples/*/fleet")]
    assert len(fleets) > 1
    assert [line for fleet in fleets for line in headlines(fleet)] == []


@pytest.mark.parametrize("provider", CLOUDS)
@pytest.mark.parametrize("runtime", [True, False])
@pytest.mark.parametrize("url", ["", URL])
def test_starter_gets_no_warning(tmp_path, provider, runtime, url):
    target = Target(provider=provider, repo_url=url)
    files = starter_files(
        environment="lab", region="east", version="3.7.0", requirement="", runtime=runtime, target=target
    )
    (tmp_path / "lab.yaml").write_text(files["fleet/lab.yaml"])
    assert headlines(tmp_path) == []


def test_plain_keys_in_a_mesh_get_no_advice_that_opens_etcd(warnings):
    (warning,) = warnings("serviceMesh: {enabled: true}, consensus: {plainKeys: true}").values()
    assert warning.message.endswith("serviceMesh.enabled is false. Remove the setting")


def test_versions_without_the_runtime_get_no_advice_to_deploy_it(warnings):
    found = warnings(east="version: 3.7.0", top="runtime: false")
    assert list(found) == ["version", "regions[0].version"]
    assert all(each.message.endswith("runtime is true. Remove the setting") for each in found.values())


def test_add_on_that_is_not_managed_gets_no_advice_to_install_it_again(warnings):
    add_ons = "addOns: {certManager: {managed: false, version: 1.2.3}}"
    found = warnings(add_ons, top=f"runtime: false\nargocd: {{mode: hub, repoURL: '{URL}'}}")
    assert "is managed. Move the value to your own" in found["defaults.addOns.certManager.version"].message
