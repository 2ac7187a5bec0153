"""Name a region's secret store and its entries."""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.region import Region

_TEAM_MARKER: Final = "team__"
"""No other entry has two underscores in a row, because no Secret's name has two dots in a row."""


def store_name(region: Region) -> str:
    """Return the name of the ClusterSecretStore."""
    return (region.secrets and region.secrets.store) or names.SECRET_STORE


def store_reference(region: Region) -> dict[str, str]:
    return {"kind": "ClusterSecretStore", "name": store_name(region)}


def remote_key(region: Region, name: str) -> str:
    """Return the name of a Secret's entry in the secret store. It has no dots, which Google rejects."""
    prefix = region.secrets.prefix if region.secrets is not None else None
    return f"{prefix or f'{names.PRODUCT}_{region.environment}_{region.name}_'}{name.replace('.', '_')}"


def team_prefix(region: Region) -> str:
    return remote_key(region, _TEAM_MARKER)


def team_entry(region: Region, namespace: str, name: str) -> str:
    """Neither part can contain an underscore, so no two namespaces get the same entry."""
    return f"{team_prefix(region)}{namespace}_{name}"


def entry_source(region: Region, entry: str) -> dict[str, Any]:
    """Return the fields of an ExternalSecret that read all keys of an entry."""
    return {"secretStoreRef": store_reference(region), "dataFrom": [{"extract": {"key": entry}}]}
