"""The format of the ConfigMap `names.BACKUP_COVERAGE`, which lists the namespaces of a region."""

from __future__ import annotations

from collections.abc import Iterable

from charts_py.contract.accessors import text


def scope_data(namespaces: Iterable[str]) -> dict[str, str]:
    return {"namespaces": "".join(f"{name}\n" for name in sorted(namespaces))}


def parse_scope(config_map: object) -> set[str]:
    return set(text(config_map, "data", "namespaces").split())
