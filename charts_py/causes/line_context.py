"""Find the names that tell whose objects a line of Python works on, without running it. No I/O."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator
from typing import Final

_DEFINITIONS: Final = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)


def context_by_line(module: ast.Module) -> dict[int, set[str]]:
    """Return the context of each line, by its index.

    The context has the names and strings of the line's statement, the names of the functions and classes
    around it, and the contexts of the statements that last assigned its variables. In `add_database(web)`, it
    thus includes the name of the chart in which `web` was created. Strings stay whole, because a host name
    can contain the name of another team.
    """
    contexts: dict[int, set[str]] = {}

    def visit(block: Iterable[ast.stmt], outer: set[str], variables: dict[str, set[str]]) -> None:
        for statement in block:
            own, nested = _parts(statement)
            uses = [node for node in own if isinstance(node, ast.Name)]
            context = outer | set(map(normalized, _texts(own)))
            context = context.union(*(variables.get(use.id, ()) for use in uses if not _is_assigned(use)))
            variables.update((use.id, context) for use in uses if _is_assigned(use))
            # The nested statements then replace the contexts of their own lines.
            lines = range(statement.lineno - 1, statement.end_lineno or statement.lineno)
            contexts.update(dict.fromkeys(lines, context))

            if isinstance(statement, _DEFINITIONS):
                parameters: dict[str, set[str]] = {
                    node.arg: set() for node in own if isinstance(node, ast.arg)
                }
                visit(nested, outer | {normalized(statement.name)}, variables | parameters)
            else:
                visit(nested, outer, variables)

    visit(module.body, set(), {})
    return contexts


def normalized(name: str) -> str:
    """Return the same text for the chart `web-shop`, the variable `web_shop` and the class `WebShop`."""
    return name.lower().replace("_", "").replace("-", "")


def _parts(statement: ast.stmt) -> tuple[list[ast.AST], list[ast.stmt]]:
    """Return the nodes of a statement itself, and the statements that are nested in it."""
    own: list[ast.AST] = [statement]
    nested: list[ast.stmt] = []
    for node in own:  # The list grows while it is read.
        for child in ast.iter_child_nodes(node):
            if isinstance(child, ast.stmt):
                nested.append(child)
            else:
                own.append(child)
    return own, sorted(nested, key=lambda each: each.lineno)


def _is_assigned(name: ast.Name) -> bool:
    return isinstance(name.ctx, ast.Store)


def _texts(nodes: Iterable[ast.AST]) -> Iterator[str]:
    """Yield the names and the strings."""
    for node in nodes:
        yield from (value for _, value in ast.iter_fields(node) if isinstance(value, str))
