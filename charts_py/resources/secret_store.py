"""Name a region's secret store and its entries.

A team's entry is `PREFIXteam__NAMESPACE_NAME`, or `PREFIXteam--NAMESPACE--NAME` if the prefix has no
underscore. It is a JSON object with the keys of the Secret.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.region import Region

_TEAM_MARKER: Final = "team__"
"""No other entry has two underscores in a row, because no Secret's name has two dots in a row."""
HYPHENS: Final = "--"
"""Separates the parts of a team's entry if the prefix has no underscore, which Azure Key Vault rejects."""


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
    has_underscore = "_" in remote_key(region, "")
    return remote_key(region, _TEAM_MARKER if has_underscore else f"team{HYPHENS}")


def separator_after(prefix: str) -> str:
    """Return the text between the namespace and the name in the entries that start with a `team_prefix`."""
    return HYPHENS if prefix.endswith(HYPHENS) else "_"


def team_entry(region: Region, namespace: str, name: str) -> str:
    """The name cannot contain the separator, so no two namespaces get the same entry. Raises ValueError."""
    prefix = team_prefix(region)
    separator = separator_after(prefix)
    if separator in name:
        raise ValueError(f"invalid name {name!r}: {separator} separates the parts of the store's entries")
    return f"{prefix}{namespace}{separator}{name}"


def entry_source(region: Region, entry: str) -> dict[str, Any]:
    """Return the fields of an ExternalSecret that read all keys of an entry."""
    return {"secretStoreRef": store_reference(region), "dataFrom": [{"extract": {"key": entry}}]}
