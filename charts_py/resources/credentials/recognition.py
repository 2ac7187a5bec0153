"""Tell the objects of an account from hand-written objects that have the same names."""

from __future__ import annotations

from typing import Any

from charts_py.contract.accessors import mapping
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources.credentials import postgresql, redis, store_entries
from charts_py.resources.credentials.accounts import STORE_SERVICE, Account, account_named, is_account_rbac


def may_read_foreign_secrets(region: Region, manifest: Manifest) -> bool:
    """Return whether an object in a platform namespace could give a team more than its own accounts."""
    if manifest["kind"] in ("Role", "RoleBinding"):
        return not is_account_rbac(manifest)
    return manifest["kind"] == "ExternalSecret" and not _is_generated(region, manifest)


def _is_generated(region: Region, manifest: Manifest) -> bool:
    identity = ObjectId.of(manifest)
    account = account_named(".".join(identity.name.split(".")[:3]))
    return account is not None and any(
        ObjectId.of(generated) == identity and _contents(generated) == _contents(manifest)
        for generated in _manifests(region, account)
    )


def _manifests(region: Region, account: Account) -> list[Manifest]:
    if account.service == "redis":
        return redis.manifests(account)
    try:
        if account.service == STORE_SERVICE:
            return store_entries.manifests(region, account)
        return postgresql.manifests(region, account)
    except ValueError:
        return []  # No call accepts this name.


def _contents(external: Manifest) -> dict[str, Any]:
    return {key: value for key, value in mapping(external, "spec").items() if key != "refreshInterval"}
