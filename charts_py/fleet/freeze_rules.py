"""Validation rules for `argocd.freezes`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from charts_py.contract.accessors import sequence, text
from charts_py.contract.argocd import freezes
from charts_py.fleet.settings_rules import BrokenRule


def freeze_findings(data: Mapping[str, Any]) -> Iterator[BrokenRule]:
    """Yield the findings of a fleet file, which does not have to conform to the schema."""
    names = set()
    for position, entry in enumerate(sequence(data, "argocd", "freezes")):
        freeze = freezes.parse([text(entry, key) for key in freezes.KEYS])
        if freeze is None:
            continue  # The schema reports it.
        path = ("argocd", "freezes", position)
        if freeze.name in names:
            yield BrokenRule((*path, "name"), "another freeze has this name; rename one of them")
        names.add(freeze.name)
        if mistake := freezes.find_mistake(freeze):
            yield BrokenRule((*path, mistake.key), mistake.message)
