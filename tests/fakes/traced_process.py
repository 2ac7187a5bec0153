"""A script that records spans, and a function that runs such scripts in a new Python process."""

import os
import subprocess
import sys

from tests.repository import ROOT

PARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

WORK = f"""
from dwcp_runtime.process import traces
traces.start("here")
with traces.span("request", {{"method": "GET", "nothing": None}}, parent="{PARENT}"):
    print(traces.headers()["traceparent"])
    with traces.span("part"):
        place = traces.context()
    traces.outcome({{"status": 503}}, failed="returned status 503")
traces.record("there", {{"size": 5}}, seconds=2.0, parent=place)
try:
    with traces.span("alone"):
        raise OSError("the disk is full")
except OSError:
    traces.stop()
"""


def run_python(code: str, **environment: str) -> str:
    """Run `code` in a new Python process and return its output."""
    clean = {name: value for name, value in os.environ.items() if not name.startswith("OTEL_")}
    result = subprocess.run(
        [sys.executable, "-c", code],
        env={**clean, "PYTHONPATH": str(ROOT), **environment},
        capture_output=True,
        text=True,
    )
    assert result.returncode == 0, result.stderr
    return result.stdout.strip()
