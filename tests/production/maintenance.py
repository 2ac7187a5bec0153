"""Routine changes that release no version: scaling, certificates, tokens and a restart of istiod."""

from __future__ import annotations

import base64
import uuid
from functools import partial

from charts_py.contract import names
from charts_py.contract.processes import commands
from dwcp_runtime.api.auth.tokens import Role, issue_token
from tests.harness.background import background
from tests.harness.kubectl import is_ready
from tests.harness.report import check_contains
from tests.platform import guides
from tests.platform.platform import Platform, wait_for, wait_for_pods
from tests.production import vault
from tests.production.add_ons import wait_for_rollout
from tests.production.api_clients import IMAGES_ROUTE, STATUS_ROUTE, ApiClients, UnexpectedResponseError
from tests.production.clients import Clients
from tests.production.deployment import api_clients, current_token, use_only_token
from tests.production.on_call import refresh_tokens
from tests.production.pods import pods_of


def scale(platform: Platform, clients: Clients) -> None:
    """Let real load add pods. A lower maximum removes them without the five-minute delay."""
    with platform.fleet.edit_region() as region:
        before = dict(region["api"])
        maximum = before["maxReplicas"] + 1
        region["api"] |= {"maxReplicas": maximum, "cpuUtilization": 30}
    platform.merge("Allow more API pods")
    with background(partial(clients.api.poll, IMAGES_ROUTE, interval=0.01)):
        _wait_for_api_pods(platform, maximum)
    check_contains("cpu resource utilization (percentage of request) above target", _autoscaler(platform))

    with platform.fleet.edit_region() as region:
        region["api"] = before
    platform.push("Allow fewer API pods")
    _wait_for_api_pods(platform, before["maxReplicas"])


def renew_certificates(platform: Platform, clients: Clients) -> None:
    kubectl = platform.kubectl
    public_certificate = clients.api.served_certificate()
    kubectl.shell(guides.command("certificates", "delete secret novacron-consensus-tls"))
    kubectl("delete", "secret", names.tls_secret(names.DWCP), "-n", names.NAMESPACE)
    kubectl.shell(guides.command("certificates", "novacron-api-public-tls"))
    wait_for(
        "the gateway serves a new certificate", lambda: clients.api.served_certificate() != public_certificate
    )
    for app, owner in ((names.CONSENSUS, names.CONSENSUS), (names.DWCP_STORE, names.DWCP)):
        find_secret = partial(kubectl.find, "secret", names.tls_secret(owner), "-n", names.NAMESPACE)
        secret = wait_for(f"cert-manager has issued a certificate for {app}", find_secret)
        certificate = base64.b64decode(secret["data"]["tls.crt"]).decode()
        _wait_until_mounted(platform, app, f"{commands.TLS_MOUNT}/tls.crt", certificate)


def rotate_token(platform: Platform, clients: Clients) -> None:
    """Add a token in Vault, switch the clients to it, and revoke the old one."""
    name = f"client-{uuid.uuid4().hex[:8]}"
    old, new = current_token(platform), issue_token(name, Role.ADMIN)
    vault.store_tokens([old, new])
    refresh_tokens(platform)
    _wait_until_mounted(platform, names.API, f"{commands.TOKENS_MOUNT}/{name}", new.line)
    # The pods read their mounted files periodically, and each request can reach another pod.
    wait_for(
        "the new token is accepted", lambda: not any(_is_rejected(clients.api, new.token) for _ in range(30))
    )
    clients.api.token = new.token

    use_only_token(platform, new)
    refresh_tokens(platform)
    wait_for(
        "the old token is rejected", lambda: all(_is_rejected(clients.api, old.token) for _ in range(30))
    )


def revoke_last_token(platform: Platform) -> None:
    """Empty the entry in Vault, and then delete it. This locks out every client, so none may be running."""
    api, token = api_clients(platform), current_token(platform)

    def wait_for_token(*, rejected: bool) -> None:
        refresh_tokens(platform)
        wait_for(
            f"the token is {'rejected' if rejected else 'accepted'}",
            lambda: all(_is_rejected(api, token.token) == rejected for _ in range(30)),
        )

    for revoke in (partial(vault.store_tokens, []), vault.delete_tokens):
        try:
            revoke()
            wait_for_token(rejected=True)
        finally:
            vault.store_tokens([token])
        wait_for_token(rejected=False)


def restart_istiod(platform: Platform, _: Clients) -> None:
    platform.kubectl("rollout", "restart", "deployment", "istiod", "-n", names.ISTIO_NAMESPACE)
    wait_for_rollout(platform.kubectl, "istiod", names.ISTIO_NAMESPACE)
    wait_for_pods(platform.kubectl)


def _autoscaler(platform: Platform) -> str:
    return platform.kubectl("describe", "hpa", names.API_HPA, "-n", names.NAMESPACE)


def _wait_for_api_pods(platform: Platform, count: int) -> None:
    def has_count() -> bool:
        pods = pods_of(platform, names.API)
        return len(pods) == count and all(map(is_ready, pods))

    wait_for(f"the API has {count} pods", has_count, partial(_autoscaler, platform))


def _wait_until_mounted(platform: Platform, app: str, path: str, content: str) -> None:
    def is_mounted(pod: str) -> bool:
        script = f"if [ -f {path} ]; then cat {path}; fi"
        return platform.kubectl("exec", pod, "-n", names.NAMESPACE, "--", "bash", "-c", script) == content

    for pod in pods_of(platform, app):
        name = pod["metadata"]["name"]
        wait_for(f"{name} has the new {path}", partial(is_mounted, name))


def _is_rejected(api: ApiClients, token: str) -> bool:
    try:
        api.call(STATUS_ROUTE, token=token)
    except UnexpectedResponseError as error:
        check_contains("401", str(error))
        return True
    return False
