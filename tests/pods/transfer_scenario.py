"""Images go from one region to another while agents on both sides are killed, and what arrives stays.

The second region is not a cluster of its own, but the agent that it would run, as a process at the site. It
runs with what the generator made for the region. Its certificate is signed by the first region's authority,
as where both share one.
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
from tests.e2e.kubectl import CommandError, Kubectl, Object
from tests.harness.processes import Process
from tests.harness.report import CheckError, Report, check_same
from tests.harness.wait import answers, until
from tests.pods.delivery import Delivery
from tests.pods.fleet import ENVIRONMENT, REGION
from tests.pods.network import SITE

FAR = "far"
ENTRY = f"""
  - name: {FAR}
    network: {{dwcpEndpoint: '{SITE}:{ports.DWCP_TRANSPORT.number}'}}
    security: {{certificates: self-signed}}
"""
"""What makes it a region of the fleet file."""

MEBIBYTES = 512
BACK = "back.img"
BACK_MEBIBYTES = 64
PEER_SECONDS = 120
TRANSFER_SECONDS = 180
JOINED = "a second region joins by an edit and a push, and the running agents know it"
SECRETS = {names.tls_secret(app): app for app in (names.CONSENSUS, names.DWCP)}
"""Secret -> the workload whose pods mount it."""

RENEWED_SECONDS = 90

Ask = Callable[[str, dict[str, str] | None], Any]
"""Path and, for an order, its body -> the answer; None while nobody answers."""


def run_transfers(run: Delivery, report: Report) -> None:
    report.played[f"Region {FAR}"] = "its agent as a process, with the settings that are made for it"
    report.played["Service of type LoadBalancer"] = "has an address, as a cloud's controller would give it"
    far = report.make(JOINED, lambda: _join(run))
    if far is None:
        return
    report.step(
        f"an image of {MEBIBYTES} MiB goes to the other region: either agent is killed in the middle, "
        "certificates are renewed meanwhile, the digest is equal",
        lambda: _send_under_faults(run, far),
    )
    report.step(
        f"an image of {BACK_MEBIBYTES} MiB comes back, through any agent into the store",
        lambda: _receive(run, far),
    )
    report.step(
        "its second version costs a fraction, after a roll-out of the store",
        lambda: _receive_second_version(run, far),
    )


def _join(run: Delivery) -> FarAgent:
    run.fleet.append(ENTRY)
    run.fleet.open_gateway()
    revision = run.fleet.publish("Add a second region")
    run.argo.refresh()
    run.play_balancer()
    run.arrived(revision)
    far = FarAgent(run)
    far.start()
    for agent in (_store(run), *_agents(run)):
        until(f"{agent.pod} knows {FAR}", partial(_knows, agent), seconds=PEER_SECONDS)
    return far


def _agents(run: Delivery) -> list[PodAgent]:
    return [PodAgent(kubectl=run.kubectl, pod=pod["metadata"]["name"]) for pod in run.pods(names.DWCP)]


def _store(run: Delivery) -> PodAgent:
    return PodAgent(kubectl=run.kubectl, pod=f"{names.DWCP_STORE}-0")


def _knows(agent: PodAgent) -> bool:
    return FAR in str(agent.ask(http_paths.DWCP_LINKS))


def _send_under_faults(run: Delivery, far: FarAgent) -> None:
    agent = _store(run)
    name = "disk.img"
    sent = agent.make_image(name, MEBIBYTES)
    killed: list[str] = []
    renewal = Renewal(run)
    renewal.begin()

    def break_things(share: float) -> None:
        if not killed and share > 0.2:
            killed.append("receiver")
            far.kill()
            far.start()
        elif len(killed) == 1 and share > 0.6:
            killed.append("sender")
            run.kill_container(agent.pod)

    send(agent.ask, name, FAR, seconds=TRANSFER_SECONDS, watch=break_things)
    if len(killed) < 2:
        raise CheckError(f"the transfer was over before both were killed; killed: {killed}")
    check_same(name, sent, digest_of(far.data / name))
    renewal.wait()


def _receive(run: Delivery, far: FarAgent) -> None:
    with (far.data / "disk.img").open("rb") as image:
        (far.data / BACK).write_bytes(image.read(BACK_MEBIBYTES << 20))
    _send_back(run, far)


def _receive_second_version(run: Delivery, far: FarAgent) -> None:
    store = ("statefulset", names.DWCP_STORE, "-n", names.NAMESPACE)
    run.kubectl("rollout", "restart", *store)
    run.kubectl("rollout", "status", *store, f"--timeout={PEER_SECONDS}s")
    with (far.data / BACK).open("r+b") as image:
        image.seek(BACK_MEBIBYTES << 19)
        image.write(b"changed" * 1000)
    sent = _send_back(run, far)
    if sent["wire"] > sent["size"] / 20:
        raise CheckError(f"{sent['wire']} bytes went for a few changed pages of {sent['size']}")


def _send_back(run: Delivery, far: FarAgent) -> dict[str, Any]:
    sent = send(
        partial(ask_process, far.admin), BACK, REGION, seconds=TRANSFER_SECONDS, watch=lambda share: None
    )
    check_same(BACK, digest_of(far.data / BACK), _store(run).digest(BACK))
    return sent


class FarAgent:
    def __init__(self, run: Delivery) -> None:
        self._supervisor = run.site.supervisor
        folder = self._supervisor.folder / FAR
        self.data = folder / "data"
        self._config = folder / names.DWCP_CONFIG_FILE
        self._tls = folder / "tls"
        self._process: Process | None = None
        self.data.mkdir(parents=True)
        self._tls.mkdir()
        (made,) = (run.fleet.copy.root / "generated" / ENVIRONMENT / FAR).rglob(
            f"ConfigMap*{names.DWCP_CONFIG}.yaml"
        )
        self._config.write_text(yaml.safe_load(made.read_text())["data"][names.DWCP_CONFIG_FILE])
        signs = authority(run.kubectl)
        certificate = certificate_issuer.certificate(signs, [agent_name(ENVIRONMENT, FAR)], time.time())
        files = {"tls.crt": certificate.certificate, "tls.key": certificate.key, "ca.crt": signs.certificate}
        for file, content in files.items():
            (self._tls / file).write_bytes(content)

    @property
    def admin(self) -> str:
        return f"http://127.0.0.1:{ports.DWCP_ADMIN.number}"

    def start(self) -> None:
        """Start it and wait until it takes orders."""
        self._process = self._supervisor.start_runtime(
            f"{FAR}-agent",
            *(*commands.arguments("network"), "--config", self._config, "--tls", self._tls),
            *("--data", self.data, "--listen", f"{SITE}:{ports.DWCP_TRANSPORT.number}"),
            *("--admin", self.admin.removeprefix("http://")),
        )
        self._supervisor.ready(self._process, lambda: answers(f"{self.admin}/ready"))

    def kill(self) -> None:
        """kill -9, as when its machine loses power."""
        assert self._process
        self._process.kill()


@dataclass(frozen=True, kw_only=True)
class PodAgent:
    kubectl: Kubectl
    pod: str

    def run(self, script: str) -> str:
        """What a script prints that bash runs in the container."""
        return self.kubectl("exec", "-n", names.NAMESPACE, self.pod, "--", "bash", "-ec", script)

    def ask(self, path: str, order: dict[str, str] | None = None) -> Any:
        words = f"curl -s http://localhost:{ports.DWCP_ADMIN.number}{path}"
        if order is not None:
            words += f" -H 'Content-Type: application/json' -d '{json.dumps(order)}'"
            # The store takes orders from whoever has its token.
            words += f' -H "Authorization: Bearer $(cat {commands.AGENT_TOKEN_MOUNT}/{names.DWCP_TOKEN_KEY})"'
        try:
            return json.loads(self.run(words))
        except (CommandError, ValueError):
            return None

    def make_image(self, name: str, mebibytes: int) -> str:
        """Fill a file with what can't be compressed; returns its digest."""
        path = f"{commands.DATA_MOUNT}/{name}"
        return self.run(f"head -c {mebibytes}M /dev/urandom > {path}; sha256sum < {path}").split()[0]

    def digest(self, name: str) -> str:
        return self.run(f"sha256sum < {commands.DATA_MOUNT}/{name}").split()[0]


def ask_process(admin: str, path: str, order: dict[str, str] | None = None) -> Any:
    """See `Ask`; for an agent that is a process here."""
    body = None if order is None else json.dumps(order).encode()
    request = urllib.request.Request(admin + path, body, {"Content-Type": "application/json"})
    try:
        with urllib.request.urlopen(request, timeout=5) as answer:
            return json.load(answer)
    except urllib.error.HTTPError as error:
        return json.loads(error.read() or b"null")
    except (OSError, ValueError):
        return None


def digest_of(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def send(ask: Ask, name: str, peer: str, *, seconds: float, watch: Callable[[float], None]) -> dict[str, Any]:
    """Have an agent send a file to a region, and order it again where the agent has forgotten it, until it is
    there. `watch` is called with the share that has arrived, again and again. Returns the last progress."""
    order = {"path": name, "name": name, "peer": peer}
    last: Any = None

    def runs_of_it() -> list[dict[str, Any]]:
        listed = ask(http_paths.DWCP_TRANSFERS, None) or {"transfers": []}
        return [run for run in listed["transfers"] if run["direction"] == "out" and run["name"] == name]

    earlier = {run["id"] for run in runs_of_it()}

    def arrived() -> bool:
        nonlocal last
        runs = [run for run in runs_of_it() if run["id"] not in earlier]
        if not runs or runs[-1]["state"] in ("failed", "cancelled"):
            last = ask(http_paths.DWCP_TRANSFERS, order) or last
            return False
        last = runs[-1]
        watch(last["durable"] / last["size"] if last["size"] else 0.0)
        return bool(last["state"] == "done")

    until(f"{name} is at {peer}", arrived, seconds=seconds, seen=lambda: json.dumps(last)[:2000])
    return last if isinstance(last, dict) else {}


class Renewal:
    """Puts certificates into the Secrets that end within a month, which the operator doesn't let stand."""

    def __init__(self, run: Delivery) -> None:
        self._run = run
        self._due: dict[str, str] = {}

    def begin(self) -> None:
        """Return at once, whatever becomes of it."""
        signs = authority(self._run.kubectl)
        issued = timedelta(seconds=time.time()) - LIFETIME + RENEW_BEFORE - timedelta(days=1)
        for name in SECRETS:
            now = x509.load_pem_x509_certificate(base64.b64decode(self._secret(name)["data"]["tls.crt"]))
            whom = now.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
            made = certificate_issuer.certificate(
                signs, whom.get_values_for_type(x509.DNSName), issued.total_seconds()
            )
            parts = {"tls.crt": made.certificate, "tls.key": made.key}
            data = {key: base64.b64encode(part).decode() for key, part in parts.items()}
            words = ("secret", name, "-n", names.NAMESPACE, "--type=merge", "-p", json.dumps({"data": data}))
            self._run.kubectl("patch", *words)
            self._due[name] = data["tls.crt"]

    def wait(self) -> None:
        """Until new certificates are in every pod."""
        until("certificates are renewed in every pod", self._is_over, seconds=RENEWED_SECONDS, interval=2)

    def _is_over(self) -> bool:
        wanted = {name: self._secret(name)["data"]["tls.crt"] for name in SECRETS}
        return not self._due.items() & wanted.items() and all(
            self._mounted(pod) == wanted[name] for name, app in SECRETS.items() for pod in self._run.pods(app)
        )

    def _secret(self, name: str) -> Object:
        return self._run.kubectl.get("secret", name, "-n", names.NAMESPACE)

    def _mounted(self, pod: Object) -> str:
        words = ("exec", "-n", names.NAMESPACE, pod["metadata"]["name"], "--")
        return self._run.kubectl(*words, "base64", "-w0", f"{commands.TLS_MOUNT}/tls.crt").strip()


def authority(kubectl: Kubectl) -> certificate_issuer.Pair:
    """Read from the operator's own namespace, which only an administrator can."""
    data = kubectl.get("secret", names.OPERATOR_AUTHORITY, "-n", names.SYSTEM_NAMESPACE)["data"]
    return certificate_issuer.Pair(
        certificate=base64.b64decode(data["tls.crt"]), key=base64.b64decode(data["tls.key"])
    )
