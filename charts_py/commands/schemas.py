"""`novacron schemas update`: regenerate the JSON Schemas of third-party kinds from upstream releases."""

from __future__ import annotations

import argparse
from pathlib import Path

from charts_py.commands import exit_codes
from charts_py.synth.streams import print_diagnostic, print_output
from charts_py.validation.schemas import bundled
from charts_py.validation.schemas.releases import LOCK_FILE
from charts_py.validation.schemas.update import update

HELP = "update the JSON Schemas in schemas/ from the releases in its lock file"
EXAMPLE = "novacron schemas update --mirror ../crds"
EXIT_CODES = (exit_codes.failed_if("with --check: the schemas do not match the lock file"),)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    commands = parser.add_subparsers(dest="schemas_command", required=True, metavar="COMMAND")
    command = commands.add_parser(
        "update",
        help="download the releases in the lock file and regenerate their schemas",
        description=f"Read the releases in schemas/{LOCK_FILE} and write JSON Schemas for the listed "
        "kinds. These take precedence over the schemas that NovaCron bundles. If the lock file "
        "does not exist, it is created from the bundled one. To add the schema of one kind, "
        "you can instead save its CRD as a YAML file in schemas/.",
        example=EXAMPLE,
        **exit_codes.help_options(*EXIT_CODES),
    )
    command.add_argument(
        "--mirror",
        type=Path,
        metavar="DIR",
        help="read the release files from DIR instead of downloading them",
    )
    command.add_argument(
        "--check", action="store_true", help="write nothing, and exit with 1 if schemas/ is out of date"
    )
    command.add_argument(
        "--schemas",
        type=Path,
        default=Path("schemas"),
        metavar="DIR",
        help="the schema directory (default: %(default)s)",
    )


def run(arguments: argparse.Namespace) -> int:
    directory = arguments.schemas
    changes = update(
        directory,
        lock=bundled.SCHEMAS,
        mirror=arguments.mirror,
        check=arguments.check,
        progress=print_diagnostic,
    )
    if not changes:
        print_output(f"{directory}: all {changes.total} schemas match {LOCK_FILE}")
        return exit_codes.OK
    paths_by_sign = {"+": changes.added, "~": changes.changed, "-": changes.removed}
    for sign, paths in paths_by_sign.items():
        for path in paths:
            print_output(f"{sign} {directory / path}")
    if arguments.check:
        print_diagnostic(f"{directory} does not match {LOCK_FILE}; run: novacron schemas update")
        return exit_codes.CHECK_FAILED
    return exit_codes.OK
