"""The history's policy for the accounts of `add_database` and `add_user`. See `history.py`."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import value_at
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.output import generator_version
from charts_py.resources.credentials import postgresql, redis
from charts_py.synth.generated_version import Version
from charts_py.synth.history import Entry, History, Source, unforgotten

_LAST_WITHOUT_DISABLING: Final = "3.6.0"
_LAST_THAT_NEEDED_ARGOCD: Final = "3.7.0"

_ROLE_FILE: Final = f"/{postgresql.ROLE_KIND}_"
_REDIS_USER_FILE: Final = f"/ExternalSecret.external-secrets.io_{names.NAMESPACE}_redis."


@dataclass(frozen=True, kw_only=True)
class CommittedAccount(Entry):
    """A DatabaseRole, or the ExternalSecret that generates a Redis user's password."""

    path: str
    """The file, relative to the fleet's root."""
    manifest: Manifest
    is_role: bool

    @property
    def may_be_disabled(self) -> bool:
        """Whether it is still as NovaCron generated it, and not the user's own."""
        return postgresql.is_retained_role(self.manifest) if self.is_role else redis.is_user(self.manifest)


def synced_accounts(history: History) -> list[CommittedAccount]:
    """Return the roles that the next commit must declare or disable in the regions that Argo CD syncs.

    Argo CD prunes a Redis user, but that would not disable a role.
    """
    return _accounts(history.sources(), [_ROLE_FILE], _LAST_WITHOUT_DISABLING, forgets=history.forgets)


def applied_accounts(history: History, on_disk: Version, *, forgets: bool) -> list[CommittedAccount]:
    """Return the accounts that the next files must declare or disable in the regions without Argo CD.

    Such a region gets its files with or without a commit, so the working tree has the record. The commits
    add the enabled accounts that a revert or a deleted directory has dropped from it.
    """
    commits = replace(history, merge_bases=(), forgets=False).sources()
    sources = [
        *(replace(each, is_outdated=True) for each in commits),
        Source(version=on_disk, is_parent=True),
    ]
    return _accounts(sources, [_ROLE_FILE, _REDIS_USER_FILE], _LAST_THAT_NEEDED_ARGOCD, forgets=forgets)


def _accounts(
    sources: Iterable[Source], files: Sequence[str], last_without_records: str, *, forgets: bool
) -> list[CommittedAccount]:
    entries: list[CommittedAccount] = []
    restorable: set[tuple[str, Hashable]] = set()
    for source in sources:
        accounts = list(_read_accounts(source, files))
        entries += accounts
        # An upgrade must not change an account whose call an earlier release has removed.
        if accounts and (source.is_parent or _is_newer(source.version, last_without_records)):
            restorable.update((each.region, each.key) for each in accounts)

    needed = unforgotten(entries, forgets=forgets, is_held=_is_pinned)
    return [each for each in needed if (each.region, each.key) in restorable and each.may_be_disabled]


def _read_accounts(source: Source, files: Sequence[str]) -> Iterator[CommittedAccount]:
    """Yield each generated object whose path contains one of `files`, including the user's own."""
    paths = [path for path in source.version.paths if any(each in path for each in files)]
    for path, _, manifest in source.version.generated_objects(paths):
        identity = ObjectId.of(manifest)
        is_role = qualified_kind(identity) == postgresql.ROLE_KIND
        yield CommittedAccount(
            source=source,
            region="/".join(path.split("/")[1:3]),
            key=identity,
            is_declared=bool(value_at(manifest, "spec", "login")) if is_role else redis.is_enabled(manifest),
            path=path,
            manifest=manifest,
            is_role=is_role,
        )


def _is_newer(version: Version, release: str) -> bool:
    (content,) = version.read([generator_version.VERSION_FILE])
    recorded = (content or b"").decode(errors="replace")
    return generator_version.newer_version(recorded, release) is not None


def _is_pinned(account: CommittedAccount) -> bool:
    """Return whether an override has kept commits from the cluster, which may not have disabled it."""
    deployed = account.source.version.deployed
    return deployed.directory_of(account.path) in deployed.pinned
