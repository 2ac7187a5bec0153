import copy

import pytest
import yaml

from charts_py.validation.checks.conftest import DELETE, set_field
from charts_py.validation.checks.registry import ARGOCD_RULES, argocd_instances, run_argocd

HUB = """
argocd/novacron-core.yaml:
  - apiVersion: argoproj.io/v1alpha1
    kind: AppProject
    metadata: {name: fleet, namespace: argocd}
    spec:
      sourceRepos: [https://git.example/n.git]
      destinations: [{server: https://kubernetes.default.svc, namespace: argocd}]
      namespaceResourceWhitelist:
        - {group: argoproj.io, kind: AppProject}
        - {group: argoproj.io, kind: ApplicationSet}
  - apiVersion: argoproj.io/v1alpha1
    kind: Application
    metadata: {name: novacron-core, namespace: argocd}
    spec:
      project: fleet
      source: {repoURL: https://git.example/n.git, path: argocd/applicationsets/core}
      destination: {server: https://kubernetes.default.svc, namespace: argocd}
argocd/applicationsets/core/project.yaml:
  - apiVersion: argoproj.io/v1alpha1
    kind: AppProject
    metadata: {name: core, namespace: argocd}
    spec:
      sourceRepos: [https://git.example/n.git]
      destinations:
        - {name: us, namespace: novacron}
        - {name: eu, namespace: novacron}
      clusterResourceWhitelist: [{group: "", kind: Namespace, name: novacron}]
      namespaceResourceWhitelist: [{group: apps, kind: Deployment}]
argocd/applicationsets/core/production.yaml:
  - apiVersion: argoproj.io/v1alpha1
    kind: ApplicationSet
    metadata: {name: production, namespace: argocd}
    spec:
      goTemplate: true
      generators: [{list: {elements: [{region: us}, {region: eu}]}}]
      strategy:
        type: RollingSync
        rollingSync:
          steps:
            - matchExpressions: [{key: region, operator: In, values: [us]}]
            - matchExpressions: [{key: region, operator: In, values: [eu]}]
      template:
        metadata: {name: "production-{{.region}}", labels: {region: "{{.region}}"}}
        spec:
          project: core
          source:
            repoURL: https://git.example/n.git
            path: generated/production/{{.region}}/core
            directory: {recurse: true}
          destination: {name: "{{.region}}", namespace: novacron}
          ignoreDifferences:
            - {group: apps, kind: Deployment, name: api, namespace: novacron, jsonPointers: [/spec/replicas]}
"""
REGION = """
- apiVersion: v1
  kind: Namespace
  metadata: {name: novacron}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: api, namespace: novacron}
"""
FLEET = ("argocd/novacron-core.yaml", 1)
PROJECT = ("argocd/applicationsets/core/project.yaml", 0)
SET = ("argocd/applicationsets/core/production.yaml", 0)
US, EU = ((f"generated/production/{region}/core/api/Deployment.yaml", 0) for region in ("us", "eu"))
JSONNET_FILE = "argocd/rollouts/production/core/applications.jsonnet"
CONFIG = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c", "namespace": "novacron"}}

SPEC = "spec.template.spec"
STEPS = "spec.strategy.rollingSync.steps"
PATH, SET_DESTINATION, IGNORED = f"{SPEC}.source.path", f"{SPEC}.destination", f"{SPEC}.ignoreDifferences[0]"
SOURCE, TARGET, GENERATORS = "spec.source.repoURL", "spec.destination", "spec.generators"
REGIONS = f"{STEPS}[1].matchExpressions[0].values"
CLUSTER_KINDS, KINDS = "spec.clusterResourceWhitelist", "spec.namespaceResourceWhitelist"
FIRST_CLUSTER_KIND = f"{CLUSTER_KINDS}[0]"


@pytest.fixture
def files():
    by_path = yaml.safe_load(HUB)
    for region in ("us", "eu"):
        for manifest in yaml.safe_load(REGION):
            component = "api" if manifest["kind"] == "Deployment" else "namespace"
            by_path[f"generated/production/{region}/core/{component}/{manifest['kind']}.yaml"] = [manifest]
    return by_path


def assert_findings(files, rule, *expected):
    findings = [finding for finding in run_argocd(files) if finding.rule == rule]
    assert [(finding.object.name, finding.field) for finding in findings] == list(expected)
    return findings


def test_consistent_hub_has_no_findings(files):
    assert run_argocd(files) == []


VIOLATIONS = [
    ("argo-project-missing", FLEET, "spec.project", "flet", "novacron-core", "spec.project"),
    ("argo-path-missing", SET, PATH, "generated/x", "production", PATH, PATH),
    ("argo-path-missing", SET, f"{SPEC}.source.directory", DELETE, "production", PATH, PATH),
    ("argo-destination-ambiguous", FLEET, f"{TARGET}.name", "x", "novacron-core", TARGET),
    ("argo-source-not-allowed", FLEET, SOURCE, "x", "novacron-core", SOURCE),
    (
        "argo-destination-not-allowed",
        PROJECT,
        "spec.destinations[1]",
        DELETE,
        "production",
        SET_DESTINATION,
    ),
    ("argo-destination-not-allowed", US, "metadata.namespace", "other", "production", SET_DESTINATION),
    ("argo-kind-not-allowed", PROJECT, KINDS, [], "core", KINDS, KINDS),
    ("argo-kind-not-allowed", PROJECT, CLUSTER_KINDS, [], "core", CLUSTER_KINDS, CLUSTER_KINDS),
    (
        "argo-kind-not-allowed",
        PROJECT,
        f"{FIRST_CLUSTER_KIND}.name",
        "x",
        "core",
        CLUSTER_KINDS,
        CLUSTER_KINDS,
    ),
    ("appproject-too-wide", PROJECT, f"{FIRST_CLUSTER_KIND}.name", "x", "core", FIRST_CLUSTER_KIND),
    ("appproject-too-wide", PROJECT, KINDS, DELETE, "core", KINDS),
    ("argo-ignore-unmatched", SET, f"{IGNORED}.name", "x", "production", IGNORED, IGNORED),
    ("argo-ignore-unmatched", EU, "metadata.name", "other", ""),
    ("argo-rolling-step-empty", SET, REGIONS, ["x"], "production", STEPS, f"{STEPS}[1]"),
    ("argo-application-set-unreadable", SET, GENERATORS, [{"clusters": {}}], "production", GENERATORS),
    (
        "argo-application-set-unreadable",
        SET,
        f"{GENERATORS}[0].list.elements[1]",
        {},
        "production",
        GENERATORS,
    ),
    ("argo-application-set-unreadable", SET, "spec.templatePatch", "{{ now }}", "production", GENERATORS),
    (
        "argo-object-delivered-twice",
        SET,
        f"{GENERATORS}[0].list.elements[2]",
        {"region": "us"},
        "production",
        f"{SPEC}.source",
        f"{SPEC}.source",
    ),
    ("argo-tree-undelivered", SET, PATH, "generated/production/{{.region}}/core/api", "novacron", "", ""),
    (
        "argo-credential-in-plain-text",
        FLEET,
        SOURCE,
        "https://ci:k8Zp2vQx91LmTw@git.example/n.git",
        "novacron-core",
        SOURCE,
    ),
    (
        "argo-sops-not-decrypted",
        US,
        "sops",
        {"mac": "ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]"},
        "api",
        "sops",
    ),
]


def test_every_rule_has_an_example():
    assert {case[0] for case in VIOLATIONS} == {rule.id for rule in ARGOCD_RULES}


@pytest.mark.parametrize("case", VIOLATIONS)
def test_violation_is_reported_at_the_right_object_and_field(files, case):
    """A case is the rule, document, field and new value, followed by the reported object and its fields."""
    rule, (file, index), field, value, name, *expected_fields = case
    set_field(files[file][index], field, value)
    assert_findings(files, rule, *((name, each) for each in expected_fields))


@pytest.mark.parametrize(
    ("field", "entry"),
    [
        (f"{KINDS}[1]", {"group": "", "kind": "Secret"}),
        (f"{CLUSTER_KINDS}[1]", {"group": "", "kind": "*"}),
        ("spec.destinations[2]", {"name": "us", "namespace": "kube-system"}),
        ("spec.destinations[2]", {"name": "us", "namespace": "*"}),
        ("spec.sourceRepos[1]", "https://git.example/*"),
        ("spec.sourceRepos[1]", "https://git.example/spare.git"),
    ],
)
def test_unneeded_or_wildcard_project_entry_is_reported(files, field, entry):
    set_field(files[PROJECT[0]][0], field, entry)
    assert_findings(files, "appproject-too-wide", ("core", field))


def test_project_of_a_chart_may_allow_only_the_namespaces_that_the_chart_uses(files):
    chart = {"repoURL": "https://git.example/n.git", "chart": "scaler"}
    set_field(files[SET[0]][0], f"{SPEC}.source", chart)
    for position, namespace in ((2, "metrics"), (3, "spare")):
        set_field(
            files[PROJECT[0]][0], f"spec.destinations[{position}]", {"name": "us", "namespace": namespace}
        )

    findings = run_argocd(files, chart_namespaces={"production-us": ["metrics"]})
    too_wide = [each for each in findings if (each.rule, each.object.name) == ("appproject-too-wide", "core")]
    assert [each.field for each in too_wide] == ["spec.destinations[3]"]


def test_wildcard_blacklist_denies_every_namespaced_kind(files):
    project = files[PROJECT[0]][0]
    set_field(project, KINDS, DELETE)
    set_field(project, "spec.namespaceResourceBlacklist", [{"group": "*", "kind": "*"}])
    assert_findings(files, "appproject-too-wide")
    assert_findings(files, "argo-kind-not-allowed", ("core", KINDS), ("core", KINDS))


def test_object_synced_by_two_applications_is_reported(files):
    second = copy.deepcopy(files[SET[0]][0])
    second["metadata"]["name"] = "second"
    set_field(second, "spec.generators[0].list.elements[1]", DELETE)
    files["argocd/applicationsets/core/second.yaml"] = [second]
    assert_findings(
        files, "argo-object-delivered-twice", ("second", f"{SPEC}.source"), ("second", f"{SPEC}.source")
    )


def test_ignore_differences_is_not_checked_for_helm_charts(files):
    template = files[SET[0]][0]
    set_field(template, f"{SPEC}.ignoreDifferences[0].name", "app")
    set_field(
        template,
        f"{SPEC}.source",
        {"repoURL": "https://charts.example", "chart": "app", "targetRevision": "1"},
    )
    assert_findings(files, "argo-ignore-unmatched")


def test_unsynced_object_is_reported_only_in_a_synced_environment(files):
    files["generated/example/laptop/core/c.yaml"] = [CONFIG]
    assert_findings(files, "argo-tree-undelivered")
    files["generated/production/eu/dwcp/c.yaml"] = [CONFIG]
    assert_findings(files, "argo-tree-undelivered", ("c", ""))


@pytest.fixture
def rollout_files(files):
    """Return the same hub, with an ordered rollout in which each region waits for the previous one."""
    spec = files[SET[0]][0]["spec"]
    del spec["strategy"]
    spec["generators"] = [{"list": {"elements": [{"path": "argocd/rollouts/production/core"}]}}]
    files[JSONNET_FILE] = []
    for region in ("us", "eu"):
        application = yaml.safe_load(yaml.safe_dump(spec["template"]).replace("{{.region}}", region))
        application |= {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application"}
        application["metadata"]["namespace"] = "argocd"
        files[JSONNET_FILE].append(application)
    spec["template"] = {
        "metadata": {"name": "production-rollout"},
        "spec": {
            "project": "rollout",
            "source": {"repoURL": "https://git.example/n.git", "path": "{{.path}}"},
            "destination": {"server": "https://kubernetes.default.svc", "namespace": "argocd"},
        },
    }
    project = copy.deepcopy(files[FLEET[0]][0])
    project["metadata"]["name"] = "rollout"
    project["spec"]["namespaceResourceWhitelist"] = [{"group": "argoproj.io", "kind": "Application"}]
    files["argocd/applicationsets/core/rollout.yaml"] = [project]
    return files


def test_rollout_applications_sync_all_manifests(rollout_files):
    assert run_argocd(rollout_files) == []


def test_rollout_project_must_allow_the_application_kind(rollout_files):
    rollout_files["argocd/applicationsets/core/rollout.yaml"][0]["spec"]["namespaceResourceWhitelist"] = []
    field = "spec.namespaceResourceWhitelist"
    findings = assert_findings(rollout_files, "argo-kind-not-allowed", ("rollout", field), ("rollout", field))
    assert "production-us" in findings[1].message


def test_rollout_application_is_validated_like_any_other(rollout_files):
    rollout_files[JSONNET_FILE][0]["spec"]["source"]["path"] = "generated/production/us/cor"
    assert_findings(rollout_files, "argo-path-missing", ("production-us", "spec.source.path"))


def test_region_missing_from_rollout_is_reported_as_unsynced(rollout_files):
    rollout_files[JSONNET_FILE].pop()
    assert_findings(rollout_files, "argo-tree-undelivered", ("novacron", ""), ("api", ""))


def test_rollout_without_its_jsonnet_file_is_reported(rollout_files):
    del rollout_files[JSONNET_FILE]
    assert_findings(rollout_files, "argo-path-missing", ("production", "spec.template.spec.source.path"))


def test_files_are_grouped_by_argo_cd_instance():
    files = {
        "argocd/novacron-core.yaml": [],
        "argocd/applicationsets/core/a.yaml": [],
        "argocd/prod/us/novacron-core.yaml": [],
        "argocd/prod/us/core/app.yaml": [],
        "argocd/prod/eu/novacron-core.yaml": [],
        "generated/prod/us/core/x.yaml": [],
    }
    assert {name: len(instance_files) for name, instance_files in argocd_instances(files).items()} == {
        "argocd": 2,
        "prod/us": 2,
        "prod/eu": 1,
    }


def regional_application(region, layer):
    return {
        "apiVersion": "argoproj.io/v1alpha1",
        "kind": "Application",
        "metadata": {"name": f"{region}-{layer}", "namespace": "argocd"},
        "spec": {"project": "p", "source": {"path": f"generated/prod/{region}/{layer}"}},
    }


def test_regional_argo_cd_must_sync_only_its_own_region():
    files = {
        f"argocd/prod/{region}/core/app.yaml": [regional_application(region, "core")]
        for region in ("us", "eu")
    }
    files |= {f"generated/prod/{region}/core/c.yaml": [CONFIG] for region in ("us", "eu")}
    unsynced = [finding for finding in run_argocd(files) if finding.rule == "argo-tree-undelivered"]
    assert unsynced == []

    files["generated/prod/us/dwcp/c.yaml"] = [CONFIG]
    unsynced = [finding for finding in run_argocd(files) if finding.rule == "argo-tree-undelivered"]
    assert [finding.cluster for finding in unsynced] == ["prod/us"]
