"""Merge `fleet/_all.yaml`, which holds the settings of all environments, into one environment's file.

The result is one tree, so other code need not know about the two files. Each inherited value has the name of
the shared file in its `Mark`, from which problems and causes take it.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.repository import ALL_ENVIRONMENTS
from charts_py.contract.settings.add_ons import VALUES
from charts_py.contract.settings.additions import PATCHES
from charts_py.fleet.yaml_reader import YamlDocument, read_yaml
from charts_py.inputs.positions import Entry, KeyPath, Node

SHARED_FILE: Final = f"{ALL_ENVIRONMENTS}.yaml"

ENVIRONMENT_KEYS: Final = ("environment", "regions", "home")
"""The top-level keys that the shared file cannot have."""

_NOT_MERGED: Final = (*ENVIRONMENT_KEYS, "waivers")
"""The waivers of both files apply, so one list does not replace the other."""


def environment_files(fleet: Path) -> list[Path]:
    """Return the files of a fleet's directory that each describe an environment."""
    return sorted(path for path in path_checks.glob(fleet, "[!.]*.yaml") if path.name != SHARED_FILE)


def parse_shared(data: bytes | None, file: str) -> YamlDocument | None:
    """Parse the shared file without validating it. Return None if it is missing or has no content."""
    document = read_yaml(data or b"", file, may_be_empty=True)
    if document.root is None:
        return document if document.problems else None
    return YamlDocument(
        source=document.source, root=_in_file(document.root, file), problems=document.problems
    )


def _in_file(node: Node, file: str) -> Node:
    entries = {
        key: Entry(entry.mark._replace(file=file), _in_file(entry.node, file))
        for key, entry in node.entries.items()
    }
    return node._replace(mark=node.mark._replace(file=file), entries=entries)


def inherit(own: Node, shared: Node | None) -> Node:
    """Return an environment's file on top of the shared file, by the rules of `merge.deep_merge`.

    A null that removes an inherited key stays in `entries`, so that its line can be reported, but it is
    absent from `value`.
    """
    if shared is None:
        return own
    entries = {key: entry for key, entry in shared.entries.items() if key not in _NOT_MERGED}
    return _merged(own, shared._replace(entries=entries), ())


def _merged(own: Node, shared: Node, path: KeyPath) -> Node:
    if not (isinstance(own.value, dict) and isinstance(shared.value, dict)):
        return own

    entries = dict(shared.entries)
    removed = set()
    for key, entry in own.entries.items():
        inherited = entries.get(key)
        if inherited is None:
            entries[key] = entry
            continue
        entries[key] = entry._replace(node=_merged(entry.node, inherited.node, (*path, key)))
        if entry.node.value is None and not _keeps_null(path):
            removed.add(key)

    value = {key: entry.node.value for key, entry in entries.items() if key not in removed}
    return own._replace(value=value, entries=entries)


def _keeps_null(mapping: KeyPath) -> bool:
    """Return whether a mapping is inside a patch or Helm values, where a null has its own effect."""
    return mapping[:1] == ("defaults",) and any(key in (PATCHES, VALUES) for key in mapping[:-1])
