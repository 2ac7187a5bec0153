"""Give each database role that has a standby one password for its lifetime, and a later role another one.

A password that a cluster has generated cannot be derived from the entry's seed. Its ExternalSecret therefore
fails while the entry lacks the role's key, and the operator leaves the Secret as it is.

Any other password is derived with a *salt*, which names the commit on top of which the role was added. A team
that reuses a removed team's namespace therefore gets another password, even after `--forget-removed`.

Each version passes the requirement or the salt on to the next one, for as long as it has the role. A region
that is renamed, or whose environment is renamed, continues the files under its former name.

A derived password is the hexadecimal SHA-256 of `ROLE:SALT:SEED:KEY`, with the entry's key `seed` and the
role's optional key. The salt is the commit's Unix time and 12 digits of its hash, joined by `-`. Releases
before 4.0.0 do not read the entry, and keep the password that a cluster has.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.contract import names
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.repository import APP
from charts_py.inputs import git
from charts_py.output.canonical import provenance_header, to_yaml
from charts_py.resources.argocd.deployed import HUB
from charts_py.resources.argocd.projects import Destination
from charts_py.resources.credentials import postgresql
from charts_py.resources.credentials.accounts import EXTERNAL_SECRET
from charts_py.synth.generated_version import Version

if TYPE_CHECKING:
    from charts_py.synth.builder import BuildResult

_PASSWORD_FILE: Final = f"/{EXTERNAL_SECRET}_{names.NAMESPACE}_postgresql."
_COMMIT_DIGITS: Final = 12


def with_lasting_passwords(
    root: Path, regions: Sequence[Region], builds: Mapping[str, BuildResult], versions: Iterable[Version]
) -> dict[str, BuildResult]:
    """Return the builds of one environment's regions that derive passwords. `builds` has the whole fleet."""
    derived = {region.path: dict(_derived_passwords(builds[region.path])) for region in regions}
    derived = {path: externals for path, externals in derived.items() if externals}
    if not derived:
        return {}

    earlier = group_by(_earlier_passwords(regions, builds, versions), ObjectId.of)
    new_salt = _new_salt(root)
    result = {}
    for region, externals in derived.items():
        files, objects = dict(builds[region].files), dict(builds[region].objects)
        for path, external in externals.items():
            manifest = _continued(external, earlier.get(ObjectId.of(external), ()), new_salt)
            files[path], objects[path] = to_yaml(manifest, provenance_header(APP)), (manifest,)
        result[region] = replace(builds[region], files=files, objects=objects)
    return result


def _derived_passwords(built: BuildResult) -> Iterator[tuple[str, Manifest]]:
    for path, manifests in built.objects.items():
        if _PASSWORD_FILE in path and postgresql.salt_of(manifests[0]) is not None:
            yield path, manifests[0]


def _earlier_passwords(
    regions: Sequence[Region], fleet: Collection[str], versions: Iterable[Version]
) -> Iterator[Manifest]:
    replicated = list(filter(postgresql.is_replicated, regions))
    for version in versions:
        known = set(map(_region_of, version.paths))
        added = [region for region in replicated if region.path not in known]
        paths = []
        for path in (each for each in version.paths if _PASSWORD_FILE in each):
            owner = _region_of(path)
            is_renamed = owner not in fleet and any(_has_cluster_of(each, path, version) for each in added)
            if is_renamed or any(owner == region.path for region in replicated):
                paths.append(path)
        yield from (stored.manifest for stored in version.generated_objects(paths))


def _region_of(path: str) -> str:
    """Return the `Region.path` of a file in `generated/`."""
    return "/".join(path.split("/")[1:3])


def _has_cluster_of(region: Region, path: str, version: Version) -> bool:
    """Only a hub records a file's cluster. Otherwise, a rename keeps the name or moves it to `cluster`."""
    application = version.deployed.application_of(path)
    if application is not None and application.instance == HUB:
        return application.destination == Destination.named(region.cluster)
    return _region_of(path).partition("/")[2] in (region.name, region.cluster)


def _continued(external: Manifest, earlier: Sequence[Manifest], new_salt: str) -> Manifest:
    if any(map(postgresql.has_generated_password, earlier)):
        return postgresql.with_required_key(external)
    salts = [salt for salt in map(postgresql.salt_of, earlier) if salt is not None]
    return postgresql.with_salt(external, max(salts, default=new_salt))


def _new_salt(root: Path) -> str:
    """It starts with the time of HEAD, so that merging an old branch does not restore an earlier salt."""
    try:
        time, commit = git.git_output(root, "rev-list", "-1", "--timestamp", "HEAD", "--").split()
    except UserError:  # There is no repository or no commit.
        return ""
    return f"{time}-{commit[:_COMMIT_DIGITS]}"
