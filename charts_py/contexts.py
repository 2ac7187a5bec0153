"""Select the kubeconfig context of a region or of Argo CD, and check its cluster before a change.

`--context` overrides the fleet file. A user whose context has another name adds the fleet's name to the
kubeconfig as an alias. That needs no code here, and also works for the commands in alerts and runbooks.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from charts_py.argocd_repository.step3_applications.repository_urls import repository_name
from charts_py.contract import labels, names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.argocd.application import IN_CLUSTER
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.find_region import FLEET_DIR
from charts_py.fleet.read import SUFFIX, read_fleet
from charts_py.kubectl import Kubectl
from charts_py.resources.argocd.deployed import HUB
from charts_py.resources.argocd.projects import applications_path
from charts_py.resources.prerequisites.prerequisites import AccessDenied, LookupResult
from charts_py.synth.streams import print_diagnostic


@dataclass(frozen=True, kw_only=True)
class Mismatch:
    """A sign that a cluster is not the region's."""

    message: str
    blocks_changes: bool


def for_region(root: Path, region: Region, option: str | None, *, or_current: bool = False) -> Kubectl:
    """Return kubectl for a region, without contacting a cluster. `option` is the value of `--context`.

    With `or_current`, a fleet that records no context at all uses the current context.

    Raises:
        UserError: The kubeconfig lacks the context that the fleet names.
    """
    if option or (or_current and region.context is None and not _records_contexts(_fleet_if_valid(root))):
        return Kubectl(root, option)

    kubectl = Kubectl(root, region.kube_context)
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

    fleet = fleet or read_fleet(root / FLEET_DIR)
    name = hub_context(fleet, instance)
    regions = _regions_with_argocd(fleet, instance)
    if name is None and regions and _records_contexts(fleet):
        return for_region(root, regions[0], None)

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
    _confirm(mismatch(root, region, kubectl))
    _warn_about_other_server(root, region.context, kubectl)


def confirm_hub(root: Path, instance: str, kubectl: Kubectl) -> None:
    """Like `confirm_region`, for an Argo CD instance. The caller checks Argo CD's own objects."""
    fleet = _fleet_if_valid(root)
    announce_hub(fleet, instance, kubectl)
    for region in _regions_with_argocd(fleet, instance):
        _confirm(mismatch(root, region, kubectl))
    _warn_about_other_server(root, hub_context(fleet, instance), kubectl)


def announce_hub(fleet: Sequence[Environment], instance: str, kubectl: Kubectl) -> None:
    """Name the cluster of an Argo CD instance, and explain how to record its context if the fleet has not."""
    _announce(kubectl, instance or "the hub")
    if hub_context(fleet, instance) is None:
        regions = _regions_with_argocd(fleet, instance)
        place = f"the region {regions[0].path}" if regions else "`argocd`"
        print_diagnostic(f"The fleet records no context for this Argo CD. Add `context: NAME` to {place}.")


def hub_warnings(
    root: Path,
    fleet: Sequence[Environment],
    instance: str,
    kubectl: Kubectl,
    get: Callable[[str], LookupResult],
) -> list[str]:
    """Return a warning if the cluster runs another region than the one that hosts the Argo CD instance."""
    for region in _regions_with_argocd(fleet, instance):
        if problem := _compare(root, region, kubectl, running_regions(get)):
            return [problem.message]
    return []


def for_reading(root: Path, region: Region, option: str | None) -> Kubectl:
    """Return kubectl for a command that only reads a region, and warn if the cluster is another region's."""
    kubectl = for_region(root, region, option, or_current=True)
    if problem := mismatch(root, region, kubectl):
        print_diagnostic(f"warning: {problem.message}")
    return kubectl


def wrong_cluster_advice(region: Region) -> str:
    """The fleet file comes last, because the whole team shares it."""
    return (
        "check where the context points with `kubectl config get-contexts`, and correct your kubeconfig or "
        f"pass another --context. Set the region's `context` in {FLEET_DIR}/{region.environment}{SUFFIX} "
        "only if it is missing or wrong for everyone"
    )


def in_advice(message: str, context: str) -> str:
    """Add the context to each command in backticks that would otherwise select its own cluster."""

    def add_option(match: re.Match[str]) -> str:
        command = match[1]
        option = "--kubecontext" if command.startswith("velero") else "--context"
        return match[0] if option in command else f"`{command} {option} {shlex.quote(context)}`"

    return re.sub(r"`((?:kubectl (?!config )|velero |novacron restore [\w-]+ )[^`]+)`", add_option, message)


def running_regions(get: Callable[[str], LookupResult]) -> list[str]:
    """Return `ENVIRONMENT/REGION` for each NovaCronRegion that the user can read in the cluster."""
    listing = get(f"/apis/{names.API_VERSION}/namespaces/{names.NAMESPACE}/novacronregions")
    paths = []
    for live in mappings(listing, "items"):
        paths.append(f"{text(live, 'spec', 'cluster')}/{text(live, 'metadata', 'name')}")
    return paths


def mismatch(root: Path, region: Region, kubectl: Kubectl) -> Mismatch | None:
    """Compare the region with the NovaCronRegions in the cluster.

    A cluster without a readable NovaCronRegion always passes, and so does any cluster if neither the region
    nor a neighbor has the runtime. A name that the region may have had before a rename only causes a warning.
    """
    return _compare(root, region, kubectl, running_regions(kubectl.get))


def _compare(root: Path, region: Region, kubectl: Kubectl, running: Sequence[str]) -> Mismatch | None:
    # A region without the runtime can share a cluster with any runtime, unless the fleet names its neighbor.
    expected = next((each for each in (region, *region.neighbors) if each.runtime), None)
    if expected is None or not running or region.path in running or expected.path in running:
        return None

    fleet = _fleet_if_valid(root)
    problem = f"context {kubectl.context} runs {' and '.join(running)}, not {region.path}"
    advice = wrong_cluster_advice(region)
    has_former_name = all(_may_be_former_name(path, expected, fleet) for path in running)
    if has_former_name and _may_be_same_cluster(root, fleet, expected, kubectl):
        message = f"{problem}. Unless you have renamed that region, {advice}"
        return Mismatch(message=message, blocks_changes=False)
    return Mismatch(message=f"{problem}; {advice}", blocks_changes=True)


def _may_be_former_name(path: str, region: Region, fleet: Sequence[Environment]) -> bool:
    """Until a rename is synced, the cluster has a name that the fleet no longer knows."""
    for environment in fleet:
        if any(each.path == path for each in environment.regions):
            return False
    environment_name, _, name = path.partition("/")
    return environment_name == region.environment or name == region.name


def _may_be_same_cluster(root: Path, fleet: Sequence[Environment], region: Region, kubectl: Kubectl) -> bool:
    """Return True if the server or Argo CD identifies the region's cluster, or neither can be checked."""
    server = _server_of(root, region.kube_context if _records_contexts(fleet) else region.context)
    if server == kubectl.server():
        return True
    syncs_fleet = _syncs_this_repository(fleet, region, kubectl)
    return server is None if syncs_fleet is None else syncs_fleet


def _syncs_this_repository(fleet: Sequence[Environment], region: Region, kubectl: Kubectl) -> bool | None:
    """Return None if the region's Argo CD runs elsewhere, or the user cannot list its Applications."""
    argocd = next((each.argocd for each in fleet if each.name == region.environment), None)
    if argocd is None or argocd.mode == "none" or (argocd.mode == "hub" and region.cluster != IN_CLUSTER):
        return None
    listing = kubectl.get(f"{applications_path(argocd.namespace)}?labelSelector={labels.PART}")
    if isinstance(listing, AccessDenied):
        return None
    urls = [text(each, "spec", "source", "repoURL") for each in mappings(listing, "items")]
    return repository_name(argocd.repo_url or "") in map(repository_name, urls)


def _server_of(root: Path, context: str | None) -> str | None:
    """Return the server of a context if the kubeconfig has one, without contacting it."""
    if context is None:
        return None
    try:
        return Kubectl(root, context).server()
    except UserError:
        return None


def _warn_about_other_server(root: Path, recorded: str | None, kubectl: Kubectl) -> None:
    if recorded == kubectl.context:
        return
    server = _server_of(root, recorded)
    if server and server != kubectl.server():
        print_diagnostic(
            f"warning: the fleet records the context {recorded}, which has another server ({server}). "
            "Unless you are replacing that cluster, omit --context"
        )


def _confirm(problem: Mismatch | None) -> None:
    if problem is None:
        return
    if problem.blocks_changes:
        raise UserError(problem.message)
    print_diagnostic(f"warning: {problem.message}")


def _records_contexts(fleet: Sequence[Environment]) -> bool:
    return any(each.argocd.context or any(region.context for region in each.regions) for each in fleet)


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
