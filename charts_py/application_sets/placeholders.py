"""Stand in for the parameters that only a service knows, and record what depends on them."""

from __future__ import annotations

import hashlib
import json
import re
from dataclasses import dataclass, field
from typing import Any, Final

_PREFIX: Final = "placeholder-"

PULL_REQUEST_LABELS: Final = {
    "number": "pr",
    "title": "title",
    "author": "author",
    "branch": "branch",
    "branch_slug": "slug",
    "target_branch": "target",
    "target_branch_slug": "target-slug",
    "head_sha": "sha",
    "head_short_sha": "sha8",
    "head_short_sha_7": "sha7",
}
"""The label of each parameter's placeholder. They are short, because Helm limits a release name."""


def placeholder(label: str) -> str:
    """Return a text that is valid in an object's name, in a host name and as an image tag."""
    return _PREFIX + re.sub(r"[^a-z0-9]+", "-", label.removeprefix(_PREFIX).lower()).strip("-")


def has_placeholder(text: str) -> bool:
    return _PREFIX in text


def abbreviate(text: str) -> str:
    """Reduce each placeholder to its label, for a name in which only the real value would fit."""
    return text.replace(_PREFIX, "")


class OpenParameters(dict[str, Any]):
    """The result of a plugin generator, which can have any further key."""

    def __missing__(self, key: str) -> str:
        return placeholder(key)


@dataclass(frozen=True, kw_only=True)
class Unevaluated:
    """A part of an ApplicationSet whose effect the generated Applications do not show."""

    reason: str
    """Why a change to this part is not evaluated."""
    digest: str


@dataclass(kw_only=True)
class Assumptions:
    """Collects what one expansion could not know."""

    placeholder_generators: list[str] = field(default_factory=list)
    unevaluated: set[Unevaluated] = field(default_factory=set)
    branching_templates: set[str] = field(default_factory=set)
    """The templates in which a placeholder decides a condition or a loop."""
    has_unmatched_selection: bool = False

    def record(self, reason: str, part: Any) -> None:
        digest = hashlib.sha256(json.dumps(part, sort_keys=True).encode()).hexdigest()
        self.unevaluated.add(Unevaluated(reason=reason, digest=digest))

    def is_unknown(self, value: Any) -> bool:
        """Return whether a value is a placeholder, or a text that contains one."""
        return bool(self.placeholder_generators) and isinstance(value, str) and has_placeholder(value)
