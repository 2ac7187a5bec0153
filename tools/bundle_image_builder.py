"""Hatch build hook for the `novacron` distribution.

It records the commit, and adds the image builder to the wheel so that an installed NovaCron can build images
too.
"""

from __future__ import annotations

import runpy
import tempfile
from pathlib import Path
from typing import Any, Final

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

BUNDLED_PATHS: Final = (
    *("images", "tools/build.py", "tools/go/etcd", "tools/build_subset_wheel.py"),
    *("pyproject.toml", "dwcp_runtime/pyproject.toml", "requirements.lock", "Dockerfile", ".dockerignore"),
)
BUNDLE_DIR: Final = "charts_py/bundled/checkout"


class BundleBuildHook(BuildHookInterface[Any]):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._scratch = tempfile.TemporaryDirectory(prefix="novacron-build-")
        if version == "editable":
            return
        root = Path(self.root)
        for bundled in (root / each for each in BUNDLED_PATHS if self.target_name == "wheel"):
            for file in bundled.rglob("*") if bundled.is_dir() else (bundled,):
                if file.is_file() and file.suffix != ".pyc" and not file.name.endswith("_test.py"):
                    build_data["force_include"][str(file)] = (
                        f"{BUNDLE_DIR}/{file.relative_to(root).as_posix()}"
                    )
        source = runpy.run_path(str(root / "charts_py/contract/version.py"))
        if record := source["commit_record"]():
            file = Path(self._scratch.name, "commit")
            file.write_text(f"{record}\n")
            build_data["force_include"][str(file)] = source["COMMIT_FILE"]

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._scratch.cleanup()
