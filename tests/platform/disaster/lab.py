"""The hub, Git repository and bucket that survive a disaster, and the region's cluster, which does not."""

from __future__ import annotations

import json
import os
import re
import shutil
import threading
from contextlib import ExitStack, suppress
from functools import partial
from itertools import count
from pathlib import Path
from typing import Final

from charts_py.contract import names
from tests.harness.argo import describe, is_settled
from tests.harness.background import background
from tests.harness.control_plane import ControlPlane, start_control_plane, start_etcd, write_kubeconfig
from tests.harness.crds import CrdSet
from tests.harness.fake_metrics_api import FakeMetricsApi
from tests.harness.kubectl import CommandError, Kubectl
from tests.harness.processes import Supervisor
from tests.platform import add_ons, cluster, deployment, external_secrets
from tests.platform.disaster import velero
from tests.platform.fleet import ENVIRONMENT, REGION, Fleet
from tests.platform.platform import Platform, pod_problems, wait_for
from tests.platform.terminal import Terminal
from tests.pods import local_cluster, network
from tests.pods.fleet import GATEWAY
from tests.pods.node import power_off

CRD_GROUPS: Final = add_ons.CRD_GROUPS - {"monitoring.coreos.com", "velero.io"} | {"snapshot.storage.k8s.io"}
HOST: Final = "kvm-1"

_cluster_numbers = count(3)
"""The other scenarios use the addresses and node numbers of the first two clusters."""


class Lab:
    """`platform` is the region's current cluster. Closing `stack` stops everything."""

    platform: Platform

    def __init__(self, supervisor: Supervisor, run_name: str, crds: CrdSet, stack: ExitStack) -> None:
        self.supervisor = supervisor
        self._run_name = run_name
        self._crds = crds
        directory = supervisor.directory

        network.create_bridge()
        stack.callback(network.ip_batch, "link delete site")
        self._cluster = stack.enter_context(ExitStack())
        self.bucket = cluster.start_s3(supervisor) / cluster.BUCKETS[0]
        self._images = [*deployment.all_images(directory), *velero.write_images(directory)]

        hub = start_control_plane(supervisor, start_etcd(supervisor), "hub", controllers=False)
        self.argo = cluster.start_polling_argo(supervisor, hub.kubectl, crds)
        self.fleet = _create_fleet(directory / "fleet")
        self._kubeconfigs = {hub.name: str(hub.kubeconfig)}

    @property
    def kubectl(self) -> Kubectl:
        return self.platform.kubectl

    def shell(self, script: str, typed: str = "") -> str:
        """Run commands in the fleet repository. Return their output, which also goes to `terminal.log`."""
        variables = {
            "KUBECONFIG": os.pathsep.join(reversed(self._kubeconfigs.values())),
            "ARGOCD_OPTS": f"--server {self.argo.server} --plaintext",
        }
        return Terminal(fleet=self.fleet, home=self.supervisor.directory, variables=variables)(script, typed)

    def create_cluster(self, context: str = REGION) -> None:
        """Start an empty cluster with two nodes, and install the add-ons, the issuer and Velero.

        The new cluster becomes `platform`, and gets this kubeconfig context. Earlier clusters keep running.
        """
        supervisor = self._cluster.enter_context(Supervisor(keep=True))
        number = next(_cluster_numbers)
        address = f"10.77.0.{number}"
        network.ip_batch(f"address add {address}/24 dev site")
        plane, nodes = local_cluster.start_nodes(
            supervisor,
            self._run_name,
            self._images,
            enforce_policies=True,
            numbers=(2 * number, 2 * number + 1),
            address=address,
        )
        for node in nodes:
            self._cluster.callback(power_off, supervisor, node, self._run_name)
        network.route_services(nodes[0].number)
        network.use_cluster_dns(supervisor.directory / "resolv.conf", address)
        self._cluster.enter_context(FakeMetricsApi.serving(plane))
        cluster.add_zones_and_volumes(plane.kubectl, nodes, supervisor.directory / "local-volumes")

        kubeconfig = supervisor.directory / "kubeconfig"
        write_kubeconfig(kubeconfig, context, plane.server, plane.certificate, plane.token)
        self._kubeconfigs[context] = str(kubeconfig)
        self.platform = Platform(
            kubectl=plane.kubectl,
            nodes=nodes,
            argo=self.argo,
            fleet=self.fleet,
            run_name=self._run_name,
            supervisor=supervisor,
            crds=self._crds,
        )
        self._cluster.enter_context(background(partial(_simulate_controllers, plane)))
        deployment.install_add_ons(self.platform, plane.kubectl, CRD_GROUPS)
        velero.set_password(plane.kubectl, supervisor.directory)
        velero.install(plane.kubectl, supervisor.directory)

    def destroy_cluster(self) -> None:
        """Kill the nodes without warning, stop the control plane, and delete all disks."""
        self._cluster.close()
        for directory in self.platform.supervisor.directory.glob("*/"):
            if directory.name != "logs":
                shutil.rmtree(directory)

    def wait_until_synced(self, revision: str) -> None:
        """Wait until every Application, including the roots, is Synced and Healthy."""
        layers = self.fleet.layers(REGION)
        expected = {names.region_application(ENVIRONMENT, REGION, layer) for layer in layers}

        def unsettled() -> list[str]:
            applications = self.argo.applications()
            descriptions = []
            for name in sorted(expected | applications.keys()):
                if not is_settled(applications.get(name, {}), revision):
                    descriptions.append(describe(applications.get(name), name))
            return descriptions

        wait_for(
            "every Application is Synced and Healthy",
            lambda: not unsettled(),
            lambda: "\n".join([*unsettled(), pod_problems(self.kubectl)]),
        )


def _create_fleet(directory: Path) -> Fleet:
    """Return the suite's fleet without monitoring, with one etcd member, a host and a team's volume."""
    fleet = Fleet.create(directory)
    fleet.reset()
    with fleet.edit_region() as region:
        del region["monitoring"], region["dashboards"]
        region["dwcp"]["acp"]["nodes"] = 1
        region["network"] = {"dwcpEndpoint": GATEWAY}
        region["store"] = {"hosts": [{"name": HOST}]}

    manifests = fleet.root / "fleet" / "manifests" / ENVIRONMENT
    manifests.mkdir(parents=True)
    shutil.copy(Path(__file__).with_name("team.yaml"), manifests)
    # Those manifests sync before the app, so they must create the team's namespace.
    app = fleet.root / "fleet" / "app" / "main.py"
    app.write_text(re.sub(r" +kplus\.Namespace\(.*\n", "", app.read_text()))
    return fleet


def _simulate_controllers(plane: ControlPlane, stop: threading.Event) -> None:
    """Act as the External Secrets Operator, and as the cloud controller that provides a load balancer."""
    gateway = ("service", names.DWCP_GATEWAY, "-n", names.NAMESPACE)
    status = json.dumps({"status": {"loadBalancer": {"ingress": [{"ip": "10.77.0.100"}]}}})
    while not stop.wait(10):
        # Like a real controller, try again if an object is missing or has just been deleted.
        with suppress(CommandError):
            external_secrets.reconcile(plane.kubectl)
            plane.kubectl("patch", *gateway, "--subresource=status", "--type=merge", "-p", status)
