"""Write the generated manifests to the cdk8s CLI's output directory, in the format of its options."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from charts_py.contract import names, path_checks
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import ARGOCD, GENERATED
from charts_py.fleet.read import read_regions
from charts_py.output import helm_chart
from charts_py.output.ownership import has_header
from charts_py.output.writer import read_output_dir
from charts_py.synth.streams import print_diagnostic

REGION_VARIABLE: Final = "NOVACRON_REGION"
"""Limits the CLI's output to one `ENVIRONMENT/REGION`. The CLI cannot pass arguments to an app."""


def write_output(root: Path, output: Path, selected_region: str | None) -> None:
    """Write the manifests of the repository at `root` for the CLI, whose CDK8S_OUTDIR is `output`.

    The CLI does not pass its options to an app, so they are inferred from the directory. For `--format helm`
    it is the `templates` directory of a chart. For `--stdout` it already exists. Otherwise the CLI has
    deleted it.
    """
    versions = {region.path: region.version for region in read_regions(root / "fleet")}
    if selected_region and selected_region not in versions:
        raise UserError(
            f"invalid value {selected_region!r} for {REGION_VARIABLE}: expected one of {', '.join(versions)}"
        )
    regions = {
        path: _read_manifests(root, f"{GENERATED}/{path}")
        for path in ([selected_region] if selected_region else versions)
    }
    files = {
        f"{GENERATED}/{region}/{path}": text
        for region, manifests in regions.items()
        for path, text in manifests.items()
    }
    if not selected_region:
        files |= {f"{ARGOCD}/{path}": text for path, text in _read_manifests(root, ARGOCD).items()}
    if output.name == "templates" and path_checks.is_file(output.parent / "Chart.yaml"):
        output, files = output.parent, _chart(regions, versions)
    elif path_checks.is_dir(output) and not any(output.iterdir()):
        files = {"fleet.k8s.yaml": _join_for_stdout(files, selected_region, len(regions))}
    for path, content in files.items():
        (output / path).parent.mkdir(parents=True, exist_ok=True)
        (output / path).write_bytes(content)


def _read_manifests(root: Path, output_dir: str) -> dict[str, bytes]:
    state = read_output_dir(root, output_dir)
    manifests = {}
    for path, content in sorted(state.contents.items()):
        if content and path.endswith(".yaml") and has_header(content):
            manifests[path] = content
    return manifests


def _join_for_stdout(files: Mapping[str, bytes], selected_region: str | None, regions: int) -> bytes:
    """Join the files, because the CLI would print them concurrently and without separators."""
    if selected_region:
        karmada = f"{GENERATED}/{selected_region}/{names.FEDERATION}/"
        files = {path: text for path, text in files.items() if not path.startswith(karmada)}
    elif regions > 1:
        print_diagnostic(
            f"warning: the output holds {regions} regions, so do not apply it to one cluster. To print one "
            f"region, set {REGION_VARIABLE}=ENVIRONMENT/REGION."
        )
    return b"".join(b"---\n# Source: %b\n%b" % (path.encode(), text) for path, text in files.items())


def _chart(regions: Mapping[str, Mapping[str, bytes]], versions: Mapping[str, str]) -> dict[str, bytes]:
    """Return the chart of `novacron package helm`, without the Chart.yaml that the CLI has written."""
    installable = {
        path: manifests for path, manifests in regions.items() if not helm_chart.in_federation(manifests)
    }
    if installable and (omitted := [path for path in regions if path not in installable]):
        print_diagnostic(
            f"warning: the chart omits {', '.join(omitted)}: Karmada provides the API of a federated region."
        )
    included = installable or regions
    files = helm_chart.build_chart(included, versions[next(iter(included))])
    del files["Chart.yaml"]
    return files
