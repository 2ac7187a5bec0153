"""Look up the objects that a region has after a change, without scanning them for each changed object."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from charts_py.contract.accessors import mapping, value_at
from charts_py.contract.manifest import Manifest


class RegionObjects:
    """The objects of one region, which all of its reviews share. Each kind is read once, on demand."""

    def __init__(
        self,
        read: Callable[[str], Sequence[Manifest]] = lambda kind: (),
        kinds: Callable[[], Iterable[str]] = tuple,
    ) -> None:
        self.kinds = kinds
        self._read = read
        self._by_kind: dict[str, Sequence[Manifest]] = {}
        self._by_target: dict[tuple[str, str], dict[str, list[Manifest]]] = {}

    def of_kind(self, kind: str) -> Sequence[Manifest]:
        if kind not in self._by_kind:
            self._by_kind[kind] = self._read(kind)
        return self._by_kind[kind]

    def referring(self, kind: str, field: str, namespace: Any, name: Any) -> Sequence[Manifest]:
        """Return the objects of a kind in a namespace whose reference at `field` has this name."""
        if (kind, field) not in self._by_target:
            # The keys are text, because an invalid manifest can have a list in place of a name.
            index: dict[str, list[Manifest]] = {}
            for manifest in self.of_kind(kind):
                target = (
                    value_at(manifest, "metadata", "namespace"),
                    mapping(manifest, *field.split(".")).get("name"),
                )
                index.setdefault(repr(target), []).append(manifest)
            self._by_target[kind, field] = index
        return self._by_target[kind, field].get(repr((namespace, name)), ())
