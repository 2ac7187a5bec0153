"""Build hooks of `novacron-cli` and `novacron-runtime`, the subsets of the `novacron` distribution.

The checkout's `pyproject.toml` defines the files, the version and the dependencies. These hooks select the
ones that `charts_py/pyproject.toml` or `dwcp_runtime/pyproject.toml` lists. A source distribution contains
that part of the checkout in the directory `checkout`.

`novacron` contains both subsets instead of depending on them. None is on PyPI, so pip would look for the
dependency under a name that anyone could register. Python packages cannot declare a conflict, so
`novacron doctor` reports an environment that has two of them.

`novacron-cli` needs `zstandard`, but not `backports.zstd`. Users get only `jsonschema-rs`, which is compiled
and has no dependencies. `jsonschema` is a test dependency.
"""

from __future__ import annotations

import runpy
import tempfile
from pathlib import Path
from typing import Any, Final

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.builders.wheel import WheelBuilder
from hatchling.metadata.plugin.interface import MetadataHookInterface
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

CHECKOUT: Final = Path(__file__).resolve().parents[1]
BUILD_FILES: Final = ("pyproject.toml", "README.md", "tools/build_subset_wheel.py")
"""The other files of the checkout that these hooks read."""


def select_requirements(requirements: list[str], names: list[str]) -> list[str]:
    """Return the requirement for each of `names`. Raise ValueError if a name has none."""
    by_name = {canonicalize_name(Requirement(each).name): each for each in requirements}
    if missing := [name for name in names if canonicalize_name(name) not in by_name]:
        raise ValueError(f"the checkout's pyproject.toml has no dependency {', '.join(missing)}")
    return [by_name[canonicalize_name(name)] for name in names]


class SubsetBuildHook(BuildHookInterface[Any]):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._scratch = tempfile.TemporaryDirectory(prefix="novacron-build-")
        builder = WheelBuilder(str(CHECKOUT))
        included, excluded = tuple(self.config["include"]), tuple(self.config.get("exclude", ()))
        files = {
            file.distribution_path: file.path
            for file in builder.recurse_selected_project_files()
            if file.distribution_path.startswith(included) and not file.distribution_path.startswith(excluded)
        }
        if self.config.get("schemas"):
            schemas = str(CHECKOUT / "schemas")
            files["schemas" if self.target_name == "sdist" else builder.config.force_include[schemas]] = (
                schemas
            )
        source = runpy.run_path(str(CHECKOUT / "charts_py/contract/version.py"))
        if record := source["commit_record"]():
            files[source["COMMIT_FILE"]] = self._write("commit", f"{record}\n")
        if self.target_name == "sdist":
            files |= {name: str(CHECKOUT / name) for name in BUILD_FILES}
            files = {f"checkout/{name}": path for name, path in files.items()}
            project = Path(self.root, "pyproject.toml")
            files[project.name] = self._write(project.name, project.read_text().replace('"../', '"checkout/'))
            build_data["force_include"].clear()
        build_data["force_include"].update({path: name for name, path in files.items()})

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._scratch.cleanup()

    def _write(self, name: str, text: str) -> str:
        file = Path(self._scratch.name, name)
        file.write_text(text)
        return str(file)


class SubsetMetadataHook(MetadataHookInterface):
    def update(self, metadata: dict[str, Any]) -> None:
        parent = WheelBuilder(str(CHECKOUT)).metadata
        metadata["version"] = parent.version
        metadata["urls"] = parent.core.urls
        metadata["dependencies"] = select_requirements(parent.core.dependencies, self.config["needs"])
        if "extras" in self.config:
            metadata["optional-dependencies"] = {
                extra: select_requirements(parent.core.dependencies, names)
                for extra, names in self.config["extras"].items()
            }
