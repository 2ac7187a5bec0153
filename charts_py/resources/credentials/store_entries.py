"""Deliver a team's entry of the secret store.

The team gets no access to the store. NovaCron reads the entry into its own namespace, and the team's
namespace may read only that Secret, as with the password of a database.
"""

from __future__ import annotations

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.credentials import accounts
from charts_py.resources.credentials.accounts import Account
from charts_py.resources.secret_store import entry_source, team_entry


def manifests(region: Region, account: Account) -> list[Manifest]:
    """Return the objects that create the team's Secret. Removing them leaves the entry in the store."""
    source = entry_source(region, team_entry(region, account.namespace, account.name))
    original = accounts.external_secret(
        account.platform_name, names.NAMESPACE, {"refreshInterval": accounts.REFRESH_INTERVAL, **source}, {}
    )
    # A team's missing or invalid entry must not hold back the platform's rollout. With this policy, a missing
    # entry is an error only for the team's ExternalSecret, which keeps its last values.
    original["spec"]["target"]["deletionPolicy"] = "Delete"
    original["metadata"]["annotations"][labels.IGNORE_HEALTH] = "true"
    copy = accounts.team_secret(account, {"dataFrom": [{"extract": {"key": account.platform_name}}]}, {})
    return [original, *accounts.reader(account), copy]
