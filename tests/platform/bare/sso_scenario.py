"""Follow the single sign-on guide, with the real oauth2-proxy in front of a real API process."""

from __future__ import annotations

import base64
import json
import shutil
import sys
from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from http import HTTPStatus
from http.client import HTTPConnection
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import urlsplit

import yaml

from charts_py.contract import names
from charts_py.contract.access import http_paths
from charts_py.contract.processes import commands
from dwcp_runtime.api.auth.guard import ROLE_HEADER
from tests import worker
from tests.docs.doc_examples import examples
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.kubectl import Kubectl, Object
from tests.harness.processes import RUNTIME, Supervisor
from tests.harness.report import Report, check_contains, check_equal
from tests.harness.wait import responds_ok, wait_until
from tests.platform import guides
from tests.platform.bare.fleet import Fleet, run_in
from tests.platform.bare.identity_provider import IdentityProvider

_GUIDE: Final = "single-sign-on"
_REGION: Final = "us-east-1"
_CALLBACK: Final = "https://console.us-east-1.novacron.example/oauth2/callback"
_START: Final = "sso: the guide's commands and objects start oauth2-proxy in front of the API"


class _Response(NamedTuple):
    status: int
    role: str | None
    location: str
    cookies: str
    body: str


@dataclass(frozen=True, kw_only=True)
class _Console:
    """Sends a browser's requests to the proxy."""

    port: int
    provider: IdentityProvider
    kubectl: Kubectl
    tokens: Path

    def request(self, method: str, url: str, cookies: str, headers: Mapping[str, str] = {}) -> _Response:
        target = urlsplit(url)._replace(scheme="", netloc="").geturl()
        with closing(HTTPConnection("127.0.0.1", self.port, timeout=30)) as connection:
            sent = {"Host": urlsplit(_CALLBACK).netloc, "Cookie": cookies, **headers}
            connection.request(method, target, headers=sent)
            response = connection.getresponse()
            pairs = [cookie.partition(";")[0] for cookie in response.headers.get_all("Set-Cookie", [])]
            return _Response(
                status=response.status,
                role=response.headers[ROLE_HEADER],
                location=response.headers.get("Location", ""),
                cookies="; ".join(pair for pair in pairs if pair.partition("=")[2]),
                body=response.read().decode(),
            )

    def sign_in(self, *groups: str) -> str:
        """Return the session cookies of a user who is in these groups."""
        redirect = self.request("GET", "/", "")
        callback = self.provider.authorize(redirect.location, "ann@example.com", groups)
        response = self.request("GET", callback, redirect.cookies)
        check_equal("the status of the callback", HTTPStatus.FOUND, response.status)
        return response.cookies

    def read(self, cookies: str, headers: Mapping[str, str] = {}) -> _Response:
        return self.request("GET", http_paths.API_REGION, cookies, headers)


def run_sso(supervisor: Supervisor, report: Report) -> None:
    program = shutil.which("oauth2-proxy")
    if program is None:
        report.skip({_START: "oauth2-proxy is not on PATH; conda-forge has it"})
        return
    report.real["oauth2-proxy"] = program
    report.simulated["oauth2-proxy's pod"] = "a local process; the guide's paths and addresses are replaced"
    report.simulated["OIDC provider"] = "signs in any user; it checks the client secret and PKCE"
    provider = IdentityProvider(client_id="novacron", redirect_uri=_CALLBACK)
    with provider.server:
        console = report.step_with_result(_START, partial(_start, supervisor, program, provider))
        if console is None:
            return
        for name, check in {
            "groups select the role, and other users get 403": _check_roles,
            "the proxy replaces the identity headers that a browser sends": _check_headers,
            "only admins can make changes, and only from the web UI": _check_changes,
            "removing the proxy's token ends every session's access": _check_revocation,
        }.items():
            report.step(f"sso: {name}", partial(check, console))


def _start(supervisor: Supervisor, program: str, provider: IdentityProvider) -> _Console:
    directory = supervisor.directory / "sso-files"
    fleet = Fleet(root=directory / "repository")
    fleet.synth(guides.settings(_GUIDE, "signOn:"), {"regions": [{"name": _REGION}]})
    kubectl = start_control_plane(supervisor, start_etcd(supervisor), "sso", controllers=False).kubectl
    kubectl.apply(fleet.objects(_REGION, ["Namespace"]))
    (first_token,) = examples("docs/reference/regional-api.md", f"create secret generic {names.API_TOKENS}")
    run_in(directory / "first-token", kubectl, first_token)
    (directory / "empty").mkdir()
    (directory / "empty/client-secret").write_text(provider.client_secret)
    run_in(directory / "empty", kubectl, guides.command(_GUIDE, "api token sso"))
    check_equal("the files that the commands leave", [], list((directory / "empty").iterdir()))
    objects = guides.snippet(_GUIDE, "yaml", "--alpha-config")
    kubectl("label", "namespace", "sso", "pod-security.kubernetes.io/warn=restricted")
    kubectl("apply", "--warnings-as-errors", "-f", "-", stdin=objects)

    console = _Console(port=worker.port(), provider=provider, kubectl=kubectl, tokens=directory / "tokens")
    _mount_secret(kubectl, names.NAMESPACE, names.API_TOKENS, console.tokens)
    _mount_secret(kubectl, "sso", "oauth2-proxy", directory / "secrets")
    api_url = _start_api(supervisor, fleet.objects(_REGION, ["Deployment"]), console.tokens)
    for in_guide, in_test in {
        "/secrets/": f"{directory}/secrets/",
        "/config/": f"{directory}/",
        "0.0.0.0:4180": f"127.0.0.1:{console.port}",
        "https://login.example.com": provider.url,
        "https://api.us-east-1.novacron.example": api_url,
    }.items():
        check_contains(in_guide, objects)
        objects = objects.replace(in_guide, in_test)
    config_map, deployment, _ = yaml.safe_load_all(objects)
    (directory / "config.yaml").write_text(config_map["data"]["config.yaml"])
    (container,) = deployment["spec"]["template"]["spec"]["containers"]
    proxy = supervisor.start("oauth2-proxy", [program, *container["args"]])
    for probe in ("livenessProbe", "readinessProbe"):
        url = f"http://127.0.0.1:{console.port}{container[probe]['httpGet']['path']}"
        supervisor.wait_ready(proxy, partial(responds_ok, url))
    return console


def _mount_secret(kubectl: Kubectl, namespace: str, name: str, directory: Path) -> None:
    """Write a Secret's keys as files, and delete other files, as the kubelet does."""
    directory.mkdir(exist_ok=True)
    data = kubectl.get("secret", name, "-n", namespace)["data"]
    for key, value in data.items():
        (directory / key).write_bytes(base64.b64decode(value))
    for file in directory.iterdir():
        if file.name not in data:
            file.unlink()


def _start_api(supervisor: Supervisor, deployments: Sequence[Object], tokens: Path) -> str:
    """Start the API with the sign-on settings of its generated Deployment, and return its URL."""
    (deployment,) = (manifest for manifest in deployments if manifest["metadata"]["name"] == names.API)
    variables = deployment["spec"]["template"]["spec"]["containers"][0]["env"]
    (sign_on,) = (entry["value"] for entry in variables if entry["name"] == commands.SIGN_ON_VARIABLE)
    listen, metrics, consensus = (f"127.0.0.1:{worker.port()}" for _ in range(3))
    options = [f"--listen={listen}", f"--metrics={metrics}", f"--consensus={consensus}", f"--tokens={tokens}"]
    process = supervisor.start(
        "sso-api",
        [sys.executable, "-m", RUNTIME, "api", *options, "--agents=none", "--store=none"],
        environment={commands.SIGN_ON_VARIABLE: sign_on},
    )
    supervisor.wait_ready(process, lambda: responds_ok(f"http://{listen}{http_paths.API_SCHEMA}"))
    return f"http://{listen}"


def _check_roles(console: _Console) -> None:
    check_equal("the status without a session", HTTPStatus.FOUND, console.read("").status)
    for groups, expected in {
        ("staff",): (HTTPStatus.OK, "reader"),
        ("staff", "on-call"): (HTTPStatus.OK, "admin"),
        ("guests",): (HTTPStatus.FORBIDDEN, None),
        (): (HTTPStatus.FORBIDDEN, None),
    }.items():
        check_equal(f"the status and role for {groups}", expected, console.read(console.sign_in(*groups))[:2])
    user = json.loads(console.request("GET", "/oauth2/userinfo", console.sign_in("guests")).body)
    check_equal("the groups at /oauth2/userinfo", ["guests"], user["groups"])


def _check_headers(console: _Console) -> None:
    headers = {"X-Forwarded-Groups": "on-call", "X-Forwarded-Email": "bob@example.com"}
    check_equal("a reader's role", "reader", console.read(console.sign_in("staff"), headers).role)
    check_contains("ann@example.com is not in any group", console.read(console.sign_in(), headers).body)


def _check_changes(console: _Console) -> None:
    def change(group: str, site: str) -> _Response:
        path = f"{http_paths.API_SCHEDULES}/nightly"
        return console.request("DELETE", path, console.sign_in(group), {"Sec-Fetch-Site": site})

    check_contains("has the reader role", change("staff", "same-origin").body)
    check_contains("cross-site requests cannot make changes", change("on-call", "cross-site").body)
    # Only a request that passes authorization gets a role.
    check_equal("the role of an admin's change", "admin", change("on-call", "same-origin").role)


def _check_revocation(console: _Console) -> None:
    session = console.sign_in("on-call")
    console.kubectl.shell(guides.command(_GUIDE, "delete namespace sso"))
    _mount_secret(console.kubectl, names.NAMESPACE, names.API_TOKENS, console.tokens)
    wait_until("the API refuses", lambda: console.read(session).status == HTTPStatus.UNAUTHORIZED, seconds=60)
