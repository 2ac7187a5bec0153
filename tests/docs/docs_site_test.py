"""Checks what the strict site build does not: the navigation, and Markdown that only GitHub renders."""

import re

from tests.repository import ROOT


def test_navigation_lists_every_page_once():
    navigation = (ROOT / "mkdocs.yml").read_text().partition("\nnav:\n")[2]
    pages = (path.relative_to(ROOT / "docs").as_posix() for path in (ROOT / "docs").rglob("*.md"))
    assert sorted(re.findall(r"\S+\.md$", navigation, re.MULTILINE)) == sorted(pages), (
        "update nav in mkdocs.yml"
    )


def test_no_table_escapes_a_vertical_bar_in_code():
    rows = [
        (page.name, line)
        for page in (ROOT / "docs").rglob("*.md")
        for line in page.read_text().splitlines()
        if line.startswith("|")
    ]
    pages = {name for name, line in rows if any("\\|" in code for code in line.split("`")[1::2])}
    assert not pages, "the site shows the backslash; write <code>&#124;</code>"
