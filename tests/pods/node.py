"""Run a real Kubernetes node (containerd, runc, kubelet and kube-proxy) in its own Linux namespaces."""

from __future__ import annotations

import json
import os
import signal
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import yaml

from charts_py.contract.access.certificates import CLUSTER_DOMAIN
from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import CommandError, is_ready, run
from tests.harness.processes import Process, Supervisor
from tests.harness.toolchain import BINARIES
from tests.pods import cgroups, network
from tests.pods.prerequisites import find_cni_dir

DISK: Final = "100Gi"
PAUSE: Final = "docker.io/novacron/pause:1"
CNI_CONFIG: Final = "cni/10-pods.conflist"
_REGISTRY_CONFIG: Final = "certs.d"

_PRIVATE_MOUNTS_SCRIPT = """
mount --make-rprivate /
mount -t tmpfs tmpfs /run
for place in lib log; do
  mkdir -p /run/$place /run/$place-work
  mount -t overlay overlay -o lowerdir=/var/$place,upperdir=/run/$place,workdir=/run/$place-work /var/$place
done
mkdir -p "$1/kubelet" /var/lib/kubelet
mount --bind --make-shared "$1/kubelet" /var/lib/kubelet
touch "$1/ready"
exec sleep infinity
"""
"""The kubelet and the CNI plugins have hard-coded paths. This script gives each node private copies of
them. Velero's node agent reads the pods' volumes through the shared mount of the kubelet's directory.
"""


@dataclass(frozen=True, kw_only=True)
class Node:
    """A running node.

    Its IP addresses are derived from `number`. `enter` is a command prefix that runs a command on the node,
    and `socket` is containerd's socket.
    """

    name: str
    number: int
    enter: Sequence[str]
    socket: Path

    def ctr(self, *args: str | Path, seconds: float = 240) -> str:
        command = [*self.enter, BINARIES / "ctr", "-a", self.socket, "-n", "k8s.io", *args]
        return run(command, seconds=seconds)

    def trust_registry(self, host: str, ca_file: Path) -> None:
        directory = self.socket.parent / _REGISTRY_CONFIG / host
        directory.mkdir(parents=True)
        (directory / "ca.crt").write_bytes(ca_file.read_bytes())

    def kill(self, container_id: str) -> None:
        """Kill a container's processes to simulate a crash. The kubelet restarts the container."""
        self.ctr("tasks", "kill", "-s", "SIGKILL", "--all", container_id)


def start_node(supervisor: Supervisor, run_name: str, number: int) -> Node:
    """Create a node's namespaces and start containerd, without joining a cluster."""
    name = f"node-{number}"
    directory = supervisor.directory / name
    directory.mkdir()
    ready = directory / "ready"
    holder = supervisor.start(
        name, ["unshare", "--net", "--mount", "sh", "-ec", _PRIVATE_MOUNTS_SCRIPT, "sh", directory]
    )
    supervisor.wait_ready(holder, ready.exists)
    enter = ("nsenter", "--target", str(holder.handle.pid), "--net", "--mount", "--")
    network.connect_node(number, holder.handle.pid, enter)
    cgroups.create(f"{run_name}/{name}")
    node = Node(name=name, number=number, enter=enter, socket=directory / "containerd.sock")
    (directory / "cni").mkdir()
    (directory / CNI_CONFIG).write_text(_cni_config(number))
    (directory / "containerd.toml").write_text(_containerd_config(node, directory))
    containerd = supervisor.start(
        f"{name}-containerd",
        [*enter, BINARIES / "containerd", "--config", directory / "containerd.toml"],
        # containerd searches PATH for its shim.
        environment={"PATH": f"{BINARIES}:/usr/sbin:/usr/bin:/sbin:/bin"},
    )
    supervisor.wait_ready(containerd, lambda: _containerd_responds(node))
    # The kubelet's cAdvisor looks only at this path. Without it, there are no metrics for containers.
    run([*enter, "ln", "-s", node.socket, "/run/containerd/containerd.sock"])
    return node


def join(supervisor: Supervisor, node: Node, cluster: ControlPlane, run_name: str) -> Process:
    """Start the kubelet and kube-proxy so that the node joins the cluster. Return the kubelet process."""
    directory = supervisor.directory / node.name
    kubelet, proxy = directory / "kubelet.yaml", directory / "kube-proxy.yaml"
    kubelet.write_text(yaml.safe_dump(_kubelet_config(node, f"/{run_name}/{node.name}")))
    proxy.write_text(yaml.safe_dump(_kube_proxy_config(node, cluster)))
    environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
    process = supervisor.start(
        f"{node.name}-kubelet",
        [
            *node.enter,
            BINARIES / "kubelet",
            f"--config={kubelet}",
            f"--kubeconfig={cluster.kubeconfig}",
            f"--hostname-override={node.name}",
            f"--node-ip={network.node_address(node.number)}",
        ],
        environment=environment,
    )
    supervisor.start(
        f"{node.name}-kube-proxy",
        [*node.enter, BINARIES / "kube-proxy", f"--config={proxy}"],
        environment=environment,
    )
    return process


def wait_until_joined(supervisor: Supervisor, node: Node, kubelet: Process, cluster: ControlPlane) -> None:
    def ready() -> bool:
        manifest = cluster.kubectl.find("node", node.name)
        return manifest is not None and is_ready(manifest)

    supervisor.wait_ready(kubelet, ready)
    # Without localStorageCapacityIsolation, the kubelet reports no ephemeral storage, so the scheduler could
    # not allocate any.
    disk = {"ephemeral-storage": DISK}
    status = json.dumps({"status": {"capacity": disk, "allocatable": disk}})
    cluster.kubectl("patch", "node", node.name, "--subresource=status", "--type=merge", "-p", status)


def power_off(supervisor: Supervisor, node: Node, run_name: str) -> None:
    """Disconnect a node, and kill its daemons and containers."""
    network.ip_batch(f"link delete {node.name}")
    namespace = Path(f"/proc/{supervisor.process_named(node.name).handle.pid}/ns/net").readlink()
    # containerd's shims leave their process group, and the containers have their own namespaces.
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(FileNotFoundError, ProcessLookupError):
            if _is_container(process, node, run_name) or (process / "ns/net").readlink() == namespace:
                os.kill(int(process.name), signal.SIGKILL)


@contextmanager
def powered_off(node: Node, run_name: str) -> Iterator[None]:
    """Kill a disconnected node's containers, and keep its kubelet from restarting them during the block."""
    kubelet = int(run(["pgrep", "--full", f"kubelet .*--hostname-override={node.name} "]))
    os.kill(kubelet, signal.SIGSTOP)
    try:
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(FileNotFoundError, ProcessLookupError):
                if _is_container(process, node, run_name):
                    os.kill(int(process.name), signal.SIGKILL)
        yield
    finally:
        os.kill(kubelet, signal.SIGCONT)


def _is_container(process: Path, node: Node, run_name: str) -> bool:
    return f"/{run_name}/{node.name}/" in (process / "cgroup").read_text()


def _containerd_responds(node: Node) -> bool:
    try:
        return bool(node.ctr("version", seconds=5))
    except (CommandError, subprocess.TimeoutExpired):
        return False


def _cni_config(number: int) -> str:
    bridge = {
        "type": "bridge",
        "bridge": "pods",
        "isGateway": True,
        "hairpinMode": True,
        "ipam": {
            "type": "host-local",
            "ranges": [[{"subnet": network.node_pod_cidr(number)}]],
            "routes": [{"dst": "0.0.0.0/0"}],
        },
    }
    plugins = [bridge, {"type": "portmap", "capabilities": {"portMappings": True}}]
    return json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": plugins})


def _containerd_config(node: Node, directory: Path) -> str:
    return f"""version = 3
root = "{directory / "containerd"}"
state = "/run/containerd"
[grpc]
  address = "{node.socket}"
[plugins."io.containerd.cri.v1.images".pinned_images]
  sandbox = "{PAUSE}"
[plugins."io.containerd.cri.v1.images".registry]
  config_path = "{directory / _REGISTRY_CONFIG}"
[plugins."io.containerd.cri.v1.runtime"]
  # Where root lacks CAP_SYS_RESOURCE, as in many containers, no pod would start without it.
  restrict_oom_score_adj = true
  [plugins."io.containerd.cri.v1.runtime".cni]
    bin_dirs = ["{find_cni_dir()}", "{BINARIES}"]
    conf_dir = "{directory / "cni"}"
  [plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    [plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc.options]
      BinaryName = "{BINARIES / "runc"}"
"""


def _kubelet_config(node: Node, cgroup: str) -> dict[str, object]:
    return {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        # Only this run can reach the kubelet.
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"},
        "containerRuntimeEndpoint": f"unix://{node.socket}",
        "cgroupDriver": "cgroupfs",
        "cgroupRoot": cgroup,
        "failCgroupV1": False,
        "failSwapOn": False,
        # The kubelet cannot determine the size of the host's disk.
        "localStorageCapacityIsolation": False,
        # The disk belongs to the host, and its usage should not affect this run.
        "evictionHard": {"nodefs.available": "1%", "imagefs.available": "1%"},
        "imageGCHighThresholdPercent": 100,
        "clusterDNS": [network.CLUSTER_DNS],
        "clusterDomain": CLUSTER_DOMAIN,
        "resolvConf": "",
        # Determines how soon a pod sees a changed Secret or ConfigMap. The default is one minute.
        "syncFrequency": "10s",
    }


def _kube_proxy_config(node: Node, cluster: ControlPlane) -> dict[str, object]:
    return {
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
        "kind": "KubeProxyConfiguration",
        "mode": "iptables",
        "clientConnection": {"kubeconfig": str(cluster.kubeconfig)},
        "hostnameOverride": node.name,
        "clusterCIDR": network.POD_CIDR,
        # The host's conntrack limits cannot be set from inside a network namespace.
        "conntrack": {"maxPerCore": 0, "tcpEstablishedTimeout": "0s", "tcpCloseWaitTimeout": "0s"},
    }
