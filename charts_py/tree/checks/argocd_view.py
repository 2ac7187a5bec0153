"""One Argo CD: its projects, its Applications with those of its ApplicationSets, and what they deliver."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.resources.argocd.applications import CREATE_NAMESPACE
from charts_py.tree.checks.accessors import at, entries, identify, mapping, mappings, string_map, text, texts

ARGO: Final = "argoproj.io"

Files = Mapping[str, Sequence[Manifest]]
"""The objects of each file by its path in the repository."""

Delivered = Sequence[tuple[str, ObjectId, Manifest]]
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
        control: Files,
        files: Files,
        region: str = "",
        folders: Collection[str] = (),
        foreign_projects: Collection[str] = (),
    ) -> None:
        self._folders: Final = folders
        self.foreign_projects: Final = foreign_projects
        self.region: Final = region
        self.directories: Final[dict[str, list[tuple[str, ObjectId, Manifest]]]] = {}
        for path, manifests in sorted(files.items()):
            entries = [(path, found, m) for m in manifests if (found := identify(m)) is not None]
            parents = path.split("/")[:-1]
            for depth in range(1, len(parents) + 1):
                self.directories.setdefault("/".join(parents[:depth]), []).extend(entries)
        self.objects: Final = [
            (found, m)
            for _, manifests in sorted(control.items())
            for m in manifests
            if (found := identify(m))
        ]
        self.projects: Final = {
            found.name: (found, m)
            for found, m in self.objects
            if (found.group, found.kind) == (ARGO, "AppProject")
        }
        self._delivered: Final[dict[int, list[tuple[str, ObjectId, Manifest]]]] = {}
        self.unreadable: Final[list[tuple[ObjectId, str]]] = []
        self.sets: Final[list[tuple[ObjectId, Manifest, list[Application]]]] = []
        self.applications: Final[list[Application]] = []
        for found, m in self.objects:
            if (found.group, found.kind) == (ARGO, "Application"):
                self.applications.append(self._application(found, "spec", m))
            elif (found.group, found.kind) == (ARGO, "ApplicationSet"):
                self._expand(found, m)
        self.of_project: Final[dict[str, list[Application]]] = {}
        for application in self.applications:
            self.of_project.setdefault(application.project, []).append(application)

    def _expand(self, owner: ObjectId, manifest: Manifest) -> None:
        try:
            made = [self._application(owner, "spec.template.spec", item) for item in applications(manifest)]
        except UnreadableError as error:
            self.unreadable.append((owner, str(error)))
            return
        self.sets.append((owner, manifest, made))
        self.applications.extend(made)

    def _application(self, owner: ObjectId, field: str, manifest: Mapping[str, Any]) -> Application:
        spec = mapping(manifest, "spec")
        if "source" in spec:
            spec = {**spec, "source": self._below(mapping(spec, "source"))}
        return Application(
            owner=owner,
            field=field,
            name=text(manifest, "metadata", "name"),
            labels=string_map(manifest, "metadata", "labels"),
            spec=spec,
        )

    def _below(self, source: Mapping[str, Any]) -> Mapping[str, Any]:
        """The source with its path from the fleet's folder on."""
        path = text(source, "path")
        inside = next((path[len(top) + 1 :] for top in self._folders if path.startswith(f"{top}/")), None)
        return source if inside is None else {**source, "path": inside}

    def delivered(self, application: Application) -> Delivered:
        known = self._delivered.get(id(application))
        if known is None:
            known = [entry for _, source in application.sources() for entry in self.held(source)]
            self._delivered[id(application)] = known
        return known

    def written(self, application: Application) -> Iterator[ObjectId]:
        """Every object that `application` writes: those that it delivers, and a namespace for them."""
        for _, item, _ in self.delivered(application):
            yield item
        if CREATE_NAMESPACE in (option for option in texts(application.spec, "syncPolicy", "syncOptions")):
            yield ObjectId(group="", kind="Namespace", namespace="", name=application.namespace)

    def namespaces(self, application: Application) -> set[str]:
        named = {item.namespace for _, item, _ in self.delivered(application)} - {""}
        return named | {application.namespace}

    def held(self, source: Mapping[str, Any]) -> Iterator[tuple[str, ObjectId, Manifest]]:
        """Every object in a source's path, and with `directory.recurse` in the folders below it."""
        root = text(source, "path")
        recurse = at(source, "directory", "recurse") is True
        for path, identity, manifest in self.directories.get(root, ()):
            if recurse or "/" not in path.removeprefix(f"{root}/"):
                yield path, identity, manifest


EXPRESSION: Final = re.compile(r"\{\{-?\s*(.*?)\s*-?\}\}")
FIELD: Final = re.compile(r"\.?([A-Za-z_][\w-]*(?:\.[A-Za-z_][\w-]*)*)")


class UnreadableError(ValueError):
    """An ApplicationSet uses something that can't be evaluated without Argo CD; the message says what."""


def applications(manifest: Manifest) -> Iterator[Mapping[str, Any]]:
    """The Applications of an ApplicationSet.

    Evaluates list generators and plain fields of Go templates; raises UnreadableError for anything else.
    """
    if at(manifest, "spec", "templatePatch"):
        raise UnreadableError("templatePatch cannot be evaluated")
    for generator in mappings(manifest, "spec", "generators"):
        if "list" not in generator:
            raise UnreadableError(f"generator {', '.join(generator) or '{}'} cannot be evaluated")
        for element in mappings(generator, "list", "elements"):
            yield _render(mapping(manifest, "spec", "template"), element)


def _render(template: Any, parameters: Mapping[str, Any]) -> Any:
    if isinstance(template, dict):
        return {_render(key, parameters): _render(value, parameters) for key, value in template.items()}
    if isinstance(template, list):
        return [_render(item, parameters) for item in template]
    if isinstance(template, str):
        return EXPRESSION.sub(lambda found: _value(found[1], parameters), template)
    return template


def _value(expression: str, parameters: Mapping[str, Any]) -> str:
    field = FIELD.fullmatch(expression)
    value = at(parameters, *field[1].split(".")) if field else None
    if not isinstance(value, (str, int)):
        raise UnreadableError(f"template expression {expression!r} has no value")
    return str(value)
