"""Every option that the docs use appears in the command's `--help`, to which the docs refer readers."""

import contextlib
import io
import re
from functools import cache

import pytest

from charts_py import cli
from dwcp_runtime.cli import dwcp, runtime
from tests.docs.doc_commands import PROGRAMS, Command, parse_commands
from tests.repository import ROOT

ENTRY_POINTS = {"novacron": cli.main, "dwcp": dwcp.main, "dwcp-runtime": runtime.run}


@cache
def help_of(*argv: str) -> str:
    with contextlib.redirect_stdout(io.StringIO()) as output, contextlib.suppress(SystemExit):
        ENTRY_POINTS[argv[0]]([*argv[1:], "--help"])
    return output.getvalue()


def unknown_options(command: Command) -> set[str]:
    """Return the options of `command` that its help does not list."""
    known = command.argv[:1]
    for word in command.argv[1:]:
        if not re.search(rf"^ {{2,4}}(?!-){re.escape(word)}\b", help_of(*known), re.MULTILINE):
            break
        known = (*known, word)
    long = {word.partition("=")[0] for word in command.argv if re.match("--[a-z]", word)}
    short = {f"-{letter}" for word in command.argv if re.match("-[a-z]", word) for letter in word[1:]}
    return (long | short) - set(re.findall(r"(?<![\w-])-[\w-]+", help_of(*known)))


def without_removed_names(page: str) -> str:
    """The upgrade notes end with the table of options that no longer exist."""
    return page.partition("## Replace the removed names")[0]


@pytest.mark.slow
def test_every_option_in_the_docs_is_in_the_help_of_its_command():
    """Other programs are parsed too, so that their argument `novacron` is not mistaken for a command."""
    problems = [
        (page.name, command.text, missing)
        for page in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md"))
        for command in parse_commands(
            without_removed_names(page.read_text()),
            (*ENTRY_POINTS, *PROGRAMS, "argocd", "helm", "git", "pip"),
        )
        if command.argv[0] in ENTRY_POINTS and (missing := unknown_options(command))
    ]
    assert problems == []
