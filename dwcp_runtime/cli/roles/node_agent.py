"""`dwcp-runtime network`: run the node agent, which transfers disk images and recovery points."""

from __future__ import annotations

import argparse
import os
import signal
from pathlib import Path
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.processes import commands, shutdown_timing
from charts_py.contract.processes.commands import RUNTIME
from charts_py.contract.program.command_line import CommandParser
from dwcp_runtime.cli.roles import role_process
from dwcp_runtime.cli.roles import runtime_exit_codes as exit_codes
from dwcp_runtime.cli.roles.runtime_exit_codes import NoPortError
from dwcp_runtime.cli.shared import quantities
from dwcp_runtime.cli.shared.program import add_options
from dwcp_runtime.process.options import check_insecure, default_plain_http_host, parse_address, peer_address

MAX_GRACE_SECONDS: Final = 24 * 3600.0


def add(roles: argparse._SubParsersAction[CommandParser]) -> None:
    parser = role_process.add_command(
        roles,
        "network",
        "run the node agent, which transfers disk images and recovery points between regions",
        _run,
        example=f"{RUNTIME} network --config dwcp.yaml --insecure --data ./images",
        exit_codes=exit_codes.NODE_AGENT,
    )
    # The DaemonSet's pods need none of these options.
    add_options(
        parser,
        {
            "--config FILE": f"configuration file with the peers and limits (default: "
            f"${commands.CONFIG_VARIABLE})",
            "--listen HOST:PORT": f"address to accept DWCP connections on (default: "
            f"*:{ports.DWCP_TRANSPORT.number})",
            "--admin HOST:PORT": (
                "address to serve health checks, metrics and the transfer API on (default: "
                f"*:{ports.DWCP_ADMIN.number}; with --insecure, "
                f"{default_plain_http_host()}:{ports.DWCP_ADMIN.number})"
            ),
            "--data DIR": "data directory; the agent sends and receives files only within it (default: "
            "%(default)s)",
            "--store HOST:PORT": (
                "address of the replica store, to which incoming connections are forwarded without being "
                f"decrypted (default: ${commands.STORE_VARIABLE}; if that is unset, this agent stores the "
                "files)"
            ),
            "--hosts DIR": (
                "directory with the certificates of enrolled hosts, from which each host renews its own "
                f"(default: ${commands.HOSTS_VARIABLE})"
            ),
            "--token-file FILE": "file with a token that authorizes clients at any address to start and "
            "cancel transfers. Without it, the agent serves no VM disks or configurations",
        },
    )
    parser.set_defaults(
        data=commands.DATA_MOUNT,
        store=os.environ.get(commands.STORE_VARIABLE),
        hosts=os.environ.get(commands.HOSTS_VARIABLE),
    )
    parser.add_argument(
        "--allow-host",
        metavar="NAME",
        action="append",
        default=[],
        help="public host name at which clients reach --admin. IP addresses, localhost and "
        "cluster-internal names are always allowed. Repeatable",
    )
    parser.add_argument(
        "--grace",
        metavar="DURATION",
        type=_parse_grace,
        default=float(shutdown_timing.AGENT_DRAIN_SECONDS),
        help="how long transfers may continue after SIGTERM, for example 90s or 5m (default: %(default).0fs)",
    )
    role_process.add_arguments(parser)
    parser.set_defaults(speaker="")


def _parse_grace(text: str) -> float:
    try:
        return quantities.parse_duration(text, maximum=MAX_GRACE_SECONDS)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def _run(arguments: argparse.Namespace) -> int:
    # SIGHUP requests a reload. Until the agent installs its handler, the signal would kill the process.
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    from dwcp_runtime.node_agent.agent import Agent, AgentOptions, ShutdownOutcome
    from dwcp_runtime.node_agent.config import config_path, load_config
    from dwcp_runtime.transport.wire.errors import DwcpError

    default_host = "127.0.0.1" if arguments.insecure else ""
    listen = parse_address(arguments.listen or f"{default_host}:{ports.DWCP_TRANSPORT.number}")
    admin = (
        arguments.admin
        or f"{default_plain_http_host() if arguments.insecure else ''}:{ports.DWCP_ADMIN.number}"
    )
    if arguments.insecure:
        forced = arguments.force_insecure
        check_insecure(listen.host, address=str(listen), danger="write files here", forced=forced)
    path = config_path(arguments.config)
    config = load_config(path)
    options = AgentOptions(
        config=path,
        listen=listen,
        admin=parse_address(admin),
        admin_names=tuple(arguments.allow_host),
        tls=None if arguments.insecure else Path(arguments.tls),
        data=Path(arguments.data),
        store=str(peer_address(arguments.store)) if arguments.store else None,
        hosts=Path(arguments.hosts) if arguments.hosts else None,
        token_file=Path(arguments.token_file) if arguments.token_file else None,
        grace=arguments.grace,
    )

    async def serve() -> int:
        agent = Agent(options, config)
        try:
            outcome = await agent.run()
        except (DwcpError, OSError) as error:
            raise NoPortError(f"{RUNTIME}: {getattr(error, 'message', error)}") from error
        codes = {
            ShutdownOutcome.DRAINED: exit_codes.OK,
            ShutdownOutcome.CUT: exit_codes.TRANSFERS_INTERRUPTED,
            ShutdownOutcome.DROPPED: exit_codes.FORCED_STOP,
        }
        return codes[outcome]

    return role_process.run(serve, log=arguments.log, logger="agent", trace_service=names.DWCP)
