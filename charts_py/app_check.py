"""Functions for users' own tests: the final objects of an app, and its findings."""

from __future__ import annotations

import os
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import msgspec

from charts_py.charts._jsii import cdk8s
from charts_py.charts.add_ons import Postgresql
from charts_py.charts.manifests import ManifestError, structure_of, synthesize
from charts_py.charts.region import RegionApp
from charts_py.contract.external import ExternalObject
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.repository import SCHEMAS
from charts_py.contract.settings.checks import Checks
from charts_py.contract.waivers import utc_today
from charts_py.fleet.read import read_fleet
from charts_py.generated_files.access_grants import recorded_grants
from charts_py.generated_files.override_change import validation_date
from charts_py.resources.postgresql import postgresql
from charts_py.synth.builder import Builder, BuildResult, with_custom_findings
from charts_py.synth.kept_grants import without_revoking_patches
from charts_py.synth.placement import InvalidObjectError, user_manifests
from charts_py.synth.region_build import region_findings
from charts_py.synth.shared_clusters import generated_neighbors, with_neighbors
from charts_py.synth.user_app import AppOutput
from charts_py.validation.checks import registry, severity, waivers
from charts_py.validation.schemas import bundled
from charts_py.validation.schemas.check import SchemaCheck


def final_objects(app: RegionApp, *, root: str | os.PathLike[str] = ".") -> list[Manifest]:
    """Return exactly the objects that `novacron synth` writes to `generated/` for the app's region.

    They include NovaCron's objects and `fleet/manifests/`, and have the fleet's labels, patches and images,
    and the sync waves and other annotations for Argo CD. Nothing is validated or written.

    Args:
        app: The result of your `build` function for a region from `load_region` or `load_regions`.
        root: The fleet repository. Its `schemas/` directory tells which custom resources are cluster-scoped.

    Raises:
        RenderError: A cdk8s validation or a `JsonPatch` failed.
        ManifestError: A construct produced something that is not a Kubernetes object.
        TypeError: `app` is not a `RegionApp`.

    Example:
        >>> "StatefulSet" in [manifest["kind"] for manifest in final_objects(RegionApp(region))]
        True
    """
    if not isinstance(app, RegionApp):
        raise TypeError(f"final_objects() needs the RegionApp that build() returns, not {type(app).__name__}")
    try:
        built = _build(app, SchemaCheck(Path(root) / SCHEMAS))
    except InvalidObjectError as error:
        raise ManifestError(str(error)) from error

    # Apps share their dictionaries, so each caller gets copies.
    return msgspec.json.decode(msgspec.json.encode(built.manifests), type=list[Manifest])


def _build(app: RegionApp, schemas: SchemaCheck) -> BuildResult:
    return Builder(schemas).files(AppOutput(app, synthesize(app), structure=structure_of(app)))


def check(
    app: cdk8s.App | cdk8s.Chart,
    *,
    root: str | os.PathLike[str] | None = None,
    existing: Iterable[str] = (),
    kubernetes: str = Region.kubernetes,
) -> list[Finding]:
    """Synthesize an app and validate its objects as the contents of one cluster. Nothing is written.

    A `RegionApp` is validated as in `novacron synth`, with its own rules, and with the Kubernetes version and
    the `existing` and `checks` settings of its region. Any other app or chart is validated on its own.

    Args:
        app: Any cdk8s app or chart.
        root: A fleet repository. Its `schemas/` directory is used, and its waivers apply to a `RegionApp`.
        existing: Objects that the cluster already has, such as `"Namespace shop"` or
            `"Secret shop/registry"`. Ignored for a `RegionApp`.
        kubernetes: The minor version to validate against. Ignored for a `RegionApp`.

    Returns:
        The findings, sorted. Those with `severity == "error"` would block `novacron synth`.

    Raises:
        RenderError: A cdk8s validation or a `JsonPatch` failed.
        ManifestError: A construct produced something that is not a Kubernetes object.
        ValueError: An item of `existing` does not name an object.

    Example:
        >>> check(RegionApp(region))
        []
    """
    schemas = SchemaCheck(bundled.SCHEMAS if root is None else Path(root) / SCHEMAS)
    try:
        if isinstance(app, RegionApp):
            built = with_custom_findings(_build(app, schemas), app)
            findings = [*region_findings(app.region, built, schemas), *built.custom_findings]
            neighbors = generated_neighbors(app.region, Path(root or "."))
            findings = with_neighbors(findings, app.region, built, neighbors, schemas)
            removed = recorded_grants(Path(root or "."), app.region.path)
            findings = without_revoking_patches(findings, app.region, removed)
            findings = _without_waived(findings, app.region, root)
        else:
            _, manifests = user_manifests(synthesize(app), [], kubernetes, schemas)
            name = app.node.path or "app"
            findings = schemas.run(name, kubernetes, manifests)
            external = [*_operator_workloads(app), *map(_parse_external, existing)]
            findings += registry.run(name, manifests, external, kubernetes, synced_by_argocd=False)
            findings = severity.assign_severity(findings, Checks(), set(map(ObjectId.of, manifests)))
    except InvalidObjectError as error:
        raise ManifestError(str(error)) from error
    return sorted(finding for finding in findings if finding.severity != "ignore")


def _operator_workloads(app: cdk8s.App | cdk8s.Chart) -> list[ExternalObject]:
    """Return the workloads that CloudNativePG creates for the app, which no manifest describes."""
    regions = [each.region for each in app.node.find_all() if isinstance(each, Postgresql)]
    externals = [each for region in regions for each in postgresql.externals(region)]
    return [replace(each, needed=False) for each in externals if each.kind != "Secret"]


def _parse_external(text: str) -> ExternalObject:
    identity = ObjectId.read(text)
    if identity is None:
        raise ValueError(f"invalid value {text!r} in existing: expected `Kind.group namespace/name`")
    return ExternalObject(**vars(identity), owner="the cluster", needed=False)


def _without_waived(
    findings: list[Finding], region: Region, root: str | os.PathLike[str] | None
) -> list[Finding]:
    environments = () if root is None else read_fleet(Path(root) / "fleet")
    environment_waivers = [
        waiver for each in environments if each.name == region.environment for waiver in each.waivers
    ]
    today = validation_date(Path(root or "."), environments, utc_today())
    return sorted(waivers.without_waived(findings, environment_waivers, today))
