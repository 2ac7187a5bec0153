"""`novacron restore`: restore a region or part of it from a Velero backup, cancel that, or undo it.

The target is the region itself or another region. The source can be a region that was removed from the fleet.
"""

from __future__ import annotations

import argparse
import re
import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import get_args

from charts_py import contexts
from charts_py.commands import ROOT_OPTION, exit_codes, restore_output, restore_volumes
from charts_py.commands.restore_output import GUIDE
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.fleet import find_region
from charts_py.fleet.find_region import LocatedRegion
from charts_py.fleet.problem import format_path
from charts_py.fleet.read import read_fleet
from charts_py.fleet.version_rules import version_findings
from charts_py.resources.backup.restore import Loss
from charts_py.restore import operations, steps
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions.progress import Request
from charts_py.synth.streams import print_json, print_output

HELP = "restore a region, a namespace or a volume from a Velero backup, or undo that"
EXIT_CODES = (exit_codes.failed_if("a check, a step or the verification failed"),)
EXAMPLE = (
    "novacron restore run production/us-east-1 --after cluster\n"
    "novacron restore run production/us-east-1 --volume shop/uploads --backup NAME\n"
    "novacron restore run production/us-east-1 --into eu-west-1 --replace-keys"
)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    commands = parser.add_subparsers(dest="restore_command", required=True, metavar="COMMAND")
    run_parser = commands.add_parser(
        "run",
        help="restore a region's data from one backup, and verify it",
        description="Restore a region's etcd keys, volumes, Secrets and PostgreSQL. The command checks "
        "the cluster, lists the backups, shows what will change, and asks for confirmation. It downloads "
        "and checks all volumes before it replaces one. If it is interrupted, run it again in any terminal. "
        "With --after, first merge backup.recovering: true for the region.",
        example=EXAMPLE,
        **exit_codes.help_options(*EXIT_CODES),
    )
    _add_source_arguments(run_parser)
    _add_scope_arguments(run_parser)
    _add_execution_arguments(run_parser)
    run_parser.add_argument(
        "--until",
        metavar="STEP",
        help="stop after this step: check, download, retain, secrets, postgresql, empty-etcd, etcd, volumes, "
        "clean-up or verify. A restore has only the steps that it needs. Run the command again to continue",
    )
    run_parser.add_argument(
        "--start-over", action="store_true", help="start a new restore instead of continuing the previous one"
    )

    cancel_parser = commands.add_parser(
        "cancel",
        help="end an unfinished restore, undo or switch, and delete its temporary objects",
        description="End an unfinished restore, undo or switch, and delete its admission policies, downloads "
        "and temporary objects. A workload whose switch was interrupted returns to its previous volumes. "
        "Data that is already replaced stays. If several are unfinished, choose one with --namespace or "
        "--volume.",
        example="novacron restore cancel production/us-east-1",
        **exit_codes.help_options(exit_codes.failed_if("a step failed")),
    )
    undo_parser = commands.add_parser(
        "undo",
        help="return to the volumes and etcd keys from before the last restore",
        description="Return to the volumes and etcd keys from before the last restore or switch, and from "
        "before the restores that its --start-over abandoned. Without --namespace or --volume, this is the "
        "last one of any team in the region. The current volumes are retained, and the command prints how to "
        "return to them. Secrets and PostgreSQL do not change.",
        example="novacron restore undo production/us-east-1 --namespace shop",
        **exit_codes.help_options(exit_codes.failed_if("a step failed, or a previous volume cannot be used")),
    )
    switch_parser = commands.add_parser(
        "switch",
        help="switch PVCs to retained or surviving volumes",
        description="Switch the PVC of each volume to that volume, with the checks of a restore. Use it to "
        "reverse an undo, to go back further, or to attach a disk that survived its namespace. The current "
        "volumes are retained. If the command is interrupted, run it again.",
        example="novacron restore switch production/us-east-1 --to pvc-0a1b2c3d",
        **exit_codes.help_options(*EXIT_CODES),
    )
    switch_parser.add_argument(
        "--to",
        action="append",
        required=True,
        metavar="VOLUME",
        help="a PersistentVolume from `novacron restore volumes`. The volume of one etcd member selects "
        "those of all members. Repeatable",
    )
    for command in (undo_parser, switch_parser):
        _add_key_consent(command)
    for command in (cancel_parser, undo_parser):
        command.add_argument(
            "--namespace", action="append", metavar="NAME", help="consider only this namespace. Repeatable"
        )
        command.add_argument(
            "--volume", action="append", metavar="NAMESPACE/NAME", help="consider only this PVC. Repeatable"
        )
    for command in (cancel_parser, undo_parser, switch_parser):
        _add_region_arguments(command, "the region that was restored")
        _add_execution_arguments(command)

    _add_region_arguments(
        restore_volumes.add_list_parser(commands), "the region whose volumes you want to list"
    )
    delete_parser = restore_volumes.add_delete_parser(commands)
    _add_region_arguments(delete_parser, "the region that has the volumes")
    delete_parser.add_argument("volumes", nargs="+", metavar="VOLUME", help="the name of a PersistentVolume")
    _add_execution_arguments(delete_parser)


def _add_scope_arguments(command: argparse.ArgumentParser) -> None:
    command.add_argument(
        "--namespace",
        action="append",
        metavar="NAME",
        help="instead of --after: restore only the volumes of this namespace, and its Secrets if the "
        "namespace was deleted. Repeatable",
    )
    command.add_argument(
        "--volume",
        action="append",
        metavar="NAMESPACE/NAME",
        help="instead of --after: restore only this PVC. Repeatable",
    )
    command.add_argument(
        "--skip-volume",
        action="append",
        metavar="NAMESPACE/NAME",
        help="leave this PVC as it is, for example because its download fails. Repeatable",
    )
    command.add_argument(
        "--use-volume",
        action="append",
        metavar="VOLUME",
        help="attach this surviving PersistentVolume instead of downloading its PVC's data. Repeatable",
    )


def _add_key_consent(command: argparse.ArgumentParser) -> None:
    command.add_argument(
        "--replace-keys",
        action="store_true",
        help="allow replacing the keys of an etcd cluster that has been in service",
    )


def _add_execution_arguments(command: argparse.ArgumentParser) -> None:
    command.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    command.add_argument(
        "--timeout",
        type=int,
        default=1800,
        metavar="SECONDS",
        help="stop waiting after this long without progress (default: %(default)s)",
    )


def _add_source_arguments(command: argparse.ArgumentParser) -> None:
    _add_region_arguments(command, "the region whose backup you want to restore")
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
        help="the backup to restore (default: the newest complete backup of the data that was lost). "
        "Required to restore corrupt data, or with --namespace or --volume",
    )
    command.add_argument(
        "--into", metavar="REGION", help="instead of --after: replace the etcd keys of this other region"
    )
    _add_key_consent(command)
    command.add_argument(
        "--keep-volumes", action="store_true", help="replace no volumes except those of etcd"
    )


def _add_region_arguments(command: argparse.ArgumentParser, meaning: str) -> None:
    command.add_argument(
        "region",
        metavar="REGION",
        help=f"{meaning}, or ENVIRONMENT/REGION if its name is ambiguous",
    )
    command.add_argument(
        "--environment",
        metavar="NAME",
        help="the region's environment, as an alternative to ENVIRONMENT/REGION",
    )
    command.add_argument(
        "--context",
        metavar="NAME",
        help="kubeconfig context of the target cluster (default: the region's `context` in the fleet file)",
    )
    command.add_argument(
        "--fleet",
        type=Path,
        metavar="FILE",
        help="a fleet file that defines the region (default: search fleet/, then its Git history)",
    )
    command.add_argument("--json", action="store_true", help="print the result as JSON")
    command.add_argument("--root", **ROOT_OPTION)


def run(arguments: argparse.Namespace) -> int:
    try:
        return _run(arguments)
    except UserError as error:
        error.args = (_with_context(str(error), arguments),)
        raise


def _with_context(message: str, arguments: argparse.Namespace) -> str:
    """Repeat `--context` in the commands that a message suggests, so that they reach the same cluster."""
    return contexts.in_advice(message, arguments.context) if arguments.context else message


def _run(arguments: argparse.Namespace) -> int:
    source = _find_source_region(arguments)
    if not source.region.runtime:
        raise UserError(
            f"{source.region.path} has no backups by NovaCron, because it has `runtime: false` in "
            f"{source.source}. Restore its data with your own backup tool"
        )
    if not source.region.backup.enabled:
        raise UserError(
            f"{source.region.path} has no backups: backup.enabled is false in {source.source}. Use --fleet "
            "FILE to pass a fleet file in which it was true"
        )
    if arguments.restore_command in ("cancel", "undo", "switch"):
        return _roll_back(arguments, source.region)
    if arguments.restore_command == "volumes":
        return restore_volumes.print_volumes(arguments, _cluster(arguments, source.region), source.region)
    if arguments.restore_command == "delete-volumes":
        return restore_volumes.delete_volumes(arguments, _cluster(arguments, source.region), source.region)
    if arguments.after is not None and arguments.into is not None:
        raise UserError(
            "--after and --into cannot be combined: --after restores the region in place, and --into "
            "restores it into another region"
        )
    target = source.region if arguments.after else _target_region(arguments, source.region)
    parts = _parts(arguments, arguments.skip_volume or ())
    for option in ("after", "into", "keep_volumes", "replace_keys"):
        if parts and getattr(arguments, option):
            raise UserError(
                f"--{option.replace('_', '-')} applies to the restore of a whole region, and cannot be "
                "combined with --namespace or --volume; omit it"
            )
    if target is None and not parts:
        raise UserError(
            "specify what was lost with --after, --namespace or --volume, or another region to restore into "
            "with --into"
        )
    return _restore(arguments, source, target or source.region, parts)


def _parts(arguments: argparse.Namespace, skipped: Sequence[str] = ()) -> tuple[str, ...]:
    namespaces, volumes = arguments.namespace or [], arguments.volume or []
    for name in namespaces:
        if not re.fullmatch(r"[a-z0-9-]+", name):
            raise UserError(f"--namespace {name}: expected the name of one namespace, such as shop")
    for name in (*volumes, *skipped):
        if not re.fullmatch(r"[a-z0-9-]+/[a-z0-9.-]+", name):
            raise UserError(
                f"{name} is not a valid volume: expected a PVC as NAMESPACE/NAME, such as shop/uploads"
            )
    return tuple(sorted({*namespaces, *volumes}))


def _cluster(arguments: argparse.Namespace, target: Region) -> Cluster:
    if arguments.timeout < 1:
        raise UserError(f"--timeout {arguments.timeout}: expected a positive number of seconds")
    # These commands run programs in the target's pods. The backup can be from any version.
    if arguments.restore_command in ("run", "undo", "switch"):
        for finding in version_findings(target):
            setting = f"{target.path}: {format_path(finding.path)}"
            raise UserError(f"{setting}: {finding.message}, and deploy that version first")
    kubectl = contexts.for_region(arguments.root, target, arguments.context)
    if arguments.restore_command != "volumes":
        contexts.confirm_region(arguments.root, target, kubectl)
    return Cluster(arguments.root, kubectl.context, arguments.timeout)


def _roll_back(arguments: argparse.Namespace, target: Region) -> int:
    cluster = _cluster(arguments, target)
    if arguments.restore_command == "cancel":
        outcome = operations.cancel(cluster, target, _parts(arguments), is_confirmed=arguments.yes)
    else:
        consent = {"replace_keys": arguments.replace_keys, "is_confirmed": arguments.yes}
        if arguments.restore_command == "undo":
            outcome = operations.undo(cluster, target, _parts(arguments), **consent)
        else:
            outcome = operations.switch(cluster, target, arguments.to, **consent)
    outcome.reverse_command = _in_context(outcome.reverse_command, arguments)
    if arguments.json:
        print_json(restore_output.rollback_json(outcome, cluster.context))
    else:
        print_output(_with_context("\n".join(restore_output.rollback_lines(outcome, target.path)), arguments))
    return exit_codes.CHECK_FAILED if outcome.has_failed else exit_codes.OK


def _in_context(command: str, arguments: argparse.Namespace) -> str:
    if command and arguments.context:
        return f"{command} --context {shlex.quote(arguments.context)}"
    return command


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
        raise UserError(f"--into {arguments.into} is the region itself; use --after to restore it in place")
    if not target.backup.enabled:
        raise UserError(
            f"--into {arguments.into} has no Velero, because its backup.enabled is false. Choose a region "
            "with backups enabled"
        )
    return target


def _restore(
    arguments: argparse.Namespace, source: LocatedRegion, target: Region, parts: tuple[str, ...]
) -> int:
    step_names = [step.name for step in steps.steps_for(arguments.after, target, is_partial=bool(parts))]
    if arguments.until not in (None, *step_names):
        raise UserError(f"--until {arguments.until}: there is no such step; allowed: {', '.join(step_names)}")
    if arguments.after is not None and not target.backup.recovering:
        raise UserError(
            f"{target.path} is not in recovery mode, so its backups could expire. Set "
            f"backup.recovering: true "
            f"for the region in {source.source}, run `novacron synth`, and merge; see {GUIDE}"
        )
    request = Request(
        source=source.region,
        target=target,
        loss=arguments.after,
        parts=parts,
        skipped=tuple(arguments.skip_volume or ()),
        use_volumes=tuple(arguments.use_volume or ()),
        start_over=arguments.start_over,
        backup=arguments.backup,
        replace_keys=arguments.replace_keys,
        keep_volumes=arguments.keep_volumes,
        confirmed=arguments.yes,
    )
    recovery = steps.execute(request, _cluster(arguments, target), until=arguments.until)
    recovery.survivors_command = _in_context(recovery.survivors_command, arguments)

    if arguments.json:
        print_json(restore_output.restore_json(recovery))
    else:
        print_output(_with_context("\n".join(restore_output.restore_lines(recovery)), arguments))
    has_failed = recovery.progress.state == "finished" and recovery.progress.failures
    return exit_codes.CHECK_FAILED if has_failed else exit_codes.OK
