"""The records that describe a source and its objects. No I/O."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from charts_py.argocd_repository.settings import RootChart
from charts_py.argocd_repository.step1_git_tree.manifest_files import (
    ObjectDocument,
)
from charts_py.argocd_repository.step3_applications.applications import (
    DiscoveredApplication,
    Owner,
    source_path,
)
from charts_py.contract.finding import Finding
from charts_py.renderers.cache import Cache
from charts_py.renderers.errors import NotRenderedError
from charts_py.renderers.objects import RandomField, RepeatedKey, UnreadInput
from charts_py.renderers.source import Request


class SourceObject(NamedTuple):
    """An object, with the file that it comes from. The path is empty if that file is remote."""

    path: str
    document: ObjectDocument


@dataclass(frozen=True, kw_only=True)
class Output:
    """The objects of a source."""

    objects: tuple[SourceObject, ...] = ()
    error: NotRenderedError | None = None
    """Why the objects are unknown."""
    problems: tuple[Finding, ...] = ()
    """The invalid documents in a plain directory. Argo CD then syncs nothing."""
    random_fields: tuple[RandomField, ...] = ()
    repeated_keys: tuple[RepeatedKey, ...] = ()
    unread: frozenset[UnreadInput] = frozenset()
    """The inputs without which it was rendered, such as encrypted files."""


@dataclass(frozen=True, kw_only=True, eq=False)
class Target:
    """A source of an Application, or a top-level kustomization or chart that is assumed to be deployed."""

    request: Request
    request_key: str
    application: DiscoveredApplication | None = None
    installation: RootChart | None = None
    """Set if it is a root chart."""
    inputs: frozenset[str]
    """The files that can affect its objects."""
    inputs_error: NotRenderedError | None = None
    """Why it may read more files than `inputs`."""
    plain_files: tuple[str, ...] | None = None
    """The files that it deploys as they are written, if it is a plain directory of this repository."""
    error: NotRenderedError | None = None
    """Set if it is known in advance that it cannot be rendered."""
    version: str = ""
    """Identifies the revision, unless all its inputs are the same in both revisions."""

    @cached_property
    def directory(self) -> str:
        return source_path(self.request.settings)

    @property
    def lineage(self) -> tuple[DiscoveredApplication, ...]:
        return self.application.lineage if self.application is not None else ()

    @cached_property
    def owner(self) -> Owner:
        if self.application is not None:
            return Owner(*self.application.identity, self.application.definition.installation)
        if self.installation is not None:
            return Owner("", self.directory, self.installation.cluster)
        return Owner("", self.directory, "")

    @property
    def depends_on_installation(self) -> bool:
        """Whether it is a root chart, or gets its Helm values from an Application that descends from one."""
        return bool(self.owner.installation) and "helm" in self.request.settings

    @property
    def application_name(self) -> str:
        return self.application.name if self.application is not None else ""

    @property
    def key(self) -> tuple[str, str]:
        """Equal for the targets, of either revision, that have the same objects."""
        return self.request_key, self.version


@dataclass(frozen=True, kw_only=True)
class Run:
    """What the revisions of one run share, so that an unchanged source is inspected and rendered once."""

    cache: Cache
    kubernetes: str
    directories: frozenset[str]
    """The directories of all revisions."""
    masks_random_values: bool
    changed_paths: frozenset[str]
    has_same_files: bool
    """Otherwise, a file that only one revision has can be another input of an unchanged source."""
    outputs: dict[tuple[str, str], Output] = field(default_factory=dict)
    unchanged_targets: dict[str, list[Target]] = field(default_factory=dict)
    installs_defaults: dict[str, bool] = field(default_factory=dict)
    """Whether each root chart is assumed to be installed with only its default values."""
    inferred_installations: dict[str, list[RootChart]] = field(default_factory=dict)
    """The installations that the blank values of each root chart suggest."""


def inputs_of(targets: Iterable[Target]) -> set[str]:
    inputs: set[str] = set()
    for target in targets:
        inputs |= target.inputs
    return inputs
