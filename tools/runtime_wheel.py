"""Build hooks of the `novacron-runtime` distribution, which `pip install ./dwcp_runtime` installs.

It is a subset of `novacron`, without Node.js and cdk8s. The checkout's `pyproject.toml` defines the files,
the version and the dependencies, and these hooks select the ones that the runtime needs. A source
distribution contains that part of the checkout in the directory `checkout`.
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

INCLUDED_PATHS: Final = (
    "charts_py/__init__.py",
    "charts_py/contract/",
    "charts_py/py.typed",
    # The manifests that the operator applies in deployments without Git.
    "charts_py/resources/",
    "dwcp_runtime/",
)
EXCLUDED_PATH: Final = "charts_py/resources/argocd/"
"""Only the Argo CD manifests need this package, and it depends on other parts of the generator."""


CHECKOUT: Final = Path(__file__).resolve().parents[1]
BUILD_FILES: Final = ("pyproject.toml", "README.md", "tools/runtime_wheel.py")
"""The other files of the checkout that these hooks read."""


def select_requirements(requirements: list[str], names: list[str]) -> list[str]:
    """Return the requirement for each of `names`. Raise ValueError if a name has none."""
    by_name = {canonicalize_name(Requirement(each).name): each for each in requirements}
    if missing := [name for name in names if canonicalize_name(name) not in by_name]:
        raise ValueError(f"the checkout's pyproject.toml has no dependency {', '.join(missing)}")
    return [by_name[canonicalize_name(name)] for name in names]


class RuntimeBuildHook(BuildHookInterface[Any]):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._scratch = tempfile.TemporaryDirectory(prefix="novacron-build-")
        files = {
            file.distribution_path: file.path
            for file in WheelBuilder(str(CHECKOUT)).recurse_selected_project_files()
            if file.distribution_path.startswith(INCLUDED_PATHS)
            and not file.distribution_path.startswith(EXCLUDED_PATH)
        }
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


class RuntimeMetadataHook(MetadataHookInterface):
    def update(self, metadata: dict[str, Any]) -> None:
        parent = WheelBuilder(str(CHECKOUT)).metadata
        metadata["version"] = parent.version
        metadata["urls"] = parent.core.urls
        metadata["dependencies"] = select_requirements(parent.core.dependencies, self.config["needs"])
