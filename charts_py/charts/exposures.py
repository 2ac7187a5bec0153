"""The constructs of `Mesh.expose`, which follow the app's state at synthesis whatever the order of calls."""

from __future__ import annotations

import contextlib
from typing import Final, NamedTuple, cast

import cdk8s
import constructs
import jsii

from charts_py.charts.cluster import FleetManifests
from charts_py.charts.manifests import (
    Manifests,
    MissingObjectError,
    RenderError,
    current_synthesis,
    preview,
    replace_manifests,
)
from charts_py.charts.user_workloads import kind_of, namespace_of, objects_in
from charts_py.contract.exposure import Exposure, fallback_for
from charts_py.contract.manifest import Manifest, ObjectId, object_id
from charts_py.contract.region import Region
from charts_py.contract.settings.additions import patch_keys
from charts_py.contract.settings.platform import Issuer
from charts_py.resources.mesh import exposure_policies, exposures
from charts_py.resources.mesh.exposures import Backend, BackendError

_ATTRIBUTE: Final = "_novacron_exposures"


class Route(Manifests):
    """The route from the ingress gateway to a Service. `expose` returns it."""

    url: str
    """The public URL, such as `https://shop.example.com/api`."""

    _exposure: Exposure
    _service: cdk8s.ApiObject
    _port: int | str | None
    _ingress: bool | None

    @property
    def virtual_service(self) -> cdk8s.ApiObject:
        """The VirtualService in the Service's namespace. Patch `/spec/http/0` to set timeouts or headers."""
        return self.object("VirtualService", self._exposure.route.name)

    def _backend(self) -> Backend:
        """Read the Service as it is now. Raises BackendError, or RenderError if it is incomplete."""
        return exposures.backend_of(preview(self._service, "Service")[0].manifest, self._port)

    def _set_objects(self, backend: Backend, fallback: ObjectId | None, others: list[Manifest]) -> None:
        routes = [exposures.route(self._exposure, backend), exposures.claim(self._exposure, fallback)]
        replace_manifests(self, [*routes, *others])


def expose(
    region: Region,
    construct: constructs.IConstruct,
    *,
    host: str,
    path: str,
    port: int | str | None,
    publish: bool,
    ingress: bool | None,
) -> Route:
    issuer = _public_issuer(region, host)
    service = _service_of(construct)
    namespace = namespace_of(service)
    if not namespace:
        raise ValueError(f"{service.node.path} has no namespace. Set one on the Service or on its chart")
    exposure = Exposure(namespace=namespace, host=host, path=path)

    root = service.node.root
    if _ATTRIBUTE not in vars(root):
        vars(root)[_ATTRIBUTE] = {}
    apps: dict[str, _RegionExposures] = vars(root)[_ATTRIBUTE]
    if region.path not in apps:
        apps[region.path] = _RegionExposures(root, region)
    app = apps[region.path]
    if other := app.routes.get(exposure):
        raise ValueError(f"{exposure} already leads to {other._service.node.path}. Use another host or path")

    backend = None
    # A Service that cannot be rendered yet, such as one without ports, is not an error.
    with contextlib.suppress(RenderError):
        backend = exposures.backend_of(preview(service, "Service")[0].manifest, port)

    chart = _chart_of(region, service, namespace)
    route = app.routes[exposure] = Route(chart, exposure.route.name, [])
    route.url, route._exposure = str(exposure), exposure
    route._service, route._port, route._ingress = service, port, ingress
    if backend is not None:
        # The caller may want to patch the route at once.
        route._set_objects(backend, _fallback(region, backend), [])
    app.add_host(chart, issuer, host, publish=publish)
    return route


def _fallback(region: Region, backend: Backend) -> ObjectId | None:
    """A shared Application syncs a claim together with its route, so the claim needs no fallback."""
    return fallback_for(backend.service, backend.port) if region.separate_applications else None


def _service_of(construct: constructs.IConstruct) -> cdk8s.ApiObject:
    services = [each for each in objects_in(construct) if kind_of(each) == "Service"]
    if not services:
        raise ValueError(f"{construct.node.path} has no Service. Pass the Service of your pods")
    if len(services) > 1:
        listed = ", ".join(each.name for each in services)
        raise ValueError(f"{construct.node.path} has several Services: {listed}. Pass one of its api_objects")
    return services[0]


def _chart_of(region: Region, service: cdk8s.ApiObject, namespace: str) -> cdk8s.Chart:
    """Return the Service's chart. A manifest directory shares its Application with the chart of its name."""
    if not region.separate_applications or not isinstance(service.node.scope, FleetManifests):
        return service.chart
    directories = dict(zip(map(ObjectId.of, region.manifests), region.manifest_directories, strict=False))
    directory = directories.get(object_id("Service", namespace, service.name))
    if not directory:
        return service.chart
    root = service.node.root
    chart = root.node.try_find_child(directory)
    return cdk8s.Chart.of(chart) if chart else cdk8s.Chart(cast("constructs.Construct", root), directory)


def _public_issuer(region: Region, host: str) -> Issuer:
    if not region.runtime:
        reason = "the fleet file sets `runtime: false`, so write the Gateway and its VirtualService yourself"
    elif not region.service_mesh.enabled:
        reason = "the Istio gateway serves it, so set `serviceMesh.enabled` to true in the fleet file"
    elif region.dns is None:
        reason = "external-dns and cert-manager need `dns.provider` and `dns.issuer` in the fleet file"
    elif region.dns.issuer is None:
        reason = "cert-manager issues its certificate, so set `dns.issuer` in the fleet file"
    else:
        return region.dns.issuer
    raise MissingObjectError(f"cannot expose {host} in {region.path}: {reason}")


class _Resolved(NamedTuple):
    route: Route
    backend: Backend
    policies: list[Manifest]


@jsii.implements(constructs.IValidation)
class _RegionExposures:
    """The exposures of one region. A validation is cdk8s's only hook that runs before every synthesis."""

    def __init__(self, root: constructs.IConstruct, region: Region) -> None:
        self.routes: dict[Exposure, Route] = {}
        self._hosts: dict[str, Manifests] = {}
        self._published: set[str] = set()
        self._root, self._region = root, region
        self._updated_for: object | None = None
        root.node.add_validation(self)

    def add_host(self, chart: cdk8s.Chart, issuer: Issuer, host: str, *, publish: bool) -> None:
        """Put a host's objects into the first chart that uses it. Envoy accepts one TLS server per host."""
        if host not in self._hosts:
            self._hosts[host] = Manifests(chart, f"host {host}", [])
        if publish:
            self._published.add(host)
        objects = exposures.host_manifests(self._region, issuer, host, publish=host in self._published)
        replace_manifests(self._hosts[host], objects)

    def validate(self) -> list[str]:
        # cdk8s can validate the whole app again for each chart.
        synthesis = current_synthesis()
        if synthesis is not None and synthesis is self._updated_for:
            return []
        self._updated_for = synthesis

        problems = []
        # cdk8s reports a RenderError when it synthesizes the object that causes it.
        with contextlib.suppress(RenderError):
            objects = self._other_objects()
            by_fallback: dict[ObjectId, list[_Resolved]] = {}
            for exposure, route in self.routes.items():
                try:
                    backend = route._backend()
                except BackendError as error:
                    problems.append(f"[{route.node.path}] {error}")
                    continue
                policies = exposure_policies.manifests(
                    self._region, exposure, backend, objects, ingress=route._ingress
                )
                fallback = _fallback(self._region, backend)
                route._set_objects(backend, fallback, policies)
                if fallback is not None:
                    by_fallback.setdefault(fallback, []).append(_Resolved(route, backend, policies))
            for fallback, group in by_fallback.items():
                self._add_fallback(fallback, group)
        return problems

    def _add_fallback(self, fallback: ObjectId, group: list[_Resolved]) -> None:
        """Copy the patched routes of one Service port, if they are all the same.

        The fallback gets each request that a route does not match, so it must not accept more than any route.
        """
        if any(patch_keys(self._region.patches, each.route._exposure.route) for each in group):
            return  # The fleet's patches apply later.
        rows = [row for each in group for row in preview(each.route.virtual_service, "VirtualService")]
        spec, *others = (row.manifest["spec"] for row in rows)
        if all(other == spec for other in others):
            route, backend, policies = group[0]
            route._set_objects(backend, fallback, [*policies, exposures.delegate(fallback, spec)])

    def _other_objects(self) -> list[Manifest]:
        own_paths = {route.node.path for route in self.routes.values()}
        rows = [row for kind in exposure_policies.KINDS for row in preview(self._root, kind)]
        return [row.manifest for row in rows if row.path.rpartition("/")[0] not in own_paths]
