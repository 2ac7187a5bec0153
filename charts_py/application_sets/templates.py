"""Evaluate the `{{...}}` expressions of an ApplicationSet, in Go template syntax or in the older syntax."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.application_sets import go_templates
from charts_py.application_sets.errors import InvalidApplicationSetError, UnsupportedApplicationSetError
from charts_py.application_sets.placeholders import Assumptions, OpenParameters

__all__ = ["InvalidApplicationSetError", "Parameters", "Renderer", "UnsupportedApplicationSetError"]

Parameters = Mapping[str, Any]
"""One result of a generator. It is nested for Go templates, and otherwise flat, with dotted keys."""

_EXPRESSION: Final = re.compile(r"\{\{(.*?)\}\}", re.DOTALL)
_OPAQUE_KEYS: Final = frozenset({"annotations", "helm", "info", "kustomize", "plugin"})
"""Fields that do not decide which source is synced where, and that can hold the templates of other tools."""


@dataclass(frozen=True, kw_only=True)
class Renderer:
    """Fills templates with parameters."""

    go_template: bool
    assumptions: Assumptions
    missing_key: str = "default"
    """The value of `missingkey` in `goTemplateOptions`."""
    is_exact: bool = False
    """Whether a Go template in an opaque field must be evaluated too, because the source is rendered."""

    def render(self, template: Any, parameters: Parameters, *, strict: bool = True) -> Any:
        """Return a copy of `template` with the expressions in its keys and values evaluated.

        Raises:
            UnsupportedApplicationSetError: `strict` is set, and an expression cannot be evaluated.
        """
        if isinstance(template, dict):
            rendered = {}
            for key, value in template.items():
                is_opaque = key in _OPAQUE_KEYS and not (self.go_template and self.is_exact)
                rendered_key = self.render(key, parameters, strict=strict)
                rendered[rendered_key] = self.render(value, parameters, strict=strict and not is_opaque)
            return rendered
        if isinstance(template, list):
            return [self.render(item, parameters, strict=strict) for item in template]
        if not isinstance(template, str) or "{{" not in template:
            return template
        if not self.go_template:
            return _EXPRESSION.sub(lambda match: _substitute(match, parameters, strict=strict), template)

        missing_key = self.missing_key if strict else "error"
        try:
            return go_templates.evaluate(template, parameters, missing_key, self.assumptions)
        except UnsupportedApplicationSetError:
            if strict:
                raise
            return template


def _substitute(match: re.Match[str], parameters: Parameters, *, strict: bool) -> str:
    """Return the value of an expression in the older syntax. Argo CD leaves an unknown one as it is."""
    name = match[1].strip()
    if isinstance(parameters, OpenParameters) and re.fullmatch(r"\w[\w./-]*", name):
        return str(parameters[name])
    if name not in parameters and strict:
        raise UnsupportedApplicationSetError(f"template expression {name!r} has no value")
    return str(parameters.get(name, match[0]))
