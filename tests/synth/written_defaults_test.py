"""Writing down a default changes no manifest, whether you do it or `novacron release --pin` does."""

import copy
import dataclasses
import json
import typing

import pytest
import yaml

from charts_py.contract.accessors import value_at
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import FleetRegion, FleetSettings
from charts_py.contract.schema.json_schema import field_types, strip_optional
from charts_py.contract.schema.load import load
from charts_py.contract.schema.setting import (
    OTHER_KEYS,
    is_required,
    setting_default,
    setting_info,
    setting_key,
    to_plain_data,
)
from charts_py.contract.settings.environment import FleetFile
from charts_py.fleet.check import FleetSource, check_document
from charts_py.fleet.problem import headline
from charts_py.fleet.read import read_fleet
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.resources.argocd import argocd
from charts_py.resources.prerequisites.add_ons import ADD_ONS
from charts_py.resources.versions import DEFAULT_CHART_VERSIONS
from tests.fakes.feature_matrix import manifests_by_layer
from tests.in_process_cli import novacron_output
from tests.repository import Repository

HEAD = "environment: lab\nversion: 3.7.0\n"
HUB = """\
argocd:
  mode: hub
  repoURL: https://git.example.com/fleet.git
"""
FLEETS = {
    "every add-on": HEAD
    + HUB
    + """\
defaults:
  provider: aws
  addOns: {}
  api:
    host: api.east.example.com
    recommender: true
    requestsPerSecond: 100
    signOn: {proxy: proxy, admins: [staff]}
    strategy: canary
  backup: {enabled: true, bucket: {name: backups, region: us-east-1}}
  dashboards: {prices: {cpu: "1", memory: "1", volumes: "1"}}
  dns:
    provider: route53
    issuer: {name: letsencrypt}
    shared: {host: api.example.com, healthCheck: 0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01}
  drill: {}
  monitoring: {prometheus: true}
  nodes: {autoscaler: cluster-autoscaler, groups: [{name: steady}]}
  postgresql: {}
  redis: {}
  secrets: {aws: {}}
  security: {certificates: cert-manager, issuer: {name: ca}}
  serviceMesh: {enabled: true}
  traces: {}
regions: [{name: us-east-1}]
""",
    "other features": HEAD
    + HUB
    + """\
  layers: {shop: {}}
applications: separate
defaults:
  provider: aws
  api: {signOn: {proxy: proxy, readers: [staff]}}
  checks: {charts: {shop: {}}}
  consensus: {rights: [{name: reader}]}
  nodes: {autoscaler: karpenter, groups: [{name: steady}]}
  secrets: {vault: {server: "https://vault.example.com"}}
  security: {certificates: cert-manager, issuer: {name: ca}}
  store: {hosts: [{name: host-1}]}
  vms: [{select: {namespace: shop}, to: eu-west-1}]
regions:
  - {name: us-east-1, network: {dwcpEndpoint: "east.example.com:8888"}}
  - name: eu-west-1
    network: {dwcpEndpoint: "west.example.com:8888"}
    vms: []
""",
    "minimal": HEAD + "regions: [{name: us-east-1}]",
}
"""Between them, these fleets omit every setting that has a default, with its feature enabled."""

REPOSITORIES = {add_on.key: add_on.charts[0].repository for add_on in ADD_ONS if add_on.key}
WORKLOADS = to_plain_data(load(FleetSettings, {"postgresql": {}, "redis": {}, "traces": {}}))

DESCRIBED_DEFAULTS = {
    "Acp.quorumSize": 3,
    "AddOnSettings.repository": lambda path: REPOSITORIES[path[-2]],
    "AddOnSettings.version": lambda path: DEFAULT_CHART_VERSIONS[path[-2]],
    "Api.strategy": "rolling",
    "ArgoCd.folder": ".",
    "ArgoCd.hubServer": "https://kubernetes.default.svc",
    "ArgoCd.kubernetes": "1.37",
    "AwsSecretsManager.region": "us-east-1",
    "Backup.identity": {},
    "Backup.namespaces": [],
    "Backup.recovering": False,
    "Backup.schedules": {},
    "Postgresql.archiveInRegion": False,
    "ChartChecks.style": "warning",
    "Consensus.rights": [],
    "Disks.driver": "ebs.csi.aws.com",
    "Disks.type": "gp3",
    "FleetFile.home": "us-east-1",
    "FleetRegion.cluster": "us-east-1",
    "FleetRegion.version": "3.7.0",
    "FleetSettings.disks": {},
    "FleetSettings.nodes": {},
    "FleetSettings.vms": [],
    "History.keepDaily": 0,
    "History.minAgeHours": 0,
    "ImagePin.tag": "3.7.0",
    "Images.version": "3.7.0",
    "LayerSettings.approval": False,
    "Limits.memory": lambda path: value_at(WORKLOADS, *path[1:-2], "requests", "memory"),
    "Network.dnsAnywhere": False,
    "Network.dwcpBalancerClass": "none",
    "NodeGroup.minNodes": 1,
    "Postgresql.configuration": {},
    "Redis.configuration": {},
    "Redis.users": False,
    "Secrets.prefix": "novacron_lab_us-east-1_",
    "ServiceMesh.loadBalancerClass": "none",
    "SharedName.awsRegion": "us-east-1",
    "Store.scrub": {},
    "Store.quotas": [],
    "Volume.storageClass": "novacron-consensus",
    "VmSelector.labels": {},
}
"""The values in `FLEETS` of the defaults that the reference describes in words."""

NO_VALUE = {
    *("AgentVolume.storageClass", "DatabaseVolume.storageClass", "ProtectedVms.snapshotClass"),
    *("ArgoCd.after", "ArgoCd.customHealthCheck", "ArgoCd.project", "ArgoCd.soak", "ArgoCd.version"),
    *("Bucket.endpoint", "FleetFile.version", "LayerSettings.namespaces", "Nodes.role"),
    *("ArgoCd.context", "FleetRegion.context"),
    *("Postgresql.restoreTo", "SharedName.continent", "Traces.endpoint"),
}
"""Only the cluster knows these defaults, or no valid value expresses them."""

EXCEPTIONS = {
    # These defaults follow another setting, and a written value does not. The custom resources record that.
    "Acp.quorumSize": {"NovaCronRegion", "NovaCronCluster"},
    "Limits.memory": {"NovaCronRegion", "NovaCronCluster"},
    "Volume.storageClass": {"NovaCronRegion"},
    # The replica store chooses the default by the file system that it finds.
    "History.keepDaily": {"NovaCronRegion", "ConfigMap"},
    # A written 0 accepts the risk, so the replica store stops warning about it.
    "History.minAgeHours": {"NovaCronRegion", "ConfigMap"},
}
"""The kinds that are meant to change when a default is written down."""


class Setting(typing.NamedTuple):
    name: str
    path: tuple
    """The keys in a fleet file. The first item of a list, or `shop` in a mapping, stands for all of them."""
    default: object
    description: str
    """The reference's words for a default that the class does not state."""


def settings_of(cls, path=(), inherited=None):
    """Yield every setting below a class. `inherited` is the default that its parent gives the class."""
    for field in dataclasses.fields(cls):
        if cls is FleetRegion and field in dataclasses.fields(FleetSettings):
            continue
        key = setting_key(field)
        if key == OTHER_KEYS:
            continue  # `user_add_ons_test.py` has the only default of a user's add-on.
        name = f"{cls.__name__}.{key}"
        default = None if is_required(field) else to_plain_data(setting_default(field))
        default = (inherited or {}).get(key, default)
        if default is None:
            default = DESCRIBED_DEFAULTS.get(name)
        if callable(default):
            default = default((*path, key))
        yield Setting(name, (*path, key), default, setting_info(field).default_text or "none")

        annotation, _ = strip_optional(field_types(cls)[field.name])
        if dataclasses.is_dataclass(annotation):
            yield from settings_of(annotation, (*path, key), default)
        for item in filter(dataclasses.is_dataclass, typing.get_args(annotation)):
            entry = 0 if typing.get_origin(annotation) is tuple else "shop"
            yield from settings_of(item, (*path, key, entry))


SETTINGS = list(settings_of(FleetFile))
DEFAULTS = {setting.path: setting.default for setting in SETTINGS}


def with_default(fleet, setting):
    """Return a copy of the fleet that states the default, or None if it has the key or lacks the feature."""
    result = parent = copy.deepcopy(fleet)
    for length, key in enumerate(setting.path[:-1], 1):
        if key != 0 and key not in parent:
            if not isinstance(DEFAULTS.get(setting.path[:length]), dict):
                return None
            parent[key] = {}
        parent = parent[key]
    if setting.path[-1] in parent:
        return None
    parent[setting.path[-1]] = setting.default

    # In these features, `resources` is valid only with both requests.
    for feature in ("postgresql", "redis", "traces"):
        if setting.path[:3] == ("defaults", feature, "resources"):
            result["defaults"][feature]["resources"]["requests"] = WORKLOADS[feature]["resources"]["requests"]
    return result


def environment_of(fleet):
    checked = check_document(read_yaml(json.dumps(fleet).encode(), "lab.yaml"), "lab")
    assert isinstance(checked, FleetSource), [headline(problem) for problem in checked]
    return checked.environment


def manifests(environment):
    """Return the objects of the regions and of Argo CD, by a name that locates them."""
    result, object_ids = {}, {}
    for region in environment.regions:
        for layer, objects in manifests_by_layer(region).items():
            object_ids["lab", region.name, layer] = [ObjectId.of(each) for each in objects]
            result |= {f"{region.name} {layer} {ObjectId.of(each)}": each for each in objects}
    for path, objects in argocd.files([environment], object_ids).items():
        result |= {f"{path} {ObjectId.of(each)}": each for each in objects}
    return result


def changed_kinds(before, after):
    return {each["kind"] for name, each in (before | after).items() if before.get(name) != after.get(name)}


def test_every_described_default_has_a_value_to_test():
    without_value = set()
    for setting in SETTINGS:
        if setting.default is None and not setting.description.startswith(("none", "disabled", "unlimited")):
            without_value.add(setting.name)
    assert without_value == NO_VALUE, "add the setting to DESCRIBED_DEFAULTS"


@pytest.mark.slow
def test_writing_down_a_default_changes_no_manifest():
    untested = {setting.path: setting for setting in SETTINGS if setting.default is not None}
    changes = {}
    for text in FLEETS.values():
        fleet = yaml.safe_load(text)
        original = environment_of(fleet)
        before = manifests(original)
        for setting in list(untested.values()):
            edited = with_default(fleet, setting)
            if edited is None:
                continue
            del untested[setting.path]
            environment = environment_of(edited)
            # The manifests are a function of the environment, so most settings need no second build.
            if environment != original and (kinds := changed_kinds(before, manifests(environment))):
                changes.setdefault(setting.name, set()).update(kinds)

    assert changes == EXCEPTIONS
    assert not untested, "enable the feature in one of FLEETS, and omit the setting there"


MIRROR = "images: {registry: mirror.example.com, others: registry}\n"
LISTED = json.dumps(
    {key: {} for key in DEFAULT_CHART_VERSIONS}
    | {"externalDns": {"values": {"external-dns": {"provider": {"name": "aws"}}}}}
)
PINNED_FLEETS = {
    "runtime": FLEETS["every add-on"],
    "mirror": FLEETS["every add-on"] + MIRROR,
    "no runtime": f"{HEAD}{HUB}runtime: false\nregions: [{{name: east, addOns: {LISTED}}}]\n",
}


@pytest.mark.parametrize("name", PINNED_FLEETS)
def test_pinning_every_add_on_changes_no_manifest(tmp_path, name):
    file = tmp_path / "fleet/lab.yaml"
    file.parent.mkdir()
    file.write_text(PINNED_FLEETS[name])
    (original,) = read_fleet(file)

    novacron_output(Repository(root=tmp_path), "release", "--pin")

    (pinned,) = read_fleet(file)
    add_ons = to_plain_data(pinned.regions[0].add_ons)
    assert {key: each.get("version") for key, each in add_ons.items()} == DEFAULT_CHART_VERSIONS
    assert not changed_kinds(manifests(original), manifests(pinned))
