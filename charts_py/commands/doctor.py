"""`novacron doctor`: check the prerequisites on this computer or in a cluster, and show how to fix them."""

from __future__ import annotations

import argparse
import importlib.metadata
import os
import platform
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from charts_py import contexts
from charts_py.commands import doctor_hub, exit_codes
from charts_py.commands.region_options import select_region
from charts_py.contract import distributions, path_checks
from charts_py.contract.program.user_error import MissingToolError, UserError
from charts_py.contract.program.wording import align_columns
from charts_py.contract.version_order import version_numbers
from charts_py.doctor.cluster import check_cluster
from charts_py.hub.files import read_hub_files
from charts_py.kubectl import find_program
from charts_py.resources.prerequisites.network_policy_probe import (
    NAMESPACE,
    OPTION,
)
from charts_py.resources.prerequisites.prerequisites import Prerequisite
from charts_py.synth.streams import print_diagnostic, print_json, print_output
from charts_py.validation.schemas import bundled

HELP = "check the prerequisites on this computer or in a region's cluster, and show how to fix them"
EXAMPLE = "novacron doctor --json\nnovacron doctor --cluster production/us-east-1 --context us-east-1"
EXIT_CODES = (
    exit_codes.failed_if("with --cluster or --hub: the cluster lacks a prerequisite"),
    exit_codes.MISSING_TOOL,
)

_SYNTH_PACKAGES = ("cdk8s", "constructs", "jsii")
_PACKAGES = (*_SYNTH_PACKAGES, "jsonschema-rs", "pyyaml")
_DISTRIBUTIONS = (distributions.FULL, distributions.CLI, distributions.RUNTIME)
_NODE_MAJORS = (22, 24, 26)
"""The Node releases that jsii supports without a warning."""

_TEST_TOOLS = (
    ("kubeconform", "only needed by `make check`, which builds it"),
    ("go", "only needed by the tests; `make env` installs it"),
    ("kubectl", "only needed by the end-to-end tests; `make tools` builds it"),
    ("promtool", "only needed by the tests; `make tools` builds it"),
)
"""Tools that are only checked in a source checkout, each with the advice to show if it is missing."""

_VERSION_ARGUMENTS = {"kubeconform": ["-v"], "go": ["version"], "kubectl": ["version", "--client"]}
"""For the programs that have no `--version`."""


@dataclass(frozen=True, kw_only=True)
class Check:
    """The result of checking one local prerequisite. The field names are the keys of the `--json` output."""

    name: str
    found: str
    """The version that was found, or `missing`."""
    ok: bool
    needed: bool = True
    """Whether `novacron synth` requires it. Optional prerequisites are for unit and end-to-end tests."""
    advice: str
    """How to fix the problem if the check failed."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    subject = parser.add_mutually_exclusive_group()
    subject.add_argument(
        "--hub",
        nargs="?",
        const="",
        metavar="REGION",
        help="check Argo CD's version, wave delay, health checks and admission policies. With "
        "argocd.mode: per-cluster, name the region",
    )
    subject.add_argument(
        "--cluster",
        nargs="?",
        const="",
        metavar="REGION",
        help="check that the cluster in your kubeconfig can run this region's manifests. Use "
        "ENVIRONMENT/REGION if the region's name is ambiguous",
    )
    parser.add_argument(
        "--context",
        metavar="NAME",
        help="kubeconfig context for --cluster or --hub (default: from the fleet file, or the "
        "current context)",
    )
    parser.add_argument(
        OPTION,
        action="store_true",
        help="with --cluster: also test network policies, DNS and the backup buckets, using temporary "
        f"objects in the namespaces {NAMESPACE} and velero",
    )
    parser.add_argument("--json", action="store_true", help="print the report as JSON")


def run(arguments: argparse.Namespace) -> int:
    if arguments.cluster is not None:
        return _check_cluster(arguments)
    if arguments.probe:
        raise UserError(f"{OPTION} requires --cluster REGION")
    if arguments.hub is not None:
        return _check_hub(arguments)
    if arguments.context is not None:
        raise UserError("--context requires --cluster REGION or --hub")
    checks = list(_local_checks(Path.cwd()))
    if arguments.json:
        print_json([asdict(check) for check in checks])
    else:
        print_output(_format_table([(_status(each), each.name, each.found, each.advice) for each in checks]))
    broken = any(check.needed and not check.ok for check in checks)
    return exit_codes.MISSING_TOOL if broken else exit_codes.OK


def _status(check: Check) -> str:
    if check.name in _DISTRIBUTIONS:
        return "CONFLICT"
    return "ok" if check.ok else "MISSING" if check.needed else "absent"


def _local_checks(directory: Path) -> Iterator[Check]:
    yield Check(
        name="python",
        found=platform.python_version(),
        ok=sys.version_info >= (3, 15),
        advice="install Python 3.15 or newer",
    )
    installed = {name: version for name in _DISTRIBUTIONS if (version := package_version(name))}
    for package in _PACKAGES:
        version = package_version(package)
        advice = "reinstall novacron with pip, or run `make env` in a clone"
        if package in _SYNTH_PACKAGES and distributions.CLI in installed:
            advice = distributions.INSTALL_SYNTH_EXTRA
        yield Check(name=package, found=version or "missing", ok=version is not None, advice=advice)
    for name in list(installed)[1:]:
        first = next(iter(installed))
        yield Check(
            name=name,
            found=installed[name],
            ok=False,
            needed=False,
            advice=f"{first} has the same files, so upgrading or removing either package breaks the other; "
            f"run `pip uninstall {first} {name}`, then install only one of them",
        )
    yield _check_node()
    yield _check_program("git", advice="install git")
    for tool, advice in () if bundled.INSTALLED else _TEST_TOOLS:
        yield _check_program(tool, needed=False, advice=advice)
    yield Check(
        name="fleet",
        found=str(directory / "fleet") if path_checks.is_dir(directory / "fleet") else "missing",
        ok=path_checks.is_dir(directory / "fleet"),
        advice="change to the directory that contains fleet/, or create one with `novacron init`",
    )
    yield Check(
        name="writable",
        found=str(directory),
        ok=os.access(directory, os.W_OK),
        advice="give your user write access to the repository",
    )


def package_version(package: str) -> str | None:
    try:
        return importlib.metadata.version(package)
    except importlib.metadata.PackageNotFoundError:
        return None


def _check_node() -> Check:
    try:
        from charts_py.charts import nodejs

        executable = nodejs.node_executable()
        version = nodejs.version(executable)
    except MissingToolError as missing:
        return Check(name="node", found="missing", ok=False, advice=str(missing))
    return Check(
        name="node",
        found=f"{version} ({executable})",
        ok=version_numbers(version)[0] in _NODE_MAJORS,
        advice=f"unset JSII_NODE, or set it to Node.js {' or '.join(map(str, _NODE_MAJORS))}",
    )


def _check_program(name: str, *, needed: bool = True, advice: str) -> Check:
    path = find_program(Path.cwd(), name)
    version = _first_line([path, *_VERSION_ARGUMENTS.get(name, ["--version"])]) if path else None
    return Check(name=name, found=version or "missing", ok=version is not None, needed=needed, advice=advice)


def _first_line(command: list[str]) -> str | None:
    try:
        result = subprocess.run(command, capture_output=True, text=True, timeout=20, check=False)
    except OSError, subprocess.TimeoutExpired:
        return None
    lines = result.stdout.splitlines()
    return lines[0].strip() if result.returncode == 0 and lines else None


def _format_table(rows: Sequence[tuple[str, str, str, str]]) -> str:
    """Format rows of status, name, detected value and advice. The advice is shown only for failed checks."""
    cells = [
        (status, name, value if status == "ok" else f"{value}  -> {advice}")
        for status, name, value, advice in rows
    ]
    return "\n".join(align_columns(cells))


def _cluster_status(result: Prerequisite) -> str:
    if result.known:
        return "ok" if result.ok else "MISSING"
    return "warning" if result.warning else "unknown"


def _check_hub(arguments: argparse.Namespace) -> int:
    files = read_hub_files(Path.cwd(), arguments.hub)
    kubectl = contexts.for_hub(Path.cwd(), files.instance, arguments.context, files.fleet)
    results = doctor_hub.check(Path.cwd(), files, kubectl)
    if not all(result.ok for result in results):
        contexts.announce_hub(files.fleet, files.instance, kubectl)
    for warning in contexts.hub_warnings(Path.cwd(), files.fleet, files.instance, kubectl, kubectl.get):
        print_diagnostic(f"warning: {warning}")
    return _report("Argo CD", kubectl.context, results, as_json=arguments.json)


def _check_cluster(arguments: argparse.Namespace) -> int:
    """Print which prerequisites the cluster meets. Return `CHECK_FAILED` if any is known to be missing."""
    region = select_region(Path.cwd(), arguments.cluster, option="--cluster: ")
    if arguments.probe and not region.runtime:
        raise UserError(f"{OPTION} runs a NovaCron image, but {region.path} sets runtime: false; omit it")
    if arguments.probe:
        kubectl = contexts.for_region(Path.cwd(), region, arguments.context, or_current=True)
        contexts.confirm_region(Path.cwd(), region, kubectl)
    else:
        kubectl = contexts.for_reading(Path.cwd(), region, arguments.context)
    results = list(check_cluster(Path.cwd(), region, kubectl, probe=arguments.probe))
    results += doctor_hub.check_if_connected(Path.cwd(), region, kubectl)
    return _report(region.path, kubectl.context, results, as_json=arguments.json)


def _report(title: str, context: str, results: Sequence[Prerequisite], *, as_json: bool) -> int:
    results = [replace(each, advice=contexts.in_advice(each.advice, context)) for each in results]
    if as_json:
        print_json([asdict(each) for each in results])
    else:
        rows = [
            (_cluster_status(each), each.name, each.found, f"{each.owner}: {each.advice}") for each in results
        ]
        print_output(f"{title} (context {context})\n{_format_table(rows)}")
    return exit_codes.CHECK_FAILED if any(each.known and not each.ok for each in results) else exit_codes.OK
