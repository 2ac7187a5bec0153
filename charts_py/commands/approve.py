"""`novacron approve`: let the change that waits for an approval roll out."""

from __future__ import annotations

import argparse
from datetime import UTC, datetime

from charts_py import contexts
from charts_py.commands import ROOT_OPTION, exit_codes
from charts_py.contract import labels
from charts_py.contract.accessors import mapping, text
from charts_py.contract.argocd import releases
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.command_line import StoreOnce
from charts_py.contract.program.user_error import UserError
from charts_py.hub import report
from charts_py.hub.approval import Gate, PendingChange
from charts_py.hub.client import HubClient, open_hub
from charts_py.hub.files import HubFiles, read_hub_files
from charts_py.hub.identity import require_own_hub
from charts_py.hub.pending_changes import PendingChanges
from charts_py.hub.progress import RolloutId, find_rollouts
from charts_py.hub.selection import Selection
from charts_py.synth.streams import print_json, print_output

HELP = "approve the change of one layer that an environment is waiting for"
EXAMPLE = "novacron approve --environment production --layer app/shop --change 5d41402abc4b"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--environment", action=StoreOnce, required=True, metavar="NAME", help="environment that waits"
    )
    parser.add_argument(
        "--layer", action=StoreOnce, required=True, help="layer that waits, such as core or app/shop"
    )
    parser.add_argument(
        "--change",
        action=StoreOnce,
        required=True,
        metavar="ID",
        help="the change that `novacron status` shows. If another one waits by now, nothing is approved",
    )
    parser.add_argument(
        "--context",
        action=StoreOnce,
        metavar="NAME",
        help="kubeconfig context of Argo CD's cluster (default: from the fleet file, or the current context)",
    )
    parser.add_argument("--json", action="store_true", help="print the approved change as JSON")
    parser.add_argument("--root", **ROOT_OPTION)


def run(arguments: argparse.Namespace) -> int:
    files = read_hub_files(arguments.root)
    kubectl = contexts.for_hub(arguments.root, files.instance, arguments.context, files.fleet)
    with open_hub(kubectl, files.namespace) as hub:
        change = _requested_change(arguments, files, hub)
        for gate in change.gates:
            if not gate.is_open:
                _open(hub, gate, change.release)

    if arguments.json:
        print_json({**change.to_json(), "approved": True})
    else:
        heading = f"Approved change {change.id} of {arguments.layer} in {arguments.environment}:"
        print_output("\n".join([heading, *report.object_lines(change, limit=None)]))
    return exit_codes.OK


def _requested_change(arguments: argparse.Namespace, files: HubFiles, hub: HubClient) -> PendingChange:
    live = hub.applications()
    require_own_hub(arguments.root, files, live, hub.context)
    rollouts = find_rollouts(files.applications, live, datetime.now(UTC))
    Selection(layers=[arguments.layer], environments=[arguments.environment]).validate(rollouts)

    identity = RolloutId(arguments.environment, arguments.layer)
    pending = PendingChanges(arguments.root, arguments.context)
    rollout = next((each for each in rollouts if each.identity == identity), None)
    change = pending.with_change(rollout, rollouts).change if rollout else None
    if unknown := pending.problems.get(identity):
        raise UserError(f"{unknown.problem}; {unknown.fix}")

    name = f"{arguments.layer} in {arguments.environment}"
    if change is None:
        raise UserError(f"no change of {name} waits for an approval; `novacron status` lists those that do")
    if change.id != arguments.change:
        raise UserError(
            f"nothing was approved, because {name} waits with another change than {arguments.change}; "
            "review that one with `novacron status`"
        )
    return change


def _open(hub: HubClient, gate: Gate, release: str) -> None:
    live = hub.application(gate.name)
    if live is None:
        hub.create_application(_placeholder(gate))
    elif text(live, "spec", "source", "targetRevision"):
        hub.annotate(live, labels.APPROVED, gate.approval)
    else:  # Another placeholder, which can have a source.
        hub.annotate(live, labels.APPROVED, releases.approval(releases.release_of(live), release))


def _placeholder(gate: Gate) -> Manifest:
    """Return an Application without a source, which only holds the approval of a first release."""
    generated = gate.generated
    own_labels = mapping(generated, "metadata", "labels")
    identifying = (labels.ENVIRONMENT, labels.REGION, labels.PART, labels.CHART)
    return {
        "apiVersion": generated["apiVersion"],
        "kind": generated["kind"],
        "metadata": {
            "name": gate.name,
            "labels": {key: own_labels[key] for key in identifying if key in own_labels},
            "annotations": {labels.APPROVED: gate.approval},
        },
        "spec": {key: generated["spec"][key] for key in ("project", "destination")},
    }
