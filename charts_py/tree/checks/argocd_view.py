"""One Argo CD: its projects, its Applications with those of its ApplicationSets, and what they deliver."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.resources.argocd.applications import CREATE_NAMESPACE
from charts_py.tree.checks.accessors import (
    entries,
    identify,
    mapping,
    mappings,
    string_map,
    text,
    texts,
    value_at,
)

ARGO_GROUP: Final = "argoproj.io"

Files = Mapping[str, Sequence[Manifest]]
"""The objects of each file by its path in the repository."""

SyncedObjects = Sequence[tuple[str, ObjectId, Manifest]]
"""Objects with the path of their file."""


@dataclass(frozen=True, kw_only=True)
class Application:
    owner: ObjectId
    """The object itself, or the one that makes it."""
    field: str
    """The path of its spec in there."""
    name: str
    labels: Mapping[str, str]
    spec: Mapping[str, Any]

    def sources(self) -> Iterator[tuple[str, Mapping[str, Any]]]:
        if "source" in self.spec:
            yield f"{self.field}.source", mapping(self.spec, "source")
        yield from entries(self.spec, "sources[]", self.field)

    @property
    def destination(self) -> tuple[str, str]:
        """The cluster as (`name` or `server`, its value)."""
        target = mapping(self.spec, "destination")
        return ("name", text(target, "name")) if "name" in target else ("server", text(target, "server"))

    @property
    def namespace(self) -> str:
        """Where objects go that name no namespace."""
        return text(self.spec, "destination", "namespace")

    @property
    def project(self) -> str:
        return text(self.spec, "project")


class ArgoView:
    """Everything that one Argo CD holds (`control`), and all files of the fleet's folder.

    `region` is `<environment>/<region>` where it is the region's own Argo CD, "" where it is the hub.
    `folders` is how sources call the fleet's folder; paths here begin below it.
    """

    def __init__(
        self,
        argocd_files: Files,
        files: Files,
        region: str = "",
        path_prefixes: Collection[str] = (),
        foreign_projects: Collection[str] = (),
    ) -> None:
        self._path_prefixes: Final = path_prefixes
        self.foreign_projects: Final = foreign_projects
        self.region: Final = region
        self.directories: Final[dict[str, list[tuple[str, ObjectId, Manifest]]]] = {}
        for path, manifests in sorted(files.items()):
            entries = [
                (path, identity, manifest)
                for manifest in manifests
                if (identity := identify(manifest)) is not None
            ]
            parents = path.split("/")[:-1]
            for depth in range(1, len(parents) + 1):
                self.directories.setdefault("/".join(parents[:depth]), []).extend(entries)
        self.objects: Final = [
            (identity, manifest)
            for _, manifests in sorted(argocd_files.items())
            for manifest in manifests
            if (identity := identify(manifest))
        ]
        self.projects: Final = {
            identity.name: (identity, manifest)
            for identity, manifest in self.objects
            if (identity.group, identity.kind) == (ARGO_GROUP, "AppProject")
        }
        self._synced_cache: Final[dict[int, list[tuple[str, ObjectId, Manifest]]]] = {}
        self.unreadable: Final[list[tuple[ObjectId, str]]] = []
        self.application_sets: Final[list[tuple[ObjectId, Manifest, list[Application]]]] = []
        self.applications: Final[list[Application]] = []
        for identity, manifest in self.objects:
            if (identity.group, identity.kind) == (ARGO_GROUP, "Application"):
                self.applications.append(self._parse_application(identity, "spec", manifest))
            elif (identity.group, identity.kind) == (ARGO_GROUP, "ApplicationSet"):
                self._expand(identity, manifest)
        self.by_project: Final[dict[str, list[Application]]] = {}
        for application in self.applications:
            self.by_project.setdefault(application.project, []).append(application)

    def _expand(self, owner: ObjectId, manifest: Manifest) -> None:
        try:
            generated = [
                self._parse_application(owner, "spec.template.spec", item)
                for item in expand_application_set(manifest)
            ]
        except UnsupportedApplicationSetError as error:
            self.unreadable.append((owner, str(error)))
            return
        self.application_sets.append((owner, manifest, generated))
        self.applications.extend(generated)

    def _parse_application(self, owner: ObjectId, field: str, manifest: Mapping[str, Any]) -> Application:
        spec = mapping(manifest, "spec")
        if "source" in spec:
            spec = {**spec, "source": self._with_relative_path(mapping(spec, "source"))}
        return Application(
            owner=owner,
            field=field,
            name=text(manifest, "metadata", "name"),
            labels=string_map(manifest, "metadata", "labels"),
            spec=spec,
        )

    def _with_relative_path(self, source: Mapping[str, Any]) -> Mapping[str, Any]:
        """The source with its path from the fleet's folder on."""
        path = text(source, "path")
        relative = next(
            (path[len(prefix) + 1 :] for prefix in self._path_prefixes if path.startswith(f"{prefix}/")), None
        )
        return source if relative is None else {**source, "path": relative}

    def synced_objects(self, application: Application) -> SyncedObjects:
        objects = self._synced_cache.get(id(application))
        if objects is None:
            objects = [entry for _, source in application.sources() for entry in self.source_objects(source)]
            self._synced_cache[id(application)] = objects
        return objects

    def written_objects(self, application: Application) -> Iterator[ObjectId]:
        """Every object that `application` writes: those that it delivers, and a namespace for them."""
        for _, item, _ in self.synced_objects(application):
            yield item
        if CREATE_NAMESPACE in (option for option in texts(application.spec, "syncPolicy", "syncOptions")):
            yield ObjectId(group="", kind="Namespace", namespace="", name=application.namespace)

    def namespaces(self, application: Application) -> set[str]:
        named = {item.namespace for _, item, _ in self.synced_objects(application)} - {""}
        return named | {application.namespace}

    def source_objects(self, source: Mapping[str, Any]) -> Iterator[tuple[str, ObjectId, Manifest]]:
        """Every object in a source's path, and with `directory.recurse` in the folders below it."""
        root = text(source, "path")
        recurse = value_at(source, "directory", "recurse") is True
        for path, identity, manifest in self.directories.get(root, ()):
            if recurse or "/" not in path.removeprefix(f"{root}/"):
                yield path, identity, manifest


EXPRESSION: Final = re.compile(r"\{\{-?\s*(.*?)\s*-?\}\}")
FIELD: Final = re.compile(r"\.?([A-Za-z_][\w-]*(?:\.[A-Za-z_][\w-]*)*)")


class UnsupportedApplicationSetError(ValueError):
    """An ApplicationSet uses something that can't be evaluated without Argo CD; the message says what."""


def expand_application_set(manifest: Manifest) -> Iterator[Mapping[str, Any]]:
    """The Applications of an ApplicationSet.

    Evaluates list generators and plain fields of Go templates; raises UnreadableError for anything else.
    """
    if value_at(manifest, "spec", "templatePatch"):
        raise UnsupportedApplicationSetError("templatePatch cannot be evaluated")
    for generator in mappings(manifest, "spec", "generators"):
        if "list" not in generator:
            raise UnsupportedApplicationSetError(
                f"generator {', '.join(generator) or '{}'} cannot be evaluated"
            )
        for element in mappings(generator, "list", "elements"):
            yield _render(mapping(manifest, "spec", "template"), element)


def _render(template: Any, parameters: Mapping[str, Any]) -> Any:
    if isinstance(template, dict):
        return {_render(key, parameters): _render(value, parameters) for key, value in template.items()}
    if isinstance(template, list):
        return [_render(item, parameters) for item in template]
    if isinstance(template, str):
        return EXPRESSION.sub(lambda match: _evaluate(match[1], parameters), template)
    return template


def _evaluate(expression: str, parameters: Mapping[str, Any]) -> str:
    field = FIELD.fullmatch(expression)
    value = value_at(parameters, *field[1].split(".")) if field else None
    if not isinstance(value, (str, int)):
        raise UnsupportedApplicationSetError(f"template expression {expression!r} has no value")
    return str(value)
