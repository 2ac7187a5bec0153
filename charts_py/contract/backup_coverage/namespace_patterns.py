"""Write a namespace as a Velero pattern that matches only that namespace, such as `sho[p]`, and read it back.

Velero rejects a whole backup that names a Namespace with its exclusion label, and reports a partial failure
if a named one does not exist. It skips both if a pattern matches them. A Schedule and a team's Namespace are
in different layers, so a freeze, an override or a wave can leave them at different commits.
"""

from __future__ import annotations

import re
from typing import Final

from charts_py.contract.accessors import texts

_NAME: Final = re.compile(r"[a-z0-9-]{1,61}")
"""Velero limits a pattern to 63 characters, including its brackets."""

_EXACT_PATTERN: Final = re.compile(r"([a-z0-9-]*)\[([a-z0-9])\]")


def to_pattern(entry: str) -> str:
    """Return the pattern for a name. Any other entry of `includedNamespaces` is returned unchanged."""
    return f"{entry[:-1]}[{entry[-1]}]" if _NAME.fullmatch(entry) else entry


def to_name(entry: str) -> str:
    """Reverse `to_pattern`."""
    match = _EXACT_PATTERN.fullmatch(entry)
    return match[1] + match[2] if match else entry


def listed_namespaces(spec: object) -> list[str]:
    """Return the `includedNamespaces` of a backup's spec, with a name for each pattern of one namespace."""
    return [to_name(each) for each in texts(spec, "includedNamespaces")]
