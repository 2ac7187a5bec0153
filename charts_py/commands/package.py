"""`novacron package helm`: the published manifests for people who install by Helm."""

from __future__ import annotations

import argparse
import json
from pathlib import Path
from shlex import quote

from charts_py.commands import ROOT, exit_codes
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import GENERATED
from charts_py.fleet.read import read_fleet
from charts_py.synth.cache import is_remembered
from charts_py.synth.outdated import outdated
from charts_py.synth.streams import answer, remark
from charts_py.tree.helm_chart import METADATA, chart, in_federation, is_unmodified
from charts_py.tree.write_plan import INDEX_NAME

HELP = "package the generated manifests for installation without Argo CD"
EXAMPLE = "novacron package helm --output chart"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    commands = parser.add_subparsers(dest="package_command", required=True, metavar="COMMAND")
    command = commands.add_parser(
        "helm",
        help="write a Helm chart",
        description="Write a Helm chart with the generated manifests and a values file per environment.",
        example=EXAMPLE,
        exit_codes=exit_codes.TABLE,
    )
    command.add_argument(
        "regions",
        nargs="*",
        metavar="ENVIRONMENT/REGION",
        help="regions to include (default: all regions that are not in a federation)",
    )
    command.add_argument(
        "--output",
        type=Path,
        default=Path("chart"),
        metavar="DIR",
        help="output directory: new, empty, or an unmodified earlier chart (default: %(default)s)",
    )
    command.add_argument("--json", action="store_true", help="print the result as JSON")
    command.add_argument("--root", **ROOT)


def run(arguments: argparse.Namespace) -> int:
    environments = read_fleet(arguments.root / "fleet")
    versions = {region.path: region.version for each in environments for region in each.regions}
    wanted = arguments.regions or list(versions)
    for name in wanted:
        if name not in versions:
            raise UserError(f"unknown region {name}; available regions: {', '.join(versions)}")
    published = {name: _files(arguments.root / GENERATED / name) for name in wanted}
    left_out = [] if arguments.regions else [name for name in wanted if in_federation(published[name])]
    if len(left_out) < len(wanted):
        wanted = [name for name in wanted if name not in left_out]
        published = {name: published[name] for name in wanted}
    folder: Path = arguments.output
    files = chart(published, versions[wanted[0]])
    _write(folder, files)
    if not is_remembered(arguments.root) and (warning := outdated(arguments.root)):
        remark(f"warning: {warning}")
    if arguments.json:
        told = {"folder": str(folder), "regions": wanted, "leftOut": left_out, "files": sorted(files)}
        answer(json.dumps(told, indent=2))
    else:
        environment, region = wanted[0].split("/")
        if left_out:
            answer(f"skipped {', '.join(left_out)}: Karmada deploys the API of federated regions")
        answer(
            f"wrote a chart for {', '.join(wanted)} to {folder}. To install a region:\n"
            f"  helm install novacron {quote(str(folder))} --namespace default --values "
            f"{quote(str(folder / f'values-{environment}.yaml'))} --set region={region}"
        )
    return exit_codes.OK


def _write(folder: Path, files: dict[str, bytes]) -> None:
    """Chart.yaml is removed first and written last, so that Helm cannot install an incomplete chart."""
    for old in _earlier_chart(folder):
        if old.is_dir():
            old.rmdir()
        else:
            old.unlink()
    for path in sorted(files, key=lambda path: path == METADATA):
        target = folder / path
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(files[path])


def _earlier_chart(folder: Path) -> list[Path]:
    """The entries of `folder` in the order to delete them. UserError unless all are from an earlier run."""
    if not folder.exists() or (folder.is_dir() and not any(folder.iterdir())):
        return []
    entries = sorted(folder.rglob("*"), reverse=True) if (folder / METADATA).is_file() else []
    regular = all(not each.is_symlink() and (each.is_file() or each.is_dir()) for each in entries)
    if not regular or not is_unmodified(
        {each.relative_to(folder).as_posix(): each.read_bytes() for each in entries if each.is_file()}
    ):
        raise UserError(
            f"--output {folder} is neither an empty directory nor an unmodified chart from an earlier run; "
            "remove it or choose another directory"
        )
    return sorted(entries, key=lambda each: each != folder / METADATA)


def _files(folder: Path) -> dict[str, bytes]:
    found = {
        file.relative_to(folder).as_posix(): file.read_bytes()
        for file in sorted(folder.rglob("*.yaml"))
        if file.name != INDEX_NAME
    }
    if not found:
        raise UserError(f"{folder} contains no manifests; run `novacron synth` first")
    return found
