"""`novacron release`: set, pin or promote the versions that the fleet files name."""

from __future__ import annotations

import argparse
import json
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Final

from charts_py.commands import ROOT_OPTION, exit_codes
from charts_py.commands.release_versions import (
    ADD_ONS_OPTION,
    DATABASES_OPTION,
    Edit,
    LeftBehind,
    pinned_versions,
    promoted_versions,
    version_of,
)
from charts_py.contract import path_checks
from charts_py.contract.image_reference import Image
from charts_py.contract.program.user_error import UserError
from charts_py.contract.schema.patterns import IMAGE_DIGEST, IMAGE_REGISTRY, SEMVER
from charts_py.contract.schema.setting import matches
from charts_py.contract.settings.images import IMAGES
from charts_py.contract.version_order import is_older
from charts_py.fleet.architecture import required_architecture
from charts_py.fleet.check import FleetSource
from charts_py.fleet.edit import set_values
from charts_py.fleet.image_files import IMAGE_KEY, IMAGES_DIR, read_image_files
from charts_py.fleet.image_promotion import (
    RegionalPin,
    edited_content,
    promoted_references,
    regional_pins,
)
from charts_py.fleet.problem import format_path
from charts_py.fleet.promotion_pairs import FilePair, Promotion
from charts_py.fleet.read import read_sources
from charts_py.fleet.release import PlatformRelease, release_values, running_release
from charts_py.fleet.write import check_edited, write_files
from charts_py.inputs.git import existing_commits, find_git_root, shallow_advice
from charts_py.inputs.positions import KeyPath
from charts_py.review.fleet.overrides.history import read_overrides
from charts_py.review.fleet.overrides.rejected_images import UNCHECKED, RejectedImage, rejected_images
from charts_py.synth.streams import print_diagnostic, print_output

HELP = "set the version and image digests in the fleet files, or promote them from another environment"
EXAMPLE = f"novacron release 4.0.0 --environment staging --digest api=sha256:{'5e' * 32}"

_DIGEST_FORM: Final = "IMAGE=sha256:DIGITS"


@dataclass(frozen=True, kw_only=True)
class ValueChange:
    """One changed value in a fleet file. The field names are the keys of the `--json` output."""

    file: str
    path: str
    before: str | None
    """None if the value is new."""
    after: str


@dataclass(kw_only=True)
class _Plan:
    """What the command writes and reports."""

    contents: dict[Path, bytes] = field(default_factory=dict)
    """The new content of each file that changes."""
    changes: list[ValueChange] = field(default_factory=list)
    sources: dict[ValueChange, str] = field(default_factory=dict)
    """The reference of each promoted image in its source environment, which can have another registry."""
    pins: list[RegionalPin] = field(default_factory=list)
    """The regional pins that a promotion leaves in place."""
    left_behind: list[LeftBehind] = field(default_factory=list)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "version", nargs="?", metavar="VERSION", help="version to deploy, such as 4.0.0; optional with --from"
    )
    parser.add_argument(
        "--from",
        dest="source",
        metavar="ENVIRONMENT",
        help="promote the version, tags and digests that this environment runs, including the teams' images "
        f"in fleet/{IMAGES_DIR}/. The other environments keep their own registries",
    )
    parser.add_argument(
        "--namespace",
        action="append",
        default=[],
        metavar="NAME[=TARGET]",
        help=f"with --from, promote only the images in fleet/{IMAGES_DIR}/NAME/; can be repeated. TARGET is "
        "the namespace in the other environment, if it differs by more than the environment's name",
    )
    for option, subject in (
        (ADD_ONS_OPTION, "the add-ons and Jaeger"),
        (DATABASES_OPTION, "PostgreSQL and Redis"),
    ):
        parser.add_argument(
            option,
            dest="selected",
            action="append_const",
            const=option,
            default=[],
            help=f"with --from, promote the versions of {subject} instead of the other images",
        )
    parser.add_argument(
        "--pin",
        action="store_true",
        help="write the default versions of the add-ons and databases in use into the fleet files",
    )
    parser.add_argument(
        "--digest",
        action="append",
        default=[],
        metavar=_DIGEST_FORM,
        help=f"pin an image to a digest; repeat for each of {', '.join(IMAGES)}",
    )
    parser.add_argument(
        "--registry", metavar="HOST/PATH", help="set images.registry to this registry and path"
    )
    add_environment_option(parser)
    parser.add_argument("--dry-run", action="store_true", help="print the changes without writing them")
    parser.add_argument("--json", action="store_true", help="print the changes as JSON")
    parser.add_argument("--root", **ROOT_OPTION)


def add_environment_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--environment",
        action="append",
        metavar="NAME",
        help="change only this environment's fleet file; can be repeated (default: all)",
    )


def run(arguments: argparse.Namespace) -> int:
    """Update all selected fleet files, or none of them."""
    _check_combination(arguments)
    digests = _parse_digests(arguments)
    files = read_sources(arguments.root / "fleet")
    targets = list(select_files(files, arguments.environment))

    plan = _Plan()
    if arguments.pin:
        for file in targets:
            _plan_versions(plan, file, pinned_versions(file))
    elif arguments.source is None:
        release = PlatformRelease(version=arguments.version, digests=digests, registry=arguments.registry)
        _plan_fleet_files(plan, require_runtime(targets), release)
    else:
        (source,) = select_files(files, [arguments.source], option="--from")
        _plan_promotion(plan, source, [file for file in targets if file is not source], arguments, digests)
        _warn_about_rollbacks(plan, arguments.root)

    _warn_about_downgrades(plan)
    if not arguments.dry_run:
        write_files(plan.contents)

    if arguments.json:
        result = {"changes": [*map(asdict, plan.changes)], "pins": [*map(asdict, plan.pins)]}
        result["left_behind"] = [*map(asdict, plan.left_behind)]
        print_output(json.dumps({**result, "written": not arguments.dry_run}))
    else:
        print_output(_format_text(plan, dry_run=arguments.dry_run))
    return exit_codes.OK


def record(files: Iterable[FleetSource], releases: Mapping[str, PlatformRelease]) -> None:
    """Write each environment's release to its fleet file, and print the changes."""
    plan = _Plan()
    for file in files:
        _plan_fleet_files(plan, [file], releases[file.environment.name])
    _warn_about_downgrades(plan)
    write_files(plan.contents)
    print_output(_format_text(plan, dry_run=False))


def _warn_about_downgrades(plan: _Plan) -> None:
    for change in filter(_is_downgrade, plan.changes):
        print_diagnostic(
            f"warning: {change.file}: {change.path} moves to an older version ({change.before} -> "
            f"{change.after}). To leave an environment unchanged, select the others with --environment"
        )


def _warn_about_rollbacks(plan: _Plan, root: Path) -> None:
    if not plan.changes or find_git_root(root) is None or not existing_commits(root, ["HEAD"]):
        return
    if advice := shallow_advice(root):
        print_diagnostic(f"warning: {UNCHECKED}: {advice}")
    rejected = rejected_images(root, "HEAD", read_overrides(root, "HEAD"))
    for change in plan.changes:
        if match := next((each for each in rejected if _deploys(plan, change, each)), None):
            print_diagnostic(
                f"warning: {change.file}: {change.path}: {match}. Revert or fix that release, and promote "
                "again"
            )


def _deploys(plan: _Plan, change: ValueChange, rejected: RejectedImage) -> bool:
    if change.path == "version":
        return rejected.image.program in IMAGES and rejected.image.tag == change.after
    # Another team's image can have the same tag and the same last part of its name.
    images = map(Image.parse, (change.after, plan.sources.get(change, change.after)))
    return any(image.name == rejected.image.name and rejected.matches(image) for image in images)


def _is_downgrade(change: ValueChange) -> bool:
    # `images.version` only repeats `version`.
    is_version = change.path.rpartition(".")[2] in ("version", IMAGE_KEY) and change.path != "images.version"
    if change.before is None or not is_version:
        return False
    return is_older(version_of(change.after), version_of(change.before))


def _plan_promotion(
    plan: _Plan,
    source: FleetSource,
    targets: list[FleetSource],
    arguments: argparse.Namespace,
    digests: dict[str, str],
) -> None:
    if not targets:
        raise UserError(f"--from {arguments.source}: there is no other environment to promote it to")

    if not arguments.namespace:
        for file in targets:
            promotion = promoted_versions(source, file, arguments.selected)
            _plan_versions(plan, file, promotion.edits)
            plan.left_behind += promotion.left_behind
    if not arguments.selected:
        _plan_images(plan, source, targets, arguments, digests)


def _plan_versions(plan: _Plan, file: FleetSource, edits: list[Edit]) -> None:
    if not edits:
        return
    path = Path(file.source.file)
    plan.contents[path] = _edit_and_validate(path, {edit.path: edit.value for edit in edits})
    for edit in edits:
        before = None if edit.running == edit.value else edit.running
        plan.changes.append(
            ValueChange(file=file.source.file, path=format_path(edit.path), before=before, after=edit.value)
        )


def _plan_images(
    plan: _Plan,
    source: FleetSource,
    targets: list[FleetSource],
    arguments: argparse.Namespace,
    digests: dict[str, str],
) -> None:
    if arguments.version or arguments.registry or digests:
        require_runtime([source])
        require_runtime(targets)

    matched: set[str] = set()
    runtime_targets = _with_runtime(targets)
    if not arguments.namespace and _with_runtime([source]) and runtime_targets:
        release = _promoted_release(source, arguments, digests)
        _check_architecture(release, runtime_targets)
        _plan_fleet_files(plan, runtime_targets, release)
        matched.update(file.environment.name for file in runtime_targets)

    environments = [file.environment.name for file in targets]
    pairs = _image_file_pairs(arguments, environments)
    matched.update(pair.target.environment for pair in pairs)

    # Without --environment, the fleet may have environments that have nothing in common with the source.
    unmatched = [name for name in environments if name not in matched]
    if not matched or (unmatched and arguments.environment):
        raise UserError(
            f"nothing was promoted, because no file fleet/{IMAGES_DIR}/NAMESPACE/{arguments.source}.yaml "
            f"has a counterpart in {', '.join(unmatched)}; list the images in such a file, and pass "
            "--namespace NAMESPACE=TARGET to name the namespace in the other environment"
            + "".join(f"\n{line}" for line in _left_behind_lines(plan))
        )

    _warn_about_source_pins(pairs)
    for pair in pairs:
        _plan_image_file(plan, pair)


def _check_architecture(release: PlatformRelease, targets: Iterable[FleetSource]) -> None:
    if release.architecture is None:
        return
    for file in targets:
        required = required_architecture([file], release.version)
        if required not in (None, release.architecture):
            raise UserError(
                f"{file.source.file} needs {required} images, but the promoted images are "
                f"{release.architecture}. Run `novacron images --publish REGISTRY --environment "
                f"{file.environment.name}`, and promote the teams' images with --namespace"
            )


def _plan_fleet_files(plan: _Plan, targets: Iterable[FleetSource], release: PlatformRelease) -> None:
    for file in targets:
        path = Path(file.source.file)
        desired = release_values(file, release)
        changes = [change for change in _changes(file, desired) if change.before != change.after]
        if changes:
            plan.contents[path] = _edit_and_validate(path, desired)
            plan.changes += changes


def _image_file_pairs(arguments: argparse.Namespace, environments: list[str]) -> list[FilePair]:
    if len(environments) > 1 and any("=" in selection for selection in arguments.namespace):
        raise UserError("--namespace NAME=TARGET applies to one environment; select it with --environment")

    fleet = arguments.root / "fleet"
    files, _ = read_image_files(fleet)
    pairs = []
    for environment in environments:
        pairing = Promotion(fleet, files, arguments.source, environment).pairing(arguments.namespace)
        pairs += pairing.pairs
        for message in pairing.skipped:
            print_diagnostic(f"warning: {message}")
    return pairs


def _warn_about_source_pins(pairs: Iterable[FilePair]) -> None:
    sources = {pair.source.path: pair.source for pair in pairs}
    for source in sources.values():
        for pin in regional_pins(source, source.entries):
            print_diagnostic(
                f"warning: {pin.file}:{pin.line}: region {pin.region} is pinned to {pin.image}, and pins are "
                "not promoted. To promote that image, make it the image of the entry"
            )


def _plan_image_file(plan: _Plan, pair: FilePair) -> None:
    source, target = pair
    plan.pins += regional_pins(target, source.entries)
    references = promoted_references(source, target)
    if not references:
        return

    content = target.path.read_bytes() if path_checks.exists(target.path) else b""
    plan.contents[target.path] = edited_content(target, content, references)

    for name, reference in references.items():
        before = target.entries[name].reference if name in target.entries else None
        key = format_path((name, IMAGE_KEY))
        change = ValueChange(file=target.path.as_posix(), path=key, before=before, after=reference)
        plan.changes.append(change)
        plan.sources[change] = source.entries[name].reference
        if not Image.parse(reference).digest:
            print_diagnostic(
                f"warning: {source.path.as_posix()} has no digest for {name}, so only the tag is "
                f"promoted to {target.environment}"
            )


def _promoted_release(
    source: FleetSource, arguments: argparse.Namespace, digests: dict[str, str]
) -> PlatformRelease:
    """Return the release that `source` runs.

    VERSION and --digest may confirm or complete it, but not contradict it.
    """
    release, name = running_release(source), source.environment.name
    if arguments.version not in (None, release.version):
        raise UserError(f"--from {name}: that environment runs {release.version}, not {arguments.version}")
    for image, digest in digests.items():
        if release.digests.get(image, digest) != digest:
            raise UserError(f"--from {name}: that environment pins {image} to another digest; omit --digest")
    digests = {**release.digests, **digests}
    if unpinned := [image for image in IMAGES if image not in digests]:
        print_diagnostic(
            f"warning: {name} has no digest for {', '.join(unpinned)}, so only the tag is promoted"
        )
    return replace(release, digests=digests, registry=arguments.registry)


def _check_combination(arguments: argparse.Namespace) -> None:
    sets_release = arguments.version or arguments.registry or arguments.digest
    if arguments.namespace and (arguments.source is None or sets_release):
        raise UserError(
            "--namespace promotes a team's images; pass it with --from ENVIRONMENT, and without VERSION, "
            "--digest and --registry"
        )
    if arguments.selected and (arguments.source is None or sets_release or arguments.namespace):
        raise UserError(
            f"pass {arguments.selected[0]} with --from ENVIRONMENT, and without VERSION, --digest, "
            "--registry and --namespace"
        )
    if arguments.pin and (arguments.source or sets_release):
        raise UserError("--pin changes no version; pass it without VERSION, --from, --digest and --registry")
    if arguments.version is None and arguments.source is None and not arguments.pin:
        raise UserError("no version given; pass VERSION, such as 4.0.0, or --from ENVIRONMENT")


def _parse_digests(arguments: argparse.Namespace) -> dict[str, str]:
    """Return the values of --digest by image, and validate the other values that need no fleet file."""
    version, registry = arguments.version, arguments.registry
    if version is not None and not matches(SEMVER, version):
        raise UserError(f"{version} is not a valid version; expected three numbers, such as 4.0.0")
    if registry is not None and not matches(IMAGE_REGISTRY, registry):
        raise UserError(
            f"--registry {registry} is not a valid registry; expected HOST[:PORT][/PATH] in lowercase"
        )
    digests: dict[str, str] = {}
    for argument in arguments.digest:
        image, _, digest = argument.partition("=")
        if image not in IMAGES:
            raise UserError(f"--digest {argument}: unknown image {image}; allowed: {', '.join(IMAGES)}")
        if not matches(IMAGE_DIGEST, digest):
            raise UserError(
                f"--digest {argument}: expected {_DIGEST_FORM} with 64 lowercase hexadecimal digits"
            )
        if digests.setdefault(image, digest) != digest:
            raise UserError(f"--digest {argument}: {image} was already given a different digest")
    return digests


def select_files(
    files: tuple[FleetSource, ...], names: list[str] | None, option: str = "--environment"
) -> Iterable[FleetSource]:
    """Return the fleet files of the named environments, or all files if `names` is None.

    Raises:
        UserError: An environment does not exist.
    """
    if names is None:
        return files
    by_name = {file.environment.name: file for file in files}
    if missing := [name for name in names if name not in by_name]:
        raise UserError(f"{option} {missing[0]}: unknown environment; available: {', '.join(by_name)}")
    return [by_name[name] for name in dict.fromkeys(names)]


def _with_runtime(files: Iterable[FleetSource]) -> list[FleetSource]:
    return [file for file in files if file.environment.regions[0].runtime]


def require_runtime(files: Iterable[FleetSource]) -> list[FleetSource]:
    """Return the fleet files that deploy NovaCron's images, or raise UserError if none of them does."""
    files = list(files)
    selected = _with_runtime(files)
    if not selected:
        raise UserError(
            f"{', '.join(file.source.file for file in files)}: `runtime` is false, so NovaCron's version and "
            "images are not deployed; to promote the teams' images, run: novacron release --from ENVIRONMENT"
        )
    return selected


def _changes(file: FleetSource, desired: dict[KeyPath, str]) -> Iterable[ValueChange]:
    for path, value in desired.items():
        entry = file.root.find(path)
        before = None if entry is None else entry.node.value
        yield ValueChange(file=file.source.file, path=format_path(path), before=before, after=value)


def _edit_and_validate(path: Path, desired: dict[KeyPath, str]) -> bytes:
    data = set_values(path.read_bytes(), path.as_posix(), desired)
    check_edited(path, data)
    return data


def _left_behind_lines(plan: _Plan) -> list[str]:
    return [f"{each.file}: {each.path} stays at {each.version}: {each.reason}" for each in plan.left_behind]


def _format_text(plan: _Plan, *, dry_run: bool) -> str:
    lines = [f"{each.file}: {each.path}: {each.before or 'new'} -> {each.after}" for each in plan.changes]
    lines += [
        f"{pin.file}:{pin.line}: region {pin.region} stays pinned to {pin.image}; remove the pin to promote "
        "that region too"
        for pin in plan.pins
    ]
    lines += _left_behind_lines(plan)
    if not plan.changes:
        values = "the other values" if plan.left_behind else "these values"
        return "\n".join([*lines, f"nothing to change: the fleet files already have {values}"])
    return "\n".join([*lines, "nothing was written" if dry_run else "now run: novacron synth"])
