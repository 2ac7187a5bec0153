"""Read a fleet file as it was written, without validation or merging."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from charts_py.contract.accessors import mapping, mappings
from charts_py.contract.schema.patterns import KUBERNETES
from charts_py.contract.schema.setting import matches
from charts_py.contract.settings.waiver import Waiver
from charts_py.contract.third_party import DEFAULT_KUBERNETES
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.inputs.positions import Node

_WAIVER_KEYS = {"rule", "object", "reason", "expires"}


@dataclass(frozen=True, kw_only=True)
class RawFleetFile:
    root: Node
    regions: tuple[str, ...]
    """The names of the regions."""
    waivers: tuple[Waiver, ...]
    """The waivers that have all required keys."""


def read_raw_fleet_file(file: Path) -> RawFleetFile | None:
    """Parse a fleet file without validating it.

    Return None if the file is missing or unreadable. `novacron synth` reports the reason.
    """
    try:
        document = read_yaml(file.read_bytes(), file.as_posix())
    except OSError:
        return None
    if document.root is None or not isinstance(document.root.value, dict):
        return None
    regions = tuple(str(each["name"]) for each in mappings(document.mapping, "regions") if "name" in each)
    complete = (each for each in mappings(document.mapping, "waivers") if each.keys() >= _WAIVER_KEYS)
    return RawFleetFile(root=document.root, regions=regions, waivers=tuple(map(read_waiver, complete)))


def read_waiver(fields: Mapping[str, Any]) -> Waiver:
    """Read a waiver of a fleet file that was not validated, and that can have other keys and types."""
    return Waiver(
        rule=str(fields["rule"]),
        object=str(fields["object"]),
        reason=str(fields["reason"]),
        expires=str(fields["expires"]),
    )


def kubernetes_version(data: Mapping[str, Any], region: str) -> str:
    """Return the Kubernetes version of a region in a fleet file that was not validated."""
    own = [each for each in mappings(data, "regions") if each.get("name") == region]
    for settings in (*own, mapping(data, "defaults")):
        value = settings.get("kubernetes")
        version = f"{value:.2f}" if isinstance(value, float) else str(value)  # It may be unquoted.
        if matches(KUBERNETES, version):
            return version
    return DEFAULT_KUBERNETES
