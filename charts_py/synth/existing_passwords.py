"""Keep the password of a team's database when its region starts to take passwords from the secret store.

A password that a cluster has generated cannot be derived from the entry's seed. Its ExternalSecret therefore
fails while the entry lacks the role's key, and the operator leaves the Secret as it is. Each version passes
that requirement on to the next one. Losing it is harmless once the entry has the key.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from charts_py.contract import names
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region
from charts_py.contract.repository import APP, GENERATED
from charts_py.output.canonical import provenance_header, to_yaml
from charts_py.resources.credentials import postgresql
from charts_py.resources.credentials.accounts import EXTERNAL_SECRET
from charts_py.synth.generated_version import Version

if TYPE_CHECKING:
    from charts_py.synth.builder import BuildResult

_PASSWORD_FILE: Final = f"/{EXTERNAL_SECRET}_{names.NAMESPACE}_postgresql."


def existing_passwords(regions: Iterable[Region], versions: Iterable[Version]) -> set[ObjectId]:
    """Return the ExternalSecrets whose passwords must not be derived, in the regions of one environment."""
    directories = tuple(f"{GENERATED}/{each.path}/" for each in regions if postgresql.is_replicated(each))
    if not directories:
        return set()

    existing = set()
    for version in versions:
        paths = [path for path in version.paths if _PASSWORD_FILE in path and path.startswith(directories)]
        for stored in version.generated_objects(paths):
            if postgresql.has_generated_password(stored.manifest):
                existing.add(ObjectId.of(stored.manifest))
    return existing


def with_existing_passwords(built: BuildResult, existing: Collection[ObjectId]) -> BuildResult:
    if not existing:
        return built

    files, objects = dict(built.files), dict(built.objects)
    for path, manifests in built.objects.items():
        if _PASSWORD_FILE in path and ObjectId.of(manifests[0]) in existing:
            manifest = postgresql.with_required_key(manifests[0])
            files[path], objects[path] = to_yaml(manifest, provenance_header(APP)), (manifest,)
    return replace(built, files=files, objects=objects)
