"""`novacron connect`: install the fleet in Argo CD.

The order matters. The health checks and policies must be active before the first sync, and the add-ons must
run before the layers that use their CRDs and webhooks.
"""

from __future__ import annotations

import argparse
import shlex
import time
from contextlib import closing
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Final

from charts_py import contexts
from charts_py.commands import exit_codes, hub_options
from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.argocd import records
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.hub import checks
from charts_py.hub.client import HubClient, open_hub
from charts_py.hub.commits import Checkout
from charts_py.hub.diagnosis.inspector import Inspector
from charts_py.hub.files import HubFiles, read_hub_files
from charts_py.hub.hidden_checks import own_redis_check
from charts_py.hub.identity import find_conflicts
from charts_py.hub.progress import Goal, Rollout, find_rollouts
from charts_py.hub.report import waiting_lines
from charts_py.hub.repository_access import (
    MAX_WAIT_SECONDS,
    MIN_WAIT_SECONDS,
    find_repository_problem,
    wait_seconds,
)
from charts_py.hub.source_switch import SourceSwitch
from charts_py.hub.wait import wait_for_rollouts
from charts_py.kubectl import REQUEST_TIMEOUT_SECONDS, Kubectl, RequestFailedError
from charts_py.resources.argocd.projects import applications_path
from charts_py.resources.prerequisites.prerequisites import Prerequisite
from charts_py.synth.streams import print_diagnostic, print_json, print_output

HELP = "install or update the fleet's health checks, policies and root Applications in Argo CD"
EXAMPLE = "novacron connect --context hub"
EXIT_CODES = (
    exit_codes.failed_if(
        "Argo CD cannot read the repository, a sync of the previous branch or repository did not end, or the "
        "add-ons did not become healthy in time"
    ),
)

# Under kubectl's default field manager, applying argocd-cm could delete the installation's other keys.
_SERVER_SIDE: Final = ("--server-side", f"--field-manager={names.PRODUCT}")

_RECORD_CRD_PATH: Final = f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{records.CRD}"

_POLICY_DELAY_SECONDS: Final = 3
"""API servers load new admission policies once a second, and do not report when they have."""

_SCHEMA_DELAY_SECONDS: Final = 2
"""API servers add new CRDs to their OpenAPI document once a second."""


@dataclass(frozen=True, kw_only=True)
class _Step:
    name: str
    objects: list[Manifest]
    options: tuple[str, ...] = ()
    advice: str = "Correct this, and run the command again"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    hub_options.add_arguments(
        parser,
        timeout_help="give up waiting for the add-ons after this long. The waits for Argo CD to read the "
        "repository and to switch to another branch or URL have the same limit, kept between "
        f"{MIN_WAIT_SECONDS} and {MAX_WAIT_SECONDS} seconds",
    )
    parser.add_argument(
        "--skip-add-on-wait",
        action="store_true",
        help="connect new layers even if an add-on is not healthy",
    )


def run(arguments: argparse.Namespace) -> int:
    files = read_hub_files(arguments.root, arguments.region)
    checkout = Checkout(arguments.root)
    kubectl = contexts.for_hub(arguments.root, files.instance, arguments.context)
    contexts.confirm_hub(arguments.root, files.instance, kubectl)
    applied: list[str] = []
    waiting: list[str] = []
    next_step = "Argo CD is not connected yet. Correct this, and run the command again."

    def apply(step: _Step) -> None:
        _apply(kubectl, step)
        applied.append(step.name)
        print_diagnostic(f"applied {step.name}")

    with open_hub(kubectl, files.namespace) as hub:
        live = {each["metadata"]["name"]: each for each in hub.applications()}
        _refuse_other_fleet(files, live, kubectl.context)
        results = checks.check_argocd(files, hub.get)
        _require(results, kubectl.context)
        for unknown in (result for result in results if not result.known):
            print_diagnostic(f"warning: {checks.describe(unknown)}")
        _hand_over_to_helm(files, hub, kubectl)
        installation = _installation_steps(files, hub)
        definitions = _definition_steps(files, hub)
        roots = _root_steps(files)
        for step in (*installation, *definitions, *roots):
            _apply(kubectl, step, "--dry-run=server")

        for step in installation:
            apply(step)
        if installation:
            time.sleep(_POLICY_DELAY_SECONDS)
            # Another controller can have reverted the changes.
            _require(checks.check_hub(files, hub.get), kubectl.context)
        # Rollouts with an order, an approval or a freeze start now, so the policies must be active.
        for step in definitions:
            _create_without_labels(kubectl, step)
            apply(step)

        switch = SourceSwitch(hub=hub, kubectl=kubectl)
        has_new_layer = any(step.name not in live for step in roots[1:])
        if names.ADD_ONS in files.roots and has_new_layer and not arguments.skip_add_on_wait:
            first = roots.pop(0)
            apply(first)
            waiting = _follow_roots([first], files, switch, checkout, arguments.timeout)
            if not waiting:
                add_ons = _wait_for_add_ons(files, hub, kubectl, checkout, arguments.timeout)
                if waiting := waiting_lines(add_ons, full_errors=arguments.json):
                    next_step = (
                        "The add-ons are not healthy yet. Run the command again to continue. To connect the "
                        "other layers despite a broken add-on, add --skip-add-on-wait."
                    )
        if not waiting:
            for step in roots:
                apply(step)
            waiting = _follow_roots(roots, files, switch, checkout, arguments.timeout)

    if arguments.json:
        print_json(
            {
                "connected": not waiting,
                "applied": applied,
                "terminated": switch.terminated,
                "waiting": waiting,
            }
        )
    elif waiting:
        print_output("\n".join([*waiting, next_step]))
    else:
        context = f" --context {shlex.quote(arguments.context)}" if arguments.context else ""
        follow = f"{files.command('status')} --wait{context}"
        print_output(f"Connected Argo CD in context {kubectl.context}. To follow the rollout, run: {follow}")
    return exit_codes.CHECK_FAILED if waiting else exit_codes.OK


def _require(results: list[Prerequisite], context: str) -> None:
    if problems := checks.failed(results):
        message = "\n  ".join(["cannot connect Argo CD:", *map(checks.describe, problems)])
        raise UserError(contexts.in_advice(message, context))


def _follow_roots(
    roots: list[_Step], files: HubFiles, switch: SourceSwitch, checkout: Checkout, timeout_seconds: int
) -> list[str]:
    """Wait until Argo CD reads these layers from their sources. Return what prevents it, and what to do."""
    hub = switch.hub
    root_names = [step.name for step in roots]
    print_diagnostic("waiting for Argo CD to read the repository")
    if problem := find_repository_problem(root_names, hub, switch.kubectl, timeout_seconds):
        return [problem.description, problem.advice]

    root = hub.get(f"{applications_path(hub.namespace)}/{roots[0].name}")
    is_pushed = checkout.is_contained_in(text(root, "status", "sync", "revision"))
    if not is_pushed:
        print_diagnostic(
            f"warning: Argo CD tracks {text(root, 'spec', 'source', 'targetRevision')}, which does not "
            f"contain your commit {checkout.head[:8]}; push or merge it"
        )

    layers = {layer for layer in files.roots if names.argocd_application(layer) in root_names}
    generated = [
        each for each in files.applications if text(each, "metadata", "labels", labels.PART) in layers
    ]
    if stuck := switch.finish(generated, wait_seconds(timeout_seconds), is_pushed=is_pushed):
        return [*stuck, f"`{files.command('status')}` shows what these Applications wait for."]
    return []


def _refuse_other_fleet(files: HubFiles, live: dict[str, Manifest], context: str) -> None:
    """A hub without admission policies would let this fleet replace another one, and prune its objects."""
    conflicts = find_conflicts(files, list(live.values()))
    delete = ["kubectl", "--context", context, "-n", files.namespace, "delete"]
    for conflict in conflicts:
        delete.append(f"applications.argoproj.io/{conflict.name}")
        # With `argocd.project`, a root Application has no AppProject of its own.
        if any(each["kind"] == "AppProject" for each in files.roots[conflict.layer]):
            delete.append(f"appproject/{names.fleet_project(conflict.layer)}")

    if conflicts:
        raise UserError(
            f"the Application {conflicts[0].name} already syncs {conflicts[0].live}. Another fleet or "
            "region needs its own Argo CD, so check --context. If this fleet has moved, or you have "
            "corrected its URL, first delete the root Applications and their AppProjects, which leaves the "
            f"workloads running:\n  {shlex.join(delete)}"
        )


def _hand_over_to_helm(files: HubFiles, hub: HubClient, kubectl: Kubectl) -> None:
    """Stop owning keys in Helm's `argocd-cm`, because Helm 4 refuses to change another manager's fields.

    Applying the ConfigMap without the keys would delete them, and a running rollout would stop waiting.
    """
    settings = checks.live_settings(files, hub.get)
    index = checks.own_manager_index(settings)
    if index is None or not checks.helm_release(settings):
        return

    path = f"/api/v1/namespaces/{files.namespace}/configmaps/{files.settings['metadata']['name']}"
    entry = f"/metadata/managedFields/{index}"
    operations = [
        {"op": "test", "path": f"{entry}/manager", "value": names.PRODUCT},
        {"op": "remove", "path": entry},
    ]
    try:
        kubectl.patch(path, operations)
    except RequestFailedError as error:
        print_diagnostic(
            f"warning: could not hand the health checks in argocd-cm over to Helm: {error}. If Helm reports "
            f'a conflict with "{names.PRODUCT}", upgrade with --force-conflicts'
        )
    else:
        print_diagnostic("handed the health checks in argocd-cm over to Helm")


def _installation_steps(files: HubFiles, hub: HubClient) -> list[_Step]:
    """Return the parts of `argocd/install/` that are outdated. Helm or an operator may manage the others."""
    steps = []
    if not all(result.ok for result in checks.check_policies(files, hub.get)):
        advice = (
            "This needs a cluster administrator, and the cluster's version in argocd.kubernetes. If the hub "
            "cannot have policies, set argocd.admissionPolicies: false"
        )
        options = (*_SERVER_SIDE, "--force-conflicts")
        steps.append(_Step(name="admission policies", objects=files.policies, options=options, advice=advice))

    result = checks.check_settings(files, hub.get)
    if not result.ok:
        settings = checks.live_settings(files, hub.get)
        if settings is None or checks.operator_resource(settings) or checks.helm_release(settings):
            _require([result], hub.context)
        advice = f"{checks.CUSTOM_CHECK_ADVICE}. If Helm manages argocd-cm, {checks.HELM_ADVICE}"
        if location := own_redis_check(mapping(settings, "data")):
            print_diagnostic(f"omitting the health check for Redis, because argocd-cm has yours: {location}")
        objects = [checks.settings_to_apply(files, settings)]
        steps.append(_Step(name="health checks", objects=objects, options=_SERVER_SIDE, advice=advice))
    return steps


def _definition_steps(files: HubFiles, hub: HubClient) -> list[_Step]:
    """Return a step for the CRD if the hub is known to lack it."""
    if not files.definitions or hub.get(_RECORD_CRD_PATH) is not None:
        return []
    objects, advice = list(files.definitions), "This needs a cluster administrator"
    return [_Step(name=f"CRD {records.CRD}", objects=objects, options=_SERVER_SIDE, advice=advice)]


def _create_without_labels(kubectl: Kubectl, step: _Step) -> None:
    """Create a CRD so that the step itself changes it once more, after its schema is published.

    Argo CD needs that schema for a server-side diff, and loads the schemas only when a CRD changes.
    """
    unlabeled = [{**each, "metadata": {"name": each["metadata"]["name"]}} for each in step.objects]
    _apply(kubectl, replace(step, objects=unlabeled))
    time.sleep(_SCHEMA_DELAY_SECONDS)


def _root_steps(files: HubFiles) -> list[_Step]:
    """Return a step for each root Application, starting with that of the add-ons."""
    layers = sorted(files.roots, key=lambda layer: layer != names.ADD_ONS)
    return [_Step(name=names.argocd_application(layer), objects=files.roots[layer]) for layer in layers]


def _apply(kubectl: Kubectl, step: _Step, *options: str) -> None:
    try:
        kubectl.apply(step.objects, *step.options, *options)
    except RequestFailedError as error:
        raise UserError(f"context {kubectl.context} rejects {step.name}: {error}\n{step.advice}") from error


def _wait_for_add_ons(
    files: HubFiles, hub: HubClient, kubectl: Kubectl, checkout: Checkout, timeout_seconds: int
) -> list[Rollout]:
    """Return the add-ons' rollouts when they are complete, or after the timeout."""
    goal = Goal(checkout.head, checkout.is_contained_in)

    def read() -> list[Rollout]:
        rollouts = find_rollouts(files.applications, hub.applications(), datetime.now(UTC), goal)
        return [rollout for rollout in rollouts if rollout.identity.layer == names.ADD_ONS]

    with closing(Inspector(kubectl, files.fleet)) as inspector:
        rollouts = wait_for_rollouts(lambda: inspector.poll(read()), timeout_seconds)
        return inspector.finish(rollouts, time.monotonic() + REQUEST_TIMEOUT_SECONDS)
