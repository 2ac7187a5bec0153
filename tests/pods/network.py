"""The addresses of a run, the lines between its nodes, and the names that its DNS knows.

All of it is inside the run's own network. CoreDNS is a process beside the nodes, behind the Service that pods
ask.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.access.certificates import CLUSTER_DOMAIN
from tests.e2e.control_plane import SERVICES, ControlPlane
from tests.e2e.kubectl import run
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.harness.wait import listens

SITE = "10.77.0.1"
"""Where control planes, DNS and clients are."""

PODS = "10.79.0.0/16"

CLUSTER_DNS = "10.96.0.10"
_SERVICE = {"name": "kube-dns", "namespace": "kube-system"}
_PORTS = [{"name": "dns", "port": 53, "protocol": "UDP"}, {"name": "dns-tcp", "port": 53, "protocol": "TCP"}]

_COREFILE = """.:53 {{
  bind {address}
  errors
  kubernetes {domain} in-addr.arpa {{
    kubeconfig {kubeconfig}
  }}
}}
"""
"""It forwards nothing: a name of somewhere else is refused."""


def node_address(number: int) -> str:
    return f"10.77.0.{10 + number}"


def node_pods(number: int) -> str:
    return f"10.79.{number}.0/24"


def lay_site() -> None:
    batch("link add site type bridge", f"addr add {SITE}/24 dev site", "link set site up")


def plug(number: int, process: int, enter: Sequence[str]) -> None:
    """Join a node to the bridge, and tell both sides which pods are where.

    Args:
        number: The node's.
        process: One that is in its network.
        enter: What runs a command in there.
    """
    line = f"node-{number}"
    batch(
        f"link add {line} type veth peer name eth0 netns {process}",
        f"link set {line} master site up",
    )
    batch(
        "link set lo up",
        f"addr add {node_address(number)}/24 dev eth0",
        "link set eth0 up",
        # Other nodes' pods, and nothing beyond: the site leads nowhere else.
        f"route add default via {SITE}",
        enter=enter,
    )
    batch(f"route add {node_pods(number)} via {node_address(number)}")
    settings = {
        "net.ipv4.ip_forward": 1,
        # A pod that asks a Service may be answered by one on the same bridge; the answer, too, must pass the
        # packet filter, which undoes what it did to the question.
        "net.bridge.bridge-nf-call-iptables": 1,
    }
    run([*enter, "sysctl", "-qw", *(f"{name}={value}" for name, value in settings.items())])


@contextmanager
def unplugged(number: int) -> Iterator[None]:
    """Leave a node without a network during the block. To everybody else it is dead."""
    batch(f"link set node-{number} down")
    try:
        yield
    finally:
        batch(f"link set node-{number} up")


def route_services(number: int) -> None:
    run(["sysctl", "-qw", "net.ipv4.ip_forward=1"])
    batch(f"route add {SERVICES} via {node_address(number)}")


def batch(*lines: str, enter: Sequence[str] = ()) -> None:
    """Run commands of `ip`, one a line."""
    run([*enter, "ip", "-batch", "-"], stdin="\n".join(lines))


def start_dns(supervisor: Supervisor, cluster: ControlPlane) -> None:
    corefile = supervisor.folder / cluster.name / "Corefile"
    corefile.write_text(_COREFILE.format(address=SITE, domain=CLUSTER_DOMAIN, kubeconfig=cluster.kubeconfig))
    process = supervisor.start(f"{cluster.name}-coredns", [BINARIES / "coredns", "-conf", corefile])
    cluster.kubectl.apply(
        [
            {
                "apiVersion": "v1",
                "kind": "Service",
                "metadata": {**_SERVICE, "labels": {"k8s-app": "kube-dns"}},
                "spec": {"clusterIP": CLUSTER_DNS, "ports": _PORTS},
            },
            {
                "apiVersion": "discovery.k8s.io/v1",
                "kind": "EndpointSlice",
                "metadata": {**_SERVICE, "labels": {"kubernetes.io/service-name": "kube-dns"}},
                "addressType": "IPv4",
                "endpoints": [{"addresses": [SITE], "conditions": {"ready": True}}],
                "ports": _PORTS,
            },
        ]
    )
    supervisor.ready(process, lambda: listens(53, SITE))


def ask_cluster_dns(file: Path) -> None:
    """Let clients at the site find Services and pods by the names that pods use."""
    search = " ".join((f"{names.NAMESPACE}.svc.{CLUSTER_DOMAIN}", f"svc.{CLUSTER_DOMAIN}", CLUSTER_DOMAIN))
    file.write_text(f"nameserver {SITE}\nsearch {search}\noptions ndots:5\n")
    # The mounts are this run's own: nobody else sees another file there.
    run(["mount", "--bind", file, Path("/etc/resolv.conf").resolve()])
