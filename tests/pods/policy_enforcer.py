"""Run kube-router on each node to enforce NetworkPolicies, which the bridge CNI plugin ignores."""

from __future__ import annotations

from charts_py.contract.access import ports
from tests.e2e.control_plane import SERVICE_CIDR, ControlPlane
from tests.e2e.kubectl import run
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.pods.network import BRIDGE_ADDRESS
from tests.pods.node import Node

_ALLOWED_MARK = "0x10000/0x10000"
"""kube-router sets this packet mark when a policy allows a connection."""


def start_enforcer(supervisor: Supervisor, node: Node, cluster: ControlPlane) -> None:
    """Start kube-router on the node, and wait until it has installed its iptables chains.

    The test clients run outside the cluster and inspect pods directly, as an administrator does with
    `kubectl port-forward`, so their connections are exempt. Their DWCP connections are not: those stand for
    hosts and other regions, which only the gateway's policy may admit.
    """
    # kube-proxy gives a client's connection to a Service the address of the node that forwards it.
    from_tests = ("-s", f"{BRIDGE_ADDRESS}/24", "-p", "tcp", "!", "--dport", str(ports.DWCP_TRANSPORT.number))
    iptables = (*node.enter, "iptables", "--wait")
    run(
        [
            *iptables,
            "-t",
            "mangle",
            "-A",
            "PREROUTING",
            *from_tests,
            "-j",
            "MARK",
            "--set-xmark",
            _ALLOWED_MARK,
        ]
    )
    process = supervisor.start(
        f"{node.name}-kube-router",
        [
            *node.enter,
            BINARIES / "kube-router",
            *("--run-firewall=true", "--run-router=false", "--run-service-proxy=false", "--enable-cni=false"),
            f"--kubeconfig={cluster.kubeconfig}",
            f"--hostname-override={node.name}",
            f"--service-cluster-ip-range={SERVICE_CIDR}",
        ],
        environment={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"},
    )
    supervisor.wait_ready(process, lambda: "KUBE-ROUTER-FORWARD" in run([*iptables, "-S", "FORWARD"]))
