"""Common options of the roles of `dwcp-runtime`, and the logging, tracing and error handling around them."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Coroutine, Sequence
from typing import Any

from charts_py.contract.processes import commands
from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.exit_code import ExitCode
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.roles import runtime_exit_codes as exit_codes
from dwcp_runtime.cli.shared.program import run_async


def add_command(
    parsers: argparse._SubParsersAction[CommandParser],
    name: str,
    summary: str,
    run: Callable[[argparse.Namespace], int],
    *,
    example: str,
    exit_codes: Sequence[ExitCode],
) -> CommandParser:
    """Add a role, or a command of a role, and return its parser. `summary` is its help text."""
    parser = parsers.add_parser(
        name,
        help=summary,
        description=f"{summary[0].upper()}{summary[1:]}.",
        example=example,
        exit_codes=exit_codes,
        allow_abbrev=False,
    )
    parser.set_defaults(run=run, speaker=f"{parser.prog}: ")
    return parser


def add_tls_argument(parser: argparse.ArgumentParser, *, help_suffix: str = "") -> None:
    parser.add_argument(
        "--tls",
        metavar="DIR",
        default=commands.TLS_MOUNT,
        help=f"directory with tls.crt, tls.key and ca.crt{help_suffix} (default: %(default)s)",
    )


def add_arguments(parser: argparse.ArgumentParser) -> None:
    add_tls_argument(parser)
    parser.add_argument(
        "--insecure", action="store_true", help="disable TLS; allowed only on loopback addresses"
    )
    parser.add_argument("--force-insecure", action="store_true", help="allow --insecure on any address")
    add_log_argument(parser)


def add_log_argument(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--log",
        choices=("auto", "json", "plain"),
        default="auto",
        help="log format (default: plain on a terminal, otherwise json)",
    )


def run(
    serve: Callable[[], Coroutine[Any, Any, int]], *, log: str, logger: str, trace_service: str | None = None
) -> int:
    """Run `serve` to completion, and return the exit code.

    Args:
        serve: The role's main coroutine function.
        log: The value of `--log`.
        logger: The name of the logger for unexpected errors.
        trace_service: The service name for spans, or None to disable tracing.

    Raises:
        UserError: Raised by `serve`. All other errors are logged instead.
    """
    from dwcp_runtime.process import logs, traces

    logs.configure(as_json={"json": True, "plain": False}.get(log))
    if trace_service is not None:
        traces.start(trace_service)
    try:
        return run_async(serve())
    except UserError:
        raise
    except KeyboardInterrupt:
        return exit_codes.FORCED_STOP
    except Exception as error:
        logs.fault(logs.logger(logger), "fault", error)
        return exit_codes.INTERNAL_ERROR
    finally:
        traces.stop()
