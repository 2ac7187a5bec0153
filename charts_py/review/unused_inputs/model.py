"""The input and the intermediate result of the checks."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.inputs.kustomizations import References, find_references
from charts_py.renderers.kustomization import serialize
from charts_py.renderers.objects import Rendering, RepeatedKey
from charts_py.renderers.repository import Repository
from charts_py.renderers.source import Request, Source, SourceType


@dataclass(frozen=True, eq=False)
class SourceVersion:
    """A source of an Application at one revision."""

    repository: Repository
    request: Request

    @cached_property
    def source(self) -> Source:
        return self.repository.detect(self.request)

    @property
    def is_local(self) -> bool:
        return self.source.tree is self.repository.tree

    @cached_property
    def references(self) -> References:
        """What the source's kustomization refers to. Empty unless it is in this repository."""
        source = self.source
        if source.type is not SourceType.KUSTOMIZE or not self.is_local:
            return References()
        return find_references(source.path, source.tree.read, source.tree.resolve)

    def render(self) -> list[Manifest]:
        return [each.manifest for each in self.repository.render(self.request).objects]

    def with_file(self, path: str, content: Mapping[str, Any]) -> SourceVersion:
        files = {self.repository.tree.resolve(path): serialize(content)}
        return replace(self, repository=self.repository.with_files(files))

    def with_options(self, **options: Any) -> SourceVersion:
        settings = {**self.request.settings, self.source.type.value: {**self.source.options, **options}}
        return replace(self, request=replace(self.request, settings=settings))


@dataclass(frozen=True, kw_only=True, eq=False)
class SourceChange:
    """A source that the change adds or affects."""

    old: SourceVersion | None
    new: SourceVersion
    base: Repository
    """The revision before the change. A new source can use files that already exist there."""
    file: str
    """The file that defines the Application."""
    is_generated: bool = False
    """Whether a template creates the Application, and can give the same settings to others."""
    is_confidential: bool = False
    """Whether the values are not in Git, so that the keys of a free-form map must not be shown."""
    inputs: frozenset[str] = frozenset()
    changed_paths: frozenset[str] = frozenset()
    old_objects: Sequence[Manifest] = ()
    new_objects: Sequence[Manifest] = ()
    old_repeated_keys: Sequence[RepeatedKey] = ()
    new_repeated_keys: Sequence[RepeatedKey] = ()

    def with_output(self, old: Rendering | None, new: Rendering) -> SourceChange:
        old = old or Rendering(objects=())
        return replace(
            self,
            old_objects=[each.manifest for each in old.objects],
            new_objects=[each.manifest for each in new.objects],
            old_repeated_keys=old.repeated_keys,
            new_repeated_keys=new.repeated_keys,
        )

    def shares(self, file: str) -> bool:
        return file in self.inputs or (self.is_generated and file == self.file)


@dataclass(frozen=True, kw_only=True)
class Suspect:
    """An input that seems to have no effect on one source."""

    file: str
    subject: str
    """Identifies the input within its file."""
    risk: Finding
    is_independent: bool = False
    """Whether the risk stands even if other sources use the input."""
    confirm: Callable[[], bool] | None = None
    """Renders the source with the input altered, and returns whether that made no difference."""
