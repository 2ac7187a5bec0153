"""Generates the command-line reference.

It reads the parsers' actions, because the output of `format_help` depends on the Python version and the
terminal width. argparse has no public accessor for actions.
"""

from __future__ import annotations

import argparse
import os
import re
import tempfile
import textwrap
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple
from unittest.mock import patch

from charts_py import cli as novacron
from dwcp_runtime.cli import dwcp, runtime
from tools.docgen import markdown

_INTRODUCTION: Final = """
NovaCron installs three commands. This page has the same content as their `--help`. Every command also accepts
`--help` and `--version`. Options and exit codes that several commands share are described once. Every
`novacron` command has all shared exit codes, and its section lists those with a more specific meaning.
"""

_OPTION: Final = re.compile(r"(`[^`]+`)|(?<![\w-])(--[a-z][a-z0-9-]*[a-z0-9])")
_MIN_SHARING_COMMANDS: Final = 3

_Row = tuple[str, str]


def parsers() -> list[argparse.ArgumentParser]:
    """Build the parsers with the defaults that they have in an empty environment."""
    with patch.dict(os.environ, clear=True), patch.object(tempfile, "tempdir", "/tmp"):
        return [novacron.build_parser(()), dwcp.build_parser(()), runtime.build_parser()]


def page() -> str:
    programs = parsers()
    return markdown.page(
        "CLI reference",
        "the argument parsers in charts_py/commands/ and dwcp_runtime/cli/",
        _INTRODUCTION,
        markdown.table(
            ("Command", "Description"), ((_link(each.prog), _help(each.description)) for each in programs)
        ),
        *(block for each in programs for block in command(each, each.prog)),
    )


class _Shared(NamedTuple):
    """The table rows that several commands of a program have in common."""

    options: list[_Row]
    exit_codes: list[_Row]


def command(parser: argparse.ArgumentParser, program: str) -> Iterator[str]:
    """Yield the section of a program, followed by the sections of its commands."""
    commands = list(_descendants(parser, program))
    own_codes = _exit_codes(parser)
    common_codes = _common_rows(_exit_codes(each) for _, each in commands)
    shared = _Shared(
        options=_common_rows(_argument_rows(each, name) for name, each in commands),
        exit_codes=own_codes or common_codes,
    )
    yield f"## `{program}`"
    yield from _usage_blocks(parser, program, _argument_rows(parser, program))
    yield from _examples(parser)
    if shared.options:
        yield markdown.table(("Shared option", "Description"), shared.options)
    if shared.exit_codes:
        yield markdown.table(("Shared exit code", "Meaning"), shared.exit_codes)
    for position, (name, subparser) in enumerate(commands):
        yield from _command_section(subparser, name, shared, dict(commands[:position]))


def _command_section(
    parser: argparse.ArgumentParser, name: str, shared: _Shared, earlier: dict[str, argparse.ArgumentParser]
) -> Iterator[str]:
    anchor, parent = name.partition(" ")[0], name.rpartition(" ")[0]
    arguments = _argument_rows(parser, name)
    parent_arguments = _argument_rows(earlier[parent], parent) if parent in earlier else []
    inherited = [row for row in arguments if row in parent_arguments and row not in shared.options]
    own_arguments = [row for row in arguments if row not in (*shared.options, *inherited)]
    yield f"### `{name}`"
    yield from _usage_blocks(parser, name, own_arguments)
    if inherited:
        yield f"Options as for {_link(parent)}: {', '.join(_flags(label) for label, _ in inherited)}."
    if labels := [_flags(label) for label, text in arguments if (label, text) in shared.options]:
        yield f"[Shared options](#{anchor}): {', '.join(labels)}."
    if any(subparser.epilog == parser.epilog for _, _, subparser in _subcommands(parser)):
        return  # The subcommand's section has the same examples and exit codes.
    yield from _examples(parser)
    yield from _exit_code_blocks(parser, name, shared, earlier)


def _exit_code_blocks(
    parser: argparse.ArgumentParser, name: str, shared: _Shared, earlier: dict[str, argparse.ArgumentParser]
) -> Iterator[str]:
    anchor, parent = name.partition(" ")[0], name.rpartition(" ")[0]
    codes = _exit_codes(parser)
    own_codes = [row for row in codes if row not in shared.exit_codes]
    siblings = [other for other in earlier if other.rpartition(" ")[0] == parent]
    original = next((other for other in siblings if _exit_codes(earlier[other]) == codes), None)
    if own_codes and original:
        yield f"The exit codes are those of {_link(original)}."
        return
    if own_codes:
        yield markdown.table(("Exit code", "Meaning"), own_codes)
    numbers = [code for code, meaning in codes if (code, meaning) in shared.exit_codes]
    if numbers and f"see {anchor} --help" not in (parser.epilog or ""):
        yield f"[Shared exit codes](#{anchor}): {', '.join(numbers)}."


def _usage_blocks(parser: argparse.ArgumentParser, name: str, arguments: list[_Row]) -> Iterator[str]:
    yield _description(parser.description or "")
    yield markdown.code_block("text", [" ".join((name, *_synopsis(parser)))])
    if arguments:
        yield markdown.table(("Argument", "Description"), arguments)
    subcommands = [
        (_link(f"{name} {names[0]}") + _aliases(names), _help(summary))
        for names, summary, _ in _subcommands(parser)
    ]
    if subcommands:
        yield markdown.table(("Command", "Description"), subcommands)


def _examples(parser: argparse.ArgumentParser) -> Iterator[str]:
    for title, body in _epilog(parser.epilog or "").items():
        if title != "exit codes":
            yield f"{title.capitalize()}:"
            yield markdown.code_block("bash" if title.startswith("example") else "text", body.splitlines())


def _exit_codes(parser: argparse.ArgumentParser) -> list[_Row]:
    section = _epilog(parser.epilog or "").get("exit codes", "")
    codes = re.findall(r"^(\d+) +(.*(?:\n .*)*)", section, re.MULTILINE)
    return [(code, _help(meaning)) for code, meaning in codes]


def _argument_rows(parser: argparse.ArgumentParser, name: str) -> list[_Row]:
    return [(_label(each), _argument_help(each, name)) for each in _arguments(parser)]


def _common_rows(tables: Iterable[list[_Row]]) -> list[_Row]:
    """Return the rows that several tables have. A label keeps only its most frequent description."""
    counts = Counter(row for table in tables for row in table)
    common: dict[str, str] = {}
    for (label, text), count in counts.most_common():
        if count >= _MIN_SHARING_COMMANDS and (label.startswith("`-") or label.isdecimal()):
            common.setdefault(label, text)
    return sorted(common.items(), key=lambda row: row[0].zfill(3))


def _descendants(parser: argparse.ArgumentParser, name: str) -> Iterator[tuple[str, argparse.ArgumentParser]]:
    for names, _, subparser in _subcommands(parser):
        yield f"{name} {names[0]}", subparser
        yield from _descendants(subparser, f"{name} {names[0]}")


def _subcommands(parser: argparse.ArgumentParser) -> Iterator[tuple[list[str], str, argparse.ArgumentParser]]:
    """Yield the names (aliases last), summary and parser of each subcommand."""
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            summaries = {choice.dest: choice.help for choice in action._choices_actions}
            for subparser in dict.fromkeys(action.choices.values()):
                names = [name for name, each in action.choices.items() if each is subparser]
                yield names, summaries.get(names[0]) or subparser.description or "", subparser


def _arguments(parser: argparse.ArgumentParser) -> list[argparse.Action]:
    """Return the documented arguments, positional ones first."""
    documented = (
        action
        for action in parser._actions
        if action.help != argparse.SUPPRESS
        and not isinstance(action, argparse._SubParsersAction)
        and not {"--help", "--version"} & set(action.option_strings)
    )
    return sorted(documented, key=lambda action: bool(action.option_strings))


def _synopsis(parser: argparse.ArgumentParser) -> Iterator[str]:
    options = [each for each in _arguments(parser) if each.option_strings]
    for group in parser._mutually_exclusive_groups:
        if group.required:
            yield f"({' | '.join(map(_usage, group._group_actions))})"
    yield from (_usage(each) for each in options if each.required)
    if not all(each.required for each in options):
        yield "[OPTIONS]"
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            yield "COMMAND" if action.required else "[COMMAND]"
        elif not action.option_strings and action.help != argparse.SUPPRESS:
            yield _value(action) if action.required or action.nargs else f"[{_value(action)}]"


def _usage(action: argparse.Action) -> str:
    return " ".join(filter(None, (*action.option_strings[:1], _value(action))))


def _label(action: argparse.Action) -> str:
    if not action.option_strings:
        return f"`{_metavar(action)}`"
    *others, last = action.option_strings
    return ", ".join(f"`{each}`" for each in (*others, f"{last} {_value(action)}".strip()))


def _flags(label: str) -> str:
    """Return an option's label without its value, which the option's own row shows."""
    return ", ".join(f"`{flag}`" for flag in re.findall(r"`(-[\w-]+)", label)) or label


def _metavar(action: argparse.Action) -> str:
    if action.metavar:
        return action.metavar if isinstance(action.metavar, str) else " ".join(action.metavar)
    return "{" + ",".join(map(str, action.choices)) + "}" if action.choices else action.dest.upper()


def _value(action: argparse.Action) -> str:
    return {0: "", "?": "[%]", "*": "[% ...]", "+": "% ..."}.get(action.nargs, "%").replace(
        "%", _metavar(action)
    )


def _argument_help(action: argparse.Action, name: str) -> str:
    return _help((action.help or "") % {**vars(action), "prog": name})


def _help(text: str | None) -> str:
    return markdown.sentence(_OPTION.sub(lambda match: match[1] or f"`{match[2]}`", text or ""))


def _description(text: str) -> str:
    return "\n\n".join(map(_help, text.split("\n\n")))


def _epilog(text: str) -> dict[str, str]:
    """Split the end of a help text into its titled, indented sections."""
    _, *parts = re.split(r"^(\S.*):\n", text, flags=re.MULTILINE)
    return {
        title.lower(): textwrap.dedent(body).strip("\n")
        for title, body in zip(parts[::2], parts[1::2], strict=True)
    }


def _aliases(names: list[str]) -> str:
    return "".join(f", alias `{alias}`" for alias in names[1:])


def _link(name: str) -> str:
    return f"[`{name}`](#{name.replace(' ', '-')})"
