"""`novacron restore plan`: print the steps and manifests that restore a region from its Velero backup.

The plan restores the region in place or into another cluster. It also works for a region that was removed
from the fleet.
"""

from __future__ import annotations

import argparse
import shlex
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Final, get_args

from charts_py.commands import ROOT_OPTION, exit_codes
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Copies
from charts_py.fleet import find_region
from charts_py.fleet.find_region import LocatedRegion
from charts_py.fleet.read import read_fleet
from charts_py.output.canonical import to_yaml
from charts_py.resources.backup import restore, restore_in_place
from charts_py.resources.backup.restore_in_place import Loss
from charts_py.synth.streams import print_json, print_output

HELP = "plan the restore of a region from its Velero backup"
EXAMPLE = (
    "novacron restore plan production/us-east-1 --after cluster --output restore.yaml\n"
    "novacron restore plan production/us-east-1 --into eu-west-1 --output restore.yaml"
)

_KIND_LABELS: Final = {"BackupStorageLocation": "location"}

_DEFAULT_FILE_NAME: Final = "restore.yaml"
"""The file name to use in the printed commands if `--output` is not given."""

RUNBOOK: Final = "docs/runbooks/restore-consensus.md"
GUIDE: Final = "docs/guides/backup-and-restore.md"


@dataclass(frozen=True, kw_only=True)
class _Plan:
    manifests: Sequence[Manifest]
    steps: Sequence[restore.Step]
    introduction: Sequence[str]
    """The lines that are printed before the steps."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    commands = parser.add_subparsers(dest="restore_command", required=True, metavar="COMMAND")
    command = commands.add_parser(
        "plan",
        help="print the Restore objects and the commands that apply them",
        description="Print the manifests and commands that restore a region. This command applies nothing. "
        "With --after, the plan restores the region in place. Without it, the plan gives "
        "another cluster access to the region's backups and restores the newest consensus "
        "snapshot there. If the region was removed from the fleet, its settings are read from "
        "the Git history of fleet/.",
        example=EXAMPLE,
        **exit_codes.help_options(),
    )
    command.add_argument(
        "region",
        metavar="REGION",
        help="the region whose backup you want to restore, or ENVIRONMENT/REGION if its name is ambiguous",
    )
    command.add_argument(
        "--environment",
        metavar="NAME",
        help="the region's environment, as an alternative to ENVIRONMENT/REGION",
    )
    command.add_argument(
        "--after",
        choices=get_args(Loss),
        metavar="LOSS",
        help="what was lost: `cluster` (a new cluster replaces it), `namespace` (its objects were "
        "deleted), or `data` (the data exists but is corrupt)",
    )
    command.add_argument(
        "--backup",
        metavar="NAME",
        help="with --after: the name of a backup from `velero backup get` (default: the newest hourly "
        "backup)",
    )
    command.add_argument(
        "--into",
        metavar="REGION",
        help="restore into the cluster of this region (default: any cluster that runs Velero)",
    )
    command.add_argument(
        "--fleet",
        type=Path,
        metavar="FILE",
        help="a fleet file that defines the region (default: search fleet/, then its Git history)",
    )
    command.add_argument("--output", type=Path, metavar="FILE", help="write the manifests to this file")
    command.add_argument("--json", action="store_true", help="print the plan as JSON")
    command.add_argument("--root", **ROOT_OPTION)


def run(arguments: argparse.Namespace) -> int:
    source = _find_source_region(arguments)
    backups = restore.preferred_backups(source.region)
    if backups is None:
        raise UserError(
            f"{source.region.path} has no backups: backup.enabled is false in {source.source}. Use --fleet "
            "FILE to pass a fleet file in which it was true"
        )
    _check_after(arguments)
    file = str(arguments.output or _DEFAULT_FILE_NAME)
    target = None if arguments.after else _target_region(arguments, source.region)
    if arguments.after:
        plan = _plan_in_place(source, arguments.after, arguments.backup, shlex.quote(file))
    else:
        plan = _plan_other_cluster(source, backups, target, shlex.quote(file))
    header = _header(plan)
    content = b"---\n".join(
        to_yaml(each, f"The {_KIND_LABELS.get(each['kind'], 'restore')}.") for each in plan.manifests
    )
    text = "".join(f"# {line}".rstrip() + "\n" for line in header) + content.decode()
    if arguments.output is not None:
        arguments.output.write_text(text, encoding="utf-8")
    if arguments.json:
        print_json(_to_json(source, target, plan))
    else:
        print_output("\n".join([*header, "", f"Wrote {file}"]) if arguments.output else text.rstrip("\n"))
    return exit_codes.OK


def _find_source_region(arguments: argparse.Namespace) -> LocatedRegion:
    prefix, _, name = arguments.region.rpartition("/")
    environment = prefix or arguments.environment
    if arguments.environment not in (None, environment):
        raise UserError(
            f"{arguments.region} is not in --environment {arguments.environment}; omit the option"
        )
    if arguments.fleet is not None:
        return find_region.in_file(arguments.fleet, name, environment)
    source = find_region.in_fleet(arguments.root, name, environment)
    return source or find_region.in_history(arguments.root, name, environment)


def _target_region(arguments: argparse.Namespace, source: Region) -> Region | None:
    if arguments.into is None:
        return None
    environments = read_fleet(arguments.root / find_region.FLEET_DIR)
    prefix, _, name = arguments.into.rpartition("/")
    same_environment = [environment for environment in environments if environment.name == source.environment]
    candidates = environments if prefix else same_environment or environments
    target = find_region.select_region(candidates, name, prefix or None)
    if target is None:
        available = ", ".join(region.path for environment in candidates for region in environment.regions)
        raise UserError(f"--into {arguments.into}: the fleet has no such region; allowed: {available}")
    if target.path == source.path:
        raise UserError(
            f"--into {arguments.into} is the region itself, which can already access its backups; see "
            f"{RUNBOOK} to restore them"
        )
    if not target.backup.enabled:
        raise UserError(
            f"--into {arguments.into} has no Velero, because its backup.enabled is false. Choose a region "
            "with backups enabled"
        )
    return target


def _check_after(arguments: argparse.Namespace) -> None:
    if arguments.after is None and arguments.backup is not None:
        raise UserError(
            "--backup requires --after: a restore into another cluster always uses the newest backup"
        )
    if arguments.after is not None and arguments.into is not None:
        raise UserError(
            "--after and --into cannot be combined: --after restores the region in place, and --into "
            "restores it into another region"
        )
    if arguments.after == "data" and arguments.backup is None:
        raise UserError(
            "--after data requires --backup NAME, because the newest backup may also be corrupt. Choose an "
            "earlier one from `velero backup get`"
        )


def _plan_in_place(source: LocatedRegion, loss: Loss, backup: str | None, file: str) -> _Plan:
    region = source.region
    introduction = [
        f"Restores {region.path} after the loss of its {loss}, from {backup or 'its newest hourly backup'}.",
        f"Settings: {source.source}.",
    ]
    if loss == "cluster":
        introduction.append(
            f"First install Velero and the region's manifests in the new cluster; see {GUIDE}."
        )
    return _Plan(
        manifests=restore_in_place.manifests(region, loss, backup),
        steps=restore_in_place.steps(region, loss, file),
        introduction=introduction,
    )


def _plan_other_cluster(source: LocatedRegion, backups: Copies, target: Region | None, file: str) -> _Plan:
    cluster = "another cluster that runs Velero" if target is None else f"the cluster of {target.path}"
    introduction = [
        f"Restores the newest consensus snapshot of {source.region.path} in {cluster}.",
        f"Settings: {source.source}. Bucket: {backups.bucket.name}.",
    ]
    if target is not None and target.provider != backups.provider:
        introduction.append(
            f"Velero in that cluster also needs the plugin and credentials for {backups.provider} object "
            "storage."
        )
    return _Plan(
        manifests=restore.manifests(source.region.environment, backups),
        steps=restore.steps(backups, file),
        introduction=introduction,
    )


def _header(plan: _Plan) -> list[str]:
    lines = [*plan.introduction, ""]
    for number, step in enumerate(plan.steps, 1):
        lines += [f"{number}. {step.why}:", f"   {step.command}"]
    return [*lines, "", f"Continue with step 2 of {RUNBOOK}."]


def _to_json(source: LocatedRegion, target: Region | None, plan: _Plan) -> dict[str, Any]:
    return {
        "environment": source.region.environment,
        "region": source.region.name,
        "into": target.path if target is not None else None,
        "source": source.source,
        "commit": source.commit,
        "manifests": list(plan.manifests),
        "steps": [asdict(step) for step in plan.steps],
    }
