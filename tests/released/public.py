"""Collect the public names that users' programs rely on: options, exit codes, routes, fields and metrics.

When run in a checkout, this script prints them as JSON. `public.json` is its output for the last release.
It uses only the checkout's commands, so that it works in that release too.
"""

from __future__ import annotations

import json
import os
import random
import re
import shlex
import socket
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final

import yaml

PublicNames = dict[str, list[str]]
"""The public names, grouped by a description such as "options of dwcp send"."""

COMMANDS: Final = (
    "dwcp check",
    "dwcp drill",
    "dwcp failover",
    "dwcp get",
    "dwcp join",
    "dwcp ls",
    "dwcp move",
    "dwcp protect",
    "dwcp receive",
    "dwcp rm",
    "dwcp send",
    "dwcp-runtime api",
    "dwcp-runtime api token",
    "dwcp-runtime consensus",
    "dwcp-runtime consensus recover",
    "dwcp-runtime consensus rehearse",
    "dwcp-runtime consensus save",
    "dwcp-runtime consensus snapshot",
    "dwcp-runtime consensus status",
    "dwcp-runtime network",
    "dwcp-runtime operator",
    "dwcp-runtime operator deliver",
    "dwcp-runtime operator drill",
    "dwcp-runtime operator send-vm",
    "novacron audit-policy",
    "novacron ci",
    "novacron code-quality",
    "novacron connect",
    "novacron diff",
    "novacron doctor",
    "novacron dry-run",
    "novacron explain",
    "novacron host",
    "novacron images",
    "novacron init",
    "novacron leftovers",
    "novacron operator",
    "novacron override",
    "novacron package helm",
    "novacron release",
    "novacron restore cancel",
    "novacron restore delete-volumes",
    "novacron restore run",
    "novacron restore switch",
    "novacron restore undo",
    "novacron restore volumes",
    "novacron rules",
    "novacron schemas update",
    "novacron secrets",
    "novacron status",
    "novacron synth",
    "novacron validate",
)
EXIT_CODE_COMMANDS: Final = (
    "dwcp receive /dev/null --insecure",
    "dwcp send missing 127.0.0.1:1/name --insecure",
    "dwcp send pyproject.toml 127.0.0.1:1/name --insecure --patience 0",
    "dwcp-runtime no-such-role",
    "dwcp-runtime consensus status --agent http://127.0.0.1:1",
    "dwcp-runtime network --config missing",
    "novacron explain nowhere",
    "novacron rules > /dev/full",
    "novacron synth --root /nowhere",
    "JSII_NODE=/bin/false novacron synth --check",
)
"""Shell commands that exit with the same code on every computer, one for each meaning of an exit code."""

JSON_COMMANDS: Final = (
    "dwcp send pyproject.toml 127.0.0.1:1/name --insecure --patience 0 --json",
    "novacron diff HEAD --json",
    "novacron doctor --json",
    "novacron explain example --json",
    "novacron rules --json",
    "novacron secrets --json",
    "novacron synth --check --json",
)


AGENT_TOKEN: Final = "0123456789abcdef" * 2
"""Every request presents it. The other servers' routes that are read here need no credentials."""

STREAMING_ROUTES: Final = ("/v1/watch",)
"""Routes whose response never ends."""

IMPORTS: Final = (
    "from charts_py.contract import names",
    "from charts_py.contract.manifest import Manifest",
    "from charts_py.contract.region import Region",
    "from charts_py.contract.waves import Wave",
    "from charts_py.resources.objects import manifest",
)
"""The imports that the docs tell users to write in their own components."""

_TRY_IMPORTS: Final = """
import sys
import charts_py
from dwcp_runtime import consensus_client
packages = (charts_py, consensus_client)
exports = [f"from {each.__name__} import {name}" for each in packages for name in each.__all__]
for line in (*sys.argv[1:], *exports):
    try:
        exec(line)
    except ImportError:
        continue
    print(line)
"""


_HELP: Final = """
import contextlib, io, json, sys
from importlib.metadata import entry_points
texts = {}
for command in sys.argv[1:]:
    sys.argv = [*command.split(), "--help"]
    (program,) = entry_points(group="console_scripts", name=sys.argv[0])
    with contextlib.redirect_stdout(io.StringIO()) as output, contextlib.suppress(SystemExit):
        program.load()()
    texts[command] = output.getvalue()
print(json.dumps(texts))
"""
"""Prints the help of each command. One process for all of them saves most of the time."""


def shell(line: str) -> subprocess.CompletedProcess[str]:
    """Run a shell command in the checkout, with the programs that are installed next to this Python."""
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    environment = {**os.environ, "PATH": path, "COLUMNS": "200"}
    return subprocess.run(
        ["sh", "-c", line], env=environment, capture_output=True, text=True, timeout=60, check=False
    )


def commands() -> PublicNames:
    """Return the options and the documented exit codes of every command."""
    names = {}
    texts = shell(shlex.join([sys.executable, "-c", _HELP, *COMMANDS])).stdout
    program_help = shell("novacron --help").stdout
    for command, text in json.loads(texts).items():
        option_lines = re.findall(r"^  (-.*?)(?:  |$)", text, re.MULTILINE)
        names[f"options of {command}"] = sorted(
            {each for head in option_lines for each in re.findall(r"--[\w-]+", head)}
        )
        # A command can refer to its program's help for the codes that all commands share.
        with_shared = text + program_help if "see novacron --help" in text else text
        codes = re.findall(r"^  (\d+)  ", with_shared, re.MULTILINE)
        if codes:
            names[f"exit codes of {command}"] = sorted(set(codes), key=int)
    return names


def ends() -> PublicNames:
    """Return the exit code of each command in `EXIT_CODE_COMMANDS`."""
    return {
        "exit codes of command lines": [f"{shell(line).returncode}: {line}" for line in EXIT_CODE_COMMANDS]
    }


def answers() -> PublicNames:
    """Return the fields in the JSON output of the commands."""
    return {f"fields of {line}": fields(json.loads(shell(line).stdout)) for line in JSON_COMMANDS}


def alerts() -> PublicNames:
    """Return the name of every alert, from the generated reference."""
    reference = Path("docs/reference/alerts.md").read_text()
    return {"alerts": sorted(set(re.findall(r"^\| \[(NovaCron\w+)\]", reference, re.MULTILINE)))}


def library() -> PublicNames:
    """Return the public imports that work."""
    result = subprocess.run(
        [sys.executable, "-c", _TRY_IMPORTS, *IMPORTS], stdout=subprocess.PIPE, text=True, check=True
    )
    return {"imports": result.stdout.splitlines()}


def fleet() -> PublicNames:
    """Return every key of a fleet file, from the JSON schema for editors."""
    schema = json.loads(Path("schemas/fleet.schema.json").read_bytes())
    return {"keys of a fleet file": sorted(set(_keys(schema, "")))}


def _keys(schema: Any, prefix: str) -> Iterator[str]:
    if isinstance(schema, list):
        for each in schema:
            yield from _keys(each, prefix)
    if not isinstance(schema, dict):
        return
    for name, inner in schema.get("properties", {}).items():
        yield f"{prefix}{name}"
        yield from _keys(inner, f"{prefix}{name}.")
    for keyword in ("items", "additionalProperties", "allOf", "anyOf", "oneOf"):
        yield from _keys(schema.get(keyword), prefix)


def objects() -> PublicNames:
    """Return every field of NovaCron's custom resources."""
    return {
        f"fields of {crd['names']['kind']} {version['name']}": sorted(
            set(_keys(version["schema"]["openAPIV3Schema"], ""))
        )
        for crd in definitions()
        for version in crd["versions"]
    }


def definitions() -> list[dict[str, Any]]:
    """Return the specs of the generated CRDs."""
    directory = Path("generated/example/local/core/operator")
    return [
        yaml.safe_load(path.read_bytes())["spec"] for path in sorted(directory.glob("CustomResourceDef*"))
    ]


def api() -> PublicNames:
    """Return the routes and fields in the regional API's OpenAPI document, and its metrics."""
    with tempfile.TemporaryDirectory() as directory:
        address, metrics = free_ports(2)
        command = ["dwcp-runtime", "api", "--listen", address, "--metrics", metrics, "--tokens", directory]
        command += ["--consensus", "127.0.0.1:1", "--agents", "127.0.0.1:1"]
        with running(command, lambda: request_json(f"http://{address}", "/healthz")):
            _, openapi = request_json(f"http://{address}", "/openapi.json")
            text = urllib.request.urlopen(f"http://{metrics}/metrics", timeout=10).read().decode()
    routes = [f"{method.upper()} {path}" for path, methods in openapi["paths"].items() for method in methods]
    schemas = openapi["components"]["schemas"]
    return {
        "routes of dwcp-runtime api": sorted(routes),
        "metrics of dwcp-runtime api": sorted(re.findall(r"^# TYPE (\S+ \S+)$", text, re.MULTILINE)),
        **{f"fields of {name}": sorted(_keys(schema, "")) for name, schema in sorted(schemas.items())},
    }


def agent() -> PublicNames:
    """Return the routes, fields and metrics of the node agent."""
    with tempfile.TemporaryDirectory() as directory:
        config = Path(directory, "dwcp.yaml")
        config.write_text(
            "environment: lab\nregion: lab-1\npeers:\n- region: lab-2\n  endpoint: 127.0.0.1:1\n"
        )
        # Avoid the default ports, on which another agent could be listening on all addresses.
        transfers, admin = free_ports(2)
        command = ["dwcp-runtime", "network", "--insecure", "--config", str(config), "--data", directory]
        url = f"http://{admin}"
        token_file = Path(directory, "token")
        token_file.write_text(AGENT_TOKEN)
        options = ["--listen", transfers, "--admin", admin, "--token-file", str(token_file)]
        with running([*command, *options], lambda: request_json(url, "/healthz")):
            return http_interface(url, f"{url}/metrics", "dwcp-runtime network")


def member(host: str, *, metrics_port: int = 8081) -> PublicNames:
    """Return the routes, fields and metrics of the consensus member at `host`."""
    return http_interface(
        f"http://{host}:9090", f"http://{host}:{metrics_port}/metrics", "dwcp-runtime consensus"
    )


def random_loopback_host() -> str:
    """Return a loopback address that is unlikely to be in use."""
    return f"127.{random.randint(20, 250)}.{random.randint(0, 250)}.1"


def free_ports(count: int) -> list[str]:
    """Return `count` loopback addresses with free ports, as `host:port`."""
    with ExitStack() as stack:
        probes = [stack.enter_context(socket.socket()) for _ in range(count)]
        for probe in probes:
            probe.bind(("127.0.0.1", 0))
        return [f"127.0.0.1:{probe.getsockname()[1]}" for probe in probes]


def http_interface(url: str, metrics: str, program: str) -> PublicNames:
    """Return the routes, fields and metrics of an HTTP server, whose error responses list its routes."""
    _, paths = request_json(url, "/no-such-path")
    routes, route_fields = [], {}
    for path in paths["allowed"].split(", "):
        status, methods = request_json(url, re.sub(r"\{.*?\}", "x", path), method="TRACE")
        assert status == 405, methods
        routes += [f"{method} {path}" for method in methods["allowed"].split(", ") if method != "HEAD"]
        if f"GET {path}" not in routes or "{" in path or path in STREAMING_ROUTES:
            continue
        if body := request_json(url, path)[1]:
            route_fields[f"fields of GET {path} of {program}"] = fields(body)
    text = urllib.request.urlopen(metrics, timeout=10).read().decode()
    route_fields[f"metrics of {program}"] = sorted(re.findall(r"^# TYPE (\S+ \S+)$", text, re.MULTILINE))
    return {f"routes of {program}": sorted(routes), **route_fields}


def request_json(url: str, path: str, *, method: str = "GET") -> tuple[int, Any]:
    """Return the status and the parsed body of a response. The body is None if it is not JSON."""
    request = urllib.request.Request(
        url + path, None, {"Authorization": f"Bearer {AGENT_TOKEN}"}, method=method
    )
    try:
        response = urllib.request.urlopen(request, timeout=10)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        as_json = response.headers.get_content_type() == "application/json"
        return response.status, json.loads(response.read()) if as_json else None


def fields(value: Any, prefix: str = "") -> list[str]:
    """Return the dotted paths of all fields in a JSON value."""
    names = set()
    if isinstance(value, dict):
        for name, inner in value.items():
            names |= {f"{prefix}{name}", *fields(inner, f"{prefix}{name}.")}
    elif isinstance(value, list):
        names = {each for inner in value for each in fields(inner, prefix)}
    return sorted(names)


@contextmanager
def running(command: Sequence[str], alive: Callable[[], Any]) -> Iterator[None]:
    """Run a process within the context, which is entered when `alive` no longer raises OSError."""
    program = str(Path(sys.executable).parent / command[0])
    with tempfile.TemporaryFile("w+") as stderr:
        process = subprocess.Popen([program, *command[1:]], stderr=stderr)
        deadline = time.monotonic() + 60
        try:
            while not _succeeds(alive):
                if process.poll() is not None or time.monotonic() > deadline:
                    stderr.seek(0)
                    raise RuntimeError(f"{command} does not respond: {stderr.read()}")
                time.sleep(0.05)
            yield
        finally:
            process.terminate()
            process.wait(60)


def _succeeds(condition: Callable[[], Any]) -> bool:
    try:
        condition()
    except OSError:
        return False
    return True


PARTS: Final = (agent, alerts, answers, api, commands, ends, fleet, library, objects)


def main() -> None:
    """Print all public names. A consensus member must be running at the host in the first argument."""
    report = {part.__name__: part() for part in PARTS}
    report["member"] = member(sys.argv[1])
    print(json.dumps(report, indent=1, sort_keys=True))


if __name__ == "__main__":
    main()
