"""Run Vault with the permissions that the secrets guide lists, and write the API's tokens to it."""

from __future__ import annotations

import json
import urllib.request
from collections.abc import Iterable
from typing import Final

from charts_py.contract import names
from dwcp_runtime.api.auth.tokens import IssuedToken
from tests.harness.control_plane import ControlPlane
from tests.harness.processes import Supervisor
from tests.harness.wait import responds_ok
from tests.platform.fleet import ENVIRONMENT, REGION
from tests.pods.network import BRIDGE_ADDRESS
from tests.production.downloads import VAULT

_ADDRESS: Final = f"{BRIDGE_ADDRESS}:8200"
URL: Final = f"http://{_ADDRESS}"
_ROOT_TOKEN: Final = "test"
_HEADERS: Final = {"X-Vault-Token": _ROOT_TOKEN, "Content-Type": "application/json"}
_ENTRIES: Final = f"secret/data/novacron_{ENVIRONMENT}_{REGION}_"
_OPERATOR: Final = "external-secrets"


def start(supervisor: Supervisor, plane: ControlPlane) -> None:
    options = ("-dev-no-store-token", f"-dev-root-token-id={_ROOT_TOKEN}", f"-dev-listen-address={_ADDRESS}")
    process = supervisor.start("vault", [VAULT, "server", "-dev", *options])
    engine = f"{URL}/v1/secret/config"
    supervisor.wait_ready(process, lambda: responds_ok(engine, token=_ROOT_TOKEN), seconds=180)
    _post("sys/auth/kubernetes", type="kubernetes")
    _post(
        "auth/kubernetes/config",
        kubernetes_host=plane.server,
        kubernetes_ca_cert=plane.certificate.read_text(),
        token_reviewer_jwt=plane.token,
        disable_local_ca_jwt=True,
    )
    set_capability("read")
    _post(
        "auth/kubernetes/role/novacron",
        bound_service_account_names=[_OPERATOR],
        bound_service_account_namespaces=[_OPERATOR],
        token_policies=["novacron"],
    )


def set_capability(capability: str) -> None:
    """Set what External Secrets may do with the region's entries: `read` or `deny`."""
    _post("sys/policies/acl/novacron", policy=f'path "{_ENTRIES}*" {{ capabilities = ["{capability}"] }}')


def store_tokens(tokens: Iterable[IssuedToken]) -> None:
    """Replace the entry of the API's tokens."""
    store(names.API_TOKENS, {issued.token.split(".")[1]: issued.line for issued in tokens})


def store(secret: str, data: dict[str, str]) -> None:
    """Replace the entry of a Secret."""
    _post(f"{_ENTRIES}{secret}", data=data)


def delete_tokens() -> None:
    url = f"{URL}/v1/{_ENTRIES}{names.API_TOKENS}"
    urllib.request.urlopen(urllib.request.Request(url, headers=_HEADERS, method="DELETE"), timeout=60).close()


def _post(path: str, **body: object) -> None:
    request = urllib.request.Request(f"{URL}/v1/{path}", json.dumps(body).encode(), _HEADERS)
    urllib.request.urlopen(request, timeout=60).close()
