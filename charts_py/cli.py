"""Entry point of `novacron`: runs a subcommand and turns any error into a message and an exit code."""

from __future__ import annotations

import argparse
import atexit
import gc
import importlib
import sys
from collections.abc import Sequence
from itertools import chain
from typing import Final

from charts_py.commands import exit_codes, interrupts
from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.failure import Failure, describe_failure
from charts_py.contract.program.user_error import UserError
from charts_py.synth import streams

COMMAND_GROUPS: Final = {
    "daily work": ("synth", "diff", "explain", "release", "status", "approve", "override"),
    "set up a fleet": ("init", "doctor", "connect", "secrets", "images", "audit-policy"),
    "validate manifests": ("validate", "dry-run", "rules", "schemas", "ci", "code-quality"),
    "operate a region": ("leftovers", "restore", "host"),
    "deploy without Argo CD": ("package", "operator"),
}
"""The commands under their headings in `--help`."""

COMMANDS: Final = tuple(chain.from_iterable(COMMAND_GROUPS.values()))


def main(argv: Sequence[str] | None = None) -> int:
    args = list(sys.argv[1:] if argv is None else argv)
    # With --json, errors are reported as JSON too. Parsing the arguments replaces this first guess.
    arguments = argparse.Namespace(json="--json" in args)
    streams.prepare()
    if argv is None:  # Otherwise, the process belongs to the caller.
        _collect_garbage_rarely()
    try:
        with interrupts.graceful_shutdown():
            return _run(args, arguments)
    except KeyboardInterrupt as interrupt:
        # Ctrl-C on a terminal also stops Node, so jsii's shutdown handler fails. Suppress that error.
        sys.unraisablehook = lambda _: None
        code = getattr(interrupt, "code", exit_codes.INTERRUPTED)
        return _fail(Failure(code, interrupts.MESSAGE), as_json=arguments.json)


def _collect_garbage_rarely() -> None:
    """Modules and manifests live until the command ends, so searching them for garbage only takes time."""
    gc.set_threshold(500_000)
    atexit.register(gc.freeze)


def _run(args: Sequence[str], arguments: argparse.Namespace) -> int:
    try:
        if sys.flags.optimize > 1:
            raise UserError(
                "novacron: cannot run with python -OO, because the rule descriptions are docstrings"
            )
        build_parser(args).parse_args(args, arguments)
        return int(arguments.run(arguments))
    except streams.OutputLostError as error:
        streams.print_diagnostic(f"novacron: {error}")
        return exit_codes.OUTPUT_LOST
    except Exception as error:
        return _fail(describe_failure(error), as_json=arguments.json)


def _fail(failure: Failure, *, as_json: bool) -> int:
    """Report an error on standard error, or with `as_json` on standard output, and return its exit code."""
    if failure.traceback:
        streams.print_diagnostic(failure.traceback)
    if not as_json:
        streams.print_diagnostic(failure.message)
        return failure.code
    try:
        streams.print_json(failure.to_json())
    except streams.OutputLostError:
        streams.print_diagnostic(failure.message)
    return failure.code


def build_parser(args: Sequence[str]) -> CommandParser:
    """Build the argument parser.

    If `args` selects a command, only that command's module is imported. Importing all of them takes longer
    than a synth run without changes.
    """
    parser = CommandParser(
        prog="novacron",
        description="Generate, validate and review the Kubernetes manifests of a multi-region fleet.",
        example="novacron synth",
        exit_codes=exit_codes.TABLE,
    )
    subparsers = parser.add_subparsers(dest="command", metavar="COMMAND", required=True)
    names = args[:1] if args and args[0] in COMMANDS else COMMANDS
    for name in names:
        command = importlib.import_module(f"charts_py.commands.{name.replace('-', '_')}")
        subparser = subparsers.add_parser(
            name,
            help=command.HELP,
            description=command.HELP,
            example=command.EXAMPLE,
            **exit_codes.help_options(*getattr(command, "EXIT_CODES", ())),
        )
        command.add_arguments(subparser)
        subparser.set_defaults(run=command.run)

    parser.group_commands(subparsers, COMMAND_GROUPS)
    return parser


if __name__ == "__main__":
    sys.exit(main())
