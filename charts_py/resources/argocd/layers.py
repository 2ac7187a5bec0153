"""Decide which Applications a region has: one for each layer or chart that has, or once had, objects.

While a chart that others depend on is unhealthy, any new chart that has a dependency may have to wait for it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace

from charts_py.contract import names
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.repository import layer_directory
from charts_py.contract.settings.delivery import LayerSettings
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd.deployed import HUB, RELEASED, Deployed, DeployedApplication
from charts_py.resources.argocd.projects import Destination

LayerObjects = Mapping[tuple[str, str, str], Collection[ObjectId]]
"""The IDs of the generated objects, by (environment, region, layer). A chart that has its own Application
counts as the layer `app/NAME`.
"""


@dataclass(frozen=True, kw_only=True)
class PinnedContent:
    """What a layer has in the commit of its override."""

    objects: Mapping[ObjectId, str] = field(default_factory=dict)
    """The file of each object."""
    released: Collection[ObjectId] = ()
    application: ArgoApplication | None = None


@dataclass(frozen=True, kw_only=True)
class RegionLayer:
    """What one Application syncs to one cluster."""

    region: Region
    name: str
    """The directory within the region: a layer such as `core`, or a chart as `app/NAME`."""
    instance: str
    destination: Destination
    objects: Collection[ObjectId] = ()
    """Empty if the Application only prunes what it synced before."""
    previous_namespace: str = ""
    """The destination namespace that the Application had before it was emptied."""
    settings: LayerSettings = field(default_factory=LayerSettings)
    has_only_hooks: bool = False
    has_late_hooks: bool = False
    """Whether a hook can run after the other objects have been applied."""
    has_delete_hooks: bool = False
    released: Collection[ObjectId] = ()
    """The objects that have moved from this Application to another one."""
    handovers: frozenset[str] = frozenset()
    """The value of `DeployedApplication.handovers` if a rollout has the Application."""
    pinned: PinnedContent = field(default_factory=PinnedContent)
    """Empty without an override."""

    @property
    def cluster(self) -> tuple[str, Destination]:
        """See `DeployedApplication.cluster`."""
        return self.instance, self.destination

    @property
    def directory(self) -> str:
        return layer_directory(self.region.environment, self.region.name, self.name)

    @property
    def override(self) -> str | None:
        """The commit that the Application syncs instead of the newest one."""
        return self.settings.overrides.get(self.region.name)


def application_layer(region: Region, path: str) -> str:
    """Return the layer whose Application syncs a file or directory, given relative to the region."""
    layer, *inner = path.split("/")
    return f"{layer}/{inner[0]}" if layer == names.APP_PART and region.separate_applications else layer


def namespaces_by_region(layers: Sequence[RegionLayer]) -> dict[str, set[str]]:
    """Return the names of the Namespaces that the layers sync to each region's cluster, by `Region.path`."""
    result: dict[str, set[str]] = {}
    for layer in layers:
        if layer.name == names.FEDERATION:
            continue
        namespaces = {identity.name for identity in layer.objects if identity.kind == "Namespace"}
        for region in (layer.region, *layer.region.neighbors):
            result.setdefault(region.path, set()).update(namespaces)
    return result


def region_layers(
    environment: Environment, layer_objects: LayerObjects, deployed: Deployed
) -> list[RegionLayer]:
    """Return the layers of an environment's regions that Argo CD syncs, in the order of the regions."""
    if environment.argocd.mode == "none":
        return []
    objects_by_region: dict[str, dict[str, Collection[ObjectId]]] = {}
    for (environment_name, region_name, name), objects in layer_objects.items():
        if environment_name == environment.name and objects:
            objects_by_region.setdefault(region_name, {})[name] = objects
    deployed_by_region: dict[str, dict[str, DeployedApplication]] = {}
    for directory, application in deployed.applications.items():
        prefix = "/".join(directory.split("/")[:3]) + "/"
        deployed_by_region.setdefault(prefix, {})[directory.removeprefix(prefix)] = application
    layers = []
    for region in environment.regions:
        instance = HUB if environment.argocd.mode == "hub" else region.path
        current = objects_by_region.get(region.name, {})
        for name, objects in current.items():
            destination = _destination(instance, region.cluster_of(name))
            layers.append(
                RegionLayer(
                    region=region, name=name, instance=instance, destination=destination, objects=objects
                )
            )
        earlier = deployed_by_region.get(layer_directory(region.environment, region.name, ""), {})
        layers += [
            layer for layer in _deployed_layers(region, instance, earlier) if layer.name not in current
        ]
    settings = environment.argocd.layers
    return [replace(each, settings=settings[each.name]) if each.name in settings else each for each in layers]


def with_handovers(layer: RegionLayer, deployed: Deployed, released: Collection[ObjectId]) -> RegionLayer:
    """Return the layer with the objects that it has released, and with its earlier handovers."""
    handovers = {RELEASED} if released else set()
    previous = deployed.applications.get(layer.directory)
    if previous is not None and previous.instance == layer.instance:
        handovers |= previous.rollout_handovers
    return replace(layer, released=released, handovers=frozenset(handovers))


def _destination(instance: str, cluster: str) -> Destination:
    return Destination.named(cluster) if instance == HUB else Destination.in_cluster()


def _deployed_layers(
    region: Region, instance: str, applications: Mapping[str, DeployedApplication]
) -> list[RegionLayer]:
    """Return the region's earlier `applications`, which are keyed by layer, without objects.

    An Application is omitted if the region has moved to another cluster, or if the charts have changed
    between a shared Application and separate ones. Argo CD then deletes it and keeps its objects.
    """
    layers = []
    for name, application in applications.items():
        if application.instance != instance:
            continue
        if name not in names.PARTS and names.is_chart_layer(name) != region.separate_applications:
            continue
        # A region that has left the federation no longer names Karmada's cluster.
        if name == names.FEDERATION or application.destination == _destination(instance, region.cluster):
            layers.append(
                RegionLayer(
                    region=region,
                    name=name,
                    instance=instance,
                    destination=application.destination,
                    previous_namespace=application.namespace,
                )
            )
    return layers


def destination_namespace(layers: Sequence[RegionLayer]) -> str:
    """Return a namespace for the destination of one layer's Applications, which Argo CD requires."""
    name = layers[0].name
    namespaces: set[str] = set()
    for layer in layers:
        namespaces |= {identity.namespace for identity in layer.objects if identity.namespace}
    if namespaces:
        return names.NAMESPACE if names.NAMESPACE in namespaces else min(namespaces)
    if not any(layer.objects for layer in layers):
        return layers[0].previous_namespace
    # The user's objects may all be cluster-scoped.
    return names.chart_name(name) if names.is_chart_layer(name) else "default"


def dependency_depths(dependencies: Collection[tuple[str, str]]) -> dict[str, int]:
    """Return the length of the longest chain of requirements that starts at each dependent chart.

    Args:
        dependencies: Pairs of a chart and a chart that it requires.

    Raises:
        UserError: The dependencies form a cycle.
    """
    depths: dict[str, int] = {}
    requirements: dict[str, list[str]] = {}
    for dependent, other in sorted(dependencies):
        requirements.setdefault(dependent, []).append(other)

    def depth(name: str, dependents: tuple[str, ...]) -> int:
        if name in dependents:
            cycle = " -> ".join((*dependents[dependents.index(name) :], name))
            raise UserError(
                f"charts depend on each other ({cycle}), so Argo CD cannot sync one of them first; remove "
                "one of the dependencies, or put the objects into one chart"
            )
        if name not in depths:
            required = requirements.get(name, ())
            depths[name] = max((1 + depth(other, (*dependents, name)) for other in required), default=0)
        return depths[name]

    return {name: depth(name, ()) for name in requirements}
