"""Decide how `novacron release` pins and promotes the versions of add-ons and databases. No I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from typing import Final, NamedTuple

from charts_py.contract.grouping import group_by
from charts_py.contract.image_reference import Image
from charts_py.contract.region import Region
from charts_py.contract.third_party import postgresql_major_version
from charts_py.fleet.check import FleetSource
from charts_py.fleet.problem import format_path
from charts_py.inputs.positions import KeyPath
from charts_py.resources.versions import POSTGRESQL_IMAGE, REDIS_IMAGE, Setting, versions_in_use

ADD_ONS_OPTION: Final = "--add-ons"
DATABASES_OPTION: Final = "--databases"


class Edit(NamedTuple):
    path: KeyPath
    running: str
    """The effective value before the edit, which can be a default."""
    value: str


@dataclass(frozen=True, kw_only=True)
class LeftBehind:
    """A version that a promotion does not change. The field names are the keys of the `--json` output."""

    file: str
    path: str
    version: str
    reason: str


class VersionPromotion(NamedTuple):
    edits: list[Edit]
    left_behind: list[LeftBehind]


class _Use(NamedTuple):
    """A version in one region."""

    region: Region
    setting: Setting
    running: str

    @property
    def region_path(self) -> KeyPath:
        return ("regions", self.region.position, *self.setting)

    @property
    def chart(self) -> str:
        """The chart of a user's add-on, or "" for any other version."""
        add_ons = self.region.add_ons
        settings = add_ons.charts.get(self.setting[1]) if add_ons and self.setting[0] == "addOns" else None
        return settings.chart if settings else ""


def pinned_versions(file: FleetSource) -> list[Edit]:
    """Return the edits that write each default version into the file."""
    return [Edit(path, use.running, use.running) for path, use in _uses(file) if not _is_set(file, path)]


def promoted_versions(source: FleetSource, target: FleetSource, options: Collection[str]) -> VersionPromotion:
    """Compare the versions that both environments use, and promote those that `options` select."""
    offers = group_by((use for _, use in _uses(source)), lambda use: use.setting)
    promotion = VersionPromotion([], [])
    for path, use in _uses(target):
        offered = offers.get(use.setting, [])
        values = sorted({_adapted(offer.running, use) for offer in offered})
        if values in ([], [use.running]):
            continue

        if other_charts := {offer.chart for offer in offered} - {use.chart}:
            obstacle = f"it uses the chart {min(other_charts)}, so edit the add-on yourself"
        elif len(values) > 1:
            obstacle = "finish the rollout there first"
        else:
            obstacle = _obstacle(target, use, offered[0].running, options)
        if not obstacle:
            promotion.edits.append(Edit(path, use.running, values[0]))
            continue

        reason = f"{source.environment.name} runs {' and '.join(map(version_of, values))}; {obstacle}"
        promotion.left_behind.append(
            LeftBehind(
                file=target.source.file,
                path=format_path(path),
                version=version_of(use.running),
                reason=reason,
            )
        )
    return promotion


def version_of(value: str) -> str:
    """Return the tag of an image reference, or a chart's version as it is."""
    return Image.parse(value).tag or value


def _adapted(offered: str, use: _Use) -> str:
    """Keep the target's repository of an image, which may be a mirror."""
    if use.setting[-1] != "image":
        return offered
    return Image.parse(offered)._replace(name=Image.parse(use.running).name).reference


def _obstacle(target: FleetSource, use: _Use, offered: str, options: Collection[str]) -> str:
    """Return what the user must do to promote a version, or "" if the command promotes it."""
    if use.setting[-1] == "image" and not _is_same_program(offered, use.running):
        return f"it uses {Image.parse(offered).name}, so edit the image yourself"

    is_postgresql = use.setting == POSTGRESQL_IMAGE
    if is_postgresql and postgresql_major_version(offered) != postgresql_major_version(use.running):
        return "for a major version, follow docs/guides/upgrade-and-rollback.md#upgrade-postgresql"

    if target.root.find(use.region_path) and _is_set(target, ("defaults", *use.setting)):
        return f"remove this override to promote {use.region.name} too"

    option = DATABASES_OPTION if use.setting in (POSTGRESQL_IMAGE, REDIS_IMAGE) else ADD_ONS_OPTION
    return "" if option in options else f"pass {option} to promote it"


def _is_same_program(image: str, other: str) -> bool:
    """Compare the last part of the names. A mirror with `images.flat` puts the other parts in front of it."""
    shorter, longer = sorted([Image.parse(image).program, Image.parse(other).program], key=len)
    return f"-{longer}".endswith(f"-{shorter}")


def _uses(file: FleetSource) -> Iterator[tuple[KeyPath, _Use]]:
    """Yield each key that sets a version, or would set it, with the first region that it applies to."""
    uses = []
    for region in file.environment.regions:
        uses += [_Use(region, setting, running) for setting, running in versions_in_use(region).items()]

    counts = Counter(use.setting for use in uses)
    everywhere = {setting for setting, count in counts.items() if count == len(file.environment.regions)}

    for path, sharing in group_by(uses, lambda use: _path_of(file, use, everywhere)).items():
        if len({use.running for use in sharing}) == 1:
            yield path, sharing[0]
        else:  # These regions pull from different mirrors.
            yield from ((use.region_path, use) for use in sharing)


def _path_of(file: FleetSource, use: _Use, everywhere: Collection[Setting]) -> KeyPath:
    """Prefer `defaults`, unless a key there would enable the component in other regions."""
    # A listed add-on is installed, so `defaults` may only gain an add-on that every region already has.
    enabling_key = use.setting[:1] if use.setting in everywhere else use.setting[:-1]
    if file.root.find(use.region_path) or not _is_set(file, ("defaults", *enabling_key)):
        return use.region_path
    return ("defaults", *use.setting)


def _is_set(file: FleetSource, path: KeyPath) -> bool:
    entry = file.root.find(path)
    return entry is not None and entry.node.value is not None
