"""Commands for the variants of dwcp from this checkout, and for the `no_protocol.py` baseline."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any, Final

from bench.dwcp.transfer import Task, Tool, copy_old, start_server
from bench.dwcp.workspace import RECEIVER, SENDER
from bench.measure import measure
from bench.system_info import environment
from dwcp_runtime.transport.target_name import RECEIVER_DIR
from tests.harness.wait import wait_until

_FIRST_VERSION_TIMEOUT_SECONDS: Final = 120.0
_INDEX_TIMEOUT_SECONDS: Final = 60.0

# Use the same entry point as the installed program.
_DWCP: Final = "{python} -c 'from dwcp_runtime.cli.dwcp import enter; enter()' "
_RECEIVE: Final = _DWCP + "receive {folder} --listen {host}:{port} "
_SEND: Final = _DWCP + "send {source} {host}:{port}/{name} --json "
_RECEIVER_TLS: Final = f"--tls {{secrets}}/receiver --allow {SENDER}"
_SENDER_TLS: Final = f"--tls {{secrets}}/sender --peer {RECEIVER} "
_INSECURE: Final = "--insecure --force-insecure"


def _seed_receiver(task: Task) -> None:
    """Give the receiver the old version.

    A single file is sent by a real transfer over the receiver's loopback interface, so that dwcp has whatever
    state it keeps about received files.
    """
    if task.old is None or task.source.is_dir():
        copy_old(task)
        return
    seed_task = replace(task, source=task.old, old=None, link=task.link.receiver_loopback)
    server, client = (
        [*seed_task.link.b.prefix, *seed_task.argv(template)]
        for template in (_RECEIVE + _RECEIVER_TLS, _SEND + _SENDER_TLS)
    )
    with start_server(server, task.scratch / "first-server", environment()) as receiver:
        output = task.scratch / "first-client"
        measure(client, output=output, limit_s=_FIRST_VERSION_TIMEOUT_SECONDS, environment=environment())
        # The receiver indexes a file's pages in the background, and stops doing so when it shuts down.
        pages = f"{RECEIVER_DIR}/inventory/*.pages"
        wait_until(
            "the receiver's page index exists",
            lambda: any(task.target.parent.glob(pages)),
            seconds=_INDEX_TIMEOUT_SECONDS,
        )
        receiver.stop(grace_s=10.0)


def _dwcp_tool(name: str, options: str = "") -> Tool:
    return Tool(
        name=name,
        server=_RECEIVE + _RECEIVER_TLS,
        client=_SEND + _SENDER_TLS + options,
        prepare=_seed_receiver,
        environment=environment,
    )


TLS: Final = _dwcp_tool("dwcp (TLS)")
PLAIN: Final = replace(TLS, name="dwcp --insecure", server=_RECEIVE + _INSECURE, client=_SEND + _INSECURE)
RAW: Final = _dwcp_tool("dwcp --level 0", "--level 0")
FOUR_STREAMS: Final = _dwcp_tool("dwcp --streams 4-4", "--streams 4-4")
ARCHIVE: Final = _dwcp_tool("dwcp --archive", "--archive")
WITH_BASELINE: Final = _dwcp_tool("dwcp --baseline", "--baseline {old}")
WITH_INVENTORY: Final = _dwcp_tool("dwcp")

_PROGRAM: Final = "{python} -m bench.dwcp.no_protocol "
NO_PROTOCOL: Final = Tool(
    name="no protocol",
    server=_PROGRAM + "receive {target} {host}:{port}",
    client=_PROGRAM + "send {source} {host}:{port}",
    environment=environment,
)
NO_PROTOCOL_TLS: Final = replace(
    NO_PROTOCOL,
    name="no protocol (TLS)",
    server=NO_PROTOCOL.server + " {secrets}/receiver",
    client=NO_PROTOCOL.client + " {secrets}/sender",
)


def behind_balancer(agents: int) -> Tool:
    """Return a tool that sends to a region with this many agents behind a random load balancer."""
    arguments = "{host}:{port} {folder} {secrets}/receiver {mine}"
    region = f"{{python}} -m bench.dwcp.tools.region {agents} {arguments}"
    return replace(TLS, name=f"{agents} behind a balancer", server=region)


def last_json(stdout: str) -> dict[str, Any]:
    """Return the last JSON object in the output of `--json`, or an empty dictionary if there is none."""
    for line in reversed(stdout.splitlines()):
        try:
            value = json.loads(line)
        except ValueError:
            continue
        if isinstance(value, dict):
            return value
    return {}
