"""Whether a region with another name is the same objects to a real API server, as `novacron diff` says."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import yaml

from charts_py.contract.manifest import ObjectId
from charts_py.review.model import Effect
from tests.e2e import apply
from tests.e2e.kubectl import CommandError, Kubectl, Object, as_list
from tests.e2e.region_scenario import Site
from tests.harness.report import Report, check_same
from tests.repository import Repository, git

_APPLY: Final = ("apply", "--server-side", "--force-conflicts", "--field-manager=argocd-controller")
_WORKLOADS: Final = ("DaemonSet", "Deployment", "StatefulSet")

Told = dict[str, str]
"""What happens to which object. Those to which nothing happens are left out."""


def run_renamed(site: Site, report: Report) -> None:
    with site.supervisor.scope():
        report.step(
            "a region with another name is patched as novacron diff foretells, and nothing is made anew",
            lambda: check_renamed(
                site.start_cluster("renamed", controllers=False).kubectl,
                site.supervisor.folder / "renamed-fleet",
            ),
        )


def check_renamed(kubectl: Kubectl, folder: Path) -> None:
    """folder: for a fleet of its own."""
    folder.mkdir()
    fleet = Repository(root=folder)
    fleet.novacron("init", "--environment", "lab", "--region", "old")
    fleet.synth()
    for words in (("init", "-qb", "main"), ("add", "."), ("commit", "-qm", "start")):
        git(folder, *words)
    before = _objects(folder)
    definitions = [each for each in before.values() if each["kind"] == "CustomResourceDefinition"]
    apply.apply_definitions(kubectl, definitions)
    kubectl(
        *_APPLY, "-f", "-", stdin=as_list([each for each in before.values() if each["kind"] == "Namespace"])
    )
    kubectl(*_APPLY, "-f", "-", stdin=as_list(list(before.values())))
    fleet.change("fleet/lab.yaml", "name: old", "name: new\n    cluster: old")
    fleet.synth()
    verdicts = json.loads(fleet.novacron("diff", "--json").stdout)["verdicts"]
    told = {each["object"]: each["effect"] for each in verdicts}
    after = _objects(folder)
    happened = {str(one): _applied(kubectl, one, wanted) for one, wanted in after.items()}
    happened |= {str(one): Effect.LEFT for one in before if one not in after and _live(kubectl, one)}
    check_same("what happens", told, {one: what for one, what in happened.items() if what})


def _objects(folder: Path) -> Mapping[ObjectId, Object]:
    files = sorted((folder / "generated").rglob("*.yaml"))
    found = (each for file in files for each in yaml.safe_load_all(file.read_text()))
    return {ObjectId.of(each): each for each in found}


def _applied(kubectl: Kubectl, one: ObjectId, wanted: Object) -> str:
    """What applying an object does; "" for nothing."""
    before = _live(kubectl, one)
    try:
        kubectl(*_APPLY, "-f", "-", stdin=as_list([wanted]))
    except CommandError:
        return Effect.REFUSED
    after = _live(kubectl, one)
    if before is None or after is None:
        return Effect.CREATED
    if before["metadata"]["uid"] != after["metadata"]["uid"]:
        return "made anew"
    if before["metadata"]["resourceVersion"] == after["metadata"]["resourceVersion"]:
        return ""
    restarts = one.kind in _WORKLOADS and before["spec"]["template"] != after["spec"]["template"]
    return Effect.RESTARTED if restarts else Effect.PATCHED


def _live(kubectl: Kubectl, one: ObjectId) -> Object | None:
    kind = f"{one.kind}.{one.group}" if one.group else one.kind
    return kubectl.find(kind, one.name, *(("-n", one.namespace) if one.namespace else ()))
