"""`make lab`: a region that runs on this machine, to look at, to change by a push, and to break.

It is the cluster of `make e2e-pods` with `fleet/example.yaml` in it, up until Ctrl-C.
"""

from __future__ import annotations

import argparse
import asyncio
import os
import shutil
import socket
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final

import yaml

from bench.dwcp.tools.region import balance
from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from images.build import STATE
from tests.e2e.crds import Definitions, mirror_folder, third_party
from tests.harness.processes import Interrupted, Supervisor
from tests.harness.report import Report
from tests.harness.toolchain import BINARIES, CHECKOUT, MissingToolError, look
from tests.pods import images, lab_vm, local_cluster, prerequisites
from tests.pods.delivery import Delivery, run_delivery
from tests.pods.fleet import FILE
from tests.pods.release_scenario import make_token
from tests.pods.sandbox import enclosed
from tests.vm.guest import Guest

FOLDER: Final = Path(tempfile.gettempdir(), "novacron-lab")
"""Not in this checkout: `novacron` would take a fleet in there for a part of it."""

CLUSTER, ARGO, API = 6443, 8081, 8080
"""The ports that its doors have where nobody else has them."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Start it, and keep it up; exit 1 when it did not come up, 2 when nothing could be started."""
    parser = argparse.ArgumentParser(
        prog="make lab",
        description="Run fleet/example.yaml as a three-node region on this computer until you press Ctrl-C.",
        epilog="The lab requires root. Its network is isolated, except for the local ports that it prints.",
    )
    parser.add_argument(
        "--images", type=Path, default=STATE, metavar="DIR", help="directory of container image archives"
    )
    parser.add_argument("--crds", metavar="DIR", help="directory of upstream CRD files (or NOVACRON_CRDS)")
    options = parser.parse_args(arguments)
    try:
        prerequisites.check()
        machine = look("pods")
        archives = images.find(options.images)
        definitions = third_party({"argoproj.io"}, mirror=mirror_folder(options.crds), go=machine.go)
        doors = [_door(port) for port in (CLUSTER, ARGO, API)]
        machine_parts = lab_vm.find()
    except (MissingToolError, LookupError, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    run = partial(_run, archives=archives, definitions=definitions, doors=doors, parts=machine_parts)
    try:
        return enclosed(run)
    except (KeyboardInterrupt, Interrupted):
        print("\nThe lab has been stopped and removed.")
        return 0
    finally:
        shutil.rmtree(FOLDER, ignore_errors=True)


def _run(
    name: str,
    *,
    archives: Sequence[Path],
    definitions: Definitions,
    doors: Sequence[socket.socket],
    parts: Guest | None,
) -> int:
    started = time.monotonic()
    report = Report(say=lambda line: print(line, flush=True))
    shutil.rmtree(FOLDER, ignore_errors=True)
    with Supervisor() as supervisor, ExitStack() as stack:
        cluster = local_cluster.start(supervisor, name, archives, stack)
        host = lab_vm.HOST if parts else ""
        delivery = run_delivery(cluster, definitions, report, folder=FOLDER, host=host)
        if delivery is None:
            print(report.summary())
            return 1
        if parts:
            report.step(
                "a test VM is running and replicating to the region",
                partial(lab_vm.start, delivery, parts),
            )
        me = FOLDER / "me"
        _write_secret(me, f"Authorization: Bearer {make_token(delivery)}\n")
        to_cluster, to_argo, to_api = doors
        kubeconfig = _write_kubeconfig(delivery, to_cluster)
        _give_away(FOLDER)
        print(_welcome(time.monotonic() - started, delivery, kubeconfig, me, to_argo, to_api), flush=True)
        server = cluster.kubectl("config", "view", "-o", SERVER)
        places = (
            server.removeprefix("https://"),
            delivery.argo.server,
            f"{names.API}:{ports.API_SERVICE_PORT}",
        )
        asyncio.run(_lead(dict(zip(doors, places, strict=True))))
    return 0


SERVER: Final = "jsonpath={.clusters[0].cluster.server}"


def _door(wished: int) -> socket.socket:
    """Listen on the wished port of this machine, or on any other if that is taken. A socket belongs to the
    network in which it was made, so these are made outside, and lead inside."""
    try:
        return socket.create_server(("127.0.0.1", wished))
    except OSError:
        return socket.create_server(("127.0.0.1", 0))


def _address(door: socket.socket) -> str:
    host, port = door.getsockname()
    return f"{host}:{port}"


async def _lead(places: Mapping[socket.socket, str]) -> None:
    """Connect whoever comes to a door with its place, until cancelled."""
    async with asyncio.TaskGroup() as group:
        for door, place in places.items():
            group.create_task(balance(door, [place]))


def _write_kubeconfig(delivery: Delivery, door: socket.socket) -> Path:
    config = yaml.safe_load(delivery.kubectl("config", "view", "--raw", "--flatten"))
    # The certificate is for the address inside.
    config["clusters"][0]["cluster"] |= {
        "server": f"https://{_address(door)}",
        "tls-server-name": "kubernetes",
    }
    path = FOLDER / "kubeconfig"
    _write_secret(path, yaml.safe_dump(config, sort_keys=False))
    return path


def _write_secret(path: Path, text: str) -> None:
    path.touch(mode=0o600)
    path.write_text(text)


def _give_away(folder: Path) -> None:
    """To whoever called `sudo`, so that they can edit and push."""
    user, group = (int(os.environ.get(name, "0")) for name in ("SUDO_UID", "SUDO_GID"))
    if user:
        for path in (folder, *folder.rglob("*")):
            os.chown(path, user, group, follow_symlinks=False)


def _welcome(
    seconds: float, delivery: Delivery, kubeconfig: Path, me: Path, argo: socket.socket, api: socket.socket
) -> str:
    here = delivery.fleet.git.work
    return f"""
The lab region started in {seconds:.0f} s. Press Ctrl-C to stop it. To use it, open another terminal:

  export KUBECONFIG={kubeconfig} PATH={BINARIES}:{CHECKOUT / ".venv/bin"}:$PATH

  Inspect the pods   kubectl get pods -A
                     kubectl get novacronregion -n {names.NAMESPACE}
  Make a change      cd {here}
                     Edit {FILE}, then run:
                     novacron synth && git add . && git commit -m 'Try something' && git push
                     Argo CD tracks the repository {delivery.fleet.git.url}
  Query Argo CD      argocd app list --plaintext --server {_address(argo)}
  Open the web UI    http://{_address(api)}/
                     Sign in with the token after "Bearer" in {me}
  Get the status     curl -H @{me} -H 'Accept: text/plain' http://{_address(api)}{http_paths.API_REGION}
  List the VMs       curl -H @{me} -H 'Accept: text/plain' http://{_address(api)}{http_paths.API_VMS}
"""


if __name__ == "__main__":
    sys.exit(main())
