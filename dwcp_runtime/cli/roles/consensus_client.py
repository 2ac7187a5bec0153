"""What people and backups ask of a running agent, over its HTTP port.

An agent with certificates tells everybody how it is. For all else it wants one, which this command shows
where it has any.
"""

from __future__ import annotations

import argparse
import http.client
import json
import ssl
import urllib.error
import urllib.request
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from charts_py.contract.access import http_paths, ports
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.roles import role_process
from dwcp_runtime.cli.roles import runtime_exit_codes as exit_codes
from dwcp_runtime.cli.roles.runtime_exit_codes import RefusedError, UnreachableError
from dwcp_runtime.cli.shared import console
from dwcp_runtime.cli.shared.program import user_errors
from dwcp_runtime.process import tls_context

AGENT_URL: Final = f"http://127.0.0.1:{ports.CONSENSUS_HTTP.number}"

STATUS_SECONDS: Final = 10.0

SNAPSHOT_SECONDS: Final = 570.0
"""How long to wait for a snapshot: a little less than backups wait for this command."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--agent", metavar="URL", default=AGENT_URL, help="URL of the member's agent (default: %(default)s)"
    )
    role_process.add_tls_argument(parser, whom=", used if the agent requires a client certificate")


def snapshot(arguments: argparse.Namespace) -> int:
    """Let the agent take a snapshot.

    A learner, and a member that joins or has retired, has no data that the voters don't have: that is a
    success without a snapshot. A waiting member may have such data and can't save it: that is an error.
    """
    agent, tls, as_json = arguments.agent, Path(arguments.tls), arguments.json
    status = _ask(agent, tls, "GET", http_paths.CONSENSUS_STATUS, STATUS_SECONDS)
    name, phase = status.get("name"), status.get("phase")
    if phase == "waiting":
        why = "; ".join(status.get("waiting_for") or ()) or "no reason was reported"
        raise RefusedError(
            f"{name} is waiting and cannot take a snapshot of the data that it may hold: {why}. Fix that "
            "and retry, or use another member: a snapshot of any voter is sufficient"
        )
    if status.get("role") == "learner" or phase in ("joining", "retired"):
        what = "a learner" if status.get("role") == "learner" else phase
        _print(
            {"snapshot": None, "reason": f"{name} is {what}: the voters have its data"},
            f"no snapshot: {name} is {what}, and the voters have its data",
            as_json=as_json,
        )
        return exit_codes.DONE
    taken = _ask(agent, tls, "POST", http_paths.CONSENSUS_SNAPSHOTS, SNAPSHOT_SECONDS)
    _print(
        taken,
        f"{taken.get('name')}: {taken.get('size_bytes')} bytes, revision {taken.get('revision')}, "
        f"sha256 {taken.get('sha256')}",
        as_json=as_json,
    )
    return exit_codes.DONE


def status(arguments: argparse.Namespace) -> int:
    try:
        found = _ask(arguments.agent, Path(arguments.tls), "GET", http_paths.CONSENSUS_STATUS, STATUS_SECONDS)
    except RefusedError as error:
        # Agents never refuse their status: something else listens there.
        raise UnreachableError(str(error)) from error
    _print(found, "\n".join(_lines(found)), as_json=arguments.json)
    held = (found.get("quorum") or {}).get("held")
    return exit_codes.DONE if held else exit_codes.NO_QUORUM


def _lines(status: dict[str, Any]) -> list[str]:
    quorum = status.get("quorum") or {}
    leader = status.get("leader") or "none"
    lines = [f"{status.get('name')}: {status.get('phase')}, {status.get('role')}; leader {leader}"]
    if quorum:
        kept = "held" if quorum.get("held") else "lost"
        lines.append(
            f"quorum {kept}: {quorum.get('healthy')} of {quorum.get('voters')} voters are healthy, "
            f"{quorum.get('size')} required"
        )
    for member in status.get("members") or ():
        kind = "learner" if member.get("learner") else "voter"
        answers = "reachable" if member.get("reachable") else "unreachable"
        lag = member.get("lag")
        behind = "" if lag is None else f", {lag} entries behind"
        lines.append(f"  {member.get('name') or '(not started)':30} {kind:8} {answers}{behind}")
    last = status.get("last_snapshot") or {}
    lines.append(f"last snapshot: {last.get('name') or 'none'}")
    lines += [f"waiting: {reason}" for reason in status.get("waiting_for") or ()]
    conditions = status.get("conditions") or ()
    lines += [f"note: {each['message']}" for each in conditions if each.get("type") == "AddressesAreOwn"]
    told = [each for each in conditions if each.get("runbook")]
    return [*lines, *dict.fromkeys(f"see {each['runbook']}" for each in told)]


class _ClosedError(RefusedError):
    """The agent wants a certificate."""


def _print(fields: dict[str, Any], text: str, *, as_json: bool) -> None:
    console.out(json.dumps(fields, indent=2) if as_json else text)


def _ask(agent: str, tls: Path, verb: str, path: str, seconds: float) -> dict[str, Any]:
    """Agents of versions that speak no TLS there are asked as well, so the first request is a plain one."""
    if not agent.startswith(("http://", "https://")):
        raise UserError(
            f"invalid value {agent!r} for --agent: expected http://HOST:PORT, for example {AGENT_URL}"
        )
    if agent.startswith("https://"):
        return _answer(agent, _certified(tls), verb, path, seconds)
    try:
        return _answer(agent, None, verb, path, seconds)
    except _ClosedError:
        if not (tls / tls_context.CERTIFICATE).exists():
            raise
    return _answer(agent.replace("http", "https", 1), _certified(tls), verb, path, seconds)


def _certified(tls: Path) -> ssl.SSLContext:
    return tls_context.load(tls).client


def _answer(
    agent: str, context: ssl.SSLContext | None, verb: str, path: str, seconds: float
) -> dict[str, Any]:
    # No proxy stands between a member and those who ask it.
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
    )
    try:
        # ValueError: a URL that is none.
        with user_errors(ValueError):
            request = urllib.request.Request(agent.rstrip("/") + path, method=verb)
            with opener.open(request, timeout=seconds) as answer:
                return _object(answer.read(), agent)
    except urllib.error.HTTPError as error:
        fields = _object(error.read(), agent)
        words = fields.get("error") or f"the agent responded with status {error.code}"
        allowed = fields.get("allowed")
        kind = _ClosedError if error.code == HTTPStatus.FORBIDDEN else RefusedError
        raise kind(f"{words}; allowed: {allowed}" if allowed else str(words)) from error
    except (OSError, http.client.HTTPException) as error:
        cause = getattr(error, "reason", None) or error
        why = str(getattr(cause, "strerror", None) or cause or type(cause).__name__).lower()
        raise UnreachableError(
            f"cannot reach an agent at {agent}: {why}; start the agent, or pass its address with --agent URL"
        ) from error


def _object(body: bytes, agent: str) -> dict[str, Any]:
    try:
        fields = json.loads(body)
    except ValueError as error:
        raise UnreachableError(f"{agent} is not a consensus agent: its response is not JSON") from error
    return fields if isinstance(fields, dict) else {}
