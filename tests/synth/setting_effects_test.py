"""A change of any setting reaches something that reads it, or gets a message."""

import copy
import json
from fnmatch import fnmatchcase
from functools import lru_cache

import pytest
import yaml

from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.schema.setting import to_plain_data
from charts_py.contract.version import VERSION
from charts_py.fleet.check import FleetSource, check_document
from charts_py.fleet.environment_order import order_problems
from charts_py.fleet.merge import deep_merge
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.resources import additions, region_layers
from charts_py.resources.argocd import argocd
from charts_py.resources.prerequisites.add_ons import ADD_ONS
from charts_py.starter.files import starter_files
from charts_py.synth.ignored_settings import ignored_setting_warnings
from tests.fakes.setting_edits import FILE_SETTINGS, REGION_SETTINGS, parent_of
from tests.repository import standalone_fleet_file

_IN_ADVANCE = "`init` sets it before its feature is enabled, because a later change is disruptive."
_VALIDATION = "Validation reads it, and reports an entry that matches nothing."
_OPERATOR = "The operator reads it from the NovaCronRegion."
_COMMANDS = "The commands that reach a cluster take their kubeconfig context from it."
_ONE_VALUE = "It has only one valid value."

EXCEPTIONS = {
    "applications": _IN_ADVANCE,
    "network.dwcpBalancerClass": _IN_ADVANCE,
    "serviceMesh.loadBalancerClass": _IN_ADVANCE,
    "store.fileSystem": f"{_IN_ADVANCE} Synth warns once a store without NovaCron's class receives VMs.",
    "argocd.layers.core.namespaces": "Validation rejects the objects in other namespaces.",
    "checks.*": _VALIDATION,
    "waivers.*": _VALIDATION,
    "nodes.groups.spot": "With the Cluster Autoscaler, validation requires one group without it for etcd.",
    "dwcp.acp.nodes": _OPERATOR,
    "vms.every": _OPERATOR,
    "vms.select.labels": _OPERATOR,
    "vms.snapshotClass": _OPERATOR,
    "argocd.context": _COMMANDS,
    "cluster": _COMMANDS,
    "context": _COMMANDS,
    "argocd.version": "`connect` and `doctor` compare it with the hub.",
    "federation.karmada": "It is required, and without Argo CD it only enables the federation.",
    "images.architecture": "`novacron images` builds for it.",
    "images.version": "`novacron release` writes it, to say which version the digests belong to.",
    "values": "The user's app reads it, and `read_values` rejects unknown keys.",
    "runtime": "A fleet with settings of the runtime cannot turn it off. See `without_runtime_test.py`.",
    "dwcp.acp.consensusEngine": _ONE_VALUE,
    "dwcp.acp.quorumSize": _ONE_VALUE,
    "dwcp.hde.algorithm": _ONE_VALUE,
    "addOns.*.managed": "`false` also holds for an add-on that is not needed, and `init` sets it in advance.",
    "images.dwcpNetwork.*": "`novacron release` pins all images, also for a region without DWCP.",
    "backup.crossRegion.region": "The key is required, although only S3 needs it to reach a bucket.",
    "disks": "The empty object means the same as omitting it.",
    "nodes": "The empty object means the same as omitting it.",
}
"""The settings that may change neither a manifest nor the messages, with the reason."""

SIDE_EFFECTS = {
    "argocd.soak": "With an Argo CD in each cluster, it changes an annotation, but no region waits.",
    "argocd.waveSizes": "With an Argo CD in each cluster, it changes a wave number, but no region waits.",
    "consensus.rights.namespace": "The members receive every entry, even one that no client can match.",
    "dns.issuer": "With a mesh, it adds the policy for exposed hosts, even if there is no host to protect.",
    "pods.store.tolerations": "Velero's node agent copies them, even if there is no replica store.",
}
"""These can change a manifest although synth is right that they do not do their job."""

UNREAD_BY_AGENTS = {"network.dwcpCIDRs"}
"""The agents' ConfigMap only echoes these. `dwcp_runtime/node_agent/config_test.py` checks its other keys."""

_BACKUPS = "backup: {enabled: true, bucket: {name: backups, region: one}}"
_PUBLIC = "api: {host: one.example.com}, serviceMesh: {enabled: true}"
_SHARED = "host: example.com, healthCheck: 0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01"
_GROUPS = "hosts: [{name: one, group: alpha}, {name: two, group: beta}]"
_NODES = "nodes: {autoscaler: karpenter, groups: [{name: a, maxNodes: 9}, {name: b, maxNodes: 9}]}"
_AZURE_BUCKET = "{name: backups, region: one, account: one}"

PREREQUISITES = {
    "agent.volume.storageClass": "agent: {volume: {size: 5Gi}}",
    "argocd.mode": "argocd: {repoURL: 'https://git.example.com/fleet.git'}",
    "backup.*.account": f"provider: azure, backup: {{enabled: true, "
    f"bucket: {_AZURE_BUCKET}, crossRegion: {_AZURE_BUCKET}}}",
    "backup.enabled": _BACKUPS,
    "dns.shared.by": f"{_PUBLIC}, dns: {{provider: route53, shared: {{{_SHARED}, by: weight}}}}",
    "dns.shared.continent": f"{_PUBLIC}, dns: {{provider: route53, shared: {{{_SHARED}, by: place}}}}",
    "dns.shared.weight": f"{_PUBLIC}, dns: {{provider: route53, shared: {{{_SHARED}, by: weight}}}}",
    "monitoring.namespace": "monitoring: {prometheus: true}",
    "nodes.*": f"provider: aws, {_NODES}",
    "postgresql.*": f"{_BACKUPS}, postgresql: {{rebuilds: 1, image: 'example.com/postgresql:17.1'}}",
    "secrets.gcp.*": "secrets: {gcp: {project: other-project}}",
    "secrets.vault.*": "secrets: {vault: {server: 'https://vault.example.com'}}",
    "security.certificates": "security: {issuer: {name: ca}}",
    "store.*": f"store: {{{_GROUPS}}}",
}
"""What the starter needs for those settings that take effect in none of the fleets."""

OTHER_CHOICES = """\
environment: lab
version: 3.7.0
argocd: {mode: per-cluster, repoURL: "https://git.example.com/fleet.git"}
regions:
  - name: local
    provider: gcp
    addOns: {}
    api: {host: one.example.com}
    backup: {enabled: true, bucket: {name: backups, region: one}}
    consensus: {volume: {storageClass: fast}}
    dns: {provider: cloudflare, shared: {host: example.com}}
    dwcp: {enabled: false}
    network: {dnsAnywhere: true}
    serviceMesh: {enabled: true}
    traces: {endpoint: "https://traces.example.com"}
"""


def starter():
    files = starter_files(environment="lab", region="local", version=VERSION, requirement="novacron")
    return yaml.safe_load(files["fleet/lab.yaml"])


def production():
    return yaml.safe_load(standalone_fleet_file("production"))


def prepared(fleet, *, mesh):
    """Move the defaults into the regions, so that an edit of one region is the only difference."""
    defaults = fleet.pop("defaults")
    switch = {"serviceMesh": {"enabled": mesh}}
    fleet["regions"] = [
        copy.deepcopy(deep_merge(deep_merge(defaults, each), switch)) for each in fleet["regions"]
    ]
    for region in () if mesh else fleet["regions"]:
        region.get("dns", {}).pop("shared", None)
    return fleet


def read(fleet):
    return _read(json.dumps(fleet))


@lru_cache(maxsize=8)
def _read(text):
    return check_document(read_yaml(text.encode(), "fleet.yaml"), json.loads(text)["environment"])


_OBJECTS = {}


def objects_of(region):
    """Return a region's objects by layer, without our own custom resources, which echo the settings."""
    key = repr(region)
    if key not in _OBJECTS:
        _OBJECTS[key] = {
            layer: {
                ObjectId.of(each): hash(repr(each))
                for component, manifests in components.items()
                for each in manifests
                if ObjectId.of(each).group != "novacron.io"
                and not additions.is_omitted(region, component, each)
            }
            for layer, components in region_layers.manifests(region).items()
        }
    return _OBJECTS[key]


def argocd_files(environment):
    ids = {}
    for region in environment.regions:
        ids |= {
            (environment.name, region.name, layer): list(each) for layer, each in objects_of(region).items()
        }
    return argocd.files([environment], ids)


def changed_kinds(before, after):
    old, new = (
        {each for layer in objects_of(side).values() for each in layer.items()} for side in (before, after)
    )
    return {identity.kind for identity, _ in old ^ new}


def changes_output(before, after, position, setting):
    echoes = {"ConfigMap"} if setting.name in UNREAD_BY_AGENTS else set()
    pairs = list(zip(before.regions, after.regions, strict=True))
    if any(changed_kinds(old, new) - echoes for old, new in (pairs[position or 0], *pairs)):
        return True
    return argocd_files(before) != argocd_files(after)


def settings_of(environment):
    return environment.version, environment.argocd, environment.waivers, to_plain_data(environment.regions)


def outcomes(fleet, position, setting):
    """Yield the outcome of each choice of a setting, or of the first other value that is valid."""
    fleet = copy.deepcopy(fleet)
    parent = parent_of(setting, fleet if position is None else fleet["regions"][position])
    key = setting.path[-1]
    if setting.children():
        parent.pop(key, None)
    before = read(fleet)
    if not isinstance(before, FleetSource):
        yield "rejected"
        return

    values = setting.values()
    if setting.path[0] == "addOns" and key == "values":
        values = [{each.charts[0].name: {"a": "b"}} for each in ADD_ONS if each.key == setting.path[1]]
    for value in values:
        parent[key] = value
        after = read(fleet)
        if not isinstance(after, FleetSource) or any(order_problems([after], None)):
            yield "rejected"
            continue
        if settings_of(after.environment) == settings_of(before.environment):
            continue

        path = setting.path if position is None else ("regions", position, *setting.path)
        is_warned = any(path[: len(each.keys)] == each.keys for each in ignored_setting_warnings([after]))
        try:
            has_effect = changes_output(before.environment, after.environment, position, setting)
        except UserError:
            yield "rejected"
            continue
        if has_effect:
            yield "wrongly warned" if is_warned else "effect"
        else:
            yield "warned" if is_warned else "silent"
        if "enum" not in setting.schema:
            return


def outcomes_by_fleet(fleets, setting):
    is_top_level = setting in FILE_SETTINGS
    result = {}
    for name, (fleet, position) in fleets.items():
        result[name] = set(outcomes(fleet, None if is_top_level else position, setting))

    for pattern, text in PREREQUISITES.items():
        if fnmatchcase(setting.name, pattern):
            fleet = prepared(starter(), mesh=False)
            edited = fleet if is_top_level else fleet["regions"][0]
            edited |= deep_merge(edited, yaml.safe_load(f"{{{text}}}"))
            result["prerequisites"] = set(outcomes(fleet, None if is_top_level else 0, setting))
    return result


def all_fleets():
    """Return each fleet with the index of the region to edit. Production's last region is federated."""
    restricted = prepared(production(), mesh=False)
    for region in restricted["regions"]:
        region["network"]["dwcpCIDRs"] = ["192.0.2.0/24"]
    return {
        "starter": (prepared(starter(), mesh=False), 0),
        "starter with mesh": (prepared(starter(), mesh=True), 0),
        "production": (prepared(production(), mesh=True), 2),
        "production without mesh": (restricted, 0),
        "other choices": (yaml.safe_load(OTHER_CHOICES), 0),
    }


SECTIONS = group_by((*FILE_SETTINGS, *REGION_SETTINGS), lambda setting: setting.path[0])


@pytest.mark.long(seconds=3)
@pytest.mark.parametrize("section", SECTIONS)
def test_every_setting_takes_effect_or_gets_a_message(section):
    fleets = all_fleets()
    faults, used_exceptions = {}, set()
    for setting in SECTIONS[section]:
        by_fleet = outcomes_by_fleet(fleets, setting)
        seen = set().union(*by_fleet.values())
        # A value must also take effect somewhere, because an invalid sample would always get a message.
        is_ignored = "silent" in seen or ("effect" not in seen and not setting.children())
        exceptions = {each for each in EXCEPTIONS if is_ignored and fnmatchcase(setting.name, each)}
        used_exceptions |= exceptions
        if (is_ignored and not exceptions) or ("wrongly warned" in seen) != (setting.name in SIDE_EFFECTS):
            faults[setting.name] = by_fleet

    assert not faults, f"correct the only_if of these settings: {faults}"
    assert used_exceptions == {each for each in EXCEPTIONS if each.partition(".")[0] == section}
