"""Read the PostgreSQL roles of `add_database` from earlier versions of the generated files."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from charts_py.contract.accessors import value_at
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.repository import GENERATED, path_in_region
from charts_py.inputs.documents import parse_objects
from charts_py.output import generator_version
from charts_py.output.ownership import identifies_itself
from charts_py.resources.credentials import postgresql
from charts_py.synth.generated_version import Version

_LAST_WITHOUT_DISABLING: Final = "3.6.0"


@dataclass(frozen=True, kw_only=True)
class CommittedRole:
    region: str
    """`ENVIRONMENT/REGION`."""
    path: str
    """The file, relative to the region's directory."""
    manifest: Manifest

    @property
    def key(self) -> tuple[str, ObjectId]:
        return self.region, ObjectId.of(self.manifest)

    @property
    def is_enabled(self) -> bool:
        return bool(value_at(self.manifest, "spec", "login"))


def read_role_history(
    parents: Sequence[Version], earlier: Sequence[Version], *, forgets: bool
) -> Mapping[str, Sequence[CommittedRole]]:
    """Return the roles that the next commit must declare or disable, by `Region.path`.

    Args:
        parents: The parents of the next commit.
        earlier: The versions whose roles a revert or a merge conflict can have dropped.
        forgets: Whether the next commit is the result of `--forget-removed`.
    """
    count = max(parent.forgotten or 0 for parent in parents)

    latest: dict[tuple[str, ObjectId], CommittedRole] = {}
    once_enabled: set[tuple[str, ObjectId]] = set()
    recorded = set()
    for position, version in enumerate((*earlier, *parents)):
        roles = list(_read_roles(version))
        once_enabled.update(role.key for role in roles if role.is_enabled)
        # An upgrade must not change a role whose call an earlier release has removed.
        if roles and position < len(earlier) and not _disables_roles(version):
            continue

        is_forgotten = (version.forgotten or 0) != count
        for role in roles:
            latest[role.key] = role
            if not is_forgotten and (not forgets or _is_pinned(version, role)):
                recorded.add(role.key)

    # A role that one of these versions enables may not be disabled in the cluster yet.
    needed = recorded | once_enabled
    roles = [
        role for key, role in latest.items() if key in needed and postgresql.is_retained_role(role.manifest)
    ]
    return group_by(roles, lambda role: role.region)


def _read_roles(version: Version) -> Iterator[CommittedRole]:
    """Yield each generated DatabaseRole, including the user's own."""
    paths = sorted(
        path for path in version.paths if f"/{postgresql.ROLE_KIND}_" in path and path.endswith(".yaml")
    )
    if not paths:
        return

    for path, content in zip(paths, version.read(paths), strict=True):
        if identifies_itself(path, content):
            region = "/".join(path.split("/")[1:3])
            for manifest in (parse_objects(content) or {}).values():
                yield CommittedRole(region=region, path=path_in_region(path), manifest=manifest)


def _disables_roles(version: Version) -> bool:
    (content,) = version.read([generator_version.VERSION_FILE])
    recorded = (content or b"").decode(errors="replace")
    return generator_version.newer_version(recorded, _LAST_WITHOUT_DISABLING) is not None


def _is_pinned(version: Version, role: CommittedRole) -> bool:
    """Return whether an override has kept commits from the cluster, which may not have disabled the role."""
    application = version.deployed.application_of(f"{GENERATED}/{role.region}/{role.path}")
    return application is not None and bool(application.override or application.held_by)
