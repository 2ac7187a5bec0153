"""Deploy the example service, try to take its host and its secret as another team, and rename its host.

The region has neither PostgreSQL nor Redis. `tests/manifests/team_service_test.py` tests those.
"""

from __future__ import annotations

import http.client
import json
import shutil
import ssl
import subprocess
import textwrap
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Final

from charts_py.contract import names
from charts_py.contract.exposure import Exposure, fallback_for, host_name
from charts_py.contract.manifest import object_id
from charts_py.resources.mesh import exposures, host_policy
from tests.harness.kubectl import Object, as_list
from tests.harness.report import Report, check_contains, check_equal
from tests.istio.mesh import GATEWAY
from tests.platform import images
from tests.platform.fleet import ENVIRONMENT, REGION, TEAM_NAMESPACE, Fleet
from tests.platform.platform import Platform, wait_for, wait_for_pods
from tests.production import fleet as suite_fleet
from tests.production import vault
from tests.production.api_clients import GatewayConnection
from tests.production.downloads import SERVICE_PACKAGES
from tests.repository import SERVICE_EXAMPLE, Repository

NAME: Final = "team-service"
SIMULATED: Final = {
    "Example service": "its program on the suite's base image, without its database, migration and Redis"
}

NAMESPACE: Final = "links"
HOST: Final = f"links.{ENVIRONMENT}.example.com"
NEW_HOST: Final = f"short.{ENVIRONMENT}.example.com"
IMAGE: Final = "registry.example.com/team/links:1.0.0"
ENTRY: Final = f"novacron_{ENVIRONMENT}_{REGION}_team__links_api"

_CHART: Final = """\
from cdk8s_plus_35.k8s import Quantity
from links import Links

links = Links(app)
links.web.node.remove_dependency(links.migration)
links.node.try_remove_child("migration")
path = "/spec/template/spec/containers/0"
requests = {"cpu": Quantity.from_string("50m"), "memory": Quantity.from_string("64Mi")}
cdk8s.ApiObject.of(links.web).add_json_patch(
    cdk8s.JsonPatch.replace(f"{path}/imagePullPolicy", "Never"),
    cdk8s.JsonPatch.replace(f"{path}/resources/requests", requests),
    cdk8s.JsonPatch.replace(f"{path}/startupProbe/failureThreshold", 30),
)
"""
"""The example's chart, without its migration and with room and time to start on the suite's nodes.

cdk8s-plus converts a manifest after its patches, and drops a quantity that is a plain string.
"""


def run(platform: Platform, report: Report) -> None:
    deployed = f"{NAME}: the service answers through the gateway with TLS, and has its token from Vault"
    report.step(deployed, partial(_deploy, platform))
    for result, check in (
        ("synth refuses another team's claim to the host or the entry", partial(check_synth, platform.fleet)),
        (
            "the cluster refuses another team's Gateway and route for the host",
            partial(_check_foreign_gateway, platform),
        ),
        (
            "Istio ignores another team's wildcard route on the host's Gateway",
            partial(_check_foreign_route, platform),
        ),
        ("the cluster and Vault deny the entry to another team", partial(_check_foreign_reads, platform)),
        ("a claim whose route is gone reaches the fallback", partial(_check_fallback, platform)),
        # This step is last, because only the next deployment restores the host.
        ("a renamed host answers, and the old host's key is deleted", partial(_rename_host, platform)),
    ):
        report.step(f"{NAME}: {result}", check, needs=deployed)


def write_app(fleet: Fleet, extra: str = "", *, host: str = HOST) -> None:
    """Add the example's chart to the suite's app, with the example's calls of `expose` and `add_secret`."""
    source, target = SERVICE_EXAMPLE / "fleet", fleet.root / "fleet"
    shutil.copy(source / "app/links.py", target / "app")
    (target / "images" / NAMESPACE).mkdir(parents=True, exist_ok=True)
    shutil.copy(source / "images" / NAMESPACE / f"{ENVIRONMENT}.yaml", target / "images" / NAMESPACE)
    lines = (source / "app/main.py").read_text().splitlines()
    calls = [line.strip() for line in lines if ".expose(" in line or ".add_secret(" in line]
    calls = [call.replace('f"links.{region.environment}.example.com"', repr(host)) for call in calls]
    statements = textwrap.indent("\n".join([_CHART, *calls, extra]), " " * 4)
    suite_fleet.write_app(fleet, f'if region.name == "{REGION}":\n{statements}\n')


def check_synth(fleet: Fleet) -> None:
    """Make each attempt in the other team's chart, and restore the app afterwards."""

    def hand_written(manifest: Object) -> str:
        return f'from charts_py import Manifests; Manifests(chart, "own", [{manifest!r}])'

    service = 'kplus.Service(chart, "own", selector=web, ports=[{"port": 80}])'
    attempts = (
        ("host-taken", f'app.core.mesh.expose({service}, host="{HOST}")'),
        ("host-taken", hand_written(_gateway())),
        ("host-taken", hand_written(route(TEAM_NAMESPACE))),
        ("secret-store-denied", hand_written(foreign_external_secret())),
    )
    try:
        for rule, statement in attempts:
            write_app(fleet, statement)
            result = Repository(root=fleet.root).novacron("synth", "--json")
            findings = json.loads(result.stdout).get("findings", [])
            errors = {finding["rule"] for finding in findings if finding["severity"] == "error"}
            check_equal(
                f"{rule} stops {statement}\n{result.stdout}", (1, True), (result.returncode, rule in errors)
            )
    finally:
        write_app(fleet)


def _deploy(platform: Platform) -> None:
    token = f"token-of-{platform.run_name}"
    vault.store("team__links_api", {"token": token})
    platform.load_images([_write_image(platform.supervisor.directory)])
    write_app(platform.fleet)
    platform.push("Add the link shortener")
    wait_for_pods(platform.kubectl, f"--namespace={NAMESPACE}")
    _wait_for_status(platform, "GET", "/", HTTPStatus.OK)
    # The service checks the token first, and then finds no URL in the request.
    check_equal("the answer to Vault's token", HTTPStatus.BAD_REQUEST, _status(platform, "PUT", "/a", token))
    check_equal(
        "the answer to another token", HTTPStatus.UNAUTHORIZED, _status(platform, "PUT", "/a", "other")
    )


def _write_image(directory: Path) -> Path:
    prefix = "--transform=s|^|usr/lib/python3/dist-packages/|S"
    packages = sorted(each.name for each in SERVICE_PACKAGES.iterdir())
    archives = (
        subprocess.check_output(["tar", "-c", prefix, "-C", SERVICE_PACKAGES, *packages]),
        subprocess.check_output(["tar", "-c", "-C", SERVICE_EXAMPLE / "image", "server.py"]),
    )
    layers = [images.downloaded_layer("debian"), *map(images.layer, archives)]
    return images.write_image(directory, IMAGE, layers, "python3", "/server.py")


def _check_foreign_gateway(platform: Platform) -> None:
    for manifest in (_gateway(), _gateway(suite_fleet.API_HOST), route(TEAM_NAMESPACE)):
        check_contains(host_policy.HOST_MESSAGE, _refusal(platform, manifest))


def _refusal(platform: Platform, manifest: Object) -> str:
    return platform.kubectl.error_output("create", "--dry-run=server", "-f", "-", stdin=as_list([manifest]))


def _check_foreign_route(platform: Platform) -> None:
    """Apply a route without Git. A route beside the gateway shows when Istio has seen both."""
    with _applied(platform, route(TEAM_NAMESPACE, "*.example.com"), route(names.ISTIO_NAMESPACE)):
        _wait_for_status(platform, "PUT", f"/{names.ISTIO_NAMESPACE}", HTTPStatus.GONE)
        answers = {_status(platform, "PUT", f"/{TEAM_NAMESPACE}") for _ in range(30)}
        check_equal("the answers on the other team's path", {HTTPStatus.UNAUTHORIZED}, answers)


def _check_foreign_reads(platform: Platform) -> None:
    kubectl = platform.kubectl
    for manifest in (foreign_external_secret(), vault_store()):
        check_contains(f"Policy '{names.SECRET_STORE_POLICY}'", _refusal(platform, manifest))

    with _applied(platform, vault_store(serviceAccountRef={"name": "web"})):
        # Vault's reason is not in the first line of the message, which is all that a table shows.
        uid = kubectl.get("secretstore", "own", "-n", TEAM_NAMESPACE)["metadata"]["uid"]
        of_store = ("-n", TEAM_NAMESPACE, f"--field-selector=involvedObject.uid={uid}")
        events = partial(kubectl, "get", "events", *of_store, "-o", "jsonpath={.items[*].message}")
        wait_for("Vault refuses the other team's login", lambda: "not authorized" in events(), events)

    # A SecretStore of the Kubernetes provider reads the platform's copy as one of the team's ServiceAccounts.
    read_copy = partial(kubectl.error_output, "get", "secret", "secrets.links.api", "-n", names.NAMESPACE)
    check_equal("the owner's error", "", read_copy(f"--as=system:serviceaccount:{NAMESPACE}:secrets-api"))
    check_contains("Forbidden", read_copy(f"--as=system:serviceaccount:{TEAM_NAMESPACE}:secrets-api"))


def _check_fallback(platform: Platform) -> None:
    """Apply what an overridden `core` and a newer release have. The suite's app shares one Application."""
    earlier = Exposure(namespace=NAMESPACE, host=HOST, path="/earlier")
    fallback = fallback_for(object_id("Service", NAMESPACE, "earlier"), 80)
    spec = exposures.claim(earlier, fallback)["spec"]
    claim = _object("networking.istio.io/v1", "VirtualService", spec, names.ISTIO_NAMESPACE)
    answer = {
        "exportTo": [names.ISTIO_NAMESPACE],
        "http": [{"directResponse": {"status": HTTPStatus.GONE.value}}],
    }
    with _applied(platform, claim, exposures.delegate(fallback, answer)):
        _wait_for_status(platform, "PUT", earlier.path, HTTPStatus.GONE)


def _rename_host(platform: Platform) -> None:
    def keys(host: str) -> list[str] | None:
        secret = platform.kubectl.find("secret", host_name(host), "-n", names.ISTIO_NAMESPACE)
        return None if secret is None else sorted(secret.get("data", {}))

    check_equal("whether the host has a key", True, "tls.key" in (keys(HOST) or ()))
    write_app(platform.fleet, host=NEW_HOST)
    revision = platform.push("Rename the link shortener's host")
    _wait_for_status(platform, "GET", "/", HTTPStatus.OK, NEW_HOST)
    # cert-manager has filled the new Secret by now, and has had the time to recreate the old one.
    platform.wait_until_synced(revision)
    check_equal("the keys in the old host's Secret", None, keys(HOST))
    check_equal("whether the new host has a key", True, "tls.key" in (keys(NEW_HOST) or ()))


def route(namespace: str, host: str = HOST) -> Object:
    """Return a route that answers `/NAMESPACE` of the service's host itself."""
    rule = {
        "match": [{"uri": {"exact": f"/{namespace}"}}],
        "directResponse": {"status": HTTPStatus.GONE.value},
    }
    spec = {"hosts": [host], "gateways": [f"{names.ISTIO_NAMESPACE}/{host_name(HOST)}"], "http": [rule]}
    return _object("networking.istio.io/v1", "VirtualService", spec, namespace)


def _gateway(host: str = HOST) -> Object:
    port, tls = (
        {"number": 443, "name": "https", "protocol": "HTTPS"},
        {"mode": "SIMPLE", "credentialName": "own"},
    )
    spec = {"selector": {"istio": "ingressgateway"}, "servers": [{"port": port, "hosts": [host], "tls": tls}]}
    return _object("networking.istio.io/v1", "Gateway", spec)


def foreign_external_secret() -> Object:
    store = {"kind": "ClusterSecretStore", "name": names.SECRET_STORE}
    spec = {"secretStoreRef": store, "dataFrom": [{"extract": {"key": ENTRY}}]}
    return _object("external-secrets.io/v1", "ExternalSecret", spec)


def vault_store(**login: object) -> Object:
    """Return a store with the platform's Vault role. Without a login, it has the operator's identity."""
    auth = {"kubernetes": {"mountPath": "kubernetes", "role": "novacron", **login}}
    provider = {"vault": {"server": vault.URL, "path": "secret", "version": "v2", "auth": auth}}
    return _object("external-secrets.io/v1", "SecretStore", {"provider": provider})


def _object(api_version: str, kind: str, spec: Object, namespace: str = TEAM_NAMESPACE) -> Object:
    metadata = {"name": "own", "namespace": namespace}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}


@contextmanager
def _applied(platform: Platform, *objects: Object) -> Iterator[None]:
    try:
        platform.kubectl.apply(objects)
        yield
    finally:
        platform.kubectl("delete", "--ignore-not-found", "-f", "-", stdin=as_list(objects))


def _status(platform: Platform, method: str, path: str, token: str = "", host: str = HOST) -> int:
    """Send one request through the gateway, whose certificate must be valid for the service's host."""
    context = ssl.create_default_context(cafile=platform.ca_directory / "ca.crt")
    with closing(GatewayConnection(context, f"{GATEWAY}.{names.ISTIO_NAMESPACE}", host)) as connection:
        connection.request(method, path, headers={"Authorization": f"Bearer {token}"})
        return connection.getresponse().status


def _wait_for_status(
    platform: Platform, method: str, path: str, expected: HTTPStatus, host: str = HOST
) -> None:
    """Wait for a series of equal answers, because each request can reach another gateway pod."""

    def answers() -> set[object]:
        try:
            return {_status(platform, method, path, host=host) for _ in range(30)}
        except (OSError, http.client.HTTPException) as error:
            return {repr(error)}

    wait_for(f"https://{host}{path} answers {expected.value}", lambda: answers() == {expected}, answers)
