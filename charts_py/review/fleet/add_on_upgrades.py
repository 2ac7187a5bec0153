"""Check new versions of add-ons and of Kubernetes against the add-ons' upgrade rules."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest
from charts_py.contract.repository import ARGOCD
from charts_py.contract.risks import RiskRule
from charts_py.fleet.raw_file import kubernetes_version
from charts_py.fleet.shared_file import SHARED_FILE, environment_files
from charts_py.generated_files.argocd_files import argocd_objects, is_argocd_file
from charts_py.generated_files.destination_files import read_argocd_files
from charts_py.resources.prerequisites.upgrade_rules import UPGRADE_RULES, MinorRelease
from charts_py.review.fleet.chart_changes import RegionName, region_of
from charts_py.review.model import Effect, Verdict

FleetReader = Callable[[str], Mapping[str, Any]]
"""Returns the content of an environment's fleet file, as it was written."""


class _Versions(NamedTuple):
    old: str
    """Empty for a new add-on."""
    new: str

    @property
    def differ(self) -> bool:
        return self.old != self.new


def with_upgrade_risks(
    verdicts: Sequence[Verdict],
    root: Path,
    changed_paths: Sequence[str],
    *,
    old: FleetReader,
    new: FleetReader,
) -> list[Verdict]:
    """Add the risks to the add-ons' Applications, and attribute an upgrade to the region that it affects."""
    kubernetes = _KubernetesVersions(root, old, new)
    result = [_checked(verdict, kubernetes) for verdict in verdicts]

    # A new Kubernetes version changes no Application.
    if any(map(kubernetes.change_in, changed_paths)):
        reported = {verdict.object for verdict in verdicts}
        for unchanged in _add_on_applications(root):
            verdict = _checked(unchanged, kubernetes)
            if verdict.risks and verdict.object not in reported:
                result.append(verdict)
    return result


class _KubernetesVersions(NamedTuple):
    """The versions that the fleet files give their regions, before and after the change."""

    root: Path
    old: FleetReader
    new: FleetReader

    def of(self, name: RegionName) -> _Versions:
        old, new = self.old(name.environment), self.new(name.environment)
        return _Versions(kubernetes_version(old, name.region), kubernetes_version(new, name.region))

    def had_region(self, name: RegionName) -> bool:
        return any(
            text(each, "name") == name.region for each in mappings(self.old(name.environment), "regions")
        )

    def change_in(self, path: str) -> bool:
        """Return whether `path` is a fleet file that changes the version of a region with add-ons."""
        if path.rpartition("/")[0] != "fleet":
            return False
        files = environment_files(self.root / "fleet") if Path(path).name == SHARED_FILE else [Path(path)]
        return any(self._change_in_environment(file.stem) for file in files)

    def _change_in_environment(self, environment: str) -> bool:
        settings = self.new(environment)
        regions = mappings(settings, "regions")
        if not any("addOns" in each for each in (mapping(settings, "defaults"), *regions)):
            return False
        return any(self.of(RegionName(environment, text(each, "name"))).differ for each in regions)


def _add_on_applications(root: Path) -> Iterator[Verdict]:
    for path, content in read_argocd_files(root, is_argocd_file).items():
        for identity, manifest in (argocd_objects(path, content) or {}).items():
            if _chart_version(manifest):
                yield Verdict(
                    clusters=(ARGOCD,),
                    argocd_clusters=("",),
                    files=(path,),
                    object=identity,
                    effect=Effect.UNCHANGED,
                    detail="",
                    changes=(),
                    built_in=True,
                    old=manifest,
                    new=manifest,
                )


def _chart_version(application: Manifest | None) -> str:
    """Return the version of an add-on's chart, or "" for any other object."""
    is_add_on = text(application, "metadata", "labels", labels.PART) == names.ADD_ONS
    if is_add_on and text(application, "spec", "source", "chart"):
        return text(application, "spec", "source", "targetRevision")
    return ""


def _checked(verdict: Verdict, kubernetes: _KubernetesVersions) -> Verdict:
    versions = _Versions(_chart_version(verdict.old), _chart_version(verdict.new))
    if verdict.new is None or not versions.new:
        return verdict

    region = region_of(verdict.new)
    # The rules are those of the built-in charts. A user's chart can have the same name, but not its release.
    release = text(verdict.new, "spec", "source", "helm", "releaseName")
    risks = list(_risks(release, versions, kubernetes.of(region)))
    if not versions.old and kubernetes.had_region(region):
        risks.append(_installation(verdict.new, versions.new))
    if risks or (versions.old and versions.differ):
        verdict = replace(verdict, clusters=("/".join(region),) * len(verdict.clusters))
    return verdict.with_risks(risks)


def _installation(application: Manifest, version: str) -> Finding:
    chart = text(application, "spec", "source", "chart")
    namespace = text(application, "spec", "destination", "namespace")
    return Finding(
        RiskRule.ADD_ON_INSTALLED,
        f"Argo CD starts to install the chart {chart} {version} in the namespace {namespace}",
        "if the cluster already has it, set `managed: false`; if you do not need it, remove it from addOns",
    )


def _risks(chart: str, versions: _Versions, kubernetes: _Versions) -> Iterator[Finding]:
    rules = UPGRADE_RULES.get(chart)
    old, new = MinorRelease.parse(versions.old), MinorRelease.parse(versions.new)
    if rules is None or new is None:
        return

    if old and (stop := rules.required_stop(old, new)):
        stance = "support" if rules.is_limit_strict else "recommend"
        yield Finding(
            RiskRule.UPGRADE_UNSUPPORTED,
            f"the chart {chart} goes from {old} to {new} in one step, which its project does not {stance}",
            f"roll out {stop} first",
            severity=Severity.DANGER if rules.is_limit_strict else Severity.WARNING,
        )
    if rules.kubernetes and (old != new or kubernetes.differ):
        yield from _kubernetes_risks(chart, old, new, kubernetes)
    if chart == "istiod" and old and versions.differ:
        yield Finding(
            RiskRule.SIDECARS_OUTDATED,
            f"running pods keep the proxy of Istio {versions.old}",
            "restart the workloads in the mesh after the sync",
        )


def _kubernetes_risks(
    chart: str, old: MinorRelease | None, new: MinorRelease, kubernetes: _Versions
) -> Iterator[Finding]:
    rules = UPGRADE_RULES[chart]
    supported = rules.supported_kubernetes(new)
    if supported is None:
        yield Finding(
            RiskRule.KUBERNETES_UNSUPPORTED,
            f"NovaCron does not know whether the chart {chart} {new} supports Kubernetes {kubernetes.new}",
            f"check {rules.sources[0]}",
            severity=Severity.NOTICE,
        )
    elif not supported.includes(kubernetes.new):
        # Projects lag behind Kubernetes, so a first installation often has no supported version to choose.
        yield Finding(
            RiskRule.KUBERNETES_UNSUPPORTED,
            f"the chart {chart} {new} supports Kubernetes {supported}, not {kubernetes.new}",
            f"choose matching versions from {rules.sources[0]}",
            severity=Severity.DANGER if old else Severity.NOTICE,
        )
