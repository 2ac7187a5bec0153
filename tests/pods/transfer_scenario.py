"""Transfer disk images between two regions while the agents on both sides are killed, and verify the result.

The second region is not a cluster. It is a single DWCP agent that runs as a local process with the region's
generated configuration. The first region's CA signs its certificate, as if both regions shared one CA.
"""

from __future__ import annotations

import base64
import hashlib
import json
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

import yaml
from cryptography import x509

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.access.certificates import LIFETIME, RENEW_BEFORE, agent_name
from charts_py.contract.processes import commands
from dwcp_runtime.operator import certificate_issuer
from tests.harness.kubectl import CommandError, Kubectl, Object
from tests.harness.processes import Process, Supervisor
from tests.harness.report import CheckError, Report, check_equal
from tests.harness.wait import responds_ok, wait_until
from tests.pods.delivery import DeployedRegion, simulate_load_balancer
from tests.pods.fleet import ENVIRONMENT, REGION
from tests.pods.network import BRIDGE_ADDRESS

REMOTE_REGION = "far"
REMOTE_REGION_ENTRY = f"""
  - name: {REMOTE_REGION}
    network: {{dwcpEndpoint: '{BRIDGE_ADDRESS}:{ports.DWCP_TRANSPORT.number}'}}
    security: {{certificates: self-signed}}
"""
"""The fleet file entry of the second region."""

IMAGE_MIB = 512
RETURN_IMAGE = "back.img"
RETURN_IMAGE_MIB = 64
PEER_TIMEOUT_SECONDS = 120
TRANSFER_TIMEOUT_SECONDS = 180
JOIN_STEP = "a second region joins by an edit and a push, and the running agents know it"
SECRETS = {names.tls_secret(app): app for app in (names.CONSENSUS, names.DWCP)}
"""The workload that mounts each TLS Secret."""

RENEWAL_TIMEOUT_SECONDS = 90

AdminRequest = Callable[[str, dict[str, str] | None], Any]
"""Sends a request to an agent's admin API. It takes the path and an optional job to submit, and returns the
decoded response, or None if the agent does not respond.
"""


def run_transfers(region: DeployedRegion, report: Report) -> None:
    report.simulated[f"Region {REMOTE_REGION}"] = "its agent as a local process, with its generated settings"
    report.simulated["Service of type LoadBalancer"] = "gets an address, as from a cloud controller"
    remote = report.step_with_result(JOIN_STEP, lambda: _join(region))
    if remote is None:
        return
    report.step(
        f"an image of {IMAGE_MIB} MiB is sent to the other region: both agents are killed midway, "
        "certificates are renewed meanwhile, and the digest matches",
        lambda: _send_under_faults(region, remote),
    )
    report.step(
        f"an image of {RETURN_IMAGE_MIB} MiB is sent back through any agent to the replica store",
        lambda: _receive(region, remote),
    )
    report.step(
        "its second version is sent as a small delta after the replica store restarts",
        lambda: _receive_second_version(region, remote),
    )


def _join(region: DeployedRegion) -> RemoteAgent:
    region.fleet.append(REMOTE_REGION_ENTRY)
    region.fleet.open_gateway()
    revision = region.fleet.synth_and_push("Add a second region")
    simulate_load_balancer(region.kubectl)
    region.wait_for_revision(revision)
    manifests = region.fleet.repository.root / "generated" / ENVIRONMENT / REMOTE_REGION
    remote = RemoteAgent(region.cluster.supervisor, manifests, read_ca(region.kubectl))
    remote.start()
    for agent in (_store(region), *_agents(region)):
        wait_until(
            f"{agent.pod} knows {REMOTE_REGION}",
            partial(_knows_remote_region, agent),
            seconds=PEER_TIMEOUT_SECONDS,
        )
    return remote


def _agents(region: DeployedRegion) -> list[PodAgent]:
    return [PodAgent(kubectl=region.kubectl, pod=pod["metadata"]["name"]) for pod in region.pods(names.DWCP)]


def _store(region: DeployedRegion) -> PodAgent:
    return PodAgent(kubectl=region.kubectl, pod=f"{names.DWCP_STORE}-0")


def _knows_remote_region(agent: PodAgent) -> bool:
    return REMOTE_REGION in str(agent.request(http_paths.DWCP_LINKS))


def _send_under_faults(region: DeployedRegion, remote: RemoteAgent) -> None:
    agent = _store(region)
    name = "disk.img"
    sent = agent.create_image(name, IMAGE_MIB)
    killed: list[str] = []
    renewal = CertificateRenewal(region)
    renewal.begin()

    def inject_faults(fraction: float) -> None:
        if not killed and fraction > 0.2:
            killed.append("receiver")
            remote.kill()
            remote.start()
        elif len(killed) == 1 and fraction > 0.6:
            killed.append("sender")
            region.kill_container(agent.pod)

    send(agent.request, name, REMOTE_REGION, seconds=TRANSFER_TIMEOUT_SECONDS, watch=inject_faults)
    if len(killed) < 2:
        raise CheckError(f"the transfer finished before both were killed; killed: {killed}")
    check_equal(name, sent, digest_of(remote.data / name))
    renewal.wait()


def _receive(region: DeployedRegion, remote: RemoteAgent) -> None:
    with (remote.data / "disk.img").open("rb") as image:
        (remote.data / RETURN_IMAGE).write_bytes(image.read(RETURN_IMAGE_MIB << 20))
    _send_back(region, remote)


def _receive_second_version(region: DeployedRegion, remote: RemoteAgent) -> None:
    store = ("statefulset", names.DWCP_STORE, "-n", names.NAMESPACE)
    region.kubectl("rollout", "restart", *store)
    region.kubectl("rollout", "status", *store, f"--timeout={PEER_TIMEOUT_SECONDS}s")
    with (remote.data / RETURN_IMAGE).open("r+b") as image:
        image.seek(RETURN_IMAGE_MIB << 19)
        image.write(b"changed" * 1000)
    sent = _send_back(region, remote)
    if sent["wire"] > sent["size"] / 20:
        raise CheckError(f"{sent['wire']} bytes were sent for a few changed pages of {sent['size']}")


def _send_back(region: DeployedRegion, remote: RemoteAgent) -> dict[str, Any]:
    sent = send(
        partial(request_local_agent, remote.admin),
        RETURN_IMAGE,
        REGION,
        seconds=TRANSFER_TIMEOUT_SECONDS,
        watch=lambda fraction: None,
    )
    check_equal(RETURN_IMAGE, digest_of(remote.data / RETURN_IMAGE), _store(region).digest(RETURN_IMAGE))
    return sent


class RemoteAgent:
    """The DWCP agent of the second region, running as a local process."""

    def __init__(self, supervisor: Supervisor, manifests: Path, ca: certificate_issuer.KeyPair) -> None:
        """`manifests` is the directory `generated/ENVIRONMENT/REGION` of the agent's region."""
        self._supervisor = supervisor
        directory = supervisor.directory / manifests.name
        self.data = directory / "data"
        self._config = directory / names.DWCP_CONFIG_FILE
        self.tls = directory / "tls"
        self._process: Process | None = None
        self.data.mkdir(parents=True)
        self.tls.mkdir()
        (config_map,) = manifests.rglob(f"ConfigMap*{names.DWCP_CONFIG}.yaml")
        self._config.write_text(yaml.safe_load(config_map.read_text())["data"][names.DWCP_CONFIG_FILE])
        certificate = certificate_issuer.issue_certificate(
            ca, [agent_name(manifests.parent.name, manifests.name)], time.time()
        )
        files = {"tls.crt": certificate.certificate, "tls.key": certificate.key, "ca.crt": ca.certificate}
        for file, content in files.items():
            (self.tls / file).write_bytes(content)

    @property
    def admin(self) -> str:
        return f"http://127.0.0.1:{ports.DWCP_ADMIN.number}"

    def start(self) -> None:
        """Start the agent and wait until it is ready."""
        self._process = self._supervisor.start_runtime(
            "remote-agent",
            *(*commands.role_arguments("network"), "--config", self._config, "--tls", self.tls),
            *("--data", self.data, "--listen", f"{BRIDGE_ADDRESS}:{ports.DWCP_TRANSPORT.number}"),
            *("--admin", self.admin.removeprefix("http://")),
        )
        self._supervisor.wait_ready(self._process, lambda: responds_ok(f"{self.admin}/ready"))

    def kill(self) -> None:
        """Kill the agent with SIGKILL, as if its host had lost power."""
        assert self._process
        self._process.kill()


@dataclass(frozen=True, kw_only=True)
class PodAgent:
    """A DWCP agent in a pod, controlled with `kubectl exec`."""

    kubectl: Kubectl
    pod: str

    def run(self, script: str) -> str:
        """Run a bash script in the container and return its output."""
        return self.kubectl("exec", "-n", names.NAMESPACE, self.pod, "--", "bash", "-ec", script)

    def request(self, path: str, job: dict[str, str] | None = None) -> Any:
        command = f"curl -s http://localhost:{ports.DWCP_ADMIN.number}{path}"
        if job is not None:
            command += f" -H 'Content-Type: application/json' -d '{json.dumps(job)}'"
            # The replica store requires its token to accept a job.
            command += (
                f' -H "Authorization: Bearer $(cat {commands.AGENT_TOKEN_MOUNT}/{names.DWCP_TOKEN_KEY})"'
            )
        try:
            return json.loads(self.run(command))
        except (CommandError, ValueError):
            return None

    def create_image(self, name: str, mebibytes: int) -> str:
        """Create a file of incompressible data and return its SHA-256 digest."""
        path = f"{commands.DATA_MOUNT}/{name}"
        return self.run(f"head -c {mebibytes}M /dev/urandom > {path}; sha256sum < {path}").split()[0]

    def digest(self, name: str) -> str:
        return self.run(f"sha256sum < {commands.DATA_MOUNT}/{name}").split()[0]


def request_local_agent(admin: str, path: str, job: dict[str, str] | None = None) -> Any:
    """Implement `AdminRequest` for an agent that runs as a local process."""
    body = None if job is None else json.dumps(job).encode()
    request = urllib.request.Request(admin + path, body, {"Content-Type": "application/json"})
    try:
        with urllib.request.urlopen(request, timeout=5) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        return json.loads(error.read() or b"null")
    except (OSError, ValueError):
        return None


def digest_of(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def send(
    request: AdminRequest, name: str, peer: str, *, seconds: float, watch: Callable[[float], None]
) -> dict[str, Any]:
    """Make an agent send a file to a region, and return the final status of the transfer.

    The job is submitted again if it fails or the agent loses it. `watch` is called repeatedly with the
    fraction that has arrived.
    """
    job = {"path": name, "name": name, "peer": peer}
    last: Any = None

    def list_transfers() -> list[dict[str, Any]]:
        response = request(http_paths.DWCP_TRANSFERS, None) or {"transfers": []}
        return [
            transfer
            for transfer in response["transfers"]
            if transfer["direction"] == "out" and transfer["name"] == name
        ]

    earlier = {transfer["id"] for transfer in list_transfers()}

    def is_done() -> bool:
        nonlocal last
        transfers = [transfer for transfer in list_transfers() if transfer["id"] not in earlier]
        if not transfers or transfers[-1]["state"] in ("failed", "cancelled"):
            last = request(http_paths.DWCP_TRANSFERS, job) or last
            return False
        last = transfers[-1]
        watch(last["durable"] / last["size"] if last["size"] else 0.0)
        return bool(last["state"] == "done")

    wait_until(f"{name} is at {peer}", is_done, seconds=seconds, details=lambda: json.dumps(last)[:2000])
    return last if isinstance(last, dict) else {}


class CertificateRenewal:
    """Forces the operator to renew certificates, by replacing them with ones that expire within a month."""

    def __init__(self, region: DeployedRegion) -> None:
        self._region = region
        self._expiring: dict[str, str] = {}

    def begin(self) -> None:
        """Write the expiring certificates to the Secrets, without waiting for the renewal."""
        ca = read_ca(self._region.kubectl)
        issued_at = timedelta(seconds=time.time()) - LIFETIME + RENEW_BEFORE - timedelta(days=1)
        for name in SECRETS:
            current = x509.load_pem_x509_certificate(base64.b64decode(self._secret(name)["data"]["tls.crt"]))
            alt_names = current.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
            expiring = certificate_issuer.issue_certificate(
                ca, alt_names.get_values_for_type(x509.DNSName), issued_at.total_seconds()
            )
            parts = {"tls.crt": expiring.certificate, "tls.key": expiring.key}
            data = {key: base64.b64encode(part).decode() for key, part in parts.items()}
            args = ("secret", name, "-n", names.NAMESPACE, "--type=merge", "-p", json.dumps({"data": data}))
            self._region.kubectl("patch", *args)
            self._expiring[name] = data["tls.crt"]

    def wait(self) -> None:
        """Wait until every pod has the renewed certificates."""
        wait_until(
            "certificates are renewed in every pod",
            self._is_complete,
            seconds=RENEWAL_TIMEOUT_SECONDS,
            interval=2,
        )

    def _is_complete(self) -> bool:
        current = {name: self._secret(name)["data"]["tls.crt"] for name in SECRETS}
        return not self._expiring.items() & current.items() and all(
            self._mounted_certificate(pod) == current[name]
            for name, app in SECRETS.items()
            for pod in self._region.pods(app)
        )

    def _secret(self, name: str) -> Object:
        return self._region.kubectl.get("secret", name, "-n", names.NAMESPACE)

    def _mounted_certificate(self, pod: Object) -> str:
        args = ("exec", "-n", names.NAMESPACE, pod["metadata"]["name"], "--")
        return self._region.kubectl(*args, "base64", "-w0", f"{commands.TLS_MOUNT}/tls.crt").strip()


def read_ca(kubectl: Kubectl) -> certificate_issuer.KeyPair:
    """Read the CA from the operator's namespace, which only an administrator can access."""
    data = kubectl.get("secret", names.OPERATOR_AUTHORITY, "-n", names.SYSTEM_NAMESPACE)["data"]
    return certificate_issuer.KeyPair(
        certificate=base64.b64decode(data["tls.crt"]), key=base64.b64decode(data["tls.key"])
    )
