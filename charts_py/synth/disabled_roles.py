"""Disable the PostgreSQL role of an `add_database` call whose access has ended. No I/O.

When a DatabaseRole is deleted, CloudNativePG either leaves the role as it is or drops it, which fails for the
owner of a database. The object therefore stays, without a login or a password, until `--forget-removed`.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.region import Region
from charts_py.contract.repository import APP
from charts_py.output.canonical import provenance_header, to_yaml
from charts_py.resources.credentials import postgresql
from charts_py.synth.role_history import CommittedRole

if TYPE_CHECKING:
    from charts_py.synth.builder import BuildResult


def with_disabled_roles(
    region: Region, built: BuildResult, committed: Sequence[CommittedRole]
) -> BuildResult:
    """Add a disabled DatabaseRole for each `committed` role that nothing in `built` manages any more.

    `built` includes the kept grants, whose roles stay enabled.
    """
    if not committed or region.postgresql is None or not region.synced_by_argocd:
        return built

    # A call is still declared if a patch deletes its DatabaseRole.
    declared = {*map(ObjectId.of, built.manifests), *built.omitted}
    managed = set(_managed_roles(built.manifests))

    files, objects = dict(built.files), dict(built.objects)
    for role in committed:
        if ObjectId.of(role.manifest) in declared or text(role.manifest, "spec", "name") in managed:
            continue
        path, manifest = role.path, postgresql.disabled_role(role.manifest)
        if region.separate_applications and path.startswith(f"{names.APP_PART}/"):
            path = f"core/{path}"  # A team's AppProject has no access to NovaCron's namespace.
        files[path], objects[path] = to_yaml(manifest, provenance_header(APP)), (manifest,)
    return replace(built, files=files, objects=objects)


def _managed_roles(manifests: Sequence[Manifest]) -> Iterator[str]:
    """Yield the names of the roles that these objects declare in the region's PostgreSQL."""
    for manifest in manifests:
        identity = ObjectId.of(manifest)
        if identity.namespace != names.NAMESPACE:
            continue
        kind = qualified_kind(identity)
        if kind == postgresql.ROLE_KIND and text(manifest, "spec", "cluster", "name") == names.POSTGRESQL:
            yield text(manifest, "spec", "name")
        elif kind == "Cluster.postgresql.cnpg.io" and identity.name == names.POSTGRESQL:
            yield from (text(role, "name") for role in mappings(manifest, "spec", "managed", "roles"))
