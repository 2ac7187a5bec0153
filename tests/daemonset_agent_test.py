"""What the tree starts are agents: the generated containers' own words, and real processes."""

import json
import os
import signal
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
import trustme
import yaml

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.access.certificates import agent_name
from charts_py.contract.processes import agent_memory, commands, shutdown_timing
from charts_py.contract.schema.load import load
from charts_py.contract.settings.dwcp import AgentConfig
from dwcp_runtime.cli.roles import runtime_exit_codes
from dwcp_runtime.encoding.pages import PAGE
from dwcp_runtime.transport.wire.limits import DEFAULT_BLOCK
from tests import worker
from tests.fakes.transfer_agent import issue
from tests.repository import ROOT, printed

REGIONS = ["example/local", "production/us-east-1"]

START = (
    "import dataclasses, json, sys\n"
    "from charts_py.contract.access import ports\n"
    "from charts_py.contract.processes import commands\n"
    "mounts, published = (json.loads(sys.argv.pop(1)) for _ in range(2))\n"
    "for name in ('TLS_MOUNT', 'DATA_MOUNT'):\n"
    "    setattr(commands, name, mounts.get(getattr(commands, name), getattr(commands, name)))\n"
    "for name in ('DWCP_TRANSPORT', 'DWCP_ADMIN'):\n"
    "    port = getattr(ports, name)\n"
    "    setattr(ports, name, dataclasses.replace(port, number=published[str(port.number)]))\n"
    "from dwcp_runtime.cli.runtime import main\n"
    "main()\n"
)
"""The image's entry point, where the paths of the mounts and the ports lead elsewhere."""


def manifest(region: str, kind: str, name: str) -> dict[str, Any]:
    (file,) = (ROOT / "generated" / region / "dwcp" / "dwcp").glob(f"{kind}*_{name}.yaml")
    found: dict[str, Any] = yaml.safe_load(file.read_text())
    return found


AGENT, STORE = ("DaemonSet", names.DWCP), ("StatefulSet", names.DWCP_STORE)


def pod(region: str, workload: tuple[str, str] = AGENT) -> dict[str, Any]:
    found: dict[str, Any] = manifest(region, *workload)["spec"]["template"]["spec"]
    return found


def config(region: str) -> str:
    text: str = manifest(region, "ConfigMap", names.DWCP_CONFIG)["data"][names.DWCP_CONFIG_FILE]
    return text


def own_names(region: str) -> list[str]:
    """As the Certificate says; where the operator issues, it takes the agent's name."""
    if region.startswith("example/"):
        return [agent_name(*region.split("/"))]
    found: list[str] = manifest(region, "Certificate", f"{names.DWCP}-tls")["spec"]["dnsNames"]
    return found


class Container:
    """The generated container as a process, its mounts below a folder."""

    def __init__(
        self, region: str, folder: Path, authority: trustme.CA, workload: tuple[str, str] = AGENT
    ) -> None:
        folder.mkdir(exist_ok=True)
        self.spec = pod(region, workload)["containers"][0]
        volumes = {volume["name"]: volume for volume in pod(region, workload)["volumes"]}
        self.mounts: dict[str, str] = {}
        for mount in self.spec["volumeMounts"]:
            place = folder / mount["name"]
            place.mkdir()
            self.mounts[mount["mountPath"]] = str(place)
            volume = volumes.get(mount["name"], {})  # claims have none
            if "configMap" in volume:
                found = manifest(region, "ConfigMap", volume["configMap"]["name"])
                for name, text in found["data"].items():
                    (place / name).write_text(text)
            elif volume.get("secret", {}).get("secretName") == names.DWCP_TOKEN:
                (place / names.DWCP_TOKEN_KEY).write_text("0123456789abcdef" * 4)
            elif "secret" in volume:
                issue(authority, place, *own_names(region))
        self.data = Path(self.mounts[commands.DATA_MOUNT])
        numbers = [port["containerPort"] for port in self.spec["ports"]]
        self.published = {str(number): worker.port() for number in numbers}
        self.ports = {port["name"]: self.published[str(port["containerPort"])] for port in self.spec["ports"]}

    def environment(self) -> dict[str, str]:
        """Exactly what the container gets, and where the image would find Python's modules."""
        found = {"PYTHONPATH": str(ROOT)}
        for entry in self.spec["env"]:
            found[entry["name"]] = self.mounted(entry.get("value", "from the pod"))
        return found

    def mounted(self, value: str) -> str:
        """A path of the container as one of this machine."""
        for path, place in self.mounts.items():
            if value.startswith(f"{path}/"):
                return place + value.removeprefix(path)
        return value

    @contextmanager
    def started(self) -> Iterator[subprocess.Popen[str]]:
        process = subprocess.Popen(
            [sys.executable, "-c", START, json.dumps(self.mounts), json.dumps(self.published)]
            + [self.mounted(each) for each in self.spec["args"]],
            cwd="/",
            env=self.environment(),
            stderr=subprocess.PIPE,
            text=True,
        )
        try:
            yield process
        finally:
            process.kill()
            process.communicate()

    def probe(self, name: str) -> int:
        """The status of one of the pod's probes, as the kubelet asks; 0 while nobody answers."""
        wanted = self.spec[name]["httpGet"]
        url = f"http://127.0.0.1:{self.ports[wanted['port']]}{wanted['path']}"
        try:
            with urllib.request.urlopen(url, timeout=self.spec[name]["timeoutSeconds"]) as answer:
                return int(answer.status)
        except urllib.error.HTTPError as answer:
            return answer.code
        except OSError:
            return 0


def serving(process: subprocess.Popen[str]) -> list[str]:
    """What the agent logged until it serves."""
    assert process.stderr is not None
    events = []
    for line in process.stderr:
        events.append(json.loads(line)["event"] if line.startswith("{") else line)
        if events[-1] == "serving":
            return events
    raise AssertionError(f"ended after {events}")


@pytest.mark.slow
@pytest.mark.parametrize("workload", [AGENT, STORE], ids=["agent", "store"])
@pytest.mark.parametrize("region", REGIONS)
def test_the_generated_container_is_live_and_ready_by_its_own_probes(tmp_path, region, workload):
    container = Container(region, tmp_path, trustme.CA(), workload)
    with container.started() as process:
        assert serving(process) == ["serving"]
        startup = container.spec["startupProbe"]
        end = time.monotonic() + startup["periodSeconds"] * startup["failureThreshold"]
        while container.probe("startupProbe") != 200 and time.monotonic() < end:
            time.sleep(0.05)
        assert [container.probe(f"{kind}Probe") for kind in ("startup", "liveness", "readiness")] == [200] * 3
        process.send_signal(signal.SIGTERM)
        assert process.wait(20) == runtime_exit_codes.OK


@pytest.mark.slow
def test_a_peers_file_reaches_the_stores_data_volume_through_the_agent_that_it_dials(tmp_path: Path):
    region = "production/us-east-1"
    authority = trustme.CA()
    (peer, *_) = load(AgentConfig, yaml.safe_load(config(region))).peers
    issue(authority, tmp_path / "peer", agent_name("production", peer.region))
    (tmp_path / "disk.img").write_bytes(os.urandom(1 << 20))
    store = Container(region, tmp_path / "store", authority, STORE)
    with store.started() as keeping:
        serving(keeping)
        container = Container(region, tmp_path / "pod", authority)
        (place,) = (each for each in container.spec["env"] if each["name"] == commands.STORE_VARIABLE)
        assert place["value"] == f"{names.DWCP_STORE}:{ports.DWCP_TRANSPORT.number}"
        place["value"] = f"127.0.0.1:{store.ports['dwcp']}"
        with container.started() as process:
            serving(process)
            send(tmp_path, container.ports["dwcp"], region)
    assert (store.data / "vm" / "disk.img").read_bytes() == (tmp_path / "disk.img").read_bytes()
    assert not (container.data / "vm").exists()


def send(folder: Path, port: str, region: str) -> None:
    words = ["send", str(folder / "disk.img"), f"127.0.0.1:{port}/vm/disk.img", "--patience", "5"]
    words += ["--tls", str(folder / "peer"), "--peer", agent_name(*region.split("/"))]
    printed(sys.executable, "-m", "dwcp_runtime.cli.dwcp", *words)


@pytest.mark.parametrize("region", REGIONS)
def test_only_the_data_and_scratch_folders_can_be_written_to(region: str):
    (container,) = pod(region)["containers"]
    writable = {mount["mountPath"] for mount in container["volumeMounts"] if not mount.get("readOnly")}
    assert writable == {commands.DATA_MOUNT, "/tmp"}
    assert container["securityContext"]["readOnlyRootFilesystem"]


@pytest.mark.parametrize("region", REGIONS)
def test_the_agent_has_drained_before_the_kubelet_kills_it(region: str):
    (container,) = pod(region)["containers"]
    sleep = container["lifecycle"]["preStop"]["sleep"]["seconds"]
    assert "--grace" not in container["args"]
    assert sleep + shutdown_timing.AGENT_DRAIN_SECONDS < pod(region)["terminationGracePeriodSeconds"]


def test_the_contract_counts_memory_in_the_agents_own_units():
    assert agent_memory.BLOCK_BYTES == DEFAULT_BLOCK
    assert agent_memory.PAGE_BYTES == PAGE
