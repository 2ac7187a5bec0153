"""The risk that a Helm expression reaches the cluster as literal text."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import walk_mappings
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.review.model import APPLICATIONS, CRD, ObjectReview
from charts_py.review.rule_registry import on_apply

_EXPRESSION: Final = re.compile(
    r"\{\{[^{}]{0,200}?(?<![\w)])(\.(?:Values\.[a-z][\w.]*|Release\.[A-Z]\w+|Chart\.[A-Z]\w+))"
)
"""Other programs use Go templates too, so only Helm's own objects count. Grafana has `.Values.A`."""
_COMMENT: Final = re.compile(r"^[ \t]*#.*", re.MULTILINE)
_HOLDS_VALUES: Final = re.compile(r"values|helm|\.(tpl|gotmpl)$", re.IGNORECASE)
"""Matches the path of a field that is the input of another chart, which may expand it with `tpl`."""


@on_apply
def helm_expression_not_rendered(review: ObjectReview) -> Iterator[Finding]:
    if review.built_in or review.is_a(CRD, *APPLICATIONS):
        return
    added = [change.new for change in review.changes] if review.updated else review.new
    if "{{" not in str(added):
        return

    if new := _expressions(review.new) - _expressions(review.old):
        yield Finding(
            RiskRule.TEMPLATE_NOT_RENDERED,
            f"a Helm expression with {join_truncated(sorted(new), 3)} is not rendered, and reaches the "
            "cluster as literal text",
            "write the value itself, or pass the text through tpl in the chart",
        )


def _expressions(manifest: Manifest | None) -> set[str]:
    expressions: set[str] = set()
    for path, fields in walk_mappings(manifest):
        for key, value in fields.items():
            if _HOLDS_VALUES.search(f"{path}.{key}"):
                continue
            for entry in value if isinstance(value, list) else [value]:
                if isinstance(entry, str):
                    expressions.update(_EXPRESSION.findall(_COMMENT.sub("", entry)))
    return expressions
