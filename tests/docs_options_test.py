"""Pages have no tables of options. They send people to `--help`, which has what they type."""

import contextlib
import io
import re
from functools import cache

import pytest

from charts_py import cli
from dwcp_runtime.cli import dwcp, runtime
from tests.doc_commands import PROGRAMS, Typed, typed
from tests.repository import ROOT

OURS = {"novacron": cli.main, "dwcp": dwcp.main, "dwcp-runtime": runtime.run}


@cache
def help_of(*words: str) -> str:
    with contextlib.redirect_stdout(io.StringIO()) as said, contextlib.suppress(SystemExit):
        OURS[words[0]]([*words[1:], "--help"])
    return said.getvalue()


def unknown(command: Typed) -> set[str]:
    """The options that the help of a command doesn't have."""
    known = command.words[:1]
    for word in command.words[1:]:
        # The help lists a subcommand as "name" or "name (alias)".
        if not re.search(rf"^    (?:\S+ \()?{re.escape(word)}\b", help_of(*known), re.MULTILINE):
            break
        known = (*known, word)
    long = {word.partition("=")[0] for word in command.words if re.match("--[a-z]", word)}
    short = {f"-{letter}" for word in command.words if re.match("-[a-z]", word) for letter in word[1:]}
    return (long | short) - set(re.findall(r"(?<![\w-])-[\w-]+", help_of(*known)))


@pytest.mark.slow
def test_every_option_that_a_page_types_is_in_the_help_of_its_command():
    """Other programs are read, too: some have a namespace `novacron`."""
    found = [
        (page.name, command.text, missing)
        for page in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md"))
        for command in typed(page.read_text(), (*OURS, *PROGRAMS, "argocd", "helm", "git"))
        if command.words[0] in OURS and (missing := unknown(command))
    ]
    assert found == []
