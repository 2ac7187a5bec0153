"""The optional settings file of a repository that has no fleet file. No I/O."""

from __future__ import annotations

import posixpath
from collections.abc import Mapping
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from typing import Final

from charts_py.argocd_repository.step1_git_tree.snapshot import ancestors
from charts_py.contract.argocd.application import IN_CLUSTER, IN_CLUSTER_SERVER
from charts_py.contract.repository import REVIEW_SETTINGS
from charts_py.contract.schema.json_schema import json_schema
from charts_py.contract.schema.load import load
from charts_py.contract.schema.setting import setting
from charts_py.contract.settings.waiver import Waiver
from charts_py.contract.text_encoding import decode
from charts_py.contract.third_party import DEFAULT_KUBERNETES, KUBERNETES_VERSIONS
from charts_py.contract.version_order import version_numbers
from charts_py.contract.waivers import CHANGE_RISK_MESSAGE, is_for_one_change
from charts_py.fleet.problem import FleetError, file_problem
from charts_py.fleet.schema_problems import find_schema_problems
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.renderers.plugins import PluginSettings

FILE: Final = REVIEW_SETTINGS
EXCLUDE_ADVICE: Final = f"exclude it in {FILE} if Argo CD does not deploy it"
PLACEHOLDER_NAME: Final = "YOUR_CLUSTER"
PLACEHOLDER_SERVER: Final = "https://YOUR_API_SERVER"


@dataclass(frozen=True, kw_only=True)
class ClusterSettings:
    """A cluster that is registered in Argo CD."""

    name: str = setting("Name of the cluster in Argo CD.")
    server: str = setting("URL of its API server.")
    labels: Mapping[str, str] = setting("Labels of its Secret.", default_factory=dict)
    annotations: Mapping[str, str] = setting("Annotations of its Secret.", default_factory=dict)
    kubernetes: str = setting("Kubernetes version for which charts are rendered.", default="")
    api_versions: tuple[str, ...] = setting("Additional APIs for which charts are rendered.", default=())


@dataclass(frozen=True, kw_only=True)
class RootChart:
    """One installation of a chart that defines Applications, and that no Application deploys."""

    path: str = setting("Directory of the chart.")
    cluster: str = setting("Name of the cluster in which it is installed.", default=IN_CLUSTER)
    value_files: tuple[str, ...] = setting("Values files, relative to the chart.", default=())
    values: tuple[str, ...] = setting("Strings that the installer sets, each as KEY=VALUE.", default=())

    @property
    def directory(self) -> str:
        return posixpath.normpath(self.path)


@dataclass(frozen=True, kw_only=True)
class Settings:
    """What NovaCron cannot learn from the manifests."""

    exclude: tuple[str, ...] = setting("Files and directories that Argo CD does not deploy.", default=())
    clusters: tuple[ClusterSettings, ...] = setting("The clusters that are registered.", default=())
    root_charts: tuple[RootChart, ...] = setting("The installations of root charts.", default=())
    plugins: tuple[PluginSettings, ...] = setting("Plugins that only wrap kustomize or Helm.", default=())
    waivers: tuple[Waiver, ...] = setting("Findings and sources that are accepted until a date.", default=())

    def kubernetes_of(self, cluster: str) -> str:
        """Return a cluster's version, if it is listed. Reports call Argo CD's own cluster `in-cluster`."""
        for listed in self.clusters:
            if listed.name == cluster or (cluster, listed.server) == (IN_CLUSTER, IN_CLUSTER_SERVER):
                return listed.kubernetes
        return ""

    def excludes(self, path: str) -> bool:
        patterns = [pattern.removeprefix("./").strip("/") for pattern in self.exclude]
        return any(fnmatchcase(name, pattern) for pattern in patterns for name in (path, *ancestors(path)))


def parse_settings(content: bytes | None, *, is_base: bool = False) -> Settings:
    """Return the settings of a file, or the defaults if there is none.

    Raises:
        FleetError: The file is invalid.
    """
    if content is None or all(line.lstrip()[:1] in "#" for line in decode(content, "replace").splitlines()):
        return Settings()
    document = read_yaml(content, FILE)
    if document.root is None or document.problems:
        raise FleetError(document.problems)
    problems = find_schema_problems(document.root, document.source, json_schema(Settings, strict=True))
    if problems:
        raise FleetError(problems)

    settings = load(Settings, document.root.value)
    # The base commit of an upgrade still has such waivers, and its other settings must apply.
    outdated = []
    for position, waiver in enumerate(settings.waivers):
        if is_for_one_change(waiver):
            path = ("waivers", position, "rule")
            outdated.append(document.source.problem(document.root.mark_of(path), path, CHANGE_RISK_MESSAGE))
    if outdated and not is_base:
        raise FleetError(outdated)

    for position, waiver in enumerate(settings.waivers):
        if waiver.last_day is None:
            message = f"{waiver.expires} is not a valid calendar date; write it as YEAR-MONTH-DAY"
            raise FleetError([file_problem(FILE, message, path=("waivers", position, "expires"))])

    for position, chart in enumerate(settings.root_charts):
        if not all("=" in value for value in chart.values):
            message = "write each value as KEY=VALUE, such as global.stage=prod"
            raise FleetError([file_problem(FILE, message, path=("rootCharts", position, "values"))])

    # The list counts as complete, so a placeholder would hide the real clusters.
    for position, cluster in enumerate(settings.clusters):
        for key, value in (("name", cluster.name), ("server", cluster.server)):
            if value in (PLACEHOLDER_NAME, PLACEHOLDER_SERVER):
                message = f"{value} is a placeholder; list every cluster that argocd cluster list prints"
                raise FleetError([file_problem(FILE, message, path=("clusters", position, key))])
    return settings


def schema_version(kubernetes: str) -> str:
    """Return the minor version with schemas that is nearest to a cluster's version, such as `v1.34.2`."""
    wanted = version_numbers(kubernetes)[:2] or version_numbers(DEFAULT_KUBERNETES)
    known = sorted(KUBERNETES_VERSIONS, key=version_numbers)
    return next((each for each in known if version_numbers(each) >= wanted), known[-1])


def parse_base_settings(content: bytes | None) -> Settings:
    """Return the settings of the base commit. A change must be able to repair an invalid file."""
    try:
        return parse_settings(content, is_base=True)
    except FleetError:
        return Settings()


def settings_for_change(before: Settings, after: Settings) -> Settings:
    """Return the settings with which a change is reviewed, so that it cannot hide itself.

    A new setting applies at once only if it makes the report show more. New waivers do, because the report
    shows everything that they waive.
    """
    clusters = list(before.clusters)
    known_names = {cluster.name for cluster in before.clusters}
    for cluster in after.clusters:
        if cluster.name not in known_names:
            # Existing Applications can sync to this cluster, and a chart can omit objects for a version.
            clusters.append(replace(cluster, kubernetes="", api_versions=()))

    return Settings(
        exclude=tuple(pattern for pattern in after.exclude if pattern in before.exclude),
        clusters=tuple(clusters),
        root_charts=before.root_charts,
        plugins=tuple(plugin for plugin in after.plugins if plugin in before.plugins),
        waivers=after.waivers,
    )
