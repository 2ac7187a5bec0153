"""The schema keyword with which a CRD declares the fields that identify the entries of a list."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

KEYWORD: Final = "x-kubernetes-list-map-keys"


class UniqueListKeys:
    """Implements `jsonschema_rs.KeywordValidator`."""

    def __init__(self, _parent: object, keys: Sequence[str], _path: object) -> None:
        self._keys = [str(key) for key in keys] if isinstance(keys, list) else []

    def validate(self, instance: object) -> None:
        for error in self.iter_errors(instance):
            raise error

    def iter_errors(self, instance: object) -> Iterator[ValueError]:
        seen = set()
        for entry in instance if isinstance(instance, list) else ():
            if not isinstance(entry, dict):
                continue
            identity = " and ".join(f"{key} {entry[key]}" for key in self._keys if key in entry)
            if identity and identity in seen:
                yield ValueError(f"the list already has an entry with {identity}")
            seen.add(identity)
