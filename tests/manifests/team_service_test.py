"""Run the example service with its generated variables, against real PostgreSQL and Redis servers."""

import http.client
import json
import shutil
import sys
import time
from contextlib import closing
from pathlib import Path

import pytest
import trustme
import yaml

from charts_py.contract import names
from dwcp_runtime.operator import certificate_issuer
from tests import worker
from tests.fakes.postgresql_server import running_postgresql
from tests.harness.processes import Supervisor
from tests.harness.wait import responds_ok, wait_until
from tests.in_process_cli import novacron_output
from tests.manifests.redis_pods import Pod
from tests.repository import SERVICE_EXAMPLE, Repository, program_output, run_program

USER, PASSWORD, TOKEN = "links_app", "of-links_app", "the-token"
PROGRAM = (sys.executable, SERVICE_EXAMPLE / "image/server.py")

CLUSTER_DNS = """\
import socket

resolve = socket.getaddrinfo
socket.getaddrinfo = lambda host, *rest, **options: resolve(
    {address!r} if str(host).endswith(".svc") else host, *rest, **options
)
"""


def container(directory, kind, authorities):
    """Return a workload's arguments and variables, as External Secrets and the kubelet would set them."""
    objects = [yaml.safe_load(file.read_text()) for file in directory.glob("*.yaml")]
    secrets = {"secrets-api": {"token": TOKEN}}
    for name, ca in authorities.items():
        (external,) = (o for o in objects if (o["kind"], o["metadata"]["name"]) == ("ExternalSecret", name))
        templates = external["spec"]["target"]["template"]["data"].items()
        secrets[name] = {
            key: text.replace("{{ .password }}", PASSWORD).replace("{{ .ca }}", ca) for key, text in templates
        }

    (workload,) = (each for each in objects if each["kind"] == kind)
    (main,) = workload["spec"]["template"]["spec"]["containers"]
    variables = {}
    for variable in main["env"]:
        source = variable.get("valueFrom", {}).get("secretKeyRef")
        variables[variable["name"]] = secrets[source["name"]][source["key"]] if source else variable["value"]
    for mount in main["volumeMounts"]:
        volume = directory / mount["name"]
        volume.mkdir(exist_ok=True)
        for key, text in secrets[mount["name"]].items():
            (volume / key).write_text(text)
        variables = {name: text.replace(mount["mountPath"], str(volume)) for name, text in variables.items()}
    return main.get("args", []), variables


@pytest.fixture
def address():
    return f"{worker.network()}.1"


@pytest.fixture
def supervisor():
    with Supervisor() as supervisor:
        yield supervisor


@pytest.fixture
def redis(supervisor, address):
    ca = certificate_issuer.create_ca("lab", "lab-1", time.time())
    pod = Pod(supervisor, f"{names.REDIS}-leader-0", address, ca)
    pod.start("administrator")
    pod.cli("cluster", "addslotsrange", "0", "16383")
    pod.cli("config", "set", "cluster-preferred-endpoint-type", "hostname")  # as in the operator's image
    pod.list_users(USER)
    wait_until(
        "Redis announces its name", lambda: ".svc" in pod.as_user(USER, "cluster", "slots"), seconds=60
    )
    return pod


@pytest.fixture
def database(address):
    """The function that runs SQL, and the server's CA certificate."""
    ca = trustme.CA()
    leaf = ca.issue_cert(f"{names.POSTGRESQL_POOLER}.{names.NAMESPACE}.svc")
    files = {
        "server.crt": leaf.cert_chain_pems[0].bytes().decode(),
        "server.key": leaf.private_key_pem.bytes().decode(),
        "pg_hba.conf": "local all all trust\nhostssl all all all scram-sha-256\n",
    }
    with running_postgresql(files, f"-c listen_addresses={address} -c ssl=on") as sql:
        sql(f"CREATE ROLE {USER} LOGIN PASSWORD '{PASSWORD}'")
        sql(f"CREATE DATABASE {USER} OWNER {USER}")
        yield sql, ca.cert_pem.bytes().decode()


@pytest.mark.long(seconds=25)
@pytest.mark.needs("redis-server")
def test_service_uses_its_token_database_and_cache(tmp_path, supervisor, address, redis, database):
    sql, database_ca = database
    shutil.copytree(SERVICE_EXAMPLE / "fleet", tmp_path / "fleet")
    warnings = json.loads(novacron_output(Repository(root=tmp_path), "synth", "--json", "--all-warnings"))[
        "warnings"
    ]
    assert [each for each in warnings if "fleet/app" in each] == []

    packages = tmp_path / "packages"
    install = (Path(sys.executable).with_name("uv"), "pip", "install", "--python", sys.executable)
    program_output(
        *install, "--target", packages, "--requirements", SERVICE_EXAMPLE / "image/requirements.txt"
    )
    (packages / "sitecustomize.py").write_text(CLUSTER_DNS.format(address=address))
    port = worker.port()
    local = {"PYTHONPATH": str(packages), "PORT": str(port)}
    directory = tmp_path / "generated/production/eu-west-1/app/links"
    authorities = {"postgresql-app": database_ca, "redis-app": redis.ca.certificate.decode()}

    arguments, variables = container(directory, "Job", authorities)
    for _ in range(2):  # Argo CD repeats the migration in each sync.
        program_output(*PROGRAM, *arguments, **variables, **local)
    _, untrusting = container(directory, "Job", {**authorities, "postgresql-app": authorities["redis-app"]})
    assert "certificate verify failed" in run_program(*PROGRAM, *arguments, **untrusting, **local).stderr

    arguments, variables = container(directory, "Deployment", authorities)
    server = supervisor.start("links", [*PROGRAM, *arguments], environment=variables | local)
    supervisor.wait_ready(server, lambda: responds_ok(f"http://127.0.0.1:{port}/"))

    def request(method, path, body=None, token=TOKEN):
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            connection.request(method, path, body, {"Authorization": f"Bearer {token}"})
            response = connection.getresponse()
            return response.status, response.read().decode().strip()

    url = "https://cdk8s.io"
    assert request("PUT", "/docs", url, token="other") == (401, "Unauthorized")
    assert request("PUT", "/docs") == (400, "Bad Request")
    assert request("GET", "/docs") == (404, "Not Found")
    assert request("PUT", "/docs", url) == (201, "Created")
    assert request("PUT", "/docs", "https://example.com") == (409, "Conflict")
    assert request("GET", "/docs") == (302, url)
    sql(f"ALTER ROLE {USER} NOLOGIN")
    assert request("GET", "/docs") == (302, url), "Redis has the link"
