"""`dwcp-runtime consensus status` and `snapshot`: send requests to the HTTP port of a running agent.

An agent that uses TLS reports its status to any client. All other requests need a client certificate, which
these commands present if they have one.
"""

from __future__ import annotations

import argparse
import json
import ssl
import urllib.error
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from charts_py.contract import path_checks
from charts_py.contract.access import http_paths, ports
from charts_py.contract.program.http_request import InvalidUrlError, open_url
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.roles import role_process
from dwcp_runtime.cli.roles import runtime_exit_codes as exit_codes
from dwcp_runtime.cli.roles.runtime_exit_codes import RefusedError, UnreachableError
from dwcp_runtime.cli.shared import console
from dwcp_runtime.process import tls_context

AGENT_URL: Final = f"http://127.0.0.1:{ports.CONSENSUS_HTTP.number}"

STATUS_TIMEOUT_SECONDS: Final = 10.0

SNAPSHOT_TIMEOUT_SECONDS: Final = 570.0
"""Slightly shorter than the time that backups wait for this command."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--agent", metavar="URL", default=AGENT_URL, help="URL of the member's agent (default: %(default)s)"
    )
    role_process.add_tls_argument(parser, help_suffix=", used if the agent requires a client certificate")


def snapshot(arguments: argparse.Namespace) -> int:
    """Have the agent take a snapshot. Only a running voter can."""
    agent, tls, as_json = arguments.agent, Path(arguments.tls), arguments.json
    status = _request(agent, tls, "GET", http_paths.CONSENSUS_STATUS, STATUS_TIMEOUT_SECONDS)
    name, phase = status.get("name"), status.get("phase")
    if phase == "waiting":
        reason = "; ".join(status.get("waiting_for") or ()) or "no reason was reported"
        raise RefusedError(
            f"{name} is waiting and cannot take a snapshot of the data that it may hold: {reason}. Fix that "
            "and retry, or use another member: a snapshot of any voter is sufficient"
        )
    if status.get("role") == "learner" or phase in ("joining", "retired"):
        state = "a learner" if status.get("role") == "learner" else phase
        raise RefusedError(f"{name} is {state} and cannot take a snapshot; use a voter, which has its data")
    result = _request(agent, tls, "POST", http_paths.CONSENSUS_SNAPSHOTS, SNAPSHOT_TIMEOUT_SECONDS)
    _print(
        result,
        f"{result.get('name')}: {result.get('size_bytes')} bytes, revision {result.get('revision')}, "
        f"sha256 {result.get('sha256')}",
        as_json=as_json,
    )
    return exit_codes.DONE


def status(arguments: argparse.Namespace) -> int:
    try:
        response = _request(
            arguments.agent, Path(arguments.tls), "GET", http_paths.CONSENSUS_STATUS, STATUS_TIMEOUT_SECONDS
        )
    except RefusedError as error:
        # An agent never refuses a status request, so another program is listening on that port.
        raise UnreachableError(str(error)) from error
    _print(response, "\n".join(_format_status(response)), as_json=arguments.json)
    has_quorum = (response.get("quorum") or {}).get("held")
    return exit_codes.DONE if has_quorum else exit_codes.NO_QUORUM


def _format_status(status: dict[str, Any]) -> list[str]:
    quorum = status.get("quorum") or {}
    leader = status.get("leader") or "none"
    lines = [f"{status.get('name')}: {status.get('phase')}, {status.get('role')}; leader {leader}"]
    if quorum:
        quorum_state = "held" if quorum.get("held") else "lost"
        lines.append(
            f"quorum {quorum_state}: {quorum.get('healthy')} of {quorum.get('voters')} voters are healthy, "
            f"{quorum.get('size')} required"
        )
        if not quorum.get("held") and quorum.get("healthy", 0) >= quorum.get("size", 1):
            lines[-1] += ", but no leader responds"
    for member in status.get("members") or ():
        kind = "learner" if member.get("learner") else "voter"
        reachability = "reachable" if member.get("reachable") else "unreachable"
        lag = member.get("lag")
        behind = "" if lag is None else f", {lag} entries behind"
        lines.append(f"  {member.get('name') or '(not started)':30} {kind:8} {reachability}{behind}")
    last = status.get("last_snapshot") or {}
    lines.append(f"last snapshot: {last.get('name') or 'none'}")
    lines += [f"waiting: {reason}" for reason in status.get("waiting_for") or ()]
    conditions = status.get("conditions") or ()
    lines += [f"note: {each['message']}" for each in conditions if each.get("type") == "AddressesAreOwn"]
    with_runbook = [each for each in conditions if each.get("runbook")]
    return [*lines, *dict.fromkeys(f"see {each['runbook']}" for each in with_runbook)]


class _CertificateRequiredError(RefusedError):
    """The agent requires a client certificate for this request."""


def _print(fields: dict[str, Any], text: str, *, as_json: bool) -> None:
    console.out(json.dumps(fields, indent=2) if as_json else text)


def _request(agent: str, tls: Path, method: str, path: str, timeout: float) -> dict[str, Any]:
    """Send a request, and repeat it over TLS if the agent requires a client certificate.

    Unless the URL starts with https://, the first attempt uses plain HTTP, because agents of some versions do
    not speak TLS on this port.
    """
    if not agent.startswith(("http://", "https://")):
        raise UserError(
            f"invalid value {agent!r} for --agent: expected http://HOST:PORT, for example {AGENT_URL}"
        )
    if agent.startswith("https://"):
        return _send_request(agent, _client_context(tls), method, path, timeout)
    try:
        return _send_request(agent, None, method, path, timeout)
    except _CertificateRequiredError:
        if not path_checks.exists(tls / tls_context.CERTIFICATE):
            raise
    return _send_request(agent.replace("http", "https", 1), _client_context(tls), method, path, timeout)


def _client_context(tls: Path) -> ssl.SSLContext:
    return tls_context.load(tls).client


def _send_request(
    agent: str, context: ssl.SSLContext | None, method: str, path: str, timeout: float
) -> dict[str, Any]:
    url = agent.rstrip("/") + path
    try:
        with open_url(url, timeout=timeout, method=method, tls=context, use_proxy=False) as response:
            return _parse_json_object(response.read(), agent)
    except InvalidUrlError as error:
        raise UserError(
            f"invalid value {agent!r} for --agent: expected a URL such as http://localhost:9090"
        ) from error
    except urllib.error.HTTPError as error:
        fields = _parse_json_object(error.read(), agent)
        message = fields.get("error") or f"the agent responded with status {error.code}"
        allowed = fields.get("allowed")
        error_class = _CertificateRequiredError if error.code == HTTPStatus.FORBIDDEN else RefusedError
        raise error_class(f"{message}; allowed: {allowed}" if allowed else str(message)) from error
    except OSError as error:
        cause = getattr(error, "reason", None) or error
        reason = str(getattr(cause, "strerror", None) or cause or type(cause).__name__).lower()
        raise UnreachableError(
            f"cannot reach an agent at {agent}: {reason}; start the agent, or pass its address with --agent "
            "URL"
        ) from error


def _parse_json_object(body: bytes, agent: str) -> dict[str, Any]:
    try:
        fields = json.loads(body)
    except ValueError as error:
        raise UnreachableError(f"{agent} is not a consensus agent: its response is not JSON") from error
    return fields if isinstance(fields, dict) else {}
