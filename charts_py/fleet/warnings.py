"""Warnings about fleet files that are valid but risky.

They cover versions that are not pinned to a build, agents that cannot authenticate each other, senders that
open a gateway to every address, replica stores whose history a host can erase, a Prometheus without a volume
or a second pod, monitoring pods that block drains, etcd permissions that no client in the mesh gets, `checks`
for a chart that does not exist, and a GitLab URL that Argo CD cannot fetch. A warning about a single object
is a validation rule instead, so that it also sees patches and the user's app.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping
from charts_py.contract.argocd.application import IN_CLUSTER
from charts_py.contract.clouds import LOAD_BALANCER_GUIDE
from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.region import Region
from charts_py.contract.settings.checks import CHECKS, chart_names
from charts_py.contract.settings.images import IMAGES
from charts_py.contract.third_party import known_kubernetes
from charts_py.fleet.check import FleetSource
from charts_py.fleet.merge import pinned_version, setting_path
from charts_py.inputs.positions import KeyPath

_ANY_ADDRESS: Final = "0.0.0.0/0"


def unpinned_warnings(
    sources: Iterable[FleetSource], images_of: Callable[[Region], Iterable[str]]
) -> Iterator[Finding]:
    """Yield one warning for each version that runs by tag because the file pins another version.

    `images_of` returns the container images in the generated manifests of a region.
    """
    for file in sources:
        data = file.root.value
        if data.get("runtime") is False:
            continue
        pinned, pins = pinned_version(data), {key for key, pin in (data.get("images") or {}).items() if pin}
        reported: set[str] = set()
        for position, region in enumerate(data["regions"]):
            version = region.get("version") or data["version"]
            inherited_pins = (pins & {*IMAGES.values()}) - (region.get("images") or {}).keys()
            if version in (pinned, *reported) or not inherited_pins:
                continue
            images = images_of(file.environment.regions[position])
            if not any(image.endswith(f":{version}") for image in images):
                continue
            reported.add(version)
            path = ("regions", position, "version") if region.get("version") else ("version",)
            message = (
                f"this version runs by tag, because `images` pins version {pinned}. To pin {version} as "
                "well, run `novacron release`, or set the digests under the region's `images`"
            )
            yield file.problem(path, message, found=version)


def trust_warnings(
    sources: Iterable[FleetSource], is_self_signed: Callable[[Region], bool]
) -> Iterator[Finding]:
    """Yield one warning for each file in which regions exchange data but have separate self-signed CAs.

    This is not an error, because everything else in those regions works. `is_self_signed` reads the
    generated manifests of a region.
    """
    for file in sources:
        regions = file.environment.regions
        peer_names = {peer.region for region in regions for peer in region.peers}
        connected = [region for region in regions if region.peers or region.name in peer_names]
        self_signed = [region for region in connected if is_self_signed(region)]
        if self_signed:
            message = (
                f"self-signed gives each region its own CA, so the agents in {_names(self_signed)} and those "
                "in other regions reject each other's certificates. To transfer data between regions, use "
                "cert-manager with issuers that share one root CA"
            )
            yield _at_setting(file, self_signed[0], ("security", "certificates"), message)


def _names(regions: Iterable[Region]) -> str:
    return ", ".join(region.name for region in regions)


def _at_setting(file: FleetSource, region: Region, setting: tuple[str, ...], message: str) -> Finding:
    return file.problem(setting_path(file.root, region.position, setting), message)


@dataclass(frozen=True, kw_only=True)
class StoreFacts:
    """What the generated manifests of a region say about its replica store."""

    min_age_hours: int | None = None
    uses_default_class: bool = False


def min_age_warnings(
    sources: Iterable[FleetSource], store_of: Callable[[Region], StoreFacts]
) -> Iterator[Finding]:
    """Yield warnings for replica stores that receive VMs, and may not have room for their minimum age."""
    for file in sources:
        with_full_copies = []
        for region in file.environment.regions:
            store = store_of(region)
            if store.min_age_hours and store.uses_default_class and region.store.file_system == "xfs":
                with_full_copies.append(region)
        if with_full_copies:
            yield _full_copies(file, with_full_copies, store_of(with_full_copies[0]).min_age_hours or 0)


def _full_copies(file: FleetSource, regions: Sequence[Region], hours: int) -> Finding:
    message = (
        f"xfs has no effect in {_names(regions)}, where the replica store uses the cluster's default "
        f"StorageClass. If that is not XFS or Btrfs, store.history.minAgeHours retains {hours * 60} full "
        "copies of each VM that replicates every minute. Name an XFS StorageClass in "
        "store.volume.storageClass, or set fileSystem to ext4 and size the volume for full copies"
    )
    return _at_setting(file, regions[0], ("store", "fileSystem"), message)


def private_balancer_warnings(sources: Iterable[FleetSource]) -> Iterator[Finding]:
    """Yield one warning for each file with a load balancer that is private only if it started that way."""
    for file in sources:
        regions = [region for region in file.environment.regions if _may_be_public(region)]
        if regions:
            message = (
                f"if dwcpEndpoint was added to {_names(regions)} after the first deployment, the load "
                "balancer is public or missing. Check it with `novacron doctor --cluster`, and then set "
                f"network.dwcpBalancerClass as {LOAD_BALANCER_GUIDE} describes"
            )
            yield _at_setting(file, regions[0], ("network", "dwcpBalancer"), message)


def _may_be_public(region: Region) -> bool:
    network = region.network
    if not region.dwcp.enabled or network.dwcp_endpoint is None or region.cloud.load_balancer_class is None:
        return False
    return network.dwcp_balancer == "private" and network.dwcp_balancer_class is None


@dataclass(frozen=True, kw_only=True)
class _Sender:
    """A host or region that connects to a DWCP gateway, and its place in the fleet file."""

    name: str
    setting: str
    """The key that lists its source networks."""
    path: KeyPath


def open_gateway_warnings(sources: Iterable[FleetSource]) -> Iterator[Finding]:
    """Yield a warning for each sender without CIDRs in a file in which other senders list theirs.

    Such a sender opens the gateways of its receivers to every address. A file without any CIDRs relies on
    mutual TLS alone, which `novacron diff` reports when it adds a load balancer.
    """
    for file in sources:
        receivers = [region for region in file.environment.regions if region.runtime and region.dwcp.enabled]
        if all(
            _ANY_ADDRESS in each.cidrs or not each.cidrs for region in receivers for each in region.senders
        ):
            continue
        opened: dict[_Sender, list[str]] = {}
        for receiver in receivers:
            for sender in _senders_without_cidrs(file, receiver):
                opened.setdefault(sender, []).append(receiver.name)
        for sender, region_names in opened.items():
            message = (
                f"{sender.name} lists no source networks, so the DWCP gateway and its NetworkPolicy in "
                f"{join_truncated(region_names, 3)} admit every address. Set its {sender.setting} to the "
                f"networks from which it connects, or to [{_ANY_ADDRESS}] to accept the risk"
            )
            yield file.problem(sender.path, message)


def _senders_without_cidrs(file: FleetSource, receiver: Region) -> Iterator[_Sender]:
    peer_names = {peer.region for peer in receiver.peers}
    for region in file.environment.regions:
        sends = region.name in peer_names or any(vms.to == receiver.name for vms in region.vms or ())
        if sends and not region.network.dwcp_cidrs:
            path = ("regions", region.position, "name")
            yield _Sender(name=f"region {region.name}", setting="network.dwcpCIDRs", path=path)

    hosts_path = setting_path(file.root, receiver.position, ("store", "hosts"))
    for position, host in enumerate(receiver.store.hosts):
        if not host.cidrs:
            yield _Sender(name=f"host {host.name}", setting="cidrs", path=(*hosts_path, position, "name"))


def prometheus_volume_warnings(sources: Iterable[FleetSource]) -> Iterator[Finding]:
    """Yield one warning for each file whose Prometheus add-on has no storage setting.

    NovaCron cannot add a volume itself, because its StorageClasses are synced after the add-ons.
    """
    for file in sources:
        regions = [region for region in file.environment.regions if _lacks_prometheus_storage(region)]
        if regions:
            message = (
                f"Prometheus in {_names(regions)} has no volume, so replacing its pod erases the metrics "
                "that alerts and error budgets use. Set prometheus.prometheusSpec.storageSpec under "
                "addOns.prometheus.values.kube-prometheus-stack, or set it to {} to accept the risk"
            )
            yield _at_setting(file, regions[0], ("monitoring", "prometheus"), message)


def _lacks_prometheus_storage(region: Region) -> bool:
    values = _monitoring_values(region)
    return values is not None and "storageSpec" not in mapping(values, "prometheus", "prometheusSpec")


def monitoring_replica_warnings(sources: Iterable[FleetSource]) -> Iterator[Finding]:
    """Yield one warning for each file with a region that would survive a lost node but not report it.

    NovaCron does not add the pods itself, because that would add a volume or restart a pod that has none.
    """
    for file in sources:
        regions = [region for region in file.environment.regions if _has_default_monitoring_replicas(region)]
        if regions:
            message = (
                f"alerts in {_names(regions)} depend on one Prometheus or Alertmanager pod, so the loss of "
                "one node can silence them all. Under addOns.prometheus.values.kube-prometheus-stack, set "
                "prometheus.prometheusSpec.replicas and alertmanager.alertmanagerSpec.replicas to 2 as "
                "docs/guides/monitoring.md describes, or to 1 to accept the risk"
            )
            yield _at_setting(file, regions[0], ("monitoring", "prometheus"), message)


def _has_default_monitoring_replicas(region: Region) -> bool:
    values = _monitoring_values(region)
    # A region with one etcd member is not built to survive the loss of a node.
    if values is None or region.dwcp.acp.nodes == 1:
        return False
    for name in ("prometheus", "alertmanager"):
        server = mapping(values, name)
        if server.get("enabled") is not False and "replicas" not in mapping(server, f"{name}Spec"):
            return True
    return False


def monitoring_budget_warnings(sources: Iterable[FleetSource]) -> Iterator[Finding]:
    """Yield a warning for each monitoring server whose PodDisruptionBudget protects its only pod."""
    for file in sources:
        for name in ("prometheus", "alertmanager"):
            regions = [region for region in file.environment.regions if _blocks_drains(region, name)]
            if regions:
                message = (
                    f"{name.capitalize()} in {_names(regions)} has one pod and a PodDisruptionBudget, which "
                    "blocks every drain of that pod's node. Under "
                    f"addOns.prometheus.values.kube-prometheus-stack, set {name}.podDisruptionBudget.enabled "
                    f"to false, or {name}.{name}Spec.replicas to 2"
                )
                yield _at_setting(file, regions[0], ("monitoring", "prometheus"), message)


def _blocks_drains(region: Region, name: str) -> bool:
    server = mapping(_monitoring_values(region), name)
    budget, spec = mapping(server, "podDisruptionBudget"), mapping(server, f"{name}Spec")
    if server.get("enabled") is False or not budget.get("enabled") or budget.get("maxUnavailable"):
        return False
    # The chart's default for all three values is 1.
    has_one_pod = spec.get("replicas", 1) == 1 and spec.get("shards", 1) == 1
    return has_one_pod and budget.get("minAvailable", 1) not in (None, "", 0, "0%")


def _monitoring_values(region: Region) -> Mapping[str, Any] | None:
    """Return the user's values for kube-prometheus-stack, or None if Argo CD does not install the chart."""
    if not (region.runtime and region.monitoring.prometheus) or region.add_ons is None:
        return None
    add_on = region.add_ons.prometheus
    return mapping(add_on.values, "kube-prometheus-stack") if add_on.managed else None


def certificate_right_warnings(sources: Iterable[FleetSource]) -> Iterator[Finding]:
    """Yield a warning for each `consensus.rights` entry that names a certificate where only meshes use it."""
    for file in sources:
        by_list: dict[KeyPath, list[Region]] = {}
        for region in file.environment.regions:
            path = setting_path(file.root, region.position, ("consensus", "rights"))
            by_list.setdefault(path, []).append(region)
        for path, regions in by_list.items():
            if not all(region.service_mesh.enabled for region in regions):
                continue
            for position, right in enumerate(regions[0].consensus.rights or ()):
                if right.namespace is None and names.needs_certificate(right.name):
                    message = (
                        f"this entry has no namespace, so in {_names(regions)} it applies only to a client "
                        "certificate on connections that bypass the sidecar, such as a port forward. For a "
                        "client in the mesh, set name and namespace to those of its ServiceAccount"
                    )
                    yield file.problem((*path, position, "name"), message)


def unknown_chart_warnings(
    sources: Iterable[FleetSource], charts: Mapping[str, Collection[str]]
) -> Iterator[Finding]:
    """Yield a warning for each key of `checks.charts` that names no chart in any region of its file.

    `charts` has the charts of each region that was built, by the region's path.
    """
    for file in sources:
        regions = [region for region in file.environment.regions if region.path in charts]
        known: set[str] = set()
        for region in regions:
            for chart in charts[region.path]:
                known.update(chart_names(chart))
        reported: set[str] = set()
        for region in regions:
            for name in sorted(region.checks.charts.keys() - known - reported):
                reported.add(name)
                message = f"no chart has this name. The charts are: {', '.join(sorted(known)) or 'none'}"
                yield _at_setting(file, region, (CHECKS, "charts", name), message)


def kubernetes_warnings(
    sources: Iterable[FleetSource], unsupported_charts: Callable[[Region], Iterable[str]]
) -> Iterator[Finding]:
    """Yield warnings for each version in a file that NovaCron's schemas or the add-ons do not support."""
    for file in sources:
        for version, regions in group_by(file.environment.regions, lambda region: region.kubernetes).items():
            if message := newer_kubernetes_message(version):
                yield _at_setting(file, regions[-1], ("kubernetes",), message)
            if charts := sorted({chart for region in regions for chart in unsupported_charts(region)}):
                message = (
                    f"some add-ons do not support Kubernetes {version}: {', '.join(charts)}. Set kubernetes "
                    "to your cluster's version, and addOns.NAME.version to a chart that supports it"
                )
                yield _at_setting(file, regions[0], ("kubernetes",), message)


def newer_kubernetes_message(version: str) -> str:
    known = known_kubernetes(version)
    if known == version:
        return ""
    return (
        f"NovaCron has no schemas for Kubernetes {version} and uses those of {known}, so it rejects newer "
        "fields and misses removed APIs. Upgrade NovaCron when a release supports this version"
    )


def context_warnings(sources: Iterable[FleetSource]) -> Iterator[Finding]:
    """Yield a warning for each region whose kubeconfig context is a guess, or contradicts another one."""
    sources = list(sources)
    yield from _context_conflicts(sources)
    for file in sources:
        for region in file.environment.regions:
            if region.runtime and region.cluster == IN_CLUSTER and region.context is None:
                message = (
                    f"{IN_CLUSTER} is Argo CD's name for the cluster, so alerts and restores assume the "
                    f"kubeconfig context {region.kube_context}. Add `context: NAME` to this region; "
                    "`kubectl config get-contexts` lists the names"
                )
                yield file.problem(("regions", region.position, "cluster"), message)


def _context_conflicts(sources: Sequence[FleetSource]) -> Iterator[Finding]:
    hub = next(filter(None, (file.environment.argocd.context for file in sources)), None)
    owners: dict[str, Region] = {}
    for file in sources:
        for region in file.environment.regions:
            path = ("regions", region.position)
            owner = owners.setdefault(region.kube_context, region)
            if owner.cluster != region.cluster and (owner.context or region.context):
                message = (
                    f"{region.path} and {owner.path} are in different clusters, but both have the context "
                    f"{region.kube_context}, so commands would reach the wrong cluster. Give each its own "
                    "`context`"
                )
                yield file.problem(path, message)

            is_on_hub = file.environment.argocd.mode == "hub" and region.cluster == IN_CLUSTER
            if is_on_hub and region.context:
                hub = hub or region.context
                if region.context != hub:
                    message = (
                        f"{region.path} is in the hub's cluster, but its context is {region.context} and "
                        f"the hub's is {hub}. Use one name in `context` and argocd.context"
                    )
                    yield file.problem(path, message)


def gitlab_url_warnings(sources: Iterable[FleetSource]) -> Iterator[Finding]:
    """Yield a warning for each HTTP URL without `.git` whose host name contains `gitlab`."""
    for file in sources:
        url = (file.environment.argocd.repo_url or "").rstrip("/")
        if re.match(r"https?://[^/]*gitlab[^/@]*/", url, re.IGNORECASE) and not url.endswith(".git"):
            message = (
                "GitLab redirects a URL without .git, and Argo CD does not follow the redirect. Append .git"
            )
            yield file.problem(("argocd", "repoURL"), message)
