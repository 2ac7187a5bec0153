"""The process that `second_build.py` starts. Its arguments are modules to import in advance.

Standard input has one JSON value per line: first the path of a file with the fleet, then a request for each
region to build. It ends when the first build has finished. The result replaces the content of the file.
"""

from __future__ import annotations

import gc
import importlib
import json
import os
import pickle
import sys
import time
from collections import deque
from pathlib import Path
from typing import Any, Final

from charts_py.fleet.python_region import mark_valid
from charts_py.synth.app_error import AppError
from charts_py.synth.determinism import AppObjects, app_objects
from charts_py.synth.user_app import user_app

_FILE_EVENTS: Final = {
    "os.link",
    "os.mkdir",
    "os.remove",
    "os.rename",
    "os.rmdir",
    "os.symlink",
    "os.truncate",
}
_PROGRAM_EVENTS: Final = {"os.fork", "os.posix_spawn", "os.system", "sqlite3.connect", "subprocess.Popen"}
_SIDE_EFFECTS: Final = frozenset(_FILE_EVENTS | _PROGRAM_EVENTS)
"""Python's audit events, besides `open`, with which an app can change files."""


class _Messages:
    """Takes over standard input, so that the app cannot read from it."""

    def __init__(self) -> None:
        self._stream = os.fdopen(os.dup(0), "rb")
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        self._unread: deque[bytes] = deque()

    def receive(self) -> Any:
        """Return the next message, or None after the last one."""
        line = self._unread.popleft() if self._unread else self._stream.readline()
        return json.loads(line) if line else None

    def wait_for_first_build(self) -> None:
        self._unread.extend(self._stream)


def _defer_side_effects(messages: _Messages) -> None:
    """Pause before the app changes a file or starts a program, until the first build has finished.

    An app may write a file for each region and read it back. Two builds at once would mix up those files.
    """

    def on_event(event: str, arguments: tuple[Any, ...]) -> None:
        if event in _SIDE_EFFECTS or (event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR)):
            messages.wait_for_first_build()

    sys.dont_write_bytecode = True
    sys.addaudithook(on_event)


def _build(file: Path, messages: _Messages) -> dict[str, AppObjects]:
    root, regions = pickle.loads(file.read_bytes())
    by_path = {region.path: mark_valid(region) for region in regions}

    request = messages.receive()
    if request is None:
        return {}

    results = {}
    _sleep_until(request["load_at"])  # The app may read the clock while it loads.
    with user_app(root) as app:
        while request is not None:
            _sleep_until(request["build_at"])
            region = by_path[request["region"]]
            results[region.path] = app_objects(app.run(region).objects)
            request = messages.receive()
    return results


def _sleep_until(moment: float) -> None:
    time.sleep(max(0.0, moment - time.monotonic()))


def _main() -> None:
    gc.disable()  # As in the first build, there are few reference cycles to collect.
    for module in sys.argv[1:]:
        importlib.import_module(module)

    messages = _Messages()
    file = Path(messages.receive())
    _defer_side_effects(messages)

    result: dict[str, AppObjects] | str
    try:
        result = _build(file, messages)
    except AppError as error:
        result = str(error)
    file.write_bytes(pickle.dumps(result))
    gc.freeze()  # This skips the collection at exit.


if __name__ == "__main__":
    _main()
