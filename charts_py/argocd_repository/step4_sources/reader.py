"""Turn sources into targets, and targets into objects."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cache
from typing import Any, Final

from charts_py.argocd_repository.settings import RootChart, schema_version
from charts_py.argocd_repository.step1_git_tree.contents import Contents
from charts_py.argocd_repository.step1_git_tree.manifest_files import (
    ObjectDocument,
    normalized,
)
from charts_py.argocd_repository.step3_applications.applications import DiscoveredApplication, source_path
from charts_py.argocd_repository.step3_applications.expansion import ARGOCD_KINDS
from charts_py.argocd_repository.step4_sources import plain_directories
from charts_py.argocd_repository.step4_sources.targets import Output, Run, SourceObject, Target
from charts_py.contract.accessors import text
from charts_py.contract.argocd.application import IN_CLUSTER, IN_CLUSTER_SERVER
from charts_py.fleet.manifest_file import SUFFIXES
from charts_py.renderers.errors import BrokenSourceError, NotRenderedError
from charts_py.renderers.objects import Rendering
from charts_py.renderers.parallel import map_in_threads
from charts_py.renderers.repository import Repository
from charts_py.renderers.source import Request, Source, SourceType, override_files
from charts_py.validation.schemas.served_apis import kind_apis

_ARGOCD_APIS: Final = ("argoproj.io/v1alpha1", *(f"argoproj.io/v1alpha1/{kind}" for kind in ARGOCD_KINDS))
"""The cluster in which Argo CD runs always serves these APIs."""


class TargetReader:
    """Finds the inputs and the objects of the targets of one revision.

    `is_local` returns whether the settings of a source name this repository.
    """

    def __init__(
        self,
        contents: Contents,
        repository: Repository,
        is_local: Callable[[Mapping[str, Any]], bool],
        run: Run,
    ) -> None:
        self.repository: Final = repository
        self._contents = contents
        self._is_local = is_local
        self._run = run
        self._version = contents.snapshot.commit or "working tree"
        self._targets: dict[str, list[Target]] = {}

    def of_application(self, application: DiscoveredApplication) -> Iterator[Target]:
        if application.destination == IN_CLUSTER:
            defaults = self._request_in_argocd_cluster(application.definition.installation)
        else:
            server = text(application.manifest, "spec", "destination", "server")
            defaults = self._request_in_cluster(application.destination, server)

        for source in application.sources:
            if not source_path(source) and not source.get("chart"):
                continue  # It only provides values files to the other sources.
            request = replace(
                defaults,
                settings=source,
                application=self._instance_name(application, source),
                namespace=application.namespace,
                project=text(application.manifest, "spec", "project"),
                sources=[other for other in application.sources if other.get("ref")],
            )
            for target in self._of_request(request):
                yield replace(target, application=application)

    def of_directory(self, directory: str) -> Target:
        """Return the target of a kustomization or chart, without the settings of an Application."""
        return self._of_request(replace(self._request_in_cluster(), settings={"path": directory}))[0]

    def of_installation(self, installation: RootChart) -> Target:
        parameters = []
        for assignment in installation.values:
            name, _, value = assignment.partition("=")
            parameters.append({"name": name, "value": value, "forceString": True})
        helm = {"valueFiles": list(installation.value_files), "parameters": parameters}
        source = {"path": installation.directory, "helm": helm}
        request = replace(self._request_in_argocd_cluster(installation.cluster), settings=source)
        return replace(self._of_request(request)[0], installation=installation)

    def unreadable(self, target: Target, inputs: Collection[str], error: NotRenderedError) -> Target:
        """Return a target for those inputs of a source whose objects are unknown."""
        return Target(
            request=target.request,
            request_key=f"unreadable {target.request_key}",
            inputs=frozenset(inputs),
            error=error,
            version=self._version_of(inputs),
        )

    def output(self, target: Target) -> Output:
        if target.key not in self._run.outputs:
            self._run.outputs[target.key] = self._read(target)
        return self._run.outputs[target.key]

    def load(self, targets: Iterable[Target]) -> None:
        """Render several targets in parallel."""
        distinct = {target.key: target for target in targets if target.plain_files is None}
        map_in_threads(self.output, list(distinct.values()))

    def _instance_name(self, application: DiscoveredApplication, source: Mapping[str, Any]) -> str:
        # Outside Argo CD's namespace, the name of an Application starts with its own namespace.
        qualified_name = "_".join(application.identity)
        override = f"{source_path(source)}/.argocd-source-{qualified_name}.yaml"
        return qualified_name if override in self._contents.snapshot.paths else application.name

    def _request_in_argocd_cluster(self, installation: str) -> Request:
        request = self._request_in_cluster(installation, IN_CLUSTER, IN_CLUSTER_SERVER)
        return replace(request, api_versions=(*request.api_versions, *_ARGOCD_APIS))

    def _request_in_cluster(self, *cluster_names: str) -> Request:
        """Return what a rendering depends on besides its Application: the cluster and Argo CD's settings."""
        request = Request(
            settings={}, kube_version=self._run.kubernetes, build_options=self._contents.build_options
        )
        for name in cluster_names:
            for cluster in self._contents.settings.clusters:
                if name in (cluster.name, cluster.server):
                    version = cluster.kubernetes or request.kube_version
                    return replace(request, kube_version=version, api_versions=cluster.api_versions)
        return request

    def _of_request(self, request: Request) -> list[Target]:
        is_local = [self._is_local(source) for source in (request.settings, *request.sources)]
        key = json.dumps([vars(request), is_local], sort_keys=True)
        if key in self._targets:
            return self._targets[key]

        targets = self._run.unchanged_targets.get(key) or self._inspect(request, key)
        self._targets[key] = targets
        if self._run.has_same_files and not any(target.version for target in targets):
            self._run.unchanged_targets[key] = targets
        return targets

    def _inspect(self, request: Request, key: str) -> list[Target]:
        source = None
        if source_path(request.settings) and self._is_local(request.settings):
            with suppress(NotRenderedError):  # Rendering reports the error.
                source = self.repository.detect(request)
        if source is not None and source.type is SourceType.DIRECTORY:
            return self._inspect_directory(source, key)

        inputs = self.repository.find_inputs(request)
        paths = inputs.paths
        if source is not None and source.type is SourceType.HELM:
            paths -= {path for path in paths & self._contents.argocd_files if self._is_beside_chart(path)}
        version = self._version_of(paths)
        return [
            Target(request=request, request_key=key, inputs=paths, inputs_error=inputs.error, version=version)
        ]

    def _inspect_directory(self, source: Source, key: str) -> list[Target]:
        selected = plain_directories.selected_paths(self._contents.below(source.path), source)
        files = tuple(path for path in selected if path.endswith(SUFFIXES))
        overrides = set(override_files(source.request, source.path))
        inputs = set(overrides)
        for path in files:
            inputs.update(source.tree.dependencies(path))
        target = Target(
            request=source.request,
            request_key=key,
            inputs=frozenset(inputs),
            plain_files=files,
            version=self._version,
        )

        unreadable = plain_directories.unreadable_inputs(source, selected)
        if unreadable:
            return [target, self.unreadable(target, unreadable | overrides, plain_directories.UNREADABLE)]
        return [target]

    def _is_beside_chart(self, path: str) -> bool:
        """Return whether a file is a manifest that Helm ignores, such as the chart's own Application."""
        return self._contents.is_plain_file(path) and bool(self._contents.file(path).documents)

    def _version_of(self, inputs: Collection[str]) -> str:
        return "" if self._run.changed_paths.isdisjoint(inputs) else self._version

    def _read(self, target: Target) -> Output:
        if target.error is not None:
            return Output(error=target.error)
        if target.plain_files is not None:
            return plain_directories.read_files(
                {path: self._contents.content(path) for path in target.plain_files}
            )

        try:
            source = self.repository.detect(target.request)
            if source.type is SourceType.DIRECTORY:
                return plain_directories.read_remote_directory(source)
            return _normalize(self.repository.render(with_built_in_apis(target.request)))
        except NotRenderedError as error:
            return Output(error=error)


def with_built_in_apis(request: Request) -> Request:
    return replace(request, api_versions=(*_built_in_apis(request.kube_version), *request.api_versions))


@cache
def _built_in_apis(kubernetes: str) -> list[str]:
    """Return the APIs that Argo CD would discover. Without them, charts fall back to removed versions."""
    return kind_apis(schema_version(kubernetes))


def _normalize(rendering: Rendering) -> Output:
    objects = []
    for rendered in rendering.objects:
        try:
            document = ObjectDocument(manifest=normalized(rendered.manifest))
        except ValueError as error:
            reason = f"A rendered {rendered.manifest['kind']} is invalid: {error}."
            raise BrokenSourceError(reason, "Fix the source.") from error
        objects.append(SourceObject(rendered.origin, document))
    return Output(
        objects=tuple(objects),
        random_fields=rendering.random_fields,
        unread=rendering.unread,
        repeated_keys=rendering.repeated_keys,
    )
