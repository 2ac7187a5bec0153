"""Disable the account of an `add_database` or `add_user` call whose access has ended. No I/O.

When a DatabaseRole is deleted, CloudNativePG either leaves the role as it is or drops it, which fails for the
owner of a database. The object therefore stays, without a login or a password, until `--forget-removed`.

Without Argo CD, a Redis user also stays in a disabled form, because `kubectl apply` deletes nothing.

A disabled role has `login: false` and `disablePassword: true`. A call that was removed before 3.7.0 is not
disabled. A Redis user keeps its Password and its ExternalSecret, whose target becomes `NAME.disabled`,
without the label `novacron.io/redis-user`. Without Argo CD, synth reads these files and the disabled roles
from the working tree. Releases before 4.0.0 drop the Redis files, which leaves the user disabled.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.region import Region
from charts_py.contract.repository import APP, path_in_region
from charts_py.output.canonical import provenance_header, to_yaml
from charts_py.output.file_names import file_name
from charts_py.resources.credentials import postgresql, redis
from charts_py.synth.account_history import CommittedAccount

if TYPE_CHECKING:
    from charts_py.synth.builder import BuildResult


def with_disabled_accounts(
    region: Region, built: BuildResult, committed: Sequence[CommittedAccount]
) -> BuildResult:
    """Add the disabled form of each `committed` account that nothing in `built` manages any more.

    `built` includes the kept grants, whose accounts stay enabled.
    """
    if not committed:
        return built

    # A call is still declared if a patch deletes its object.
    declared = {*map(ObjectId.of, built.manifests), *built.omitted}
    managed_roles = set(_managed_roles(built.manifests))

    files, objects = dict(built.files), dict(built.objects)
    for account in committed:
        if account.key in declared:
            continue
        directory = path_in_region(account.path).rpartition("/")[0]
        if region.separate_applications and directory.startswith(f"{names.APP_PART}/"):
            directory = f"core/{directory}"  # A team's AppProject has no access to NovaCron's namespace.
        for manifest in _disabled(region, account, managed_roles):
            path = f"{directory}/{file_name(ObjectId.of(manifest))}"
            files[path], objects[path] = to_yaml(manifest, provenance_header(APP)), (manifest,)
    return replace(built, files=files, objects=objects)


def _disabled(region: Region, account: CommittedAccount, managed_roles: Collection[str]) -> list[Manifest]:
    """Return the objects that disable an account, or none if its service or controller is gone."""
    if account.is_role:
        if region.postgresql is None or text(account.manifest, "spec", "name") in managed_roles:
            return []
        return [postgresql.disabled_role(account.manifest)]
    if region.redis is None or not region.redis.users:
        return []
    return redis.disabled_user(account.manifest)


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
