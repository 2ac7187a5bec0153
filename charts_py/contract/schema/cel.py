"""Evaluate validation rules in the Common Expression Language (CEL) without an API server.

The subset of CEL that NovaCron's rules use is valid Python except for a few operators. This module translates
a rule to Python and compiles it, so the same rule text serves both the CRDs and the fleet reader.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from charts_py.contract.schema.setting import setting_keys

if TYPE_CHECKING:
    from _typeshed import DataclassInstance

_OPERATORS: Final = {"&&": " and ", "||": " or ", "!": " not "}
_STRING_OR_OPERATOR: Final = re.compile(r"'[^']*'|&&|\|\||!(?!=)")


@cache
def compile_rule(rule: str) -> Callable[[Any], bool]:
    """Return a predicate that tests a settings object against `rule`. A setting that is None is absent."""
    python = _STRING_OR_OPERATOR.sub(lambda predicate: _OPERATORS.get(predicate[0], predicate[0]), rule)
    if " ? " in python:
        condition, if_true, if_false = re.split(r" [?:] ", python)
        python = f"({if_true}) if ({condition}) else ({if_false})"
    program = _CelTransformer().visit(ast.parse(f"lambda self: {python}", mode="eval"))
    namespace = {"_get": _get, "has": _is_set, "size": len, "all": all, "exists": any}
    predicate: Callable[[Any], bool] = eval(
        compile(ast.fix_missing_locations(program), rule, "eval"), namespace
    )
    return predicate


def _get(settings: DataclassInstance, key: str) -> Any:
    return getattr(settings, _field_names(type(settings))[key])


@cache
def _field_names(cls: type[DataclassInstance]) -> dict[str, str]:
    return {key: name for name, key in setting_keys(cls)}


def _is_set(value: Any) -> bool:
    return value is not None


class _CelTransformer(ast.NodeTransformer):
    """Rewrites the syntax that Python and CEL share so that it has CEL's semantics."""

    def visit_Attribute(self, node: ast.Attribute) -> ast.expr:
        return _call("_get", self.visit(node.value), ast.Constant(node.attr))

    def visit_Div(self, _: ast.Div) -> ast.operator:
        return ast.FloorDiv()

    def visit_Call(self, node: ast.Call) -> ast.AST:
        """Translate the list macros `all` and `exists`, as in `self.peers.all(peer, ...)`."""
        if not isinstance(node.func, ast.Attribute):
            return self.generic_visit(node)
        entry, condition = node.args
        assert isinstance(entry, ast.Name)
        loop = ast.comprehension(ast.Name(entry.id, ast.Store()), self.visit(node.func.value), [], 0)
        return _call(node.func.attr, ast.GeneratorExp(self.visit(condition), [loop]))


def _call(function: str, *arguments: ast.expr) -> ast.Call:
    return ast.Call(ast.Name(function, ast.Load()), list(arguments), [])
