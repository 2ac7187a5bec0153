"""`novacron restore volumes` and `novacron restore delete-volumes`."""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from typing import Any

from charts_py.commands import exit_codes
from charts_py.contract.program.wording import align_columns, short_duration
from charts_py.contract.region import Region
from charts_py.kubectl import REQUEST_TIMEOUT_SECONDS
from charts_py.restore import retained
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions.unused_volumes import UnusedVolume
from charts_py.synth.streams import print_json, print_output


def add_list_parser(commands: argparse._SubParsersAction[Any]) -> argparse.ArgumentParser:
    parser: argparse.ArgumentParser = commands.add_parser(
        "volumes",
        help="list the volumes that restores retained, and those that survived their PVC",
        description="List the region's unused PersistentVolumes with their PVC, size, age and origin, and "
        "show which of them an undo would use. The command changes nothing, and needs only read access.",
        example="novacron restore volumes production/us-east-1",
        **exit_codes.help_options(exit_codes.failed_if("the cluster could not be read")),
    )
    parser.set_defaults(timeout=REQUEST_TIMEOUT_SECONDS)
    return parser


def add_delete_parser(commands: argparse._SubParsersAction[Any]) -> argparse.ArgumentParser:
    parser: argparse.ArgumentParser = commands.add_parser(
        "delete-volumes",
        help="permanently delete retained volumes and their disks",
        description="Delete volumes that `novacron restore volumes` lists, and wait until their provisioner "
        "has deleted the disks. The command asks for confirmation. It refuses a volume that is bound, that "
        "an unfinished restore, undo or switch needs, or whose origin is unknown.",
        example="novacron restore delete-volumes production/us-east-1 "
        "pvc-0b6f3c1e-5d2a-4c87-9e41-7a8d2f60c913",
        **exit_codes.help_options(exit_codes.failed_if("a disk was not deleted")),
    )
    return parser


def print_volumes(arguments: argparse.Namespace, cluster: Cluster, target: Region) -> int:
    volumes = retained.list_volumes(cluster, target)
    if arguments.json:
        print_json({"context": cluster.context, "volumes": [asdict(each) for each in volumes]})
    elif volumes:
        print_output("\n".join(volume_table(volumes, datetime.now(UTC))))
    else:
        print_output(f"{target.path} (context {cluster.context}) has no retained volumes.")
    return exit_codes.OK


def volume_table(volumes: Sequence[UnusedVolume], now: datetime) -> list[str]:
    rows = [["NAME", "CLAIM", "SIZE", "AGE", "UNUSED", "STATUS", "ORIGIN"]]
    for each in volumes:
        ages = [_age(each.created_at, now), _age(each.unused_since, now)]
        origin = f"{each.origin} (backup {each.backup})" if each.backup else each.origin
        rows.append([each.name, each.claim or "unknown", each.size, *ages, _status(each), origin])
    return align_columns(rows)


def _age(time: str | None, now: datetime) -> str:
    if not time:
        return "unknown"
    seconds = int((now - datetime.fromisoformat(time)).total_seconds())
    return short_duration(max(0, seconds))  # The cluster's clock can be ahead.


def _status(volume: UnusedVolume) -> str:
    if volume.deleting:
        return "deleting"
    if volume.needed_by:
        return "needed"
    return "undo-target" if volume.used_by_undo else "unused"


def delete_volumes(arguments: argparse.Namespace, cluster: Cluster, target: Region) -> int:
    result = retained.delete_volumes(cluster, target, arguments.volumes, is_confirmed=arguments.yes)
    if arguments.json:
        print_json({"context": cluster.context, **asdict(result)})
    else:
        for name in result.deleted:
            print_output(f"deleted       PersistentVolume {name} and its disk")
        for name in result.not_found:
            print_output(f"not found     PersistentVolume {name}")
        for name, reason in result.not_deleted.items():
            print_output(f"NOT DELETED   PersistentVolume {name}: {reason}")
    return exit_codes.CHECK_FAILED if result.not_deleted else exit_codes.OK
