"""`novacron package helm`: package the generated manifests as a Helm chart."""

from __future__ import annotations

import argparse
from pathlib import Path
from shlex import quote

from charts_py.commands import ROOT_OPTION, exit_codes
from charts_py.contract import path_checks
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import GENERATED
from charts_py.fleet.read import read_regions
from charts_py.output.helm_chart import CHART_FILE, build_chart, in_federation, is_unmodified
from charts_py.output.index import INDEX_NAME
from charts_py.synth.cache import is_up_to_date
from charts_py.synth.outdated import outdated_warning
from charts_py.synth.streams import print_diagnostic, print_json, print_output

HELP = "package the generated manifests for installation without Argo CD"
EXAMPLE = "novacron package helm --output chart"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    commands = parser.add_subparsers(dest="package_command", required=True, metavar="COMMAND")
    command = commands.add_parser(
        "helm",
        help="write a Helm chart",
        description="Write a Helm chart with the generated manifests and a values file per environment.",
        example=EXAMPLE,
        **exit_codes.help_options(),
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
    command.add_argument("--root", **ROOT_OPTION)


def run(arguments: argparse.Namespace) -> int:
    versions = {region.path: region.version for region in read_regions(arguments.root / "fleet")}
    selected = arguments.regions or list(versions)
    for name in selected:
        if name not in versions:
            raise UserError(f"unknown region {name}; available regions: {', '.join(versions)}")
    manifests = {name: _read_manifests(arguments.root / GENERATED / name) for name in selected}
    skipped = [] if arguments.regions else [name for name in selected if in_federation(manifests[name])]
    if len(skipped) < len(selected):
        selected = [name for name in selected if name not in skipped]
        manifests = {name: manifests[name] for name in selected}
    output_dir: Path = arguments.output
    files = build_chart(manifests, versions[selected[0]])
    _write_chart(output_dir, files)
    if not is_up_to_date(arguments.root) and (warning := outdated_warning(arguments.root)):
        print_diagnostic(f"warning: {warning.problem}; {warning.fix}")
    if arguments.json:
        result = {"folder": str(output_dir), "regions": selected, "leftOut": skipped, "files": sorted(files)}
        print_json(result)
    else:
        environment, region = selected[0].split("/")
        if skipped:
            print_output(f"skipped {', '.join(skipped)}: Karmada deploys the API of federated regions")
        print_output(
            f"wrote a chart for {', '.join(selected)} to {output_dir}. To install a region:\n"
            f"  helm install novacron {quote(str(output_dir))} --namespace default --values "
            f"{quote(str(output_dir / f'values-{environment}.yaml'))} --set region={region}"
        )
    return exit_codes.OK


def _write_chart(directory: Path, files: dict[str, bytes]) -> None:
    """Replace the chart in `directory`.

    Chart.yaml is removed first and written last, so that Helm cannot install an incomplete chart.
    """
    for old in _previous_chart_entries(directory):
        if path_checks.is_dir(old):
            old.rmdir()
        else:
            old.unlink()
    for path in sorted(files, key=lambda path: path == CHART_FILE):
        target = directory / path
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(files[path])


def _previous_chart_entries(directory: Path) -> list[Path]:
    """Return the entries of `directory` in the order in which to delete them.

    Raises:
        UserError: The directory contains anything other than an unmodified chart from an earlier run.
    """
    if not path_checks.exists(directory) or (path_checks.is_dir(directory) and not any(directory.iterdir())):
        return []
    entries = (
        sorted(path_checks.rglob(directory, "*"), reverse=True)
        if path_checks.is_file(directory / CHART_FILE)
        else []
    )
    regular = all(
        not path_checks.is_symlink(each) and (path_checks.is_file(each) or path_checks.is_dir(each))
        for each in entries
    )
    if not regular or not is_unmodified(
        {
            each.relative_to(directory).as_posix(): each.read_bytes()
            for each in entries
            if path_checks.is_file(each)
        }
    ):
        raise UserError(
            f"--output {directory} is neither an empty directory nor an unmodified chart from an earlier "
            "run; remove it or choose another directory"
        )
    return sorted(entries, key=lambda each: each != directory / CHART_FILE)


def _read_manifests(directory: Path) -> dict[str, bytes]:
    manifests = {
        file.relative_to(directory).as_posix(): file.read_bytes()
        for file in sorted(path_checks.rglob(directory, "*.yaml"))
        if file.name != INDEX_NAME
    }
    if not manifests:
        raise UserError(f"{directory} contains no manifests; run `novacron synth` first")
    return manifests
