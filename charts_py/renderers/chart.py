"""Collect the files of a Helm chart and its dependencies, as `helm dependency build` would leave them."""

from __future__ import annotations

import hashlib
import io
import json
import posixpath
import re
import tarfile
import tempfile
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from charts_py.contract.accessors import mappings, text, walk_mappings
from charts_py.renderers.cache import Cache
from charts_py.renderers.errors import BrokenSourceError
from charts_py.renderers.objects import read_mapping
from charts_py.renderers.parallel import Once
from charts_py.renderers.process import find_tool
from charts_py.renderers.sandbox import Sandbox
from charts_py.renderers.tree import Tree, unpack_chart, write_files

_DEPENDENCY_FIELDS: Final = (
    *("name", "version", "repository", "condition", "tags", "enabled", "import-values", "alias"),
)
"""In the order in which Helm serializes them for the digest of a lock file."""
_SUBCHART: Final = re.compile(r"charts/[^/_.][^/]*(/Chart\.yaml|\.tgz)")
_LOCAL_SCHEMA_REFERENCE: Final = re.compile(r"#|https?://json-schema\.org/(draft[-/][\d-]+/)?schema#?$")
_RANDOM_FUNCTION: Final = re.compile(
    rb"\b(rand[A-Z]\w+|uuidv4|now|ago|shuffle|gen[A-Z]\w+|htpasswd|bcrypt|encryptAES)\b"
    rb"|\b(keys|values)\s+[.$(]|\|\s*(keys|values)\b"
)
_ACTION: Final = re.compile(rb"\{\{(?!-? ?/\*)(.*?)(?:\}\}|\Z)", re.DOTALL)
_MAX_NESTING: Final = 8


class LocalPackages:
    """Has Helm package each `file://` dependency, so that Helm checks its version and its `.helmignore`."""

    def __init__(self, workspace: Path) -> None:
        self._workspace = workspace
        self._packages: Once[bytes] = Once()

    def get(self, tree: Tree, path: str, name: str, version: str) -> bytes:
        return self._packages.get((tree, path, name, version), lambda: self._build(tree, path, name, version))

    def _build(self, tree: Tree, path: str, name: str, version: str) -> bytes:
        files = tree.read_directory(path)
        if not files:
            raise BrokenSourceError(f"The chart dependency {path} does not exist.", "Fix its repository.")

        helm = find_tool("helm")
        dependency = {"name": name, "version": version, "repository": "file://../dependency"}
        parent = {"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": [dependency]}
        with tempfile.TemporaryDirectory(dir=self._workspace) as temporary:
            directory = Path(temporary)
            write_files(directory / "dependency", files)
            write_files(directory / "parent", {"Chart.yaml": json.dumps(parent).encode()})

            sandbox = Sandbox(directory=directory, tools=[helm])
            command = [helm, "dependency", "build", "--skip-refresh", "parent"]
            sandbox.run(command, [files.get("values.yaml", b"")])
            for package in directory.glob("parent/charts/*.tgz"):
                return package.read_bytes()
        raise BrokenSourceError(f"Helm cannot package the chart dependency {path}.", "Fix that chart.")


def chart_files(tree: Tree, path: str, cache: Cache, local_packages: LocalPackages) -> dict[str, bytes]:
    """Return the files of the chart in a directory. Like Argo CD, get its dependencies if one is missing."""
    files = tree.read_directory(path)
    dependencies = declared_dependencies(tree, path)
    if _vendored_versions(files, dependencies) is not None:
        return files
    for file in list(filter(_SUBCHART.fullmatch, files)):
        if file.endswith(".tgz"):
            del files[file]
    for dependency in _locked(tree, path, dependencies):
        name, version, repository = (str(dependency.get(key) or "") for key in _DEPENDENCY_FIELDS[:3])
        archive = "charts/" + f"{name}-{version}.tgz".replace("/", "-")
        if repository.startswith("file://"):
            directory = tree.require_inside(posixpath.join(path, repository.removeprefix("file://")))
            files[archive] = local_packages.get(tree, directory, name, version)
        elif repository:
            files[archive] = cache.chart(repository, name, version)
    return files


def vendored_versions(tree: Tree, path: str) -> dict[str, set[str]]:
    """Return the versions of each subchart in `charts/`, if Argo CD uses these whatever Chart.yaml says."""
    return _vendored_versions(tree.read_directory(path), declared_dependencies(tree, path)) or {}


def _vendored_versions(
    files: Mapping[str, bytes], dependencies: list[Mapping[str, Any]]
) -> dict[str, set[str]] | None:
    """Return None if a dependency is missing."""
    versions: dict[str, set[str]] = {}
    for file in filter(_SUBCHART.fullmatch, files):
        content = (
            unpack_chart(files[file], file).get("Chart.yaml", b"") if file.endswith(".tgz") else files[file]
        )
        subchart = read_mapping(content, file)
        versions.setdefault(text(subchart, "name"), set()).add(str(subchart.get("version")))
    return versions if all(text(each, "name") in versions for each in dependencies) else None


def chart_directories(tree: Tree, path: str) -> Iterator[str]:
    """Yield the directories that `chart_files` reads."""
    yield path
    for dependency in declared_dependencies(tree, path):
        if text(dependency, "repository").startswith("file://"):
            yield posixpath.join(path, text(dependency, "repository").removeprefix("file://"))


def declared_dependencies(tree: Tree, path: str) -> list[Mapping[str, Any]]:
    return mappings(_first_of(tree, path, "requirements.yaml", "Chart.yaml"), "dependencies")


def _first_of(tree: Tree, path: str, *names: str) -> Mapping[str, Any]:
    for name in names:
        file = posixpath.normpath(posixpath.join(path, name))
        if content := tree.read(file):
            return read_mapping(content, file)
    return {}


def _locked(tree: Tree, path: str, dependencies: list[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """Return the dependencies with the versions of the lock file, if there is one."""
    lock = _first_of(tree, path, "Chart.lock", "requirements.lock")
    if not lock:
        return dependencies
    locked = mappings(lock, "dependencies")
    sides = [[_as_helm_serializes(each) for each in side] for side in (dependencies, locked)]
    serialized = json.dumps(sides, separators=(",", ":"), ensure_ascii=False)
    escaped = re.sub("[<>&]", lambda match: f"\\u{ord(match[0]):04x}", serialized)
    is_current = lock.get("digest") == f"sha256:{hashlib.sha256(escaped.encode()).hexdigest()}"
    # Helm 2 computed the digest differently, and Helm replaces a repository's alias before it computes it.
    has_alias = any(text(each, "repository").startswith(("@", "alias:")) for each in dependencies)
    if not is_current and not has_alias and tree.is_file(posixpath.join(path, "Chart.lock")):
        raise BrokenSourceError(
            f"The Chart.lock in {path} does not match the dependencies in Chart.yaml.",
            "Run `helm dependency update`, and commit Chart.lock.",
        )
    return locked


def _as_helm_serializes(dependency: Mapping[str, Any]) -> dict[str, Any]:
    fields = {key: json.loads(json.dumps(dependency.get(key), sort_keys=True)) for key in _DEPENDENCY_FIELDS}
    fields["version"] = str(fields["version"] or "")
    return {key: value or "" for key, value in fields.items() if value or key in ("name", "repository")}


def _pack(files: Mapping[str, bytes]) -> bytes:
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w:gz", compresslevel=1) as tar:
        for path, content in files.items():
            member = tarfile.TarInfo(f"chart/{path}")
            member.size = len(content)
            tar.addfile(member, io.BytesIO(content))
    return archive.getvalue()


def without_external_schemas(files: Mapping[str, bytes], depth: int = 0) -> dict[str, bytes]:
    """Empty each values schema that makes Helm read a URL or a file. A schema does not change the output."""
    remaining = {}
    for path, content in files.items():
        if posixpath.basename(path) == "values.schema.json" and _refers_elsewhere(content):
            content = b"{}"
        remaining[path] = content
        if _SUBCHART.search(path) and path.endswith(".tgz"):
            if depth > _MAX_NESTING:
                raise BrokenSourceError(f"The subcharts in {path} are nested too deeply.", "Fix the chart.")
            # Helm gets a new archive, so that it cannot find a member that `unpack_chart` skipped.
            remaining[path] = _pack(without_external_schemas(unpack_chart(content, path), depth + 1))
    return remaining


def _refers_elsewhere(schema: bytes) -> bool:
    try:
        nodes = walk_mappings(json.loads(schema))
    except ValueError, RecursionError:
        return True
    keys = ("$ref", "$dynamicRef", "$recursiveRef", "$schema")
    references = [text(node, key) for _, node in nodes for key in keys]
    return not all(_LOCAL_SCHEMA_REFERENCE.match(reference) for reference in references if reference)


def may_be_random(files: Mapping[str, bytes]) -> bool:
    """Return False if no file calls a template function whose result varies."""
    return any(
        path.endswith(".tgz") or _RANDOM_FUNCTION.search(b" ".join(_ACTION.findall(content)))
        for path, content in files.items()
    )
