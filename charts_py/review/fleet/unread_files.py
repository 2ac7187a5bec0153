"""Find the changed files of `generated/` and `argocd/` that Argo CD reads and the diff cannot."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from typing import Final

from charts_py.contract.argocd import gate_file, releases
from charts_py.contract.argocd import objects as argo
from charts_py.contract.repository import ARGOCD, is_moved_copy
from charts_py.generated_files.argocd_files import argocd_objects, is_rollout_file
from charts_py.generated_files.destinations import Destinations
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.inputs.documents import is_manifest_file, parse_json, parse_objects
from charts_py.resources.argocd import rollout
from charts_py.review.model import NotEvaluated

_JSONNET_SUFFIXES: Final = (".jsonnet", ".libsonnet")


def unread_files(files: Iterable[ChangedFile], destinations: Destinations) -> Iterator[NotEvaluated]:
    for file in files:
        if file.path.endswith(_JSONNET_SUFFIXES) and not _is_known_program(file):
            reason = "NovaCron evaluates only the Jsonnet that it generates"
            remedy = "run novacron synth to undo a manual edit, or review the file yourself"
        elif is_manifest_file(file.path) and file.new is None and parse_objects(file.old) is None:
            reason = "the deleted file is invalid at the base commit, so its objects are unknown"
            remedy = "compare with a commit at which the file is valid, or repair it before you delete it"
        else:
            continue
        application = destinations.after.deployed.application_of(file.path)
        name = application.name if application is not None else ""
        yield NotEvaluated(file=file.path, application=name, reason=reason, remedy=remedy)


def _is_known_program(file: ChangedFile) -> bool:
    """Return whether the latest version of a Jsonnet file has the form that NovaCron generates."""
    program = ((file.old if file.new is None else file.new) or b"").decode(errors="replace")
    if is_moved_copy(file.path):
        return argo.is_skipped(parse_json(_without_comments(program)))
    if file.path.endswith(f"/{gate_file.NAME}"):
        return _without_comments(program) == _without_comments(gate_file.PROGRAM)
    if file.path.startswith(f"{ARGOCD}/") and file.path.endswith(f"/{releases.FILE}"):
        return _is_release_program(program)
    if not is_rollout_file(file.path):
        return False
    applications = list((argocd_objects(file.path, program.encode()) or {}).values())
    try:
        return _code(program) == _code(rollout.to_jsonnet(applications))
    except ValueError:
        return False


def _is_release_program(program: str) -> bool:
    try:
        generated = releases.to_jsonnet(releases.from_jsonnet(program))
    except ValueError:
        return False
    return _without_comments(program) == _without_comments(generated)


def _code(program: str) -> str:
    """Return a rollout's program without its comments and the JSON values of its variables."""
    for name in ("common", "regions"):
        head, assignment, rest = program.partition(f"local {name} = ")
        program = head + assignment + rest[json.JSONDecoder().raw_decode(rest)[1] :]
    return _without_comments(program)


def _without_comments(program: str) -> str:
    return "\n".join(line for line in program.split("\n") if not line.startswith("//"))
