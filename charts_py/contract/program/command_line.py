"""The argument parser that all NovaCron programs use.

The programs use argparse, and their own progress display and logging. click, typer, rich and structlog add 50
to 160 ms to each start, and click rejects abbreviated options.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Mapping, Sequence
from typing import Any, NoReturn

from charts_py.contract import version
from charts_py.contract.program.exit_code import ExitCode, exit_code_lines
from charts_py.contract.program.user_error import UserError


class CommandParser(argparse.ArgumentParser):
    """An argument parser that has `--version`, and whose `--help` ends with an example and the exit codes.

    On a usage error it raises `UserError` instead of printing and exiting. Subcommands created with
    `add_subparsers` are also instances of this class and accept the same constructor arguments.
    """

    removed_commands: Mapping[str, str] = {}
    """The replacement of each removed command. The closest spelling can be a command with another effect."""

    def __init__(
        self, *, example: str = "", exit_codes: Sequence[ExitCode] = (), exit_note: str = "", **options: Any
    ) -> None:
        """Create the parser.

        `example` holds sample commands, and its line breaks are preserved. `exit_note` ends the help.
        """
        code_lines = [*exit_code_lines(exit_codes), *exit_note.splitlines()]
        sections = {"example": example.splitlines(), "exit codes": code_lines}
        epilog = "\n\n".join("\n  ".join([f"{title}:", *lines]) for title, lines in sections.items() if lines)
        super().__init__(epilog=epilog, formatter_class=_HelpFormatter, **options)
        is_subcommand = " " in self.prog
        self.add_argument(
            "--version",
            action=_ShowVersion,
            help=argparse.SUPPRESS if is_subcommand else "show the program's version and exit",
        )

    def group_commands(
        self, commands: argparse._SubParsersAction[Any], groups: Mapping[str, Sequence[str]]
    ) -> None:
        """List the subcommands under these headings in `--help`. argparse has no public way to do so."""
        entries = {entry.dest: entry for entry in commands._choices_actions}
        self._positionals._group_actions.remove(commands)
        for heading, names in groups.items():
            self.add_argument_group(heading)._group_actions += [
                entries[name] for name in names if name in entries
            ]

        # The options follow the commands.
        self._action_groups.remove(self._optionals)
        self._action_groups.append(self._optionals)

    def error(self, message: str) -> NoReturn:
        """Raise `UserError` with the usage text. argparse calls this method for every usage error."""
        raise UserError(f"{self.format_usage()}{self.prog}: error: {message}")

    def _check_value(self, action: argparse.Action, value: Any) -> None:
        """Suggest the closest command or choice. argparse calls this method for every argument."""
        if action.choices is not None and isinstance(value, str) and value not in action.choices:
            if replacement := self.removed_commands.get(value):
                raise argparse.ArgumentError(action, f"{value!r} was removed; use {replacement}")

            import difflib  # only a mistyped command needs it

            for match in difflib.get_close_matches(value, list(map(str, action.choices)), n=1):
                raise argparse.ArgumentError(action, f"invalid choice: {value!r}; did you mean {match}?")
        super()._check_value(action, value)


class StoreOnce(argparse.Action):
    """Rejects a second value for an option without a default. argparse would silently drop the first."""

    def __call__(
        self,
        parser: argparse.ArgumentParser,
        namespace: argparse.Namespace,
        values: Any,
        option_string: str | None = None,
    ) -> None:
        if getattr(namespace, self.dest) not in (None, values):
            parser.error(f"{option_string} takes only one value; run the command once for each value")
        setattr(namespace, self.dest, values)


class _HelpFormatter(argparse.HelpFormatter):
    """Wraps each paragraph, unless the paragraph has its own line breaks."""

    def _fill_text(self, text: str, width: int, indent: str) -> str:
        fill = super()._fill_text
        return "\n\n".join(each if "\n" in each else fill(each, width, indent) for each in text.split("\n\n"))


class _ShowVersion(argparse.Action):
    """Prints `PROGRAM VERSION`, and the commit where it is known.

    The commit goes to standard error, because scripts parse standard output as exactly those two words.
    """

    def __init__(self, option_strings: Sequence[str], dest: str, help: str) -> None:
        super().__init__(option_strings, dest=argparse.SUPPRESS, nargs=0, help=help)

    def __call__(self, parser: argparse.ArgumentParser, *_: object) -> NoReturn:
        program = parser.prog.partition(" ")[0]
        print(f"{program} {version.VERSION}", flush=True)
        if record := version.commit_record():
            print(f"commit {record.split()[0]}", file=sys.stderr)
        parser.exit()
