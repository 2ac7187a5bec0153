"""Find the entries of the secret store that the user's app needs, without running the app."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Final, NamedTuple

from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, text, walk
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.workload_kinds import WORKLOAD_KINDS
from charts_py.resources.credentials.accounts import EXTERNAL_SECRET, Account, account_named

_KEY_REFERENCES: Final = tuple(
    f"spec.{group}[].env[].valueFrom.secretKeyRef" for group in ("initContainers", "containers")
)


class TeamEntry(NamedTuple):
    account: Account
    entry: str
    external_secret: Manifest


def team_entries(manifests: Collection[Manifest]) -> Iterator[TeamEntry]:
    """Yield each account of a region that reads an entry, in the order of `manifests`."""
    for manifest in manifests:
        identity = ObjectId.of(manifest)
        if (qualified_kind(identity), identity.namespace) != (EXTERNAL_SECRET, names.NAMESPACE):
            continue
        if account := account_named(identity.name):
            for source in mappings(manifest, "spec", "dataFrom"):
                # A password that the cluster generates has no entry.
                if entry := text(source, "extract", "key"):
                    yield TeamEntry(account, entry, manifest)


def keys_in_use(account: Account, manifests: Collection[Manifest]) -> tuple[str, ...]:
    """Return the keys of the team's Secret that its containers name."""
    keys = set()
    for manifest in manifests:
        identity = ObjectId.of(manifest)
        kind = WORKLOAD_KINDS.get(qualified_kind(identity))
        if kind is None or identity.namespace != account.namespace:
            continue
        template = mapping(manifest, *kind.template)
        for path in _KEY_REFERENCES:
            for _, reference in walk(template, path):
                if text(reference, "name") == account.secret_name:
                    keys.add(text(reference, "key"))
    return tuple(sorted(keys))
