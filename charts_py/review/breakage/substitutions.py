"""Recognize text that stands for a value which is only known when Argo CD syncs."""

from __future__ import annotations

import re
from typing import Final

from charts_py.contract.accessors import value_at_field
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest

_SUBSTITUTION: Final = re.compile(r"\(random\)|placeholder-|\$\{\w|\$ARGOCD_|<path:|ENC\[")


def has_substitution(text: str) -> bool:
    """Match NovaCron's marks for random values and generator parameters, and the syntax of common plugins."""
    return _SUBSTITUTION.search(text) is not None


def depends_on_substitution(finding: Finding, manifest: Manifest | None) -> bool:
    """Return whether a value that the finding rejects is one. `manifest` is the finding's object."""
    value = value_at_field(manifest, finding.field)
    values = [str(finding.target or ""), finding.missing, *finding.rejected]
    return any(map(has_substitution, [*values, value] if isinstance(value, str) else values))
