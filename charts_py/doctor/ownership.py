"""Find the objects and add-ons that the sync would install although another installer owns them. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, mappings, string_map, text
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region
from charts_py.contract.scheduling import Object
from charts_py.doctor import results
from charts_py.doctor.results import fleet_line
from charts_py.resources.argocd.add_ons import installed_add_ons
from charts_py.resources.prerequisites.add_ons import AddOn
from charts_py.resources.prerequisites.prerequisites import AccessDenied, Prerequisite
from charts_py.resources.prerequisites.region_add_ons import region_add_ons

DEPLOYMENTS_PATH: Final = "/apis/apps/v1/deployments"

NAME: Final = "other installers"

_INSTALLERS: Final = {
    "meta.helm.sh/release-name": "the Helm release {}",
    "kustomize.toolkit.fluxcd.io/name": "the Flux Kustomization {}",
    "objectset.rio.cattle.io/owner-name": "the k3s add-on {}",
    "addonmanager.kubernetes.io/mode": "the provider's add-on manager",
}
"""The label or annotation that each installer leaves on its objects."""


def check_ownership(
    region: Region, live_metadata: Mapping[ObjectId, Object], responses: Mapping[str, object]
) -> Iterator[Prerequisite]:
    """Yield the conflicts. `live_metadata` describes the generated objects that already exist."""
    for identity, metadata in live_metadata.items():
        installer = _installer(metadata)
        if not installer or _is_ours(region, metadata):
            continue
        # Without Argo CD, users deploy the region itself with a tool of their choice.
        is_generated = text(metadata, "labels", labels.MANAGED_BY_KEY) == labels.MANAGED_BY
        if is_generated and not region.synced_by_argocd:
            continue
        advice = (
            f'unless you are moving it to NovaCron, set `existing: {{"{identity}": "{installer}"}}`, and '
            "remove any manifest of your own for it"
        )
        report = results.failed if region.synced_by_argocd else results.warning
        yield report(f"owner of {identity}", installer, advice)

    managed = installed_add_ons(region)
    if managed and isinstance(responses[DEPLOYMENTS_PATH], AccessDenied):
        yield results.denied(NAME, "Deployments")
        return
    deployments = [mapping(each, "metadata") for each in mappings(responses[DEPLOYMENTS_PATH], "items")]
    for add_on in region_add_ons(region):
        if add_on.key in managed:
            yield from _check_add_on(region, add_on, deployments, responses)


def _check_add_on(
    region: Region, add_on: AddOn, deployments: Sequence[Object], responses: Mapping[str, object]
) -> Iterator[Prerequisite]:
    releases = {chart.release_name for chart in add_on.charts}
    applications = {names.region_application(region.environment, region.name, each) for each in releases}
    paths = add_on.paths(region)
    live = [*deployments, *(mapping(responses[path], "metadata") for path in paths)]
    if any(_application(metadata) in applications for metadata in live):
        return

    name = f"owner of {add_on.name}"
    remedy = f"set {fleet_line(f'addOns.{add_on.key}.managed', False)}, or Argo CD installs it a second time"
    for metadata in deployments:
        if releases & {text(metadata, "name"), text(metadata, "labels", "app.kubernetes.io/name")}:
            deployment = f"Deployment {text(metadata, 'namespace')}/{text(metadata, 'name')}"
            yield results.failed(
                name, f"{_installer(metadata) or 'another installer'} owns {deployment}", remedy
            )
            return
    if paths[0].startswith("/apis/") and isinstance(responses[paths[0]], Mapping):
        advice = f"if more than its CRDs is installed, {remedy}"
        yield results.warning(name, "the cluster already serves its API", advice)


def _application(metadata: Object) -> str:
    """Return the Argo CD Application that may track an object, by annotation or by label."""
    by_annotation = text(metadata, "annotations", labels.TRACKING_ID).partition(":")[0]
    by_label = text(metadata, "labels", "argocd.argoproj.io/instance")
    application = by_annotation or by_label or text(metadata, "labels", "app.kubernetes.io/instance")
    return application.rpartition("_")[2]  # Outside Argo CD's namespace, the name is NAMESPACE_NAME.


def _is_ours(region: Region, metadata: Object) -> bool:
    prefixes = [
        names.region_application(each.environment, each.name, "") for each in (region, *region.neighbors)
    ]
    return _application(metadata).startswith(tuple(prefixes))


def _installer(metadata: Object) -> str:
    """Describe the installer that has marked an object, or return ""."""
    marks = string_map(metadata, "labels") | string_map(metadata, "annotations")
    if labels.TRACKING_ID in marks:
        return f"the Argo CD Application {_application(metadata)}"
    for key, description in _INSTALLERS.items():
        if key in marks:
            return description.format(marks[key])
    if any(each.get("manager") == "eks" for each in mappings(metadata, "managedFields")):
        return "an EKS add-on"
    return ""
