"""`novacron init`: a repository of one's own for a fleet."""

from __future__ import annotations

import argparse
import json
import os
import re
import shlex
from collections.abc import Mapping
from pathlib import Path

from charts_py.commands import exit_codes
from charts_py.commands.kubectl import Kubectl
from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import APP, EDITOR_SCHEMA
from charts_py.contract.schema.patterns import REGION_NAME
from charts_py.contract.schema.setting import matches
from charts_py.fleet.fleet_schema import fleet_schema_text
from charts_py.starter.files import REQUIREMENTS, WORKFLOW, app_files, starting_files
from charts_py.starter.from_cluster import fleet_text
from charts_py.starter.requirement import installed
from charts_py.synth.cache import write_cache_file
from charts_py.synth.git_paths import git_folder, git_top
from charts_py.synth.streams import answer

HELP = "create a fleet repository with one region and a pull-request workflow"
EXAMPLE = "novacron init platform --environment production --region eu-west-1"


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
    parser.add_argument(
        "--from-cluster",
        metavar="NAME",
        help="create the fleet file from the NovaCronCluster with this name in a running cluster",
    )
    parser.add_argument(
        "--context",
        metavar="NAME",
        help="kubeconfig context for --from-cluster (default: the current context)",
    )
    parser.add_argument(
        "--app",
        action="store_true",
        help="add an example cdk8s app with a test in fleet/app/, in a new or existing repository",
    )
    parser.add_argument("--json", action="store_true", help="print the created and kept files as JSON")


def run(arguments: argparse.Namespace) -> int:
    """Writes what is missing, and changes nothing that is there."""
    taken: Manifest | None = None
    federations: list[Manifest] = []
    if arguments.from_cluster is not None:
        taken, federations = _running(arguments.folder, arguments.context, arguments.from_cluster)
        arguments.environment = arguments.from_cluster
    for option in ("environment", "region"):
        if not matches(REGION_NAME, name := getattr(arguments, option)):
            raise UserError(
                f"--{option} {name}: invalid name. Use at most 31 lowercase letters, digits and hyphens, "
                "and start with a letter."
            )
    root: Path = arguments.folder
    root.mkdir(parents=True, exist_ok=True)
    version, requirement = installed()
    files = starting_files(
        environment=arguments.environment,
        region=arguments.region,
        version=version,
        folder=git_folder(root),
        requirement=requirement.text,
    )
    if taken is not None:
        files[f"fleet/{arguments.environment}.yaml"] = fleet_text(taken, federations)
    created: list[Path] = []
    kept = sorted((root / "fleet").glob("*.yaml"))
    # GitHub only looks for workflows at the top of a repository.
    top = Path(os.path.relpath(git_top(root) or root))
    for name, text in files.items():
        if kept and name.startswith("fleet/"):
            continue  # a fleet that is there gets no environment more
        path = (top if name == WORKFLOW else root) / name
        (created if _create(path, text) else kept).append(path)
    if arguments.app and (root / APP).exists():
        kept.append(root / APP)  # The example's test would fail against another app.
    elif arguments.app:
        for name, text in app_files().items():
            (created if _create(root / name, text) else kept).append(root / name)
    write_cache_file(root / EDITOR_SCHEMA, fleet_schema_text().encode())
    # A requirements file that already names NovaCron needs neither a line nor advice.
    needs_requirement = root / REQUIREMENTS in created or not _names_novacron(root / REQUIREMENTS)
    notes = ["\n".join(requirement.advice)] if requirement.advice and needs_requirement else []
    if not needs_requirement:
        files[REQUIREMENTS] = ""
    if arguments.json:
        paths = {"created": [*map(str, created)], "kept": [*map(str, kept)]}
        answer(json.dumps({**paths, "notes": notes}, indent=2))
    else:
        answer(_text(root, created, kept, files, notes))
    return exit_codes.OK


def _running(folder: Path, context: str | None, name: str) -> tuple[Manifest, list[Manifest]]:
    """The NovaCronCluster of that name, and the DWCPFederations beside it. UserError if there is none."""
    kubectl = Kubectl(folder, context)
    inside = f"/apis/{names.API_VERSION}/namespaces/{names.NAMESPACE}"
    path = f"{inside}/novacronclusters"
    found = kubectl.get(f"{path}/{name}")
    if isinstance(found, Mapping):
        federations = kubectl.get(f"{inside}/dwcpfederations")
        return dict(found), federations["items"] if isinstance(federations, Mapping) else []
    listed = kubectl.get(path)
    there = [each["metadata"]["name"] for each in listed["items"]] if isinstance(listed, Mapping) else []
    raise UserError(
        f"--from-cluster {name}: context {kubectl.context} has no NovaCronCluster with that name in "
        f"namespace {names.NAMESPACE}. Available: {', '.join(there) or 'none that you can read'}"
    )


def _create(path: Path, text: str) -> bool:
    """Write a new file. False where there is one."""
    path.parent.mkdir(parents=True, exist_ok=True)
    try:
        with path.open("x", encoding="utf-8", newline="\n") as file:
            file.write(text)
    except FileExistsError:
        return False
    return True


def _text(root: Path, created: list[Path], kept: list[Path], files: dict[str, str], notes: list[str]) -> str:
    lines = [f"created  {path}" for path in created]
    lines += [f"kept     {path}{_lacks(path, files)}" for path in kept]
    lines += [f"\n{note}" for note in notes]
    steps = [] if root == Path() else [f"cd {shlex.quote(str(root))}"]
    steps += ["novacron synth", "git add . && git commit"]
    if git_top(root) is None:
        steps.insert(-1, "git init")
    return "\n".join([*lines, "", "Review the fleet file, then run:", *(f"  {step}" for step in steps)])


def _names_novacron(requirements: Path) -> bool:
    text = requirements.read_text("utf-8-sig", errors="replace")
    return re.search(rf"^\s*{names.PRODUCT}(?![\w.-])", text, re.MULTILINE | re.IGNORECASE) is not None


def _lacks(path: Path, files: dict[str, str]) -> str:
    """What a list that was there already lacks: of Git, or of packages, which CI installs."""
    if path.name not in (".gitignore", ".gitattributes", ".prettierignore", REQUIREMENTS):
        return ""
    there = path.read_text("utf-8", errors="replace").splitlines()
    wanted = [line for line in files[path.name].splitlines() if not line.startswith("#")]
    missing = [line for line in wanted if line not in there]
    return f"; add these lines to it: {', '.join(missing)}" if missing else ""
