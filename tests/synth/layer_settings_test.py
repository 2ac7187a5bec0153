"""`argocd.layers`: patches for Applications and AppProjects, and the namespaces of a team."""

import pytest
import yaml

from charts_py.contract.accessors import value_at
from charts_py.fleet.layer_rules import layer_findings
from charts_py.resources.argocd.rollout import PINNED_ANNOTATIONS, from_jsonnet
from tests.fakes.team_fleet import TeamFleet, cluster_role, config_map, deployment, fleet_file, namespace
from tests.in_process_cli import novacron, novacron_output

IGNORE_REPLICAS = {"group": "apps", "kind": "Deployment", "name": "web", "jsonPointers": ["/spec/replicas"]}
NOTIFY = {"notifications.argoproj.io/subscribe.on-sync-failed.slack": "shop"}
WINDOW = {"kind": "deny", "schedule": "0 18 * * 5", "duration": "60h", "applications": ["*"]}
APPLICATION = {
    "apiVersion": "argoproj.io/v1alpha1",
    "kind": "Application",
    "metadata": {"name": "dashboards", "namespace": "argocd"},
    "spec": {"project": "default", "destination": {"name": "one", "namespace": "shop"}},
}


@pytest.fixture
def fleet(tmp_path):
    fleet = TeamFleet.create(tmp_path / "fleet")
    fleet.set_directory("", config_map("default"))
    fleet.set_directory("shop", namespace("shop"))
    fleet.set_directory("shop/one", deployment("shop"))
    return fleet


def set_layers(fleet, layers, environment="lab", **settings):
    data = yaml.safe_load(fleet_file(environment=environment, applications="separate", **settings))
    data["argocd"]["layers"] = layers
    fleet.write(f"fleet/{environment}.yaml", yaml.safe_dump(data))


def sync_policy(**policy):
    return {"spec": {"syncPolicy": policy}}


def failure(fleet):
    result = novacron(fleet, "synth")
    assert result.returncode != 0
    return " ".join((result.stdout + result.stderr).split())


@pytest.mark.slow
def test_patches_change_only_the_applications_and_the_project_of_their_team(fleet):
    policy = {"automated": {"enabled": False}, "syncOptions": ["RespectIgnoreDifferences=true"]}
    spec = {"ignoreDifferences": [IGNORE_REPLICAS], "syncPolicy": policy}
    project = {"spec": {"syncWindows": [WINDOW], "roles": [{"name": "deployer", "groups": ["shop"]}]}}
    application = {"metadata": {"annotations": NOTIFY}, "spec": spec}
    set_layers(fleet, {"app/shop": {"application": application, "project": project}})
    fleet.commit()
    novacron_output(fleet, "synth", "--check")
    rollouts = fleet.root / "argocd/rollouts/lab"
    one, two = from_jsonnet((rollouts / "app/shop/applications.jsonnet").read_text())
    for each in (one, two):
        assert each["metadata"]["annotations"].items() >= {**NOTIFY, **PINNED_ANNOTATIONS}.items()
        assert each["spec"]["ignoreDifferences"] == [IGNORE_REPLICAS]
        assert each["spec"]["syncPolicy"]["automated"]["enabled"] is False
        assert each["spec"]["syncPolicy"]["syncOptions"] == ["ServerSideApply=true", *policy["syncOptions"]]
    core, _ = from_jsonnet((rollouts / "core/applications.jsonnet").read_text())
    assert core["spec"]["syncPolicy"]["automated"] == {"prune": True, "selfHeal": True}
    patched = fleet.read(next(fleet.root.glob("argocd/applicationsets/app/lab/shop/AppProject*")))
    assert patched["spec"].items() >= project["spec"].items()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mode", "path", "field"),
    [
        ("hub", "argocd/applicationsets/core/lab.yaml", ("spec", "template")),
        ("per-cluster", "argocd/lab/one/core/novacron-lab-one-core.yaml", ()),
    ],
)
def test_patch_reaches_an_application_without_a_rollout(fleet, mode, path, field):
    patch = sync_policy(automated={"enabled": False})
    set_layers(fleet, {"core": {"application": patch}}, regions=["one"], mode=mode)
    novacron_output(fleet, "synth")
    application = value_at(fleet.read(path), *field)
    assert application["spec"]["syncPolicy"]["automated"]["enabled"] is False
    assert PINNED_ANNOTATIONS.keys().isdisjoint(application["metadata"]["annotations"])


@pytest.mark.parametrize(
    ("key", "patch", "reason"),
    [
        ("application", sync_policy(automated={"prune": False}), "hold back later regions"),
        ("application", sync_policy(retry={"refresh": True}), "reuse a confirmed deletion"),
        ("application", sync_policy(syncOptions=["Replace=true"]), "annotation of single objects"),
        ("application", sync_policy(automated=None), "{enabled: false}"),
        ("application", {"spec": {"syncPolicy": None}}, "must be a mapping"),
        ("application", {"spec": {"ignoreDifferences": {}}}, "must be a list"),
        ("application", {"spec": {"source": {"targetRevision": "dev"}}}, "pins the generated directory"),
        ("application", {"metadata": {"finalizers": ["x"]}}, "lose its workloads"),
        ("application", {"metadata": {"annotations": {"argocd.argoproj.io/sync-wave": "5"}}}, "the rollout"),
        ("application", {"metadata": {"labels": {"novacron.io/region": None}}}, "the rollout"),
        ("application", {"ignoreDifferences": []}, "it can set metadata, spec"),
        ("project", {"spec": {"namespaceResourceBlacklist": []}}, "must sync and prune"),
    ],
)
def test_patch_that_breaks_pruning_or_the_rollout_is_rejected_with_the_reason(key, patch, reason):
    (finding,) = layer_findings({"argocd": {"mode": "hub", "layers": {"core": {key: patch}}}})
    assert reason in finding.message


@pytest.mark.slow
@pytest.mark.parametrize(
    ("layers", "expected"),
    [
        ({"shop": {}}, "use one of: app/shop, core"),
        ({"core": {"application": sync_policy(automated={"prune": False})}}, "lab.yaml:"),
        (
            {"core": {"application": {"spec": {"ignoreDifferences": [IGNORE_REPLICAS]}}}},
            "argo-ignore-unmatched",
        ),
        ({"core": {"project": {"spec": {"syncWindows": [{"shedule": "* * * * *"}]}}}}, "shedule"),
    ],
)
def test_mistake_in_the_layer_settings_stops_synth(fleet, layers, expected):
    set_layers(fleet, layers)
    assert expected in failure(fleet)


@pytest.mark.slow
def test_environments_that_share_a_project_need_the_same_patch(fleet):
    set_layers(fleet, {"core": {"project": {"spec": {"syncWindows": [WINDOW]}}}})
    set_layers(fleet, {}, environment="test", regions=["three"])
    fleet.write("fleet/manifests/test/objects.yaml", yaml.safe_dump(config_map("default")))
    assert "share the AppProject novacron-core" in failure(fleet)


@pytest.mark.slow
def test_object_outside_the_declared_namespaces_is_an_error_at_its_source(fleet):
    set_layers(fleet, {"app/shop": {"namespaces": ["shop"]}})
    fleet.set_directory("shop", namespace("shop"), cluster_role("reader"))
    novacron_output(fleet, "synth")
    fleet.set_chart("shop", namespace("payments"), config_map("default", "intruder"))
    output = failure(fleet)
    for expected in ("argo-namespace-not-declared", "Namespace payments", "default/intruder", "team_shop.py"):
        assert expected in output


@pytest.mark.slow
def test_own_application_is_accepted_only_where_argocd_reads_it(fleet):
    settings = {"applications": "separate", "existing": {"Namespace argocd": "Argo CD"}}
    fleet.set_directory("shop/one")
    fleet.set_directory("shop", APPLICATION)
    fleet.write("fleet/lab.yaml", fleet_file(regions=["one"], **settings))
    assert "cluster: in-cluster" in failure(fleet)
    fleet.change("fleet/lab.yaml", "- name: one", "- {name: one, cluster: in-cluster}")
    novacron_output(fleet, "synth")
    fleet.write("fleet/lab.yaml", fleet_file(regions=["one"], mode="per-cluster", **settings))
    novacron_output(fleet, "synth")
    checks = {"rules": {"argo-application-not-read": "ignore"}}
    fleet.write("fleet/lab.yaml", fleet_file(regions=["one"], checks=checks, **settings))
    novacron_output(fleet, "synth")


@pytest.mark.slow
def test_aggregated_cluster_role_leaves_its_rules_to_kubernetes(fleet):
    aggregation = {"clusterRoleSelectors": [{"matchLabels": {"example.com/web": "true"}}]}
    fleet.set_directory("", {**cluster_role("web"), "aggregationRule": aggregation, "rules": []})
    novacron_output(fleet, "synth")
    assert "rules" not in fleet.read(next(fleet.root.glob("generated/lab/one/core/own/ClusterRole*")))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rule", "policy", "effect", "detail"),
    [
        (None, {}, "patched in place", ""),
        (None, {"automated": {"enabled": False}}, "patched in place", "waits for argocd app sync --prune"),
        ({"jsonPointers": ["/data"]}, {}, "patched in place", "only a sync for another change"),
        ({"jsonPointers": ["/data/val"]}, {}, "patched in place", ""),
        ({"jqPathExpressions": [".data"]}, {}, "patched in place", "only a sync for another change"),
        ({"jqPathExpressions": [".data | keys"]}, {}, "patched in place", "may skip this change"),
        (
            {"jsonPointers": ["/data"]},
            {"syncOptions": ["RespectIgnoreDifferences=true"]},
            "not applied",
            "ignores",
        ),
    ],
)
def test_diff_follows_the_patch_of_the_application(fleet, rule, policy, effect, detail):
    spec = {"ignoreDifferences": [{"kind": "ConfigMap", **rule}] if rule else [], "syncPolicy": policy}
    set_layers(fleet, {"core": {"application": {"spec": spec}}}, regions=["one"])
    fleet.commit()
    fleet.set_directory("", config_map("default", value="2"))
    fleet.commit()
    ((predicted, description),) = fleet.effects().values()
    assert (predicted, bool(description)) == (effect, bool(detail))
    assert detail in description
