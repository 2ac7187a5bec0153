"""Serve the add-ons' charts to Argo CD and to the CI, which cannot download the real ones here.

Each chart has fixed objects, which run the add-on's real controllers.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from tests.fakes.source_server import SourceServer
from tests.harness.crds import CrdSet
from tests.harness.kubectl import Object, run
from tests.harness.toolchain import BINARIES
from tests.platform import add_ons, images, monitoring_stack
from tests.platform.disaster import velero

_CERT_MANAGER_GROUP: Final = "cert-manager.io"
_MONITORING_GROUP: Final = "monitoring.coreos.com"
CRD_GROUPS: Final = frozenset({_CERT_MANAGER_GROUP, _MONITORING_GROUP})

_MONITORING_KINDS: Final = ("Prometheus", "PrometheusRule", "PodMonitor", "ServiceMonitor", "Probe")


def write_images(directory: Path) -> list[Path]:
    return [
        *monitoring_stack.write_prometheus_images(directory),
        *velero.write_images(directory),
        *images.write_cert_manager(directory),
    ]


@dataclass(frozen=True, kw_only=True)
class ChartMirror:
    server: SourceServer
    crds: CrdSet
    kubeconfig: Path
    """Even a dry run of `velero install` needs a kubeconfig."""

    def fleet_settings(self, add_on: str) -> Object:
        """Return the settings that install an add-on from this mirror."""
        return {"defaults": {"addOns": {add_on: {"repository": f"{self.server.url}/charts"}}}}

    def publish(self, application: Object) -> None:
        """Publish the chart that a generated Application installs."""
        source = application["spec"]["source"]
        name = source["chart"]
        metadata = {"apiVersion": "v2", "name": name, "version": source["targetRevision"]}
        documents = [json.dumps(_without_descriptions(each)) for each in self._objects(application)]
        self.server.add_chart(
            {
                f"{name}/Chart.yaml": json.dumps(metadata),
                f"{name}/objects.yaml": "\n---\n".join(documents),
                f"{name}/templates/all.yaml": '{{ .Files.Get "objects.yaml" }}',
            }
        )

    def _objects(self, application: Object) -> Sequence[Object]:
        source = application["spec"]["source"]
        if source["chart"] == "velero":
            return _velero(source["helm"]["valuesObject"], self.kubeconfig)

        if source["chart"] == "cert-manager":
            # On simulated nodes, no pod would answer for the webhook.
            objects = add_ons.cert_manager_objects()
            controller = [each for each in objects if "webhook" not in each["metadata"]["name"]]
            return [*self.crds.in_groups({_CERT_MANAGER_GROUP}), *controller]

        crds = self.crds.in_groups({_MONITORING_GROUP})
        used_crds = [crd for crd in crds if crd["spec"]["names"]["kind"] in _MONITORING_KINDS]
        stack = monitoring_stack.Stack(application)
        # Deleting a namespace takes half of its pods' longest grace period, which would be ten minutes.
        stack.values["prometheus"]["prometheusSpec"]["terminationGracePeriodSeconds"] = 30
        return [*used_crds, *stack.prometheus_objects()]


def _velero(values: Object, kubeconfig: Path) -> list[Object]:
    """Return the objects of `velero install`. Like the chart's pods, its pods mount `cloud-credentials`."""
    options = [
        f"--kubeconfig={kubeconfig}",
        f"--image={velero.IMAGE}",
        f"--plugins={values['initContainers'][0]['image']}",
        f"--features={values['configuration']['features']}",
        f"--use-node-agent={values['deployNodeAgent']}",
        f"--velero-pod-cpu-request={values['resources']['requests']['cpu']}",
        "--no-default-backup-location",
        "--use-volume-snapshots=false",
        "--secret-file=/dev/stdin",
    ]
    output = run([BINARIES / "velero", "install", *options, "--dry-run", "--output=json"], stdin="unused")
    objects = [each for each in json.loads(output)["items"] if each["kind"] not in ("Namespace", "Secret")]

    # As in the chart, the server waits for the backup password.
    (server,) = (each for each in objects if each["kind"] == "Deployment")
    server["spec"]["template"]["spec"]["initContainers"][0]["env"] = values["initContainers"][0]["env"]

    # This is the name that the chart gives the binding.
    (binding,) = (each for each in objects if each["kind"] == "ClusterRoleBinding")
    binding["metadata"]["name"] = "velero-server"
    return objects


def _without_descriptions(value: Any) -> Any:
    """Descriptions make up most of a CRD, and Argo CD would compare them at every poll."""
    if isinstance(value, list):
        return [_without_descriptions(item) for item in value]
    if not isinstance(value, dict):
        return value

    result = {}
    for key, item in value.items():
        if key != "description" or not isinstance(item, str):
            result[key] = _without_descriptions(item)
    return result
