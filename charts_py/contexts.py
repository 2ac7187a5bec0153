"""Select the kubeconfig context of a region or of Argo CD, and check its cluster before a change.

`--context` overrides the fleet file. A user whose context has another name adds the fleet's name to the
kubeconfig as an alias. That needs no code here, and also works for the commands in alerts and runbooks.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Collection, Sequence
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.argocd.application import IN_CLUSTER
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.find_region import FLEET_DIR
from charts_py.fleet.read import SUFFIX, read_fleet
from charts_py.kubectl import Kubectl
from charts_py.resources.argocd.deployed import HUB
from charts_py.synth.streams import print_diagnostic


def for_region(root: Path, region: Region, option: str | None, *, or_current: bool = False) -> Kubectl:
    """Return kubectl for a region, without contacting a cluster. `option` is the value of `--context`.

    With `or_current`, a region that sets no `context` uses the current context.

    Raises:
        UserError: The kubeconfig lacks the context that the fleet names.
    """
    if option or (or_current and region.context is None):
        return Kubectl(root, option)

    # For `in-cluster`, the manual of 3.5 told users to give their context that name.
    for name in (region.context or region.cluster, region.kube_context):
        kubectl = Kubectl(root, name)
        if kubectl.has_context():
            return kubectl

    if region.context is not None:
        raise _missing_context(region.context, region.path)
    raise UserError(
        f"the kubeconfig has no context {region.kube_context}. Add `context: NAME` to the region "
        f"{region.name} in {FLEET_DIR}/{region.environment}{SUFFIX}, or pass --context NAME; "
        "`kubectl config get-contexts` lists the names"
    )


def for_hub(root: Path, instance: str, option: str | None, fleet: Sequence[Environment] = ()) -> Kubectl:
    """Like `for_region`, for the Argo CD `instance`, which is `HUB` or `ENVIRONMENT/REGION`.

    Pass `fleet` if it has already been read.
    """
    if option:
        return Kubectl(root, option)

    name = hub_context(fleet or read_fleet(root / FLEET_DIR), instance)
    kubectl = Kubectl(root, name)
    if name is not None and not kubectl.has_context():
        raise _missing_context(name, instance or "the hub")
    return kubectl


def hub_context(fleet: Sequence[Environment], instance: str = HUB) -> str | None:
    """Return the context that the fleet records for an Argo CD instance."""
    recorded = []
    if instance == HUB:
        recorded = [each.argocd.context for each in fleet if each.argocd.mode == "hub"]
    recorded += [region.context for region in _regions_with_argocd(fleet, instance)]
    return next(filter(None, recorded), None)


def confirm_region(root: Path, region: Region, kubectl: Kubectl) -> None:
    """Name the cluster that a command is about to change, and raise `UserError` if it is another region's."""
    _announce(kubectl, region.path)
    _refuse_other_region(root, region, kubectl)


def confirm_hub(root: Path, instance: str, kubectl: Kubectl) -> None:
    """Like `confirm_region`, for an Argo CD instance. The caller checks Argo CD's own objects."""
    _announce(kubectl, instance or "the hub")
    for region in _regions_with_argocd(_fleet_if_valid(root), instance):
        _refuse_other_region(root, region, kubectl)


def for_reading(root: Path, region: Region, option: str | None) -> Kubectl:
    """Return kubectl for a command that only reads a region, and warn if the cluster is another region's."""
    kubectl = for_region(root, region, option, or_current=True)
    if message := mismatch(root, region, kubectl):
        print_diagnostic(f"warning: {message}")
    return kubectl


def in_advice(message: str, context: str) -> str:
    """Add the context to each command in backticks that would otherwise select its own cluster."""

    def add_option(match: re.Match[str]) -> str:
        command = match[1]
        option = "--kubecontext" if command.startswith("velero") else "--context"
        return match[0] if option in command else f"`{command} {option} {shlex.quote(context)}`"

    return re.sub(r"`((?:kubectl (?!config )|velero |novacron restore [\w-]+ )[^`]+)`", add_option, message)


def running_regions(kubectl: Kubectl) -> list[str]:
    """Return `ENVIRONMENT/REGION` for each NovaCronRegion that the user can read in the cluster."""
    listing = kubectl.get(f"/apis/{names.API_VERSION}/namespaces/{names.NAMESPACE}/novacronregions")
    paths = []
    for live in mappings(listing, "items"):
        paths.append(f"{text(live, 'spec', 'cluster')}/{text(live, 'metadata', 'name')}")
    return paths


def mismatch(root: Path, region: Region, kubectl: Kubectl) -> str | None:
    """Return a message if the cluster shows that it is not the region's."""
    running = running_regions(kubectl)
    if not running or region.path in running:
        return None

    known: list[str] = []
    for environment in _fleet_if_valid(root):
        known += [each.path for each in environment.regions]
    for other in running:
        if _excludes(other, region, known):
            return (
                f"context {kubectl.context} runs {other}, not {region.path}; correct --context, or the "
                f"region's `context` in {FLEET_DIR}/{region.environment}{SUFFIX}"
            )
    return None


def _excludes(running: str, region: Region, known: Collection[str]) -> bool:
    """Return whether a cluster that runs the region `running` cannot be the cluster of `region`."""
    environment, _, name = running.partition("/")
    if not region.runtime:
        # Such a region can share a cluster with any runtime, unless the fleet names its neighbor.
        runtimes = [each for each in region.neighbors if each.runtime]
        return any(each.path != running and _excludes(running, each, known) for each in runtimes)
    # Until a rename is synced, the cluster has a name that the fleet no longer knows.
    may_be_renamed = running not in known and (environment == region.environment or name == region.name)
    return not may_be_renamed


def _refuse_other_region(root: Path, region: Region, kubectl: Kubectl) -> None:
    if message := mismatch(root, region, kubectl):
        raise UserError(message)


def _announce(kubectl: Kubectl, owner: str) -> None:
    print_diagnostic(f"Using context {kubectl.context} ({kubectl.server()}) for {owner}.")


def _regions_with_argocd(fleet: Sequence[Environment], instance: str) -> list[Region]:
    """Return the regions in whose cluster the Argo CD instance is known to run."""
    regions = []
    for environment in fleet:
        uses_hub = instance == HUB and environment.argocd.mode == "hub"
        for region in environment.regions:
            if region.path == instance or (uses_hub and region.cluster == IN_CLUSTER):
                regions.append(region)
    return regions


def _fleet_if_valid(root: Path) -> Sequence[Environment]:
    """A missing or invalid fleet must not block a restore from a saved fleet file."""
    try:
        return read_fleet(root / FLEET_DIR)
    except UserError:
        return ()


def _missing_context(name: str, owner: str) -> UserError:
    return UserError(
        f"the kubeconfig has no context {name}, which the fleet names for {owner}. If your context has "
        "another name, pass it with --context, or add an alias with its CLUSTER and AUTHINFO from "
        "`kubectl config get-contexts`:\n"
        f"  kubectl config set-context {name} --cluster CLUSTER --user AUTHINFO"
    )
