"""`novacron restore plan`: print the steps of a restore, without access to a cluster."""

from __future__ import annotations

import argparse
import shlex
from pathlib import Path
from typing import Final

from charts_py.commands import exit_codes
from charts_py.commands.restore_output import GUIDE
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.fleet.find_region import LocatedRegion
from charts_py.output.canonical import to_yaml
from charts_py.resources.backup import restore
from charts_py.resources.backup.restore import Loss
from charts_py.restore import steps
from charts_py.synth.streams import print_json, print_output

_SELECTED_BACKUP: Final = "SELECTED-BACKUP"
"""Stands for the default backup, which only `novacron restore run` can choose."""


def print_plan(arguments: argparse.Namespace, source: LocatedRegion, target: Region | None) -> int:
    if arguments.after == "data" and arguments.backup is None:
        raise UserError(
            "--after data requires --backup NAME, because the newest backup may also be corrupt. Choose an "
            "earlier one from `velero backup get`"
        )
    command = _run_command(arguments, source.region, target)
    planned = [
        {"why": step.description, "command": f"{command} --until {step.name}"}
        for step in steps.steps_for(arguments.after, target, is_partial=False)
    ]
    manifests = restore.manifests(
        source.region, target, arguments.after, arguments.backup or _SELECTED_BACKUP
    )

    header = [*_introduction(arguments.after, source, target), ""]
    for number, step in enumerate(planned, 1):
        header += [f"{number}. {step['why']}:", f"   {step['command']}"]
    header += ["", "To run all steps, omit --until."]
    content = b"---\n".join(
        to_yaml(each, "For review only: this object describes what a step restores.") for each in manifests
    )
    text = "".join(f"# {line}".rstrip() + "\n" for line in header) + content.decode()

    if arguments.output is not None:
        arguments.output.write_text(text, encoding="utf-8")
        text = "\n".join([*header, "", f"Wrote {arguments.output}"])
    if arguments.json:
        plan = {
            "environment": source.region.environment,
            "region": source.region.name,
            "into": target.path if target is not None and arguments.into else None,
            "source": source.source,
            "commit": source.commit,
            "manifests": manifests,
            "steps": planned,
        }
        print_json(plan)
    else:
        print_output(text.rstrip("\n"))
    return exit_codes.OK


def _run_command(arguments: argparse.Namespace, source: Region, target: Region | None) -> str:
    argv = ["novacron", "restore", "run", source.path]
    if arguments.after is not None:
        argv += ["--after", arguments.after]
    else:
        argv += ["--into", target.path if target else "TARGET_REGION"]
    argv += ["--context", arguments.context or (target.kube_context if target else "TARGET_CONTEXT")]
    if arguments.backup is not None:
        argv += ["--backup", arguments.backup]
    if arguments.replace_keys:
        argv.append("--replace-keys")
    if arguments.keep_volumes:
        argv.append("--keep-volumes")
    if arguments.fleet is not None:
        argv += ["--fleet", str(arguments.fleet)]
    if arguments.root.resolve() != Path.cwd():
        argv += ["--root", str(arguments.root)]
    return shlex.join(argv)


def _introduction(loss: Loss | None, source: LocatedRegion, target: Region | None) -> list[str]:
    region = source.region
    if loss is not None:
        lines = [
            f"Restores {region.path} after the loss of its {loss}.",
            f"First merge backup.recovering: true for the region; see {GUIDE}.",
        ]
        if region.postgresql is not None:
            lines.append("If PostgreSQL is lost or corrupt, increase postgresql.rebuilds in the same commit.")
    else:
        lines = [
            f"Replaces ALL etcd keys of {target.path if target else 'another region'} with "
            f"those of {region.path}."
        ]
        if target is not None and target.provider != region.provider:
            lines.append(
                f"Velero in that cluster also needs the plugin and credentials for "
                f"{region.provider} object storage."
            )
    return [*lines, f"Settings: {source.source}."]
