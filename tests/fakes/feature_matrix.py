"""Fleet files that cover each value of the main settings, and each pair of values of any two settings."""

import functools
import itertools
import json
import random
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from charts_py.contract.clouds import CLOUDS
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.environment import Environment
from charts_py.contract.third_party import KUBERNETES_VERSIONS
from charts_py.fleet.read import read_fleet
from charts_py.resources import region_layers

Choices = dict[str, Any]

SETTINGS: Final[Mapping[str, tuple[Any, ...]]] = {
    "defaults.kubernetes": KUBERNETES_VERSIONS,
    "defaults.provider": ("none", *sorted({*CLOUDS} - {"none"})),
    "defaults.dwcp.enabled": (True, False),
    "defaults.dwcp.acp.nodes": (3, 1, 11),
    "defaults.dwcp.networking": (
        None,
        {"hostNetwork": True, "rateLimit": 1_000_000, "tcp_nodelay": False, "mtu": 9000},
    ),
    "defaults.security": (
        {"certificates": "self-signed"},
        {"certificates": "cert-manager", "issuer": {"name": "ca"}},
        {"certificates": "cert-manager", "issuer": {"name": "ca", "kind": "Issuer"}},
    ),
    "defaults.serviceMesh": ({"enabled": False}, {"enabled": True}, {"enabled": True, "gateway": "edge"}),
    "defaults.api.recommender": (False, True),
    "defaults.api.requestsPerSecond": (None, 1000),
    "defaults.api.spot": (False, True),
    "defaults.api.strategy": ("rolling", "canary", "blueGreen"),
    "defaults.api.minReplicas": (3, 100),
    "defaults.consensus.volume": (None, {"storageClass": "fast"}),
    "defaults.agent.maxNodes": (100, 1, 5000),
    "defaults.agent.volume": (None, {"size": "20Gi"}, {"size": "10Gi", "storageClass": "local"}),
    "defaults.store.volume": (None, {"size": "2Ti", "storageClass": "fast"}),
    "defaults.monitoring.prometheus": (False, True),
    "defaults.secrets": (
        None,
        {"aws": {"region": "eu-west-1"}},
        {"gcp": {"project": "novacron-lab"}},
        {"vault": {"server": "https://vault.example:8200"}},
        {"store": "passwords"},
    ),
    "defaults.pods.imagePullSecrets": (None, ["registry"]),
    "defaults.addOns": (None, {}, {"istio": {"managed": False}, "certManager": {"version": "1.21.2"}}),
    "defaults.federation": (None, {"karmada": "karmada"}),
    "images.registry": (None, "registry.example:5000/novacron"),
    "argocd.mode": ("none", "hub", "per-cluster"),
    "argocd.regionByRegion": (True, False),
    "argocd.namespace": (None, "gitops"),
    "argocd.project": (None, "platform"),
}
"""The values to test for each setting, by its path in the fleet file. None omits the setting."""

FACTORS: Final[Mapping[str, tuple[Any, ...]]] = {
    **SETTINGS,
    "host": (None, "api.novacron.example"),
    "backup": ("none", "own", "cross-region"),
    "endpoint": (None, "dwcp"),
    "cidrs": ({}, {"kubeApiCIDRs": ["10.0.0.0/8", "fd00::/8"], "dwcpCIDRs": ["192.0.2.0/24"]}),
    "nodes": ("none", "room", "groups"),
    "regions": (1, 2, 5),
}
"""`SETTINGS`, plus features that involve several settings. The first value is always the baseline."""

ENVIRONMENT: Final = "lab"


def pairwise() -> Iterator[Choices]:
    """Yield a small, deterministic set of choices that covers every pair of values of any two factors."""
    rng = random.Random(0)

    def pairs(row: Mapping[str, int]) -> set[Any]:
        return set(itertools.combinations(row.items(), 2))

    indexes = {name: range(len(values)) for name, values in FACTORS.items()}
    missing = {
        pair
        for left, right in itertools.combinations(indexes, 2)
        for pair in itertools.product(
            [(left, i) for i in indexes[left]], [(right, i) for i in indexes[right]]
        )
    }
    while missing:
        fixed = dict(min(missing))
        rows = [{name: fixed.get(name, rng.choice(indexes[name])) for name in indexes} for _ in range(20)]
        row = max(rows, key=lambda row: len(missing & pairs(row)))
        missing -= pairs(row)
        yield {name: FACTORS[name][index] for name, index in row.items()}


def single() -> Iterator[Choices]:
    """Yield each value on its own, with all other factors at their baseline."""
    baseline = {name: values[0] for name, values in FACTORS.items()}
    for name, values in FACTORS.items():
        for value in values[1:]:
            yield {**baseline, name: value}


def fleet(choices: Choices) -> dict[str, Any]:
    """Return the fleet file for `choices`, adjusted where two settings are incompatible."""
    settings = {name: choices[name] for name in SETTINGS}
    if settings["defaults.api.strategy"] != "rolling":
        settings["defaults.monitoring.prometheus"] = True
        settings["defaults.kubernetes"] = max(settings["defaults.kubernetes"], "1.36")
    if settings["defaults.api.strategy"] != "rolling" or settings["argocd.mode"] == "per-cluster":
        settings["defaults.federation"] = None
    if settings["argocd.mode"] == "none":
        settings["defaults.addOns"] = None
    else:
        settings["argocd.repoURL"] = "https://git.example/novacron.git"
    if choices["nodes"] != "none":
        settings["defaults.nodes"] = node_settings(choices)
    file: dict[str, Any] = {"environment": ENVIRONMENT, "version": "3.7.0"}
    for path, value in settings.items():
        *outer, last = path.split(".")
        if value is not None:
            functools.reduce(lambda mapping, name: mapping.setdefault(name, {}), outer, file)[last] = value
    return {**file, "regions": [region(choices, position) for position in range(choices["regions"])]}


def region(choices: Choices, position: int) -> dict[str, Any]:
    """Return one entry of `regions`, with the settings that must differ between regions."""
    name = f"lab-{position}"
    network = dict(choices["cidrs"])
    if choices["endpoint"]:
        network["dwcpEndpoint"] = f"{choices['endpoint']}.{name}.example:8888"
    entry: dict[str, Any] = {"name": name, "network": network}
    if choices["host"]:
        entry["api"] = {"host": f"{name}.{choices['host']}"}
    if choices["backup"] != "none":
        entry["backup"] = {"enabled": True, "bucket": bucket(choices, f"{name}-own")}
    if choices["backup"] == "cross-region":
        entry["backup"]["crossRegion"] = bucket(choices, f"{name}-far")
    return entry


def node_settings(choices: Choices) -> dict[str, Any]:
    """Return the node settings: one of the two autoscalers on AWS, and only spare pods elsewhere."""
    if choices["nodes"] == "room" or choices["defaults.provider"] != "aws":
        return {"sparePods": 3}
    max_nodes = choices["defaults.agent.maxNodes"]
    groups = [{"name": "steady", "maxNodes": max_nodes if max_nodes == 1 else max_nodes - 1}]
    if max_nodes > 1:
        groups.append({"name": "cheap", "maxNodes": 1, "spot": True})
    return {
        "autoscaler": "karpenter" if choices["defaults.api.spot"] else "cluster-autoscaler",
        "groups": groups,
    }


def bucket(choices: Choices, name: str) -> dict[str, str]:
    """Return a bucket with the fields that the provider requires."""
    account = {"account": "novacron1"} if choices["defaults.provider"] == "azure" else {}
    return {"name": name, "region": "eu-west-1", **account}


def load_environments(directory: Path, choices: Choices) -> tuple[Environment, ...]:
    """Write the fleet file as JSON, which is valid YAML, and load it like a user's file."""
    file = directory / f"{ENVIRONMENT}.yaml"
    file.write_text(json.dumps(fleet(choices)))
    return read_fleet(file)


def manifests_by_layer(region: Region) -> dict[str, list[Manifest]]:
    """Return all objects of a region, by layer."""
    return {
        layer: [manifest for manifests in components.values() for manifest in manifests]
        for layer, components in region_layers.manifests(region).items()
    }


CASES: Final = [*single(), *pairwise()]
