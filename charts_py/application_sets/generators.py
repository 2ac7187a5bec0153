"""Evaluate the generators of an ApplicationSet, and fill its template with their parameters."""

from __future__ import annotations

import json
import posixpath
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Protocol

from charts_py.application_sets import allowlist
from charts_py.application_sets.clusters import LOCAL_CLUSTER, Cluster
from charts_py.application_sets.errors import InvalidApplicationSetError, UnsupportedApplicationSetError
from charts_py.application_sets.globs import matches_directory, matches_pathspec
from charts_py.application_sets.go_functions import normalize_name
from charts_py.application_sets.go_values import StringMap, to_text, with_floats
from charts_py.application_sets.placeholders import (
    PULL_REQUEST_LABELS,
    Assumptions,
    OpenParameters,
    Unevaluated,
    placeholder,
)
from charts_py.application_sets.templates import Parameters, Renderer
from charts_py.contract import selectors
from charts_py.contract.accessors import mapping, mappings, text, texts, value_at, walk
from charts_py.contract.argocd.application import RESOURCES_FINALIZER
from charts_py.contract.labels import ARGOCD_SECRET
from charts_py.contract.manifest import Manifest
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import load_value

_MAX_APPLICATIONS: Final = 20_000
"""Nested matrix generators multiply their results, so a short file could otherwise exhaust the memory."""
MAIN_BRANCHES: Final = ("", "HEAD", "main", "master")
_PATCH_DIRECTIVE: Final = re.compile(r"\$(patch|retainKeys|setElementOrder|deleteFromPrimitiveList)")
_LOCATION_FIELDS: Final = (
    "repoURL|path|directory|plugin helm.valueFiles|fileParameters kustomize.components "
    "kustomize.patches[].path"
)
"""The fields of a source that decide which files it reads."""
_VALUE_FIELDS: Final = "helm.values|valuesObject|parameters"


class UnknownClustersError(UnsupportedApplicationSetError):
    """A cluster generator selects clusters by their labels, and no registered cluster is known."""


class GitRepository(Protocol):
    """The repository that Git generators read. All paths are relative to its root."""

    @property
    def paths(self) -> Collection[str]: ...

    @property
    def directories(self) -> Collection[str]: ...

    def has_url(self, url: str) -> bool: ...

    def read(self, paths: Sequence[str]) -> Mapping[str, bytes]: ...


@dataclass(frozen=True, kw_only=True)
class Expansion:
    """The Applications of an ApplicationSet, and the limits of what they show."""

    applications: list[Manifest]
    placeholder_generators: tuple[str, ...] = ()
    """The types of the generators whose parameters are placeholders."""
    unevaluated: frozenset[Unevaluated] = frozenset()
    """A change that adds or removes one of these is not evaluated."""
    is_complete: bool = True
    """Otherwise, the real Applications may read other files than these do."""
    has_unmatched_selection: bool = False
    """Whether a selector, or an entry of a merge generator, matches nothing."""


def expand_application_set(
    manifest: Manifest, repository: GitRepository | None = None, clusters: Sequence[Cluster] | None = None
) -> list[Manifest]:
    """Return the Applications of `expand`, for a caller that cannot use placeholders."""
    expansion = expand(manifest, repository, clusters)
    if expansion.placeholder_generators:
        name = expansion.placeholder_generators[0]
        raise UnsupportedApplicationSetError(f"generator {name} cannot be evaluated")
    return expansion.applications


def expand(
    manifest: Manifest, repository: GitRepository | None = None, clusters: Sequence[Cluster] | None = None
) -> Expansion:
    """Return the Applications that an ApplicationSet generates.

    Args:
        manifest: The ApplicationSet.
        repository: The input of Git generators. Without it, the Applications are not meant to be rendered, so
            an unsupported expression in their Helm values or annotations is left as it is, and
            unknown fields are ignored.
        clusters: The registered clusters, if cluster generators are to be evaluated.

    Raises:
        UnsupportedApplicationSetError: The result depends on a service, on another repository, or on a
            template feature that only Argo CD can evaluate.
    """
    spec = mapping(manifest, "spec")
    options = texts(spec, "goTemplateOptions") or ["missingkey=default"]
    assumptions = Assumptions()
    renderer = Renderer(
        go_template=spec.get("goTemplate") is True,
        assumptions=assumptions,
        missing_key=options[-1].removeprefix("missingkey="),
        is_exact=repository is not None,
    )
    if renderer.is_exact:
        allowlist.check_spec(spec)

    applications = []
    for position, generator in enumerate(mappings(spec, "generators")):
        override = mapping(generator, _generator_type(generator), "template")
        template = _merged(mapping(spec, "template"), _without_empty(override))
        for parameters in _Generators(renderer, repository, clusters, position).evaluate(generator):
            application = _application(manifest, template, renderer, parameters)
            applications.append(application)
            if _has_placeholders(parameters, assumptions):
                reason = "the change adds, removes or renames Applications that only Argo CD can list"
                assumptions.record(reason, text(application, "metadata", "name"))

    return Expansion(
        applications=applications,
        placeholder_generators=tuple(sorted(set(assumptions.placeholder_generators))),
        unevaluated=frozenset(assumptions.unevaluated),
        is_complete=_knows_all_inputs(mapping(spec, "template"), applications, assumptions),
        has_unmatched_selection=assumptions.has_unmatched_selection,
    )


def _application(
    application_set: Manifest, template: Mapping[str, Any], renderer: Renderer, parameters: Parameters
) -> Manifest:
    spec = mapping(application_set, "spec")
    body = renderer.render(template, parameters)
    body["metadata"] = dict(mapping(body, "metadata"))

    preserves_resources = value_at(spec, "syncPolicy", "preserveResourcesOnDeletion") is True
    if not preserves_resources and not body["metadata"].get("finalizers"):
        body["metadata"]["finalizers"] = [RESOURCES_FINALIZER]
    if text(spec, "templatePatch"):
        body = _patched(body, renderer.render(spec["templatePatch"], parameters))

    metadata = {**mapping(body, "metadata"), "namespace": text(application_set, "metadata", "namespace")}
    if not metadata["namespace"]:
        del metadata["namespace"]
    header = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application"}
    return {**header, "metadata": metadata, "spec": mapping(body, "spec")}


def _has_placeholders(parameters: Parameters, assumptions: Assumptions) -> bool:
    return isinstance(parameters, OpenParameters) or any(map(assumptions.is_unknown, parameters.values()))


def _knows_all_inputs(
    template: Mapping[str, Any], applications: Sequence[Manifest], assumptions: Assumptions
) -> bool:
    """Return False if a placeholder can decide which files an Application reads."""
    if not assumptions.placeholder_generators:
        return True

    helm_values = _source_fields_as_json(template, _VALUE_FIELDS)
    if any(json.dumps(branching) not in helm_values for branching in assumptions.branching_templates):
        return False
    locations = [_source_fields_as_json(application, _LOCATION_FIELDS) for application in applications]
    return not any(map(assumptions.is_unknown, locations))


def _source_fields_as_json(application: Mapping[str, Any], fields: str) -> str:
    sources = walk(application, "spec.source spec.sources[] spec.sourceHydrator.drySource")
    return json.dumps([list(walk(source, fields)) for _, source in sources])


def _patched(application: Mapping[str, Any], patch_text: str) -> dict[str, Any]:
    """Apply a `templatePatch`. It replaces all lists but the finalizers, and cannot change the project."""
    patch = next(iter(_parse_parameters(patch_text, "templatePatch")), {})
    if directive := _PATCH_DIRECTIVE.search(patch_text):
        raise UnsupportedApplicationSetError(
            f"the directive {directive[0]} in templatePatch cannot be evaluated"
        )
    patched = _merged(application, patch, null_deletes=True)
    added_finalizers = texts(patch, "metadata", "finalizers")
    if added_finalizers:
        finalizers = [*added_finalizers, *texts(application, "metadata", "finalizers")]
        patched["metadata"]["finalizers"] = list(dict.fromkeys(finalizers))
    return _merged(patched, {"spec": {"project": text(application, "spec", "project")}})


def _generator_type(generator: Mapping[str, Any]) -> str:
    return ", ".join(key for key in generator if key != "selector") or "{}"


@dataclass(frozen=True)
class _Generators:
    renderer: Renderer
    repository: GitRepository | None
    clusters: Sequence[Cluster] | None
    position: int
    """The index of the top-level generator."""

    @property
    def assumptions(self) -> Assumptions:
        return self.renderer.assumptions

    def evaluate(self, generator: Mapping[str, Any]) -> list[Parameters]:
        name = _generator_type(generator)
        evaluators = {
            "git": self._git,
            "list": self._list,
            "matrix": self._matrix,
            "merge": self._merge,
            "plugin": self._plugin,
            "pullRequest": self._pull_request,
        }
        if self.clusters is not None:
            evaluators["clusters"] = self._clusters
        if name not in evaluators:
            raise UnsupportedApplicationSetError(f"generator {name} cannot be evaluated")
        if self.renderer.is_exact:
            allowlist.check_generator(generator)

        results = []
        for parameters in evaluators[name](mapping(generator, name)):
            if self._is_selected(mapping(generator, "selector"), parameters):
                results.append(parameters)
            if len(results) > _MAX_APPLICATIONS:
                raise UnsupportedApplicationSetError(f"it has more than {_MAX_APPLICATIONS} Applications")
        if generator.get("selector") and not results:
            self.assumptions.has_unmatched_selection = True
        return results

    def _is_selected(self, selector: Mapping[str, Any], parameters: Parameters) -> bool:
        if not selector:
            return True

        labels = _flattened(parameters)
        if not _has_placeholders(parameters, self.assumptions):
            return selectors.matches(selector, labels)

        keys = [*mapping(selector, "matchLabels")]
        keys += [text(expression, "key") for expression in mappings(selector, "matchExpressions")]
        reason = "a selector changes which Applications exist, and only Argo CD can list them"
        self.assumptions.record(reason, [selector, {key: labels.get(key) for key in keys}])
        return True

    def _list(self, settings: Mapping[str, Any]) -> Iterator[Parameters]:
        elements = mappings(settings, "elements")
        embedded = _parse_parameters(text(settings, "elementsYaml") or "[]", "elementsYaml")
        if self.renderer.is_exact and not self.renderer.go_template:
            _require_strings(elements, embedded)

        for element in (*elements, *embedded):
            yield self._in_template_syntax(with_floats(element))

    def _pull_request(self, settings: Mapping[str, Any]) -> Iterator[Parameters]:
        self._use_placeholders("pullRequest", settings)
        # Two generators list different pull requests, whose Applications must not have the same name.
        suffix = f"-{self.position}" if self.position else ""
        parameters = {name: placeholder(label + suffix) for name, label in PULL_REQUEST_LABELS.items()}
        if self.renderer.go_template:
            parameters["labels"] = placeholder("labels")
        yield self._with_values(parameters, settings)

    def _plugin(self, settings: Mapping[str, Any]) -> Iterator[Parameters]:
        self._use_placeholders("plugin", settings)
        yield OpenParameters(self._with_values(OpenParameters(), settings))

    def _use_placeholders(self, name: str, settings: Mapping[str, Any]) -> None:
        self.assumptions.placeholder_generators.append(name)
        query = dict(settings)
        for key in ("template", "values", "requeueAfterSeconds"):
            query.pop(key, None)
        reason = f"the {name} generator changes, and only Argo CD can list its Applications"
        self.assumptions.record(reason, query)

    def _matrix(self, settings: Mapping[str, Any]) -> Iterator[Parameters]:
        children = mappings(settings, "generators")
        if len(children) != 2:
            raise InvalidApplicationSetError("a matrix generator needs exactly two generators")

        for first in self.evaluate(children[0]):
            for second in self.evaluate(self._interpolated(children[1], first)):
                if self.renderer.is_exact and not self.renderer.go_template:
                    self._refuse_conflicts(first, second)
                is_open = isinstance(first, OpenParameters) or isinstance(second, OpenParameters)
                combined = _merged(second, first)
                yield OpenParameters(combined) if is_open else combined

    def _refuse_conflicts(self, first: Parameters, second: Parameters) -> None:
        for key in sorted(first.keys() & second.keys()):
            values = (first[key], second[key])
            if first[key] != second[key] and not any(map(self.assumptions.is_unknown, values)):
                raise InvalidApplicationSetError(
                    f"the generators of a matrix give {key} different values, which needs goTemplate"
                )

    def _interpolated(self, generator: Mapping[str, Any], parameters: Parameters) -> Mapping[str, Any]:
        """Fill in the second generator of a matrix. Its `values` can also refer to its own parameters."""
        name = _generator_type(generator)
        settings = dict(mapping(generator, name))
        values = self.renderer.render(settings.pop("values", None), dict(parameters), strict=False)
        is_strict = self.renderer.go_template and name not in ("matrix", "merge")
        filled = self.renderer.render({**generator, name: settings}, parameters, strict=is_strict)

        queries = walk(
            filled, "selector|matrix|merge clusters.selector git.directories|files list.elementsYaml"
        )
        if self.assumptions.is_unknown(json.dumps(list(queries))):
            raise UnsupportedApplicationSetError(
                f"generator {name} needs parameters that only Argo CD can get"
            )
        return {**filled, name: {**filled[name], "values": values}}

    def _merge(self, settings: Mapping[str, Any]) -> Iterator[Parameters]:
        children = mappings(settings, "generators")
        keys = texts(settings, "mergeKeys")
        if len(children) < 2 or not keys:
            raise InvalidApplicationSetError("a merge generator needs mergeKeys and two generators")

        indexes = []
        for results in map(self.evaluate, children):
            if any(_has_placeholders(result, self.assumptions) for result in results):
                raise UnsupportedApplicationSetError(
                    "generator merge needs parameters that only Argo CD can get"
                )
            index = {
                json.dumps([result.get(key) for key in keys], sort_keys=True): result for result in results
            }
            if len(index) < len(results):
                raise InvalidApplicationSetError("the mergeKeys of a merge generator are not unique")
            indexes.append(index)
            if index.keys() - indexes[0].keys():
                self.assumptions.has_unmatched_selection = True
        for key, parameters in indexes[0].items():
            for overrides in indexes[1:]:
                parameters = _merged(parameters, overrides.get(key, {}))
            yield parameters

    def _clusters(self, settings: Mapping[str, Any]) -> Iterator[Parameters]:
        selector = mapping(settings, "selector")
        has_selector = any(selector.values())
        clusters = list(self.clusters or ())
        if has_selector and not clusters:
            raise UnknownClustersError("generator clusters selects labels, and no cluster is known")
        if not has_selector and all(cluster.server != LOCAL_CLUSTER.server for cluster in clusters):
            clusters.append(LOCAL_CLUSTER)
        results = []
        for cluster in clusters:
            labels = {**cluster.labels, ARGOCD_SECRET: "cluster"}
            if not selectors.matches(selector, labels):
                continue
            parameters: dict[str, Any] = {
                "name": cluster.name,
                "nameNormalized": normalize_name(cluster.name),
                "server": cluster.server,
                "project": cluster.project,
            }
            if cluster is not LOCAL_CLUSTER:
                parameters["metadata"] = {"labels": StringMap(labels)}
                if cluster.annotations:
                    parameters["metadata"]["annotations"] = StringMap(cluster.annotations)
            results.append(self._with_values(self._in_template_syntax(parameters), settings))
        if not results:
            self.assumptions.has_unmatched_selection = True
        yield from [{"clusters": results}] if settings.get("flatList") is True else results

    def _in_template_syntax(self, parameters: Parameters) -> Parameters:
        return parameters if self.renderer.go_template else _flattened(parameters)

    def _with_values(self, parameters: Parameters, settings: Mapping[str, Any]) -> Parameters:
        values = self.renderer.render(dict(mapping(settings, "values")), parameters)
        return {**parameters, **self._in_template_syntax({"values": StringMap(values)} if values else {})}

    def _git(self, settings: Mapping[str, Any]) -> Iterator[Parameters]:
        if self.repository is None or not self.repository.has_url(text(settings, "repoURL")):
            raise UnsupportedApplicationSetError("generator git reads another repository")
        if "{{" in str([settings.get("directories"), settings.get("files")]):
            raise UnsupportedApplicationSetError("a path of generator git cannot be evaluated")

        # The generator reads the files of this revision, whichever revision it names.
        revision = str(settings.get("revision") or "")
        if revision not in MAIN_BRANCHES:
            self.assumptions.record(
                f"a Git generator starts or stops reading the revision {revision}", revision
            )

        results: list[tuple[Parameters, str, str]] = []
        if settings.get("directories"):
            visible = [path for path in self.repository.directories if "/." not in f"/{path}"]
            results += [({}, path, "") for path in _selected(visible, settings, "directories")]
        else:
            contents = self.repository.read(_selected(self.repository.paths, settings, "files"))
            for path, content in contents.items():
                directory, filename = posixpath.split(path)
                for element in _parse_parameters(content, path):
                    results.append((with_floats(element), directory or ".", filename))
        for element, directory, filename in results:
            path_parameters = self._path_parameters(text(settings, "pathParamPrefix"), directory, filename)
            yield self._with_values({**self._in_template_syntax(element), **path_parameters}, settings)

    def _path_parameters(self, prefix: str, directory: str, filename: str) -> Parameters:
        basename, segments = posixpath.basename(directory), directory.split("/")
        fields = {"basename": basename, "basenameNormalized": normalize_name(basename)}
        if filename:
            fields |= {"filename": filename, "filenameNormalized": normalize_name(filename)}
        if self.renderer.go_template:
            nested = {"path": {"path": directory, "segments": segments, **fields}}
            return {prefix: nested} if prefix else nested
        key = f"{prefix}.path" if prefix else "path"
        indexed = {f"{key}[{index}]": segment for index, segment in enumerate(segments)}
        return {key: directory, **indexed, **_flattened(fields, key)}


def _require_strings(elements: Sequence[Parameters], embedded: Sequence[Parameters]) -> None:
    """Check the elements of a list generator in an ApplicationSet without `goTemplate`."""
    for element in elements:
        fields = dict(element)
        values = fields.pop("values", {})
        if not isinstance(values, dict):
            raise InvalidApplicationSetError("the values of a list element are not a mapping")
        for key, value in (*fields.items(), *values.items()):
            if not isinstance(value, str):
                raise InvalidApplicationSetError(
                    f"{key} in a list element is not a string, which needs goTemplate"
                )

    for element in embedded:
        if not all(isinstance(value, str) for value in element.values()):
            raise UnsupportedApplicationSetError("elementsYaml has a value that is not a string")


def _selected(paths: Collection[str], settings: Mapping[str, Any], field: str) -> list[str]:
    """Return the paths that an entry of `directories` or `files` includes, and that none excludes."""
    included: set[str] = set()
    excluded: set[str] = set()
    for entry in mappings(settings, field):
        pattern = text(entry, "path")
        if field == "directories":
            matching = [path for path in paths if matches_directory(pattern, path)]
        else:
            # By default, Argo CD passes the pattern to `git ls-files`, in which `*` also matches `/`.
            normalized = posixpath.normpath(pattern)
            matching = [path for path in paths if matches_pathspec(normalized, path)]
        (excluded if entry.get("exclude") is True else included).update(matching)
    return sorted(included - excluded)


def _parse_parameters(content: bytes | str, source: str) -> list[Parameters]:
    """Parse a mapping, or a list of mappings."""
    try:
        value = load_value(content)
    except YamlError as error:
        raise UnsupportedApplicationSetError(f"{source} is not valid YAML") from error
    if value is None:
        return [{}]
    elements = value if isinstance(value, list) else [value]
    if not all(isinstance(element, dict) for element in elements):
        raise UnsupportedApplicationSetError(f"{source} contains neither a mapping nor a list of mappings")
    return elements


def _flattened(value: Any, prefix: str = "") -> dict[str, str]:
    """Return the scalars in a nested value by their dotted paths."""
    if not isinstance(value, Mapping | list):
        return {prefix: to_text(value)}
    flat = {}
    for key, child in value.items() if isinstance(value, Mapping) else enumerate(value):
        flat.update(_flattened(child, f"{prefix}.{key}" if prefix else str(key)))
    return flat


def _merged(
    base: Mapping[str, Any], override: Mapping[str, Any], *, null_deletes: bool = False
) -> dict[str, Any]:
    merged: dict[str, Any] = StringMap(base) if isinstance(base, StringMap) else dict(base)
    for key, value in override.items():
        if value is None and null_deletes:
            merged.pop(key, None)
        elif isinstance(value, dict) and isinstance(base.get(key), dict):
            merged[key] = _merged(base[key], value, null_deletes=null_deletes)
        else:
            merged[key] = value
    return merged


def _without_empty(template: Mapping[str, Any]) -> dict[str, Any]:
    """Drop the empty fields of a generator's template, which do not override the main template."""
    result = {}
    for key, value in template.items():
        if value:
            result[key] = _without_empty(value) if isinstance(value, dict) else value
    return result
