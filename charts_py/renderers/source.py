"""Determine the effective settings and the type of an Application's source."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, Final

from charts_py.contract.accessors import mapping, text, texts
from charts_py.contract.known_fields import with_known_case
from charts_py.contract.merge_patch import merge_patch
from charts_py.contract.version_order import version_numbers
from charts_py.inputs.kustomizations import FILE_NAMES
from charts_py.renderers.allowlist import SOURCE_FIELDS
from charts_py.renderers.errors import BrokenSourceError
from charts_py.renderers.objects import read_mapping
from charts_py.renderers.tree import Tree

_FIXED_FIELDS: Final = ("chart", "path", "repoURL", "targetRevision")
"""An `.argocd-source` file cannot override these."""
_KUSTOMIZE_MODIFIERS: Final = frozenset(
    "forceCommonLabels forceCommonAnnotations commonAnnotationsEnvsubst labelWithoutSelector "  # noqa: SIM905
    "labelIncludeTemplates".split()
)
"""Argo CD treats a `kustomize` block that has only these options as empty."""
_VARIABLE: Final = re.compile(r"\$(?:\{([^}]*)\}|([-*#$@!?0-9])|(\w+)|\{)", re.ASCII)
"""The syntax of Go's `os.Expand`."""


class SourceType(StrEnum):
    """The values are the names of the source's fields that select each type."""

    HELM = "helm"
    KUSTOMIZE = "kustomize"
    DIRECTORY = "directory"
    PLUGIN = "plugin"


@dataclass(frozen=True, kw_only=True)
class Request:
    """One source of an Application, with everything else that affects its rendering."""

    settings: Mapping[str, Any]
    application: str = ""
    """The Application's name, or `NAMESPACE_NAME` if it is outside Argo CD's namespace."""
    namespace: str = ""
    """The destination namespace."""
    project: str = ""
    sources: Sequence[Mapping[str, Any]] = ()
    """All sources of the Application, in which `$REF` is looked up."""
    kube_version: str = ""
    api_versions: Sequence[str] = ()
    build_options: str = ""
    """The value of `kustomize.buildOptions` in `argocd-cm`."""
    revision: str = "f" * 40
    """The value of `$ARGOCD_APP_REVISION`. The commit that Argo CD will sync does not exist yet."""

    def expand(self, value: str) -> str:
        """Substitute the variables of Argo CD's build environment. An unknown variable is empty."""
        variables = {
            "$": "$",
            "ARGOCD_APP_NAME": self.application,
            "ARGOCD_APP_NAMESPACE": self.namespace,
            "ARGOCD_APP_PROJECT_NAME": self.project,
            "ARGOCD_APP_REVISION": self.revision,
            "ARGOCD_APP_REVISION_SHORT": self.revision[:7],
            "ARGOCD_APP_REVISION_SHORT_8": self.revision[:8],
            "ARGOCD_APP_SOURCE_REPO_URL": text(self.settings, "repoURL"),
            "ARGOCD_APP_SOURCE_PATH": text(self.settings, "path"),
            "ARGOCD_APP_SOURCE_TARGET_REVISION": text(self.settings, "targetRevision"),
        }
        return _VARIABLE.sub(lambda match: variables.get(match[1] or match[2] or match[3], ""), value)


@dataclass(frozen=True, kw_only=True)
class Source:
    """A source as the repo-server sees it."""

    request: Request
    type: SourceType
    settings: Mapping[str, Any]
    """The normalized settings, with the `.argocd-source` files merged in."""
    tree: Tree
    path: str

    @property
    def options(self) -> Mapping[str, Any]:
        """The block of settings for this type of source."""
        return mapping(self.settings, self.type)

    def cluster_flags(self, prefix: str) -> list[str]:
        """Return the flags that pass the Kubernetes version and APIs to Helm."""
        version = text(self.options, "kubeVersion") or self.request.kube_version
        # Argo CD drops the suffix that a provider adds, as in `v1.33.1-eks-1`.
        number = ".".join(map(str, version_numbers(version.strip())))
        flags = [f"{prefix}kube-version={number or version}"] if version else []
        api_versions = texts(self.options, "apiVersions") or self.request.api_versions
        if api_versions:
            flags.append(f"{prefix}api-versions={','.join(api_versions)}")
        return flags


def detect(request: Request, tree: Tree, path: str) -> Source:
    """Return the source in the directory `path` of a tree."""
    settings = _normalize(request.settings)
    for file in override_files(request, path):
        content = tree.read(tree.require_inside(file))
        if content is not None:
            overrides = with_known_case(read_mapping(content, file), SOURCE_FIELDS)
            settings = merge_patch(settings, {k: v for k, v in overrides.items() if k not in _FIXED_FIELDS})
    types = [each for each in SourceType if isinstance(settings.get(each), dict)]
    if len(types) > 1:
        raise BrokenSourceError(
            f"The source has settings for both {types[0]} and {types[1]}.", "Remove one of the two blocks."
        )
    if tree.is_link(path):  # Argo CD does not look into a linked directory to detect its type.
        types.append(SourceType.DIRECTORY)
    if any(tree.is_file(posixpath.join(path, name)) for name in FILE_NAMES):
        types.append(SourceType.KUSTOMIZE)
    if tree.is_file(posixpath.join(path, "Chart.yaml")):
        types.append(SourceType.HELM)
    source_type = types[0] if types else SourceType.DIRECTORY
    return Source(request=request, type=source_type, settings=settings, tree=tree, path=path)


def override_files(request: Request, path: str) -> list[str]:
    """Return the paths of the `.argocd-source` files, in the order in which they apply."""
    names = [".argocd-source.yaml", f".argocd-source-{request.application}.yaml"]
    return [posixpath.normpath(posixpath.join(path, name)) for name in names]


def _normalize(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Drop the blocks that set nothing, because they do not select a type."""
    helm, kustomize, directory = (mapping(settings, name) for name in ("helm", "kustomize", "directory"))
    is_used = {
        "helm": any(helm.values()) or helm.get("valuesObject") is not None,
        "kustomize": any(value for name, value in kustomize.items() if name not in _KUSTOMIZE_MODIFIERS),
        "directory": any(directory.get(name) for name in ("recurse", "include", "exclude"))
        or any(mapping(directory, "jsonnet").values()),
    }
    return {name: value for name, value in settings.items() if is_used.get(name, True)}
