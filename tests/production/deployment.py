"""Deploy the region with Argo CD, and get one request through the gateway and the sidecars."""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from dwcp_runtime.api.auth.tokens import IssuedToken, Role, issue_token
from tests.harness.report import check_equal
from tests.harness.wait import responds_ok
from tests.istio.mesh import containers_of
from tests.platform.deployment import connect
from tests.platform.platform import Platform, wait_for, wait_for_pods
from tests.pods.delivery import simulate_load_balancer
from tests.production import fleet, vault
from tests.production.api_clients import STATUS_ROUTE, ApiClients
from tests.production.pods import pods_of

SIMULATED: Final = {"Service of type LoadBalancer": "gets an address, as from a cloud controller"}


@dataclass(frozen=True)
class Stage:
    result: str
    run: Callable[[Platform], None]


def write_fleet(platform: Platform) -> None:
    fleet.write(platform.fleet)
    platform.merge("Describe the production fleet")


def deploy(platform: Platform) -> None:
    use_only_token(platform, issue_token("client", Role.ADMIN))
    connect(platform)
    wait_until_deployed(platform)


def wait_until_deployed(platform: Platform) -> None:
    wait_for("the replica store exists", lambda: bool(pods_of(platform, names.DWCP_STORE)))
    simulate_load_balancer(platform.kubectl)
    platform.wait_until_synced(platform.fleet.head())
    wait_for_pods(platform.kubectl)


def check_first_request(platform: Platform) -> None:
    status = api_clients(platform).call(STATUS_ROUTE)
    check_equal("the etcd members in the region's status", 3, len(status["consensus"]["members"]))
    for app, port in ((names.API, ports.API_HTTP), (names.CONSENSUS, ports.CONSENSUS_HTTP)):
        for pod in pods_of(platform, app):
            name = pod["metadata"]["name"]
            check_equal(f"{name} has a sidecar", True, "istio-proxy" in containers_of(pod))
            plaintext = responds_ok(f"http://{pod['status']['podIP']}:{port.number}/ready")
            check_equal(f"{name} answers without mutual TLS", False, plaintext)


def use_only_token(platform: Platform, token: IssuedToken) -> None:
    vault.store_tokens([token])
    _token_file(platform).write_text(json.dumps(asdict(token)))


def current_token(platform: Platform) -> IssuedToken:
    return IssuedToken(**json.loads(_token_file(platform).read_text()))


def api_clients(platform: Platform) -> ApiClients:
    return ApiClients(platform.ca_directory / "ca.crt", current_token(platform).token)


def _token_file(platform: Platform) -> Path:
    return platform.ca_directory / "token.json"
