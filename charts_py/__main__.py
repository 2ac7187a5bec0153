"""Entry point for `cdk8s synth`: runs `novacron synth`, then copies the manifests for the cdk8s CLI."""

from __future__ import annotations

import contextlib
import os
import sys
from pathlib import Path

from charts_py.cli import main
from charts_py.commands import exit_codes
from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.user_error import UserError
from charts_py.synth.cdk8s_config import OUTPUT_VARIABLE
from charts_py.synth.streams import print_diagnostic


def _handle_arguments() -> None:
    """Print the help and exit, if an argument asks for that. Refuse any other argument."""
    parser = CommandParser(
        prog="python -m charts_py",
        description="Run `novacron synth` in the current directory. This is the app that cdk8s.yaml names. "
        "Under `cdk8s synth`, it also copies the manifests to the output directory of the cdk8s CLI.\n\n"
        "For options and other commands, run `novacron --help`.",
        example="NOVACRON_REGION=production/us-east-1 cdk8s synth --stdout",
        exit_codes=exit_codes.TABLE,
    )
    arguments = sys.argv[1:]
    if "-h" in arguments or "--help" in arguments:
        parser.print_help()
        parser.exit()
    if arguments:
        parser.error(f"unrecognized arguments: {' '.join(arguments)}. To pass options, run `novacron synth`")


def _run() -> int:
    try:
        _handle_arguments()
    except UserError as error:
        print_diagnostic(str(error))
        return error.exit_code

    # The CLI deletes this directory before each run, which is why it is never generated/.
    output = os.environ.get(OUTPUT_VARIABLE)
    if not output:
        return main(["synth"])
    # The CLI hides the standard output of an app, and with it the findings.
    with contextlib.redirect_stdout(sys.stderr):
        code = main(["synth"])
    if code != 0:
        return code
    from charts_py.synth.cdk8s_cli import REGION_VARIABLE, write_output

    try:
        write_output(Path(), Path(output), os.environ.get(REGION_VARIABLE))
    except UserError as error:
        print_diagnostic(str(error))
        return error.exit_code
    return 0


sys.exit(_run())
