"""Keep a cluster running, and run scenarios against it from other processes and checkouts."""

from __future__ import annotations

import argparse
import json
import os
import signal
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from tests.harness.argo import Argo
from tests.harness.crds import CrdSet
from tests.harness.kubectl import Kubectl
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES, CHECKOUT
from tests.platform.fleet import Fleet
from tests.platform.platform import Platform
from tests.pods.node import Node
from tests.pods.sandbox import PREFIX

STATE_VARIABLE: Final = "NOVACRON_HELD_CLUSTER"
"""Inside the namespaces of a held cluster, this environment variable has the path of its state file."""

_STATE_FILE: Final = "held.json"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    held = parser.add_mutually_exclusive_group()
    held.add_argument("--hold", action="store_true", help="deploy the region and keep it running")
    held.add_argument("--attach", action="store_true", help="run the scenarios on the cluster of --hold")
    held.add_argument(
        "--exec", nargs=argparse.REMAINDER, help="run a command, such as kubectl, in the cluster of --hold"
    )


def publish(platform: Platform) -> None:
    """Describe the cluster in a state file, so that other processes can attach to it."""
    state = {
        "kubectl": dict(platform.kubectl.environment),
        "nodes": [vars(node) for node in platform.nodes],
        "argo": {key: value for key, value in vars(platform.argo).items() if key != "kubectl"},
        "fleet": platform.fleet.root,
        "run_name": platform.run_name,
        "runs_external_secrets": platform.runs_external_secrets,
    }
    write_state(state)


def write_state(state: Mapping[str, object]) -> None:
    """Write the state file. Its key `kubectl` has the environment variables that `enter` sets."""
    Path(tempfile.gettempdir(), _STATE_FILE).write_text(json.dumps(state, default=str))


def read_state() -> dict[str, Any]:
    return dict(json.loads(Path(os.environ[STATE_VARIABLE]).read_text()))


def wait_until_interrupted() -> None:
    print("The cluster runs until you press Ctrl-C. Use it with --attach or --exec.", flush=True)
    while True:
        signal.pause()


def enter(command: Sequence[str]) -> int:
    """Run a command in the namespaces of the held cluster, with its KUBECONFIG. Return the exit code."""
    for state_file in Path(tempfile.gettempdir()).glob(f"{PREFIX}*/{_STATE_FILE}"):
        owner = state_file.parent.name.removeprefix(PREFIX)
        if Path("/proc", owner).exists():
            break
    else:
        raise LookupError("no cluster is held; start the suite with `E2E_OPTIONS=--hold` first")
    environment = {
        **os.environ,
        **json.loads(state_file.read_text())["kubectl"],
        STATE_VARIABLE: str(state_file),
        "PATH": f"{BINARIES}{os.pathsep}{os.environ['PATH']}",
        "TMPDIR": str(state_file.parent),
        "PYTHONPATH": str(CHECKOUT),
    }
    first_process = _newest_child(_newest_child(owner))
    nsenter = ("nsenter", "--target", first_process, "--net", "--mount", "--pid", "--wd=.")
    return subprocess.run([*nsenter, *command], env=environment, check=False).returncode


def attach(supervisor: Supervisor, crds: CrdSet) -> Platform:
    """Return the held cluster. This process must have been started by `enter`."""
    state = read_state()
    kubectl = Kubectl(environment=state["kubectl"])
    return Platform(
        kubectl=kubectl,
        nodes=[Node(**{**node, "socket": Path(node["socket"])}) for node in state["nodes"]],
        argo=Argo(kubectl=kubectl, **state["argo"]),
        fleet=Fleet(root=Path(state["fleet"])),
        run_name=state["run_name"],
        supervisor=supervisor,
        crds=crds,
        runs_external_secrets=state["runs_external_secrets"],
    )


def _newest_child(pid: str) -> str:
    # A suite that imports cdk8s has started Node.js before its sandbox.
    return subprocess.check_output(["pgrep", "--newest", "--parent", pid], text=True).strip()
