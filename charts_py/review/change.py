"""Compute the differences between two versions of an object, as JSON Patch operations in order."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final, Literal

from charts_py.contract.accessors import entry_names
from charts_py.contract.schema.quantity import parse_quantity
from charts_py.inputs.positions import KeyPath

Operation = Literal["add", "remove", "replace"]

_QUANTITY: Final = re.compile(
    r"spec\.(.*\.)?((default|defaultRequest|hard|limits|requests)\.[^[]+|averageValue|sizeLimit)"
)

VERSION_LABELS: Final = ("app.kubernetes.io/version", "chart", "helm.sh/chart")
"""The label `version` is not among them, because service meshes route by it."""


@dataclass(frozen=True, kw_only=True)
class Change:
    """One value that differs. `op`, `pointer` and `new` form a JSON Patch operation (RFC 6902)."""

    path: str
    """The path for display, such as `spec.template.spec.containers[api].image`."""
    old: Any = None
    new: Any = None
    op: Operation = "replace"
    steps: KeyPath = ()
    """The keys and list indexes that lead to the value after all earlier changes have been applied."""

    @property
    def pointer(self) -> str:
        """The steps as a JSON Pointer (RFC 6901)."""
        return "".join("/" + str(step).replace("~", "~0").replace("/", "~1") for step in self.steps)

    @property
    def is_same_quantity(self) -> bool:
        """Whether only the notation of a quantity changes, as from `1Gi` to `1024Mi`."""
        return (
            bool(_QUANTITY.fullmatch(self.path))
            and parse_quantity(self.old) == parse_quantity(self.new) is not None
        )

    def is_under(self, *paths: str) -> bool:
        """Return whether the value is at one of the paths or nested below it."""
        return any(self.path == path or self.path.startswith((f"{path}.", f"{path}[")) for path in paths)


def changes(old: Any, new: Any) -> tuple[Change, ...]:
    """Return every difference between two values. The order of mapping keys is ignored."""
    return tuple(_changes(old, new, "", ()))


def _changes(old: Any, new: Any, path: str, steps: KeyPath) -> Iterator[Change]:
    if strictly_equal(old, new):
        return
    if isinstance(old, dict) and isinstance(new, dict):
        for key in [*new, *(key for key in old if key not in new)]:
            child_path, child_steps = f"{path}.{key}" if path else key, (*steps, key)
            if key not in old:
                yield Change(path=child_path, new=new[key], op="add", steps=child_steps)
            elif key not in new:
                yield Change(path=child_path, old=old[key], op="remove", steps=child_steps)
            else:
                yield from _changes(old[key], new[key], child_path, child_steps)
    elif isinstance(old, list) and isinstance(new, list):
        yield from _list_changes(old, new, path, steps)
    else:
        yield Change(path=path, old=old, new=new, steps=steps)


def _list_changes(old: list[Any], new: list[Any], path: str, steps: KeyPath) -> Iterator[Change]:
    """Compare two lists, pairing entries by name.

    A list without names, or a reordered one, is replaced as a whole.
    """
    before, after = (
        {name: index for index, name in enumerate(side)} for side in entry_names(old, new) or ((), ())
    )
    common = [name for name in before if name in after]
    if not (before or after) or common != [name for name in after if name in before]:
        yield Change(path=path, old=old, new=new, steps=steps)
        return
    # Removals go from the end and additions from the start, so that every index is valid when it is applied.
    for name, index in reversed(before.items()):
        if name not in after:
            yield Change(path=f"{path}[{name}]", old=old[index], op="remove", steps=(*steps, index))
    for name, index in after.items():
        if name in before:
            yield from _changes(old[before[name]], new[index], f"{path}[{name}]", (*steps, index))
        else:
            yield Change(path=f"{path}[{name}]", new=new[index], op="add", steps=(*steps, index))


def strictly_equal(old: Any, new: Any) -> bool:
    """Compare two values. Unlike Python's `==`, this distinguishes `1` from `true`."""
    if old is new:
        return True
    if type(old) is not type(new) or old != new:
        return False
    if isinstance(old, dict):
        return all(strictly_equal(value, new[key]) for key, value in old.items())
    return not isinstance(old, list) or all(map(strictly_equal, old, new, strict=True))
