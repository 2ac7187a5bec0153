"""Pods as network namespaces, each with Istio's agent, its iptables rules and an Envoy proxy."""

from __future__ import annotations

import ctypes
import json
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from tests.harness.kubectl import Object, run
from tests.harness.processes import Process, Supervisor
from tests.harness.toolchain import BINARIES, tool_source
from tests.harness.wait import is_listening, responds_ok
from tests.istio.envoy import ENVOY
from tests.istio.mesh import SUBNET, Mesh, containers_of, named_ports

BRIDGE_ADDRESS: Final = f"{SUBNET}.1"

UPSTREAM_ENVOY: Final = {"PILOT_ENABLE_METADATA_EXCHANGE": "false", "PILOT_ENABLE_ALPN_FILTER": "false"}
"""Settings of istiod that turn off the filters that only Istio's own build of Envoy has."""

_PROXY_GROUP = "1337"
"""Istio's iptables rules do not redirect the connections of this group."""

BOOTSTRAP_TEMPLATE = "tools/packaging/common/envoy_bootstrap.json"
_HTTP_PORTS = ("http", "http-admin", "metrics")
_CLONE_NEWNET = 0x40000000
_LIBC = ctypes.CDLL(None, use_errno=True)


def _check(result: int) -> None:
    if result:
        raise OSError(ctypes.get_errno(), "cannot change the network namespace")


@contextmanager
def network_namespace(pid: int | None) -> Iterator[None]:
    """Move this thread into the network namespace of a process, or into a new one."""
    with Path("/proc/thread-self/ns/net").open("rb") as original:
        if pid is None:
            _check(_LIBC.unshare(_CLONE_NEWNET))
        else:
            with Path(f"/proc/{pid}/ns/net").open("rb") as target:
                _check(_LIBC.setns(target.fileno(), _CLONE_NEWNET))
        try:
            yield
        finally:
            _check(_LIBC.setns(original.fileno(), _CLONE_NEWNET))


def _ip(*commands: str) -> None:
    run(["ip", "-batch", "-"], stdin="\n".join(commands))


@contextmanager
def private_network() -> Iterator[None]:
    """Run the block, and the processes that it starts, in a network that has no route to the outside."""
    with network_namespace(None):
        _ip("link set lo up", "link add pods up type bridge", f"address add {BRIDGE_ADDRESS}/24 dev pods")
        yield


@dataclass(frozen=True, kw_only=True)
class RunningPod:
    address: str
    server: Process

    def network(self) -> AbstractContextManager[None]:
        """A context in which new sockets and processes belong to the pod."""
        return network_namespace(self.server.handle.pid)


def start_pod(
    supervisor: Supervisor, mesh: Mesh, pod: Object, proxy_settings: Object | None = None
) -> RunningPod:
    """Give a pod its network, an echo server on its HTTP ports and, if it has one, its proxy.

    `proxy_settings` has additional fields of Istio's ProxyConfig.
    """
    name, address = pod["metadata"]["name"], pod["status"]["podIP"]
    number = address.rpartition(".")[2]
    containers = containers_of(pod)
    served = [str(port) for label, port in named_ports(pod).items() if label in _HTTP_PORTS]
    with network_namespace(None):
        _ip("link set lo up")
        server = supervisor.start(name, [sys.executable, Path(__file__).with_name("echo_server.py"), *served])
        supervisor.wait_ready(server, lambda: all(is_listening(int(port)) for port in served))
    running = RunningPod(address=address, server=server)
    _ip(f"link add pod{number} up master pods type veth peer name eth0 netns {server.handle.pid}")
    with running.network():
        _ip(
            "link set eth0 up",
            f"address add {address}/24 dev eth0",
            f"route add default via {BRIDGE_ADDRESS}",
        )

    if "istio-validation" in containers:
        # The CNI plugin installs the rules that this init container describes and then checks.
        checks = ("--run-validation", "--skip-rule-apply")
        arguments = [each for each in containers["istio-validation"]["args"] if each not in checks]
        with running.network():
            run([BINARIES / "pilot-agent", *arguments], environment={"CLOUD_PLATFORM": "none"})
    if "istio-proxy" in containers:
        _start_proxy(supervisor, mesh, pod, running, proxy_settings or {})
    return running


def _start_proxy(
    supervisor: Supervisor, mesh: Mesh, pod: Object, running: RunningPod, settings: Object
) -> None:
    container = containers_of(pod)["istio-proxy"]
    name, namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
    account = pod["spec"]["serviceAccountName"]
    token = mesh.kubectl("create", "token", account, "-n", namespace, "--audience=istio-ca")
    directory = supervisor.directory / name
    files = {
        "var/run/secrets/tokens/istio-token": token.strip(),
        "var/run/secrets/istio/root-cert.pem": mesh.root_certificate,
        "etc/istio/pod/labels": "\n".join(f'{k}="{v}"' for k, v in pod["metadata"]["labels"].items()),
    }
    for path, content in files.items():
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_text(content)
    (directory / "etc/istio/proxy").mkdir()
    proxy_config = {
        "binaryPath": str(ENVOY),
        "proxyBootstrapTemplatePath": str(tool_source("pilot-agent") / BOOTSTRAP_TEMPLATE),
        "discoveryAddress": mesh.xds_address,
        "concurrency": 1,
        "terminationDrainDuration": "0s",
        **settings,
    }
    environment = {
        **{each["name"]: each["value"] for each in container["env"] if "value" in each},
        "POD_NAME": name,
        "POD_NAMESPACE": namespace,
        "SERVICE_ACCOUNT": account,
        "INSTANCE_IP": running.address,
        "PROXY_CONFIG": json.dumps(proxy_config),
        "CA_ADDR": mesh.xds_address,
        # Otherwise the agent queries the metadata services of three clouds.
        "CLOUD_PLATFORM": "none",
    }
    arguments = [each.replace("$(POD_NAMESPACE)", namespace) for each in container["args"]]
    command = ["setpriv", f"--regid={_PROXY_GROUP}", "--clear-groups", "--pdeathsig=keep"]
    with running.network():
        agent = supervisor.start(
            f"{name}-proxy",
            [*command, BINARIES / "pilot-agent", *arguments],
            environment=environment,
            cwd=directory,
        )
        supervisor.wait_ready(agent, lambda: responds_ok("http://127.0.0.1:15021/healthz/ready"))
