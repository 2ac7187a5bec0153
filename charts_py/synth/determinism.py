"""Detects an app whose output changes from run to run, by building it again in a second process.

A second process has another hash seed and loads the app's modules again, so it also exposes the order of sets
and values that are computed at import time.
"""

from __future__ import annotations

import importlib
import os
import pickle
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

import msgspec

from charts_py.causes.attribution import changed_fields
from charts_py.charts.manifests import Synthesized
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.repository import APP
from charts_py.fleet.python_region import mark_valid
from charts_py.synth.app_error import AppError
from charts_py.synth.placement import is_built_in
from charts_py.synth.user_app import user_app
from charts_py.validation.checks.registry import NOT_DETERMINISTIC
from charts_py.validation.finding import Finding

AppObjects = Mapping[str, Manifest]
"""What the app created or changed in one region, by construct path."""


def app_objects(synthesized: Iterable[Synthesized]) -> AppObjects:
    return {
        each.path: each.manifest for each in synthesized if not (each.is_unmodified and is_built_in(each))
    }


COMMON_LIBRARY: Final = "cdk8s_plus_35"
"""Most apps import this library, so a process that waits for an app imports it in advance."""

_SMALL_HEAP: Final = "--max-semi-space-size=8"
"""Limits the MiB that Node.js uses for new objects, because both processes need their memory at once."""

_WAITING: Final[list[subprocess.Popen[bytes]]] = []


def start_in_advance() -> None:
    """Start the process for the next call of `rebuild`, so that its Node.js is ready by then."""
    _WAITING.append(_start_process(COMMON_LIBRARY))


def _start_process(*modules: str) -> subprocess.Popen[bytes]:
    """Start a process that imports `modules`, and then reads the path of its task from standard input."""
    environment = {key: value for key, value in os.environ.items() if key != "PYTHONHASHSEED"}
    environment["PYTHONPATH"] = os.pathsep.join(str(Path(entry).absolute()) for entry in sys.path)
    environment["NODE_OPTIONS"] = f"{_SMALL_HEAP} {environment.get('NODE_OPTIONS', '')}".strip()
    return subprocess.Popen(
        [sys.executable, "-P", "-m", __name__, *modules],
        env=environment,
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )


def rebuild(root: Path, regions: Sequence[Region]) -> list[AppObjects]:
    """Build the app for each region in a new process. Raises UserError if that fails."""
    with tempfile.TemporaryDirectory(prefix="novacron-") as directory:
        file = Path(directory) / "exchange"
        file.write_bytes(pickle.dumps((root, regions)))
        with _WAITING.pop() if _WAITING and _WAITING[-1].poll() is None else _start_process() as process:
            try:
                process.communicate(bytes(file))
            finally:
                process.kill()
        result = (
            pickle.loads(file.read_bytes()) if process.returncode == 0 else f"exit code {process.returncode}"
        )
    if isinstance(result, str):
        raise UserError(f"{APP} is not deterministic: it succeeded once, but failed when run again: {result}")
    return list(result)


def differences(cluster: str, first: AppObjects, second: AppObjects) -> Iterator[Finding]:
    """Yield a finding for each field that differs. The values are omitted because they may be secrets."""
    advice = (
        "so Argo CD would apply a change after every synth. Remove its dependency on time, randomness or the "
        "order of a set. For a Helm chart that generates a value, pass the value or an existing Secret."
    )
    for path, manifest in (dict(second) | dict(first)).items():
        if path not in first or path not in second:
            fields = ["metadata.name"]
            problem = "only one of two runs of the app produced this object or change"
        elif fields := list(changed_fields(first[path], second[path])):
            problem = "this field differs between two runs of the app"
        elif msgspec.json.encode(first[path]) != msgspec.json.encode(second[path]):
            fields = [_find_reordered_mapping(first[path], second[path])]
            problem = "the order of keys differs between two runs"
        for field in fields:
            yield Finding(NOT_DETERMINISTIC, cluster, ObjectId.of(manifest), field, f"{problem}, {advice}")


def _find_reordered_mapping(first: object, second: object, field: str = "") -> str:
    """Return the path of the first mapping whose key order differs between two equal values."""
    if isinstance(first, dict) and isinstance(second, dict) and list(first) == list(second):
        pairs = [(f"{field}.{key}" if field else key, first[key], second[key]) for key in first]
    elif isinstance(first, list) and isinstance(second, list):
        pairs = [(f"{field}[{index}]", item, second[index]) for index, item in enumerate(first)]
    else:
        return field
    for path, left, right in pairs:
        if msgspec.json.encode(left) != msgspec.json.encode(right):
            return _find_reordered_mapping(left, right, path)
    return field


def _main(file: Path) -> None:
    root, regions = pickle.loads(file.read_bytes())
    result: list[AppObjects] | str
    try:
        with user_app(root) as app:
            result = [app_objects(app.run(mark_valid(region)).objects) for region in regions]
    except AppError as error:
        result = str(error)
    file.write_bytes(pickle.dumps(result))


if __name__ == "__main__":
    for module in sys.argv[1:]:
        importlib.import_module(module)
    _main(Path(os.fsdecode(sys.stdin.buffer.read())))
