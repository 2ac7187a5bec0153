"""Translate the options of a source and of `argocd-cm` into kustomize's arguments. No I/O."""

from __future__ import annotations

import posixpath
import re
from typing import Final

from charts_py.contract.accessors import mappings, string_map, text, texts
from charts_py.renderers.source import Source

_SAFE_BUILD_OPTION: Final = re.compile(
    r"(?<!\S)(--enable-helm|--enable-managedby-label)(?:=true)?(?!\S)"
    r"|(?<!\S)(--load-restrictor|--reorder|--helm-kube-version|--helm-api-versions)[=\s]+(\S+)"
)
_LABEL_SWITCHES: Final = {
    "forceCommonLabels": "--force",
    "labelWithoutSelector": "--without-selector",
    "labelIncludeTemplates": "--include-templates",
}


def build_flags(source: Source) -> list[str]:
    """Return the flags of `kustomize build`, without those that run other programs or write files."""
    options = _SAFE_BUILD_OPTION.findall(source.request.build_options)
    flags = [switch or f"{name}={value}" for switch, name, value in options]
    return flags + source.cluster_flags("--helm-") if "--enable-helm" in flags else flags


def unsupported_options(build_options: str) -> str:
    """Return the build options that `build_flags` drops."""
    return " ".join(_SAFE_BUILD_OPTION.sub("", build_options).split())


def edits(source: Source) -> list[list[str]]:
    """Return the arguments of each `kustomize edit` command, in Argo CD's order."""
    options, expand = source.options, source.request.expand
    labels = {name: expand(value) for name, value in string_map(options, "commonLabels").items()}
    annotations = string_map(options, "commonAnnotations")
    if options.get("commonAnnotationsEnvsubst"):
        annotations = {name: expand(value) for name, value in annotations.items()}
    label_flags = [flag for option, flag in _LABEL_SWITCHES.items() if options.get(option)]
    annotation_flags = ["--force"] if options.get("forceCommonAnnotations") else []
    replicas = [f"{text(each, 'name')}={each.get('count')}" for each in mappings(options, "replicas")]
    commands = [
        (["set", "nameprefix"], [text(options, "namePrefix")]),
        (["set", "namesuffix"], [text(options, "nameSuffix")]),
        (["set", "image"], [expand(image) for image in texts(options, "images")]),
        (["set", "replicas"], replicas),
        (["add", "label", *label_flags], [f"{name}:{value}" for name, value in labels.items()]),
        (
            ["add", "annotation", *annotation_flags],
            [f"{name}:{value}" for name, value in annotations.items()],
        ),
        (["set", "namespace"], [text(options, "namespace")]),
    ]
    return [[*command, "--", *values] for command, values in commands if any(values)]


def components(source: Source) -> list[str]:
    """Return the components that the Application adds."""
    listed = texts(source.options, "components")
    if not source.options.get("ignoreMissingComponents"):
        return listed
    tree = source.tree
    return [each for each in listed if tree.paths_below(tree.resolve(posixpath.join(source.path, each)))]
