"""Read a fleet file as it was written, with the values that it inherits, but without validation."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from charts_py.contract import path_checks
from charts_py.contract.accessors import mapping, mappings
from charts_py.contract.schema.patterns import KUBERNETES
from charts_py.contract.schema.setting import matches
from charts_py.contract.settings.waiver import Waiver
from charts_py.contract.third_party import DEFAULT_KUBERNETES
from charts_py.fleet.shared_file import SHARED_FILE, inherit, parse_shared
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.inputs.positions import Node

_WAIVER_KEYS = {"rule", "object", "reason", "expires"}


@dataclass(frozen=True, kw_only=True)
class RawFleetFile:
    root: Node
    """The values of `own` on top of those of `shared`."""
    own: Node
    shared: Node | None
    """The content of `fleet/_all.yaml`."""
    regions: tuple[str, ...]
    """The names of the regions."""
    waivers: tuple[Waiver, ...]
    """The waivers that have all required keys."""


def read_raw_fleet_file(file: Path) -> RawFleetFile | None:
    """Parse a fleet file without validating it.

    Return None if the file is missing or unreadable. `novacron synth` reports the reason.
    """
    return parse_raw_fleet_file(file, _read)


def _read(file: Path) -> bytes | None:
    try:
        return file.read_bytes() if path_checks.is_file(file) else None
    except OSError:
        return None


def parse_raw_fleet_file(file: Path, read: Callable[[Path], bytes | None]) -> RawFleetFile | None:
    """Like `read_raw_fleet_file`, with the contents that `read` returns, such as those of a commit."""
    document = read_yaml(read(file) or b"", file.as_posix())
    if document.root is None or not isinstance(document.root.value, dict):
        return None
    regions = tuple(str(each["name"]) for each in mappings(document.mapping, "regions") if "name" in each)

    shared_path = file.with_name(SHARED_FILE)
    shared = parse_shared(read(shared_path), shared_path.as_posix())
    shared_root = shared.root if shared else None
    waivers = [*mappings(document.mapping, "waivers"), *mappings(shared and shared.mapping, "waivers")]
    complete = (each for each in waivers if each.keys() >= _WAIVER_KEYS)
    return RawFleetFile(
        root=inherit(document.root, shared_root),
        own=document.root,
        shared=shared_root,
        regions=regions,
        waivers=tuple(map(read_waiver, complete)),
    )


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
