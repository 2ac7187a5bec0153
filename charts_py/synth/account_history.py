"""Read the accounts of `add_database` and `add_user` from earlier versions of the generated files."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import value_at
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.repository import GENERATED, path_in_region
from charts_py.inputs.documents import parse_objects
from charts_py.output import generator_version
from charts_py.output.ownership import identifies_itself
from charts_py.resources.credentials import postgresql, redis
from charts_py.synth.generated_version import Version

_LAST_WITHOUT_DISABLING: Final = "3.6.0"
_LAST_THAT_NEEDED_ARGOCD: Final = "3.7.0"

_ROLE_FILE: Final = f"/{postgresql.ROLE_KIND}_"
_REDIS_USER_FILE: Final = f"/ExternalSecret.external-secrets.io_{names.NAMESPACE}_redis."


@dataclass(frozen=True, kw_only=True)
class CommittedAccount:
    """A DatabaseRole, or the ExternalSecret that generates a Redis user's password."""

    region: str
    """`ENVIRONMENT/REGION`."""
    path: str
    """The file, relative to the region's directory."""
    manifest: Manifest

    @property
    def key(self) -> tuple[str, ObjectId]:
        return self.region, ObjectId.of(self.manifest)

    @property
    def is_role(self) -> bool:
        return qualified_kind(ObjectId.of(self.manifest)) == postgresql.ROLE_KIND

    @property
    def is_enabled(self) -> bool:
        if self.is_role:
            return bool(value_at(self.manifest, "spec", "login"))
        return redis.is_enabled(self.manifest)

    @property
    def may_be_disabled(self) -> bool:
        """Whether it is still as NovaCron generated it, and not the user's own."""
        return postgresql.is_retained_role(self.manifest) if self.is_role else redis.is_user(self.manifest)


def read_account_history(
    parents: Sequence[Version], earlier: Sequence[Version], *, forgets: bool
) -> Mapping[str, Sequence[CommittedAccount]]:
    """Return the roles that the next commit must declare or disable, by `Region.path`.

    This is for the regions that Argo CD syncs. It prunes a Redis user, but that would not disable a role.

    Args:
        parents: The parents of the next commit.
        earlier: The versions whose roles a revert or a merge conflict can have dropped.
        forgets: Whether the next commit is the result of `--forget-removed`.
    """
    count = max(parent.forgotten or 0 for parent in parents)

    latest: dict[tuple[str, ObjectId], CommittedAccount] = {}
    once_enabled: set[tuple[str, ObjectId]] = set()
    recorded = set()
    for position, version in enumerate((*earlier, *parents)):
        roles = list(_read_accounts(version, [_ROLE_FILE]))
        once_enabled.update(role.key for role in roles if role.is_enabled)
        # An upgrade must not change a role whose call an earlier release has removed.
        if roles and position < len(earlier) and not _is_newer(version, _LAST_WITHOUT_DISABLING):
            continue

        is_forgotten = (version.forgotten or 0) != count
        for role in roles:
            latest[role.key] = role
            if not is_forgotten and (not forgets or _is_pinned(version, role)):
                recorded.add(role.key)

    # A role that one of these versions enables may not be disabled in the cluster yet.
    needed = recorded | once_enabled
    roles = [role for key, role in latest.items() if key in needed and role.may_be_disabled]
    return group_by(roles, lambda role: role.region)


def read_applied_accounts(
    on_disk: Version, parents: Sequence[Version], earlier: Sequence[Version], *, forgets: bool
) -> Mapping[str, Sequence[CommittedAccount]]:
    """Return the accounts that the next files must declare or disable in regions without Argo CD.

    Such a region gets its files with or without a commit, so the working tree has the record. The commits
    add the enabled accounts that a revert or a deleted directory has dropped from it.
    """
    files = (_ROLE_FILE, _REDIS_USER_FILE)
    latest: dict[tuple[str, ObjectId], CommittedAccount] = {}
    needed = set()
    for position, version in enumerate((*earlier, *parents, on_disk)):
        accounts = list(_read_accounts(version, files))
        # An upgrade must not change an account whose call an earlier release has removed.
        if accounts and position < len(earlier) and not _is_newer(version, _LAST_THAT_NEEDED_ARGOCD):
            continue
        for account in accounts:
            latest[account.key] = account
            if account.is_enabled or (version is on_disk and not forgets):
                needed.add(account.key)

    accounts = [each for key, each in latest.items() if key in needed and each.may_be_disabled]
    return group_by(accounts, lambda each: each.region)


def _read_accounts(version: Version, files: Sequence[str]) -> Iterator[CommittedAccount]:
    """Yield each generated object whose path contains one of `files`, including the user's own."""
    paths = sorted(
        path for path in version.paths if path.endswith(".yaml") and any(each in path for each in files)
    )
    if not paths:
        return

    for path, content in zip(paths, version.read(paths), strict=True):
        if identifies_itself(path, content):
            region = "/".join(path.split("/")[1:3])
            for manifest in (parse_objects(content) or {}).values():
                yield CommittedAccount(region=region, path=path_in_region(path), manifest=manifest)


def _is_newer(version: Version, release: str) -> bool:
    (content,) = version.read([generator_version.VERSION_FILE])
    recorded = (content or b"").decode(errors="replace")
    return generator_version.newer_version(recorded, release) is not None


def _is_pinned(version: Version, role: CommittedAccount) -> bool:
    """Return whether an override has kept commits from the cluster, which may not have disabled the role."""
    application = version.deployed.application_of(f"{GENERATED}/{role.region}/{role.path}")
    return application is not None and bool(application.override or application.held_by)
