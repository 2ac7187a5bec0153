"""The app of a region, with one chart for each layer, and the Argo CD chart."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache
from typing import ClassVar, Literal

import cdk8s
import constructs
import jsii

from charts_py.charts import add_ons, cluster, workloads
from charts_py.charts.component import BuiltIn, Component, empty_layer_reason
from charts_py.charts.empty import warn_empty
from charts_py.charts.helm import render_helm_for
from charts_py.charts.manifests import Manifests, render
from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.region_layers import LAYERS
from charts_py.validation.checks.custom_rules import CustomRule, Violation


def _create(construct: constructs.Construct, *arguments: object, **props: object) -> None:
    """Call the JavaScript constructor of a cdk8s class, with props in camel case.

    cdk8s's Python constructors first check argument types with typeguard, which is slow to import.
    """
    set_props = {name: value for name, value in props.items() if value is not None}
    jsii.create(type(construct), construct, [*arguments, set_props])


def _id_and_subject[Subject: (Region, Mapping[str, Sequence[Manifest]])](
    positional: str | Subject | None, id: str | None, subject: Subject | None, keyword: str
) -> tuple[str | None, Subject]:
    """Resolve a chart's second argument, which is either its ID or the value of `keyword`."""
    if isinstance(positional, str):
        is_repeated, id = id is not None, positional
    elif positional is not None:
        is_repeated, subject = subject is not None, positional
    else:
        is_repeated = False

    if subject is None or is_repeated:
        raise TypeError(f'expected the arguments (scope, "ID", {keyword}={keyword}) or (scope, {keyword})')
    return id, subject


def empty_app() -> cdk8s.App:
    """Return the equivalent of `cdk8s.App()`, without importing typeguard."""
    app = cdk8s.App.__new__(cdk8s.App)
    _create(app)
    return app


class RegionChart(cdk8s.Chart):
    """One layer of a region. Argo CD syncs each layer as a separate Application.

    Args:
        scope: An app.
        id_or_region: The construct ID, as in `CoreChart(app, "core", region=region)`, or the region, as in
            `CoreChart(app, region)`.
        region: The region to generate objects for.
        id: The construct ID. The default is `REGION-LAYER`, so one app can hold several regions. Set it if
            two environments have a region with the same name.
        namespace: The default namespace of the objects that you add. NovaCron's objects keep theirs.
        disable_resource_name_hashes: As in `cdk8s.Chart`, for the objects that you add.
        labels: Labels for the metadata of every object. Pod templates and selectors are not changed.

    Raises:
        RegionError: The settings of the region are not valid.
    """

    LAYER: ClassVar[str]

    region: Region
    """The region that the objects belong to."""
    components: Mapping[str, Component]
    """Every component, by the name of its directory in `generated/`. A disabled component has no objects."""

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        if "PART" in vars(cls):
            # If it were ignored, the chart would generate its base class's layer instead.
            raise TypeError(f"{cls.__name__} sets PART, which does not select a layer; rename it to LAYER")

    def __init__(
        self,
        scope: constructs.Construct,
        id_or_region: str | Region | None = None,
        *,
        region: Region | None = None,
        id: str | None = None,
        labels: Mapping[str, str] | None = None,
        namespace: str | None = None,
        disable_resource_name_hashes: bool = True,
    ) -> None:
        id, region = _id_and_subject(id_or_region, id, region, "region")
        _create(
            self,
            scope,
            id or f"{region.name}-{self.LAYER}",
            disableResourceNameHashes=disable_resource_name_hashes,
            labels=labels and dict(labels),
            namespace=namespace,
        )
        self.region = region
        components: dict[str, Component] = {}
        declared = _declared_components(type(self))
        for name, component in LAYERS[self.LAYER].items():
            if name in declared:
                attribute, construct = declared[name]
                components[name] = construct(self, name, region=region)
                setattr(self, attribute, components[name])
            else:
                components[name] = Component(self, name, region=region, resources=component.manifests)
        self.components = components

        is_part_of_app = isinstance(scope, RegionApp) and id == self.LAYER
        if not is_part_of_app and (reason := empty_layer_reason(components.values())):
            warn_empty(self, reason)


@cache
def _declared_components(chart: type[RegionChart]) -> dict[str, tuple[str, type[BuiltIn]]]:
    """Return the attribute and the class of each component that the chart declares, by component name."""
    return {
        annotation.NAME: (attribute, annotation)
        for base in chart.__mro__
        if RegionChart in base.__bases__
        for attribute, annotation in inspect.get_annotations(base, eval_str=True).items()
        if isinstance(annotation, type) and issubclass(annotation, BuiltIn)
    }


class CoreChart(RegionChart):
    """The control plane of a region, and everything that its cluster needs to run it."""

    LAYER = "core"

    namespaces: cluster.Namespaces
    priority_classes: cluster.PriorityClasses
    storage_classes: cluster.StorageClasses
    network_policies: cluster.NetworkPolicies
    secrets: add_ons.Secrets
    nodes: cluster.Nodes
    operator: workloads.Operator
    api: workloads.Api
    consensus: workloads.Consensus
    postgresql: add_ons.Postgresql
    redis: add_ons.Redis
    mesh: add_ons.Mesh
    dns: add_ons.Dns
    backup: add_ons.Backup
    drill: workloads.Drill
    vms: workloads.Vms
    access: cluster.Access
    image_policy: cluster.ImagePolicy
    fleet_manifests: cluster.FleetManifests


class DwcpChart(RegionChart):
    """The DWCP agents and the replica store, which roll out separately from the control plane."""

    LAYER = "dwcp"

    dwcp: workloads.Dwcp


class MonitoringChart(RegionChart):
    """Prometheus monitors and alerts, Grafana dashboards, and Jaeger."""

    LAYER = "monitoring"

    monitoring: add_ons.Monitoring
    dashboards: add_ons.Dashboards
    traces: add_ons.Traces


class FederationChart(RegionChart):
    """The objects that go to the Karmada control plane instead of the region's cluster."""

    LAYER = names.FEDERATION

    api: workloads.FederatedApi


class RegionApp(cdk8s.App):
    """The cdk8s app of one region. Patch its components, and add your own charts to it.

    Construct paths do not contain the name of the region. cdk8s-plus derives object names and immutable
    selectors from these paths, so renaming a region does not replace your workloads.

    Args:
        region: The region to generate objects for.
        labels: Labels for the metadata of every NovaCron object.
        resolvers: cdk8s resolvers. A Python resolver is called for every value, which takes several seconds
            per region.
        outdir: The directory that `synth()` writes to. `novacron synth` ignores it.
        output_file_extension: As in `cdk8s.App`, for `synth()`.
        record_construct_metadata: As in `cdk8s.App`, for `synth()`.
        yaml_output_type: As in `cdk8s.App`, for `synth()`. With one file per resource, cdk8s keeps only one
            of the objects that have the same kind and name in different namespaces.

    Raises:
        RegionError: The settings of the region are not valid.

    Example:
        >>> app = RegionApp(region)
        >>> app.core.consensus.stateful_set.add_json_patch(cdk8s.JsonPatch.add("/spec/minReadySeconds", 30))
        >>> shop = cdk8s.Chart(app, "shop", namespace="shop")
    """

    region: Region
    """The region that the objects belong to."""
    core: CoreChart
    dwcp: DwcpChart
    monitoring: MonitoringChart
    federation: FederationChart

    def __init__(
        self,
        region: Region,
        *,
        labels: Mapping[str, str] | None = None,
        resolvers: Sequence[cdk8s.IResolver] | None = None,
        outdir: str | None = None,
        output_file_extension: str | None = None,
        record_construct_metadata: bool | None = None,
        yaml_output_type: cdk8s.YamlOutputType | None = None,
    ) -> None:
        _create(
            self,
            resolvers=None if resolvers is None else list(resolvers),
            outdir=outdir,
            outputFileExtension=output_file_extension,
            recordConstructMetadata=record_construct_metadata,
            yamlOutputType=yaml_output_type,
        )
        render_helm_for(self, region)
        self.region = region
        self._rules: dict[str, CustomRule] = {}
        self.core = CoreChart(self, region, id=CoreChart.LAYER, labels=labels)
        self.dwcp = DwcpChart(self, region, id=DwcpChart.LAYER, labels=labels)
        self.monitoring = MonitoringChart(self, region, id=MonitoringChart.LAYER, labels=labels)
        self.federation = FederationChart(self, region, id=FederationChart.LAYER, labels=labels)

    @property
    def layers(self) -> list[RegionChart]:
        """NovaCron's own charts, in the order in which they are deployed."""
        return [self.core, self.dwcp, self.monitoring, self.federation]

    def add_rule(
        self,
        id: str,
        rule: Callable[[list[Manifest], Region], Iterable[Violation]],
        *,
        severity: Literal["error", "warning", "ignore"] = "error",
    ) -> None:
        """Add a validation rule, which `novacron synth` and `check` run on the final objects of the region.

        Args:
            id: The ID in findings, waivers and `checks.rules`. It must start with `org-`.
            rule: A function that receives the result of `final_objects` and the region, and yields a
                `Violation` for each problem. Changes that it makes to the objects have no effect.
            severity: An error makes `novacron synth` fail before it writes anything. `checks.rules` in the
                fleet file overrides this value.

        Raises:
            ValueError: The ID or the severity is not valid, or the app already has a rule with this ID.

        Example:
            >>> def no_pods(objects, region):
            ...     return [Violation(each, "use a Job.") for each in objects if each["kind"] == "Pod"]
            >>> RegionApp(region).add_rule("org-no-pods", no_pods)
        """
        if id in self._rules:
            raise ValueError(f"the app already has a rule {id}. Give each rule its own ID")
        self._rules[id] = CustomRule(id=id, function=rule, severity=severity)


def rules_of(app: RegionApp) -> Mapping[str, CustomRule]:
    """Return the rules that were added to the app, by ID."""
    return app._rules


class ArgoCdChart(cdk8s.Chart):
    """The Argo CD objects that deploy a fleet, with one construct for each file in `argocd/`.

    Args:
        scope: An app.
        id_or_files: The construct ID, or the value of `files`.
        files: The manifests of each file, by path.
        id: The construct ID. The default is `argocd`.
        labels: Labels for the metadata of every object.
    """

    def __init__(
        self,
        scope: constructs.Construct,
        id_or_files: str | Mapping[str, Sequence[Manifest]] | None = None,
        *,
        files: Mapping[str, Sequence[Manifest]] | None = None,
        id: str | None = None,
        labels: Mapping[str, str] | None = None,
    ) -> None:
        id, files = _id_and_subject(id_or_files, id, files, "files")
        _create(self, scope, id or "argocd", disableResourceNameHashes=True, labels=labels and dict(labels))
        # A construct ID cannot contain "/", and these paths never contain a space.
        self._paths = {path.replace("/", " "): path for path in files}
        for child_id, path in self._paths.items():
            Manifests(self, child_id, files[path])

    def files(self) -> dict[str, list[Manifest]]:
        """Synthesize the chart and return the manifests of each file, by path."""
        rendered: dict[str, list[Manifest]] = {}
        for id, manifest in render(self):
            rendered.setdefault(self._paths.get(id, f"{id}.yaml"), []).append(manifest)
        return rendered
