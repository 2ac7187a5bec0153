"""Assigns each synthesized object to a directory, and applies the fleet's settings to the user's objects."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from charts_py.causes.attribution import PlacedObject
from charts_py.charts.component import omitted_objects
from charts_py.charts.manifests import Synthesized, initial_objects
from charts_py.charts.region import RegionApp
from charts_py.contract import exposure, labels, names
from charts_py.contract.accessors import identify, text
from charts_py.contract.argocd.objects import is_crd
from charts_py.contract.deletion_protection import CRD, with_annotation
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.repository import USER_COMPONENT
from charts_py.fleet.normalize import apply_default_namespace, cluster_scoped_kinds, normalize_manifest
from charts_py.output.file_names import directory_name
from charts_py.resources.additions import is_omitted, with_additions
from charts_py.resources.argocd.layers import application_layer
from charts_py.resources.credentials.recognition import may_read_foreign_secrets
from charts_py.resources.prerequisites.region_add_ons import add_on_crds
from charts_py.resources.region_layers import LAYERS
from charts_py.synth.delete_hooks import is_helm_delete_hook, without_helm_delete_types
from charts_py.validation.schemas.check import SchemaCheck

APP_DIRECTORY: Final = "app"
"""The subdirectory of a built-in layer for the objects that the user's app adds to that layer's chart."""

_USER_DIRECTORY: Final = f"core/{USER_COMPONENT}"
_PLATFORM_KINDS: Final = (
    *("AuthorizationPolicy", "NetworkPolicy"),
    *("Database", "DatabaseRole", "ExternalSecret", "Password", "Role", "RoleBinding"),
)
_PLATFORM_NAMESPACES: Final = (names.NAMESPACE, names.MONITORING_NAMESPACE)


class Placement(NamedTuple):
    objects: list[PlacedObject]
    omitted: frozenset[ObjectId]
    """The objects that a patch in the fleet file deletes or that `existing` replaces, and delete hooks."""
    app_manifests: Sequence[Manifest] = ()
    """The objects that the user's app created, before the fleet's settings and patches."""


class InvalidObjectError(ValueError):
    """A construct produced something that is not a Kubernetes object."""

    def __init__(self, path: str, reason: str) -> None:
        super().__init__(f"{path}: {reason}")
        self.path, self.reason = path, reason


def place_objects(app: RegionApp, synthesized: Sequence[Synthesized], schemas: SchemaCheck) -> Placement:
    """Return the objects of a region as they are written. Raises InvalidObjectError."""
    region = app.region
    omitted = _omitted_built_ins(app)
    app_directories = _app_directories(region)

    placed = []
    user_objects = []
    for item in synthesized:
        if is_built_in(item):
            placed.append(_place_built_in(region, item, app_directories, schemas))
        else:
            user_objects.append(item)

    app_manifests: Sequence[Manifest] = ()
    if user_objects:
        added = _place_user_objects(region, user_objects, placed, schemas)
        placed += added.objects
        omitted |= added.omitted
        app_manifests = added.app_manifests

    placement = Placement(placed, omitted, app_manifests)
    return _adapted_to_argocd(region, placement) if region.synced_by_argocd else placement


def _omitted_built_ins(app: RegionApp) -> frozenset[ObjectId]:
    omitted: set[ObjectId] = set()
    for chart in app.layers:
        for component in chart.components.values():
            omitted.update(map(ObjectId.of, omitted_objects(component)))
    return frozenset(omitted)


def _place_built_in(
    region: Region, item: Synthesized, app_directories: Mapping[ObjectId, str], schemas: SchemaCheck
) -> PlacedObject:
    manifest = item.manifest
    if not item.is_unmodified:
        (manifest,) = schemas.drop_unset_nulls(region.kubernetes, [_normalized(item.path, manifest)])

    directory = item.path.rpartition("/")[0]
    if directory == _USER_DIRECTORY:
        directory = app_directories.get(ObjectId.of(item.original or manifest), directory)
    return PlacedObject(directory, manifest, item.path, item.original)


def _place_user_objects(
    region: Region, items: Sequence[Synthesized], built_ins: Sequence[PlacedObject], schemas: SchemaCheck
) -> Placement:
    core_paths = {item.path for item in items if _is_platform_side(region, item)}
    others = [*add_on_crds(region), *(built_in.manifest for built_in in built_ins)]
    paths, manifests = user_manifests(items, others, region.kubernetes, schemas)

    placed = []
    omitted = set()
    for path, manifest in zip(paths, with_additions(region, manifests, user=True), strict=True):
        if is_omitted(region, USER_COMPONENT, manifest):
            omitted.add(ObjectId.of(manifest))
        else:
            directory = _directory(path, in_core=path in core_paths)
            placed.append(PlacedObject(directory, manifest, path, None))
    return Placement(placed, frozenset(omitted), manifests)


def _adapted_to_argocd(region: Region, placement: Placement) -> Placement:
    """Omit Helm's delete hooks, which Argo CD would run beside live workloads, and track the user's CRDs."""
    synced = []
    delete_hooks = set()
    for item in placement.objects:
        if is_helm_delete_hook(item.manifest):
            delete_hooks.add(ObjectId.of(item.manifest))
        else:
            synced.append(_with_tracked_crd(region, item.converted(without_helm_delete_types)))
    return Placement(synced, placement.omitted | delete_hooks, placement.app_manifests)


def without_repeated_crds(objects: Sequence[PlacedObject], releases: Sequence[str]) -> list[PlacedObject]:
    """Drop each CRD of a Helm release that the region already has with the same `spec`.

    `releases` are the construct paths of the `cdk8s.Helm` constructs. Helm also skips a CRD that exists. Of
    several releases, the first one keeps the CRD.
    """
    prefixes = tuple(f"{release}/" for release in releases)
    crds = [item for item in objects if is_crd(item.manifest)]
    specs: dict[ObjectId, object] = {}
    repeated = set()
    for item in sorted(crds, key=lambda crd: crd.path.startswith(prefixes)):
        identity, spec = ObjectId.of(item.manifest), item.manifest.get("spec")
        if identity not in specs:
            specs[identity] = spec
        elif item.path.startswith(prefixes) and specs[identity] == spec:
            repeated.add(id(item))
    return [item for item in objects if id(item) not in repeated]


def is_built_in(item: Synthesized) -> bool:
    """Return whether an object belongs to one of the components that every RegionApp has."""
    segments = item.path.split("/")
    return item.original is not None and len(segments) == 3 and segments[1] in LAYERS.get(segments[0], ())


def user_manifests(
    synthesized: Sequence[Synthesized], others: Sequence[Manifest], kubernetes: str, schemas: SchemaCheck
) -> tuple[list[str], list[Manifest]]:
    """Return the construct paths and manifests of the user's objects.

    They are processed like the files in `fleet/manifests/`.

    cdk8s writes a chart's namespace into cluster-scoped objects too, so it is removed from those. `others`
    are the remaining objects of the cluster, which may include the CRDs for the user's objects.
    """
    entries = [
        (each.path, _normalized(each.path, item)) for each in synthesized for item in _items(each.manifest)
    ]
    crds = list(filter(is_crd, others))
    cluster_scoped = (
        cluster_scoped_kinds([*crds, *(manifest for _, manifest in entries)]) | schemas.cluster_scoped
    )
    manifests = [apply_default_namespace(manifest, "", cluster_scoped) for _, manifest in entries]
    return [path for path, _ in entries], list(
        schemas.drop_unset_nulls(kubernetes, [*crds, *manifests])[len(crds) :]
    )


def removed_objects(app: RegionApp, synthesized: Sequence[Synthesized]) -> dict[str, ObjectId]:
    """Return NovaCron's objects that the app removed from the construct tree, by construct path."""
    present = {each.path for each in synthesized}
    initial = {
        f"{chart.LAYER}/{name}/{id}": identity
        for chart in app.layers
        for name, component in chart.components.items()
        for id, identity in initial_objects(component).items()
    }
    return {path: identity for path, identity in initial.items() if path not in present}


def _normalized(path: str, manifest: Manifest) -> Manifest:
    if isinstance(metadata := manifest.get("metadata"), dict) and metadata.get("generateName"):
        # cdk8s invents a name for every object, which would hide that this one is a hook without a name.
        manifest = {**manifest, "metadata": {key: value for key, value in metadata.items() if key != "name"}}
    try:
        return normalize_manifest(manifest)
    except ValueError as error:
        raise InvalidObjectError(path, str(error)) from error


def _items(manifest: Manifest) -> Iterator[Manifest]:
    """Yield the object itself, or the items of the `List` that some Helm charts emit."""
    if manifest.get("kind") != "List" or not isinstance(items := manifest.get("items") or [], list):
        yield manifest
        return
    namespace = manifest.get("metadata", {}).get("namespace")
    for item in items:
        if namespace and isinstance(item, dict) and isinstance(item.get("metadata"), dict):
            item = {**item, "metadata": {"namespace": namespace} | item["metadata"]}
        yield from _items(item) if isinstance(item, dict) else [item]


def _app_directories(region: Region) -> dict[ObjectId, str]:
    """Return the output directory of each custom manifest whose app directory has its own Application."""
    directories = {}
    for manifest, app in zip(region.manifests, region.manifest_directories, strict=False):
        if app and region.separate_applications:
            directories[ObjectId.of(manifest)] = f"{names.APP_PART}/{directory_name(app)}/{USER_COMPONENT}"
    return directories


def _is_platform_side(region: Region, item: Synthesized) -> bool:
    """Return whether NovaCron generated the object for a chart in one of the platform's namespaces.

    An example is the NetworkPolicy of `allow_from`. The `core` Application syncs such an object, so that the
    chart's AppProject needs no access to those namespaces. A hand-written object that could read other teams'
    Secrets stays in the chart's Application, where it crosses the team's boundary.
    """
    if not (region.runtime and region.separate_applications) or item.original is None:
        return False
    if identify(item.manifest) and exposure.is_platform_half(item.manifest):
        return True
    namespace = text(item.manifest, "metadata", "namespace")
    return (
        text(item.manifest, "kind") in _PLATFORM_KINDS
        and namespace in (*_PLATFORM_NAMESPACES, region.monitoring.namespace)
        and not may_read_foreign_secrets(region, item.manifest)
    )


def _directory(path: str, *, in_core: bool) -> str:
    chart = path.partition("/")[0]
    if chart in LAYERS:
        return f"{chart}/{APP_DIRECTORY}"
    parent = f"core/{APP_DIRECTORY}" if in_core else names.APP_PART
    return f"{parent}/{directory_name(chart)}"


def _with_tracked_crd(region: Region, item: PlacedObject) -> PlacedObject:
    """Add Argo CD's tracking annotation to a user's CRD. Argo CD omits it, and so never prunes a CRD."""
    is_users = item.original is None or item.directory.endswith(f"/{USER_COMPONENT}")
    identity = ObjectId.of(item.manifest) if is_users else None
    if identity is None or (identity.group, identity.kind) != CRD:
        return item
    application = names.region_application(
        region.environment, region.name, application_layer(region, item.directory)
    )
    tracking_id = f"{application}:{identity.group}/{identity.kind}:/{identity.name}"
    return item.converted(lambda manifest: with_annotation(manifest, labels.TRACKING_ID, tracking_id))
