"""Every message that the troubleshooting page quotes exists in the source code."""

import ast
import re
from functools import cache

import pytest

from tests.repository import ROOT


def message_cells() -> list[str]:
    """Return the first cell of each row in the tables of messages."""
    page = (ROOT / "docs/troubleshooting.md").read_text()
    bodies = re.findall(r"^\| Message \|.*\n\|-.*\n((?:\|.*\n)+)", page, re.MULTILINE)
    return re.findall(r"^\| (.+?) \|", "".join(bodies), re.MULTILINE)


def quoted_messages() -> list[str]:
    return re.findall(r"`(.+?)`", " ".join(message_cells()))


@cache
def sources() -> list[str]:
    files = (path for package in ("charts_py", "dwcp_runtime") for path in (ROOT / package).rglob("*.py"))
    return [path.read_text() for path in files if not path.name.endswith("_test.py")]


def is_in_a_string_literal(fragment: str) -> bool:
    """Parse only the files that have all the words. Parsing joins literals that span several lines."""
    candidates = (source for source in sources() if all(word in source for word in fragment.split()))
    return any(
        isinstance(node, ast.Constant) and isinstance(node.value, str) and fragment in node.value
        for source in candidates
        for node in ast.walk(ast.parse(source))
    )


def test_every_row_of_a_message_table_quotes_a_message():
    assert message_cells()
    assert [cell for cell in message_cells() if not re.fullmatch("`.+`", cell)] == []


@pytest.mark.parametrize("message", quoted_messages())
def test_quoted_message_exists_in_the_source(message: str):
    assert [part for part in message.split(" ... ") if not is_in_a_string_literal(part)] == []
