"""`novacron init`: create a fleet repository from the templates in `charts_py.starter`."""

from __future__ import annotations

import argparse
import os
import shlex
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from charts_py.commands import exit_codes, init_target
from charts_py.contract import names, path_checks
from charts_py.contract.accessors import sequence
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import APP, EDITOR_SCHEMA
from charts_py.contract.schema.patterns import REGION_NAME
from charts_py.contract.schema.setting import matches
from charts_py.contract.text_encoding import decode, encoding_of
from charts_py.fleet.fleet_schema import fleet_schema_text
from charts_py.fleet.raw_file import read_raw_fleet_file
from charts_py.fleet.shared_file import environment_files
from charts_py.inputs.git import find_git_root
from charts_py.inputs.requirements import REQUIREMENTS, package_name, read_lines
from charts_py.kubectl import Kubectl
from charts_py.starter.automation import plan_automation
from charts_py.starter.files import app_files, starter_files
from charts_py.starter.from_cluster import render_fleet_file
from charts_py.starter.pipelines import GITLAB_JOBS
from charts_py.starter.requirement import installed_requirement
from charts_py.synth.cache import write_cache_file
from charts_py.synth.streams import print_json, print_output

HELP = "create a fleet repository with one region and a pull-request workflow"
EXAMPLE = "novacron init platform --environment production --region eu-west-1 --context eu-west-1"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "folder",
        nargs="?",
        type=Path,
        default=Path(),
        metavar="DIR",
        help="directory of the new repository (default: the current directory)",
    )
    parser.add_argument(
        "--environment",
        default="staging",
        metavar="NAME",
        help="name of the first environment (default: %(default)s)",
    )
    parser.add_argument(
        "--region", default="region-1", metavar="NAME", help="name of the first region (default: %(default)s)"
    )
    source = parser.add_mutually_exclusive_group()
    source.add_argument(
        "--no-runtime",
        action="store_true",
        help="deploy only your own apps and manifests, without NovaCron's operator, API, etcd and DWCP",
    )
    source.add_argument(
        "--from-cluster",
        metavar="NAME",
        help="create the fleet file from the NovaCronCluster with this name in a running cluster",
    )
    init_target.add_arguments(parser)
    parser.add_argument(
        "--app",
        action="store_true",
        help="add an example cdk8s app with a test in fleet/app/, in a new or existing repository",
    )
    parser.add_argument(
        "--ci",
        choices=("github", "gitlab"),
        help=f"the CI system (default: gitlab if {GITLAB_JOBS} exists, otherwise github)",
    )
    parser.add_argument("--json", action="store_true", help="print the created and kept files as JSON")


class _RunningCluster(NamedTuple):
    """A NovaCronCluster, and the DWCPFederations in its namespace."""

    resource: Manifest
    federations: list[Manifest]


@dataclass
class _Outcome:
    """The files that the command created, and the existing ones that it kept."""

    created: list[Path] = field(default_factory=list)
    kept: list[Path] = field(default_factory=list)

    def create_or_keep(self, path: Path, text: str) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        try:
            file = path.open("x", encoding="utf-8", newline="\n")
        except FileExistsError:
            self.kept.append(path)
            return
        try:
            with file:
                file.write(text)
        except BaseException:
            path.unlink(missing_ok=True)  # The next run would keep the truncated file.
            raise
        self.created.append(path)


def run(arguments: argparse.Namespace) -> int:
    """Create the missing files, and leave existing ones unchanged."""
    root: Path = arguments.folder
    environment: str = arguments.environment
    cluster = None
    if arguments.from_cluster is not None:
        environment = arguments.from_cluster
        cluster = _read_cluster_resource(root, arguments.context, environment)
    _check_name("--environment", environment)
    _check_name("--region", arguments.region)
    target = init_target.find_target(arguments)

    root.mkdir(parents=True, exist_ok=True)
    git_root = Path(os.path.relpath(find_git_root(root) or root))
    version, requirement = installed_requirement()
    files = starter_files(
        environment=environment,
        region=arguments.region,
        version=version,
        requirement=requirement.text,
        runtime=not arguments.no_runtime,
        target=target,
    )
    if cluster is not None:
        files[f"fleet/{environment}.yaml"] = render_fleet_file(cluster.resource, cluster.federations)

    outcome = _create_starter_files(root, files)
    automation = plan_automation(root, git_root, arguments.ci)
    for path, text in automation.files.items():
        outcome.create_or_keep(path, text)
    if arguments.app:
        _create_example_app(root, outcome)
    write_cache_file(root / EDITOR_SCHEMA, fleet_schema_text().encode())

    notes = init_target.notes(target, arguments)
    if root / REQUIREMENTS not in outcome.created and _requires_novacron(root / REQUIREMENTS):
        files[REQUIREMENTS] = ""  # The user's file needs neither another line nor advice.
    elif requirement.advice:
        notes.append("\n".join(requirement.advice))
    notes += automation.notes

    if arguments.json:
        print_json(
            {"created": [*map(str, outcome.created)], "kept": [*map(str, outcome.kept)], "notes": notes}
        )
    else:
        print_output(_format_text(root, outcome, files, notes))
    return exit_codes.OK


def _check_name(option: str, name: str) -> None:
    if not matches(REGION_NAME, name):
        raise UserError(
            f"{option} {name}: invalid name. Use at most 31 lowercase letters, digits and hyphens, "
            "and start with a letter."
        )


def _create_starter_files(root: Path, files: Mapping[str, str]) -> _Outcome:
    fleet_files = environment_files(root / "fleet")
    outcome = _Outcome(kept=sorted(fleet_files))
    for name, text in files.items():
        if fleet_files and name.startswith("fleet/"):
            continue  # Do not add an environment to an existing fleet.
        outcome.create_or_keep(root / name, text)
    return outcome


def _create_example_app(root: Path, outcome: _Outcome) -> None:
    if path_checks.exists(root / APP):
        outcome.kept.append(root / APP)  # The example's test would fail against another app.
        return
    for name, text in app_files(runtime=_has_runtime_everywhere(root)).items():
        outcome.create_or_keep(root / name, text)


def _has_runtime_everywhere(root: Path) -> bool:
    """Return whether an app can refer to NovaCron's own workloads in every environment."""
    fleet_files = map(read_raw_fleet_file, environment_files(root / "fleet"))
    return all(file is None or file.root.value.get("runtime") is not False for file in fleet_files)


def _read_cluster_resource(directory: Path, context: str | None, name: str) -> _RunningCluster:
    kubectl = Kubectl(directory, context)
    namespace_path = f"/apis/{names.API_VERSION}/namespaces/{names.NAMESPACE}"
    path = f"{namespace_path}/novacronclusters"
    cluster = kubectl.get(f"{path}/{name}")
    if isinstance(cluster, Mapping):
        federations = kubectl.get(f"{namespace_path}/dwcpfederations")
        return _RunningCluster(dict(cluster), sequence(federations, "items"))
    available = [each["metadata"]["name"] for each in sequence(kubectl.get(path), "items")]
    raise UserError(
        f"--from-cluster {name}: context {kubectl.context} has no NovaCronCluster with that name in "
        f"namespace {names.NAMESPACE}. Available: {', '.join(available) or 'none that you can read'}"
    )


def _format_text(root: Path, outcome: _Outcome, files: dict[str, str], notes: list[str]) -> str:
    lines = [f"created  {path}" for path in outcome.created]
    lines += [f"kept     {path}{_hint(path, files)}" for path in outcome.kept]
    lines += [f"\n{note}" for note in notes]
    steps = [] if root == Path() else [f"cd {shlex.quote(str(root))}"]
    steps += ["novacron synth", "git add . && git commit"]
    if find_git_root(root) is None:
        # Git's default branch is `master`, but the Argo CD Applications track `main`.
        steps.insert(-1, "git init --initial-branch=main")
    return "\n".join([*lines, "", "Review the fleet file, then run:", *(f"  {step}" for step in steps)])


def _requires_novacron(requirements: Path) -> bool:
    packages = map(package_name, read_lines(requirements))
    return any(package in (names.PRODUCT, f"{names.PRODUCT}-cli") for package in packages)


def _hint(path: Path, files: dict[str, str]) -> str:
    """Return what to do about an existing file that lacks something, or an empty string."""
    if path.name not in (".gitignore", ".gitattributes", ".prettierignore", REQUIREMENTS):
        return ""
    content = path.read_bytes()
    if path.name != REQUIREMENTS and encoding_of(content) == "utf-16":
        return "; it has no effect in UTF-16. Save it as UTF-8, and run this command again"
    existing = decode(content, "replace").splitlines()
    required = [line for line in files[path.name].splitlines() if not line.startswith("#")]
    missing = [line for line in required if line not in existing]
    return f"; add these lines to it: {', '.join(missing)}" if missing else ""
