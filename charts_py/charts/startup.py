"""Start Node.js and load cdk8s in the background while the caller reads the fleet files."""

from __future__ import annotations

import contextlib
import importlib
import os
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from charts_py.charts import nodejs


def is_cdk8s_loaded() -> bool:
    """Return whether this process has a Node.js process, which a forked child must not use."""
    return "constructs" in sys.modules


@contextlib.contextmanager
def starting_cdk8s() -> Iterator[Callable[[], None]]:
    """Yield a function that waits until cdk8s is loaded. Both raise NodeMissingError if Node cannot run.

    jsii is not thread-safe, so nothing may import or call cdk8s before that function has returned.
    """
    nodejs.configure()
    nodejs.check()
    # Leaving the block waits for the import. An earlier exit would leave jsii's files and a traceback behind.
    with ThreadPoolExecutor(max_workers=1, thread_name_prefix="cdk8s") as worker:
        # Node starts only after jsii is imported, which would take twice as long beside the caller's imports.
        # If this import fails, so does the next one.
        worker.submit(importlib.import_module, "jsii").exception()

        # Import only cdk8s itself. If both threads imported the same package, such as msgspec, Python could
        # resolve the deadlock on its import locks by raising KeyError.
        started = worker.submit(importlib.import_module, "charts_py.charts._jsii")

        def wait() -> None:
            if (error := started.exception()) is not None:
                message = f"cdk8s failed to start on {os.environ.get('JSII_NODE')}: {error}"
                raise nodejs.NodeMissingError(message) from error

        yield wait
