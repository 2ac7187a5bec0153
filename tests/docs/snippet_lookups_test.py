"""The cluster suites find the snippets of the guides by content, so an edit to a guide can break them."""

import ast

import pytest

from tests.docs.guide_examples import example
from tests.platform import guides
from tests.repository import ROOT

LOOKUPS = {
    "guides.command": guides.command,
    "guides.settings": guides.settings,
    "guides.snippet": guides.snippet,
    "example": example,
}
SIGNS_OF_USE = ("guides.command(", "guides.settings(", "guides.snippet(", "guide_examples import example")


def constant_lookups(source):
    """Yield the name and the arguments of each lookup that takes only literals and module constants."""
    tree = ast.parse(source)
    constants = {
        ast.unparse(each.target): each.value for each in tree.body if isinstance(each, ast.AnnAssign)
    }
    for call in ast.walk(tree):
        if isinstance(call, ast.Call) and (name := ast.unparse(call.func)) in LOOKUPS:
            arguments = [constants.get(ast.unparse(each), each) for each in call.args]
            if all(isinstance(each, ast.Constant) for each in arguments):
                yield name, [each.value for each in arguments]


@pytest.mark.slow
def test_each_snippet_that_a_suite_names_is_in_its_guide_once():
    sources = (file.read_text() for file in (ROOT / "tests").rglob("*.py"))
    lookups = [
        lookup
        for source in sources
        if any(each in source for each in SIGNS_OF_USE)
        for lookup in constant_lookups(source)
    ]
    assert {name for name, _ in lookups} == LOOKUPS.keys()
    for name, arguments in lookups:
        assert LOOKUPS[name](*arguments), (name, arguments)
