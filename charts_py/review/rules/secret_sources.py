"""The risk that an existing Secret gets its values from another place in a secret store.

The manifests cannot show whether that place has the same values, or any.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from charts_py.contract.accessors import mapping, text, walk
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.review.model import EXTERNAL_SECRET, SECRET_STORES, ObjectReview
from charts_py.review.rule_registry import on_apply

_ENTRY_PATHS: Final = "spec.data[].remoteRef.key spec.dataFrom[].extract.key"
_GENERATOR_PATH: Final = "spec.dataFrom[].sourceRef.generatorRef.name"
_LOCATION_FIELDS: Final = (
    "region",
    "service",
    "projectID",
    "server",
    "path",
    "namespace",
    "vaultUrl",
    "remoteNamespace",
)
"""The fields with which the providers for the clouds, Vault and Kubernetes locate their entries."""

_FIX: Final = "store the current values there before you merge"
_LISTED_ENTRIES: Final = 3


class _Entry(NamedTuple):
    store: str
    name: str


@on_apply
def secret_reads_other_entries(review: ObjectReview) -> Iterator[Finding]:
    if not (review.is_a(EXTERNAL_SECRET) and review.updated):
        return

    old, new = _entries(review.old), _entries(review.new)
    removed_generators = _values(review.old, _GENERATOR_PATH) - _values(review.new, _GENERATOR_PATH)
    # An entry that is only added replaces no value.
    if new - old and (old - new or removed_generators):
        names = join_truncated(sorted(entry.name for entry in new - old), _LISTED_ENTRIES)
        store = text(review.new, "spec", "secretStoreRef", "name")
        consequence = f"the Secret's values are replaced with those of {names} in the secret store {store}"
        yield Finding(RiskRule.SECRET_SOURCE_CHANGED, consequence, _FIX)


@on_apply
def secret_store_moved(review: ObjectReview) -> Iterator[Finding]:
    if review.is_a(*SECRET_STORES) and review.updated and _location(review.old) != _location(review.new):
        consequence = (
            "the store reads its entries from another place, which replaces the values of its Secrets"
        )
        yield Finding(RiskRule.SECRET_SOURCE_CHANGED, consequence, _FIX)


def _entries(external_secret: Manifest | None) -> set[_Entry]:
    store = text(external_secret, "spec", "secretStoreRef", "name")
    return {_Entry(store, name) for name in _values(external_secret, _ENTRY_PATHS)}


def _values(manifest: Manifest | None, paths: str) -> set[str]:
    return {value for _, value in walk(manifest, paths) if isinstance(value, str)}


def _location(store: Manifest | None) -> dict[str, list[str]]:
    providers = mapping(store, "spec", "provider")
    return {
        name: [text(settings, field) for field in _LOCATION_FIELDS] for name, settings in providers.items()
    }
