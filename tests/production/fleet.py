"""Derive the suite's fleet from `fleet/production.yaml`."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract.access import ports
from charts_py.fleet.merge import deep_merge
from tests.platform import guides
from tests.platform.fleet import ENVIRONMENT, REGION, TEAM_NAMESPACE, Fleet
from tests.pods.network import BRIDGE_ADDRESS
from tests.pods.node import PAUSE
from tests.repository import ROOT, git, standalone_fleet_file

SECOND_REGION: Final = "eu-west-1"
API_HOST: Final = "api.us-east-1.novacron.example"

WEBHOOK_PORT: Final = 9095
"""It is fixed, because `--hold` configures Alertmanager before `--attach` starts the webhook."""

CLIENT_NODE: Final = "node-1"
"""The node of the team's pod. No event drains it, because the clients must keep running."""

LEADER_NODE: Final = "node-2"
"""The events that lose the etcd leader first move it to this node."""

STORE_NODE: Final = "node-3"
"""The node with the replica store's volume."""

_DIFFERENCES: Final = yaml.safe_load(Path(__file__).with_name("differences.yaml").read_text())

_APP: Final = f"""\
import cdk8s
import cdk8s_plus_35 as kplus
from charts_py import RegionApp

def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "shop", namespace="{TEAM_NAMESPACE}")
    kplus.Namespace(chart, "namespace", metadata={{"name": "{TEAM_NAMESPACE}"}})
    container = kplus.ContainerProps(
        image="{PAUSE}",
        image_pull_policy=kplus.ImagePullPolicy.NEVER,
        resources={{"cpu": {{"request": kplus.Cpu.millis(10)}}}},
    )
    account = kplus.ServiceAccount(chart, "account", metadata={{"name": "web"}})
    web = kplus.Deployment(
        chart, "web", metadata={{"name": "web"}}, containers=[container], replicas=1, service_account=account
    )
    hostname = kplus.NodeLabelQuery.is_("kubernetes.io/hostname", "{CLIENT_NODE}")
    web.scheduling.attract(kplus.Node.labeled(hostname))
    if region.name == "{REGION}":
        app.core.consensus.allow_from(web)
    return app
"""
"""A team's pod with a sidecar. The key-value clients run in its network namespace."""


def write(fleet: Fleet, source: Path = ROOT) -> None:
    """Write the app, and the fleet file that is derived from the example in the checkout `source`."""
    repository_url = git(fleet.root, "remote", "get-url", "origin").strip()
    (fleet.root / "fleet" / "app").mkdir(parents=True, exist_ok=True)
    write_app(fleet)
    fleet.file.write_text(yaml.safe_dump(_settings(repository_url, source), sort_keys=False))


def write_app(fleet: Fleet, statements: str = "") -> None:
    """Write the app. `statements` can use `region`, `app`, and the team's `chart` and Deployment `web`."""
    ending = textwrap.indent(f"{statements}return app\n", "    ")
    (fleet.root / "fleet" / "app" / "main.py").write_text(_APP.replace("    return app\n", ending))


def _settings(repository_url: str, source: Path) -> dict[str, Any]:
    settings = yaml.safe_load(standalone_fleet_file(ENVIRONMENT, source))
    (original,) = (region for region in settings["regions"] if region["name"] == REGION)
    region = deep_merge(settings.pop("defaults"), original)
    receivers = guides.settings("monitoring", "pagerduty_configs")["defaults"]
    for difference in (receivers, *_DIFFERENCES.values()):
        region = deep_merge(region, difference)
    second_region = {
        "name": SECOND_REGION,
        "kubernetes": region["kubernetes"],
        "security": dict(region["security"]),
        "network": {"dwcpEndpoint": f"{BRIDGE_ADDRESS}:{ports.DWCP_TRANSPORT.number}"},
    }
    settings["regions"] = [region, second_region]
    settings["images"]["registry"] = "docker.io"
    settings["argocd"] |= {"repoURL": repository_url, "lostRegions": [SECOND_REGION]}
    return dict(settings)


def differences() -> dict[str, str]:
    """Describe every difference from the production region, for the summary."""
    described = {
        "Other regions": f"only {SECOND_REGION}, whose agent is a local process; it is in `lostRegions`",
        "Alert receivers": "those of the monitoring guide",
        "Team": f"the fleet also has an app with one pod in the namespace {TEAM_NAMESPACE}",
    }
    for reason, difference in _DIFFERENCES.items():
        described[f"Settings: {reason}"] = ", ".join(_assignments(difference))
    return described


def _assignments(settings: dict[str, Any], prefix: str = "") -> Iterator[str]:
    for key, value in settings.items():
        if isinstance(value, dict):
            yield from _assignments(value, f"{prefix}{key}.")
        elif value is None:
            yield f"no {prefix}{key}"
        else:
            yield f"{prefix}{key}={value}"
