"""Run the API's unchanged failover script for a VM that a real QEMU replicated to the region."""

from __future__ import annotations

import os
import sys
import tempfile
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.access.certificates import agent_name
from tests.harness.kubectl import run
from tests.harness.processes import Process
from tests.harness.report import check_contains, check_equal
from tests.harness.wait import wait_until
from tests.platform.fleet import ENVIRONMENT, REGION
from tests.platform.platform import Platform
from tests.production.api_clients import ApiClients
from tests.production.fleet import API_HOST

QEMU: Final = "qemu-system-x86_64"

_VM: Final = "web-1"
_DISK_BYTES: Final = 96 << 20
"""Several times what the sockets and proxies between the API and the script can buffer."""

_LINK_SPEED: Final = "4M"


@dataclass(frozen=True, kw_only=True)
class Failover:
    script: Process

    def wait_until_finished(self) -> None:
        """Check that the script noticed an interruption, and then downloaded and verified the disk."""
        output = self.script.log.read_text
        code = wait_until("the failover script ends", self.script.handle.poll, seconds=300, details=output)
        check_equal(f"the exit code of the failover script, which printed {output()!r}", 0, code)
        check_contains("curl: (", output())
        check_contains(".qcow2: OK", output())


def ensure_recovery_point(platform: Platform, api: ApiClients, host_tls: Path) -> None:
    """Replicate a VM once. It stays paused, because only its disk matters."""
    if f"'{_VM}'" in str(api.call("GET /v1/vms")):
        return
    supervisor = platform.supervisor
    disk, socket = supervisor.directory / "disk.raw", supervisor.directory / "qmp"
    disk.write_bytes(os.urandom(_DISK_BYTES))
    machine = ("-S", "-nodefaults", "-display", "none", "-m", "32", "-uuid", str(uuid.uuid4()))
    devices = ("-qmp", f"unix:{socket},server,wait=off", "-drive", f"file={disk},format=raw,if=virtio,id=vda")
    with supervisor.scope():
        supervisor.wait_ready(supervisor.start("qemu", [QEMU, *machine, *devices]), socket.exists)
        gateway = f"{names.DWCP_GATEWAY}.{names.NAMESPACE}.svc.cluster.local:{ports.DWCP_TRANSPORT.number}"
        protect = ("protect", _VM, gateway, "--peer", agent_name(ENVIRONMENT, REGION), "--tls", host_tls)
        once = ("--qmp", socket, "--state", supervisor.directory, "--once", "--every", "24h")
        run([sys.executable, "-m", "dwcp_runtime.cli.dwcp", *protect, *once])


@contextmanager
def running_failover(platform: Platform, api: ApiClients) -> Iterator[Failover]:
    """Start the script on a host with a slow link, and enter the block during its download."""
    supervisor = platform.supervisor
    with tempfile.TemporaryDirectory(dir=supervisor.directory) as name, supervisor.scope():
        host = Path(name)
        # This file stands for the host's link, its trusted CAs and its DNS.
        (host / ".curlrc").write_text(
            f'limit-rate {_LINK_SPEED}\ncacert "{platform.ca_directory}/ca.crt"\n'
            f'resolve "{API_HOST}:443:{api.gateway}"\n'
        )
        environment = {"CURL_HOME": name, "UNTIL": "defined"}
        headers = ("-H", f"Authorization: Bearer {api.token}", "-H", "Accept: text/plain")
        url = f"https://{API_HOST}/v1/vms/{_VM}/start?for=qemu"
        run(["curl", "-fsS", *headers, "-o", host / "start.sh", url], environment=environment)
        script = supervisor.start(
            f"failover-{host.name}", ["sh", "start.sh"], environment=environment, cwd=host
        )
        supervisor.wait_ready(script, lambda: any(f.stat().st_size > 1 << 20 for f in host.rglob("*.qcow2*")))
        yield Failover(script=script)
