"""`dwcp-runtime operator`: run the operator that manages a region's certificates, etcd members and volumes.

The operator also reports the region's status. Its commands are `drill`, `deliver` and, in `send_vm.py`,
`send-vm`.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import signal
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, Final

from charts_py.contract.access import ports
from charts_py.contract.processes import commands
from charts_py.contract.processes.commands import RUNTIME
from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.roles import role_process, send_vm
from dwcp_runtime.cli.roles import runtime_exit_codes as exit_codes
from dwcp_runtime.cli.roles.runtime_exit_codes import NoPortError
from dwcp_runtime.cli.shared import console
from dwcp_runtime.cli.shared.program import add_options
from dwcp_runtime.process.api_server import SERVICE_ACCOUNT_DIR, ApiServer
from dwcp_runtime.process.options import default_plain_http_host

_COMMAND: Final = f"{RUNTIME} operator"


def add(roles: argparse._SubParsersAction[CommandParser]) -> None:
    parser = role_process.add_command(
        roles,
        "operator",
        "run the operator, which manages a region's certificates, etcd members, volumes and status",
        _run,
        example=f"{_COMMAND} --server https://127.0.0.1:6443 --account account \\\n"
        "  --environment example --region local --name operator-0 --listen 127.0.0.1",
        exit_codes=exit_codes.OPERATOR,
    )
    # The Deployment's pods need none of these options.
    _add_server_arguments(parser)
    add_options(
        parser,
        {
            "--environment NAME": f"environment that the region belongs to (default: "
            f"${commands.ENVIRONMENT_VARIABLE})",
            "--region NAME": f"name of this cluster's NovaCronRegion (default: ${commands.REGION_VARIABLE})",
        },
    )
    _add_replica_arguments(parser)
    subcommands = parser.add_subparsers(
        dest="verb", metavar="COMMAND", title="commands (omit to run the operator)"
    )
    drill = role_process.add_command(
        subcommands,
        "drill",
        "run a restore test: restore the latest backup next to the live workloads, verify it and delete it",
        _run_drill,
        example=f"{_COMMAND} drill --server https://127.0.0.1:6443 --account account",
        exit_codes=exit_codes.DRILL,
    )
    _add_server_arguments(drill)
    role_process.add_log_argument(drill)
    deliver = role_process.add_command(
        subcommands,
        "deliver",
        "deploy the regions of each NovaCronCluster that is not managed through Git to their clusters",
        _run_delivery,
        example=f"{_COMMAND} deliver --server https://127.0.0.1:6443 --account account --name delivery-0",
        exit_codes=exit_codes.OPERATOR,
    )
    _add_server_arguments(deliver)
    _add_replica_arguments(deliver)
    send_vm.add(subcommands)


def _add_server_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--server",
        metavar="URL",
        help="URL of the Kubernetes API server (default: the in-cluster API server)",
    )
    parser.add_argument(
        "--account",
        metavar="DIR",
        default=str(SERVICE_ACCOUNT_DIR),
        help="directory with the token and ca.crt for the Kubernetes API server (default: %(default)s)",
    )


def _add_replica_arguments(parser: argparse.ArgumentParser) -> None:
    add_options(
        parser,
        {
            "--name NAME": f"unique name of this replica (default: ${commands.POD_NAME_VARIABLE})",
            "--listen HOST": (
                f"address to serve health checks and metrics on, or {commands.ANY_HOST} for all addresses "
                "(default: %(default)s)"
            ),
        },
    )
    parser.set_defaults(listen=default_plain_http_host())
    for name, port in (("health", ports.OPERATOR_HEALTH), ("metrics", ports.OPERATOR_METRICS)):
        parser.add_argument(
            f"--{name}-port",
            metavar="PORT",
            type=_parse_port,
            default=port.number,
            help=f"port of the {name} endpoint (default: %(default)s)",
        )
    role_process.add_log_argument(parser)


def _parse_port(text: str) -> int:
    if not text.isdecimal() or int(text) > 65535:
        raise argparse.ArgumentTypeError(
            f"invalid value {text!r}: expected a port from 1 to 65535, or 0 for any free port"
        )
    return int(text)


def _run(arguments: argparse.Namespace) -> int:
    fields = _manager_fields(arguments)
    environment = _required(arguments.environment, "--environment", commands.ENVIRONMENT_VARIABLE)
    region = _required(arguments.region, "--region", commands.REGION_VARIABLE)
    from dwcp_runtime.operator.run import Operator, OperatorOptions

    drills = bool(os.environ.get(commands.DRILL_VARIABLE))
    options = OperatorOptions(environment=environment, region=region, drills=drills, **fields)
    return _serve(lambda: Operator(options).run(), arguments)


def _run_delivery(arguments: argparse.Namespace) -> int:
    fields = _manager_fields(arguments)
    from dwcp_runtime.operator.decisions.delivery.regions import images_from_environment
    from dwcp_runtime.operator.delivery.run import DeliveryManager
    from dwcp_runtime.operator.manager import ManagerOptions

    images = images_from_environment(os.environ)
    return _serve(lambda: DeliveryManager(ManagerOptions(**fields), images).run(), arguments)


def _serve(run: Callable[[], Awaitable[None]], arguments: argparse.Namespace) -> int:
    async def serve() -> int:
        try:
            await run()
        except OSError as error:
            raise NoPortError(str(error)) from error
        return exit_codes.OK

    return role_process.run(serve, log=arguments.log, logger="operator")


def _run_drill(arguments: argparse.Namespace) -> int:
    server = _api_server(arguments)
    from dwcp_runtime.operator import backup_drill
    from dwcp_runtime.operator.kube.client import KubeClient, KubeError

    async def run_restore_test() -> int:
        task = asyncio.current_task()
        assert task is not None
        for number in (signal.SIGTERM, signal.SIGINT):
            # Cancel instead of exiting, so that the drill first deletes what it has restored.
            asyncio.get_running_loop().add_signal_handler(number, task.cancel)
        kube = KubeClient(server)
        try:
            result = await backup_drill.run(kube)
        except KubeError as error:
            return console.fail(f"{arguments.speaker}{error}", exit_codes.DRILL_FAILED)
        except asyncio.CancelledError:
            return console.fail(f"{arguments.speaker}interrupted by a signal", exit_codes.DRILL_FAILED)
        finally:
            await kube.close()
        console.out(json.dumps(result.to_config_map_data()))
        return exit_codes.DRILL_PASSED if result.passed else exit_codes.DRILL_FAILED

    return role_process.run(run_restore_test, log=arguments.log, logger="drill")


def _api_server(arguments: argparse.Namespace) -> ApiServer:
    server = (
        ApiServer(url=arguments.server) if arguments.server else ApiServer.from_pod_environment(os.environ)
    )
    if server is None:
        raise UserError(
            "not running in a pod, so the Kubernetes API server is unknown; pass --server URL and "
            "--account DIR"
        )
    return ApiServer(url=server.url.rstrip("/"), account=Path(arguments.account))


def _manager_fields(arguments: argparse.Namespace) -> dict[str, Any]:
    """Return the fields of `ManagerOptions`. Raise UserError if a required value is missing."""
    return {
        "server": _api_server(arguments),
        "pod": _required(arguments.name, "--name", commands.POD_NAME_VARIABLE),
        "host": None if arguments.listen == commands.ANY_HOST else arguments.listen,
        "health_port": arguments.health_port,
        "metrics_port": arguments.metrics_port,
    }


def _required(argument: str | None, option: str, variable: str) -> str:
    value = argument or os.environ.get(variable)
    if not value:
        raise UserError(f"{option} is required; pass it or set {variable}")
    return value
