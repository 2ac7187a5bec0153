"""A Kubernetes API server with a real istiod as its validating and injecting webhook."""

from __future__ import annotations

import base64
import functools
import json
import os
import re
import subprocess
import urllib.request
import uuid
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from charts_py.contract.names import FEDERATION, ISTIO_NAMESPACE
from charts_py.contract.region import Region
from charts_py.fleet.read import read_fleet
from charts_py.resources import federation
from charts_py.resources.network.dns import api_hosts
from charts_py.resources.prerequisites import helm
from tests import worker
from tests.harness.apply import apply_crds
from tests.harness.control_plane import LOOPBACK, ControlPlane, start_control_plane, start_etcd
from tests.harness.kubectl import Kubectl, Object, as_list, run
from tests.harness.processes import Supervisor
from tests.harness.region_tree import read_region
from tests.harness.toolchain import BINARIES, CHECKOUT
from tests.harness.wait import responds_ok, wait_until
from tests.istio.xds_client import CLUSTERS, LISTENERS, ROUTES, XdsClient, proxy_id

GATEWAY: Final = "istio-ingressgateway"
WEBHOOK_KINDS: Final = ("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration")
WORKLOAD_KINDS: Final = ("Deployment", "StatefulSet", "DaemonSet")

SUBNET: Final = "10.244.0"
NODE: Final = "node"

NO_ENDPOINTS: Final = "pilot_eds_no_instances"
"""The entry of istiod's push status for Services without pods, such as those of add-ons that do not run."""

_ROUTE_NAME = re.compile(r'"routeConfigName":\s*"([^"]+)"')
_REJECTION_COUNTER = re.compile(
    r"^(?:pilot_total_rejected_configs|pilot_total_xds_rejects|pilot_total_xds_internal_errors"
    r"|sidecar_injection_failure_total)\b.* [1-9]\S*$",
    re.MULTILINE,
)

_ENVOY_FILTER_CAUTION = (
    "Schema validation warning: EnvoyFilter exposes internal implementation details that may change at any "
    "time. Prefer other APIs if possible, and exercise extreme caution, especially around upgrades."
)
"""Istio reports this for every EnvoyFilter, whatever it contains."""


@functools.cache
def regions() -> dict[str, Region]:
    """The regions of the example fleet, by path."""
    environments = read_fleet(CHECKOUT / "fleet")
    return {region.path: region for environment in environments for region in environment.regions}


def generated_objects(region: Region) -> list[Object]:
    """The objects in the region's cluster, in apply order. They include the Deployment from Karmada."""
    directory = CHECKOUT / "generated" / region.path
    files = [file for _, wave in read_region(directory).waves() for file in wave]
    local = [file.object for file in files if not file.path.is_relative_to(directory / FEDERATION)]
    return [*local, *json.loads(json.dumps(federation.member_cluster_objects(region, {})))]


def find(objects: Iterable[Object], kind: str, name: str) -> Object:
    return next(each for each in objects if (each["kind"], each["metadata"]["name"]) == (kind, name))


def pod_of(workload: Object) -> Object:
    """A pod as the workload's controller would create it, with the workload's name."""
    template = workload["spec"]["template"]
    identity = {key: workload["metadata"][key] for key in ("name", "namespace")}
    claims = [each["metadata"]["name"] for each in workload["spec"].get("volumeClaimTemplates", ())]
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in claims]
    spec = {**template["spec"], "nodeName": NODE, "volumes": [*template["spec"].get("volumes", ()), *volumes]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"] | identity, "spec": spec}


def containers_of(pod: Object) -> dict[str, Object]:
    return {
        each["name"]: each for each in (*pod["spec"].get("initContainers", ()), *pod["spec"]["containers"])
    }


def named_ports(pod: Object) -> dict[str, int]:
    ports = (port for container in containers_of(pod).values() for port in container.get("ports", ()))
    return {port["name"]: port["containerPort"] for port in ports if "name" in port}


@dataclass(frozen=True, kw_only=True)
class Mesh:
    """An Istio installation. Only istiod runs: the pods are API objects without containers."""

    cluster: ControlPlane
    xds_address: str
    plaintext_xds_port: int
    debug_url: str
    root_certificate: str
    gateway_certificate: str
    gateway_workload: Object

    @property
    def kubectl(self) -> Kubectl:
        return self.cluster.kubectl

    def load(self, objects: Iterable[Object]) -> dict[str, Object]:
        """Apply the objects, and create one ready pod of each workload and of the gateway.

        Kinds of other add-ons are skipped, because Istio does not read them. Returns the pods by name.

        Raises:
            CommandError: The API server or istiod rejected an object or a pod.
        """
        served = set(self.kubectl("api-versions").split())
        known = [each for each in objects if each["apiVersion"] in served or "istio.io" in each["apiVersion"]]
        namespaces = sorted({each["metadata"].get("namespace", "default") for each in known})
        accounts = [
            {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default", "namespace": name}}
            for name in namespaces
        ]
        self.kubectl.apply([*map(_namespace, namespaces), *accounts, *known])
        workloads = [self.gateway_workload, *(each for each in known if each["kind"] in WORKLOAD_KINDS)]
        pods = [self._create_pod(each, f"{SUBNET}.{number}") for number, each in enumerate(workloads, 10)]
        services = self.kubectl.items("services", "--all-namespaces")
        self.kubectl.apply(
            [_endpoints(each, pod) for each in services for pod in pods if _selects(each, pod)]
        )
        return {pod["metadata"]["name"]: pod for pod in pods}

    def _create_pod(self, workload: Object, address: str) -> Object:
        self.kubectl("create", "-f", "-", stdin=json.dumps(pod_of(workload)))
        ready = [{"type": "Ready", "status": "True"}]
        status = {"phase": "Running", "podIP": address, "podIPs": [{"ip": address}], "conditions": ready}
        path = "/api/v1/namespaces/{namespace}/pods/{name}/status".format(**workload["metadata"])
        pod: Object = self.cluster.request(path, {"status": status})
        return pod

    def analyze(self) -> list[str]:
        """The warnings and errors of `istioctl analyze` for the whole cluster, except its fixed caution."""
        options = ("--all-namespaces", "--output=json", "--output-threshold=Warning", "--timeout=3m")
        result = subprocess.run(
            [BINARIES / "istioctl", "analyze", *options],
            env={**os.environ, **self.kubectl.environment},
            capture_output=True,
            text=True,
            check=False,
        )
        assert result.stdout.lstrip().startswith("["), f"istioctl analyze failed: {result.stderr}"
        findings = [each for each in json.loads(result.stdout) if each["message"] != _ENVOY_FILTER_CAUTION]
        return [f"{each['code']} {each['origin']}: {each['message']}" for each in findings]

    @contextmanager
    def simulated_proxies(self, pods: Iterable[Object]) -> Iterator[None]:
        """Have istiod generate the clusters, listeners and routes of every pod that has a proxy."""
        with ExitStack() as stack:
            clients = {}
            for pod in pods:
                if proxy := containers_of(pod).get("istio-proxy"):
                    client = XdsClient((LOOPBACK, self.plaintext_xds_port), pod, proxy["args"][1])
                    clients[proxy_id(pod)] = stack.enter_context(closing(client))
                    client.subscribe(CLUSTERS)
                    client.subscribe(LISTENERS)
            wait_until("all proxies are connected", lambda: self._proxies() >= set(clients), seconds=60)
            self._wait_for_push()
            for name, client in clients.items():
                client.subscribe(ROUTES, set(_ROUTE_NAME.findall(self.proxy_configuration(name))))
            yield

    def proxy_configuration(self, proxy: str) -> str:
        """The Envoy configuration that istiod generates for a connected proxy, as JSON."""
        return self._get(f"/debug/config_dump?proxyID={proxy}")

    def rejections(self) -> list[str]:
        """The conflicts that istiod found, and all that istiod or a proxy has rejected."""
        assert self._proxies(), "without a connected proxy, istiod generates no configuration"
        # istiod publishes the status of a push when the next push starts.
        self._wait_for_push()
        self._wait_for_push()
        status = json.loads(self._get("/debug/push_status"))
        conflicts = [f"{name}: {details}" for name, details in status.items() if name != NO_ENDPOINTS]
        return [*conflicts, *_REJECTION_COUNTER.findall(self._get("/metrics"))]

    def _wait_for_push(self) -> None:
        """Add a marker service, and wait until it has reached every proxy. Earlier changes precede it."""
        host = f"marker-{uuid.uuid4().hex}.invalid"
        marker = {
            "apiVersion": "networking.istio.io/v1",
            "kind": "ServiceEntry",
            "metadata": {"name": "marker", "namespace": ISTIO_NAMESPACE},
            "spec": {"hosts": [host], "ports": [{"name": "http", "number": 80, "protocol": "HTTP"}]},
        }
        self.kubectl.apply([marker])
        wait_until(
            "every proxy has the current configuration",
            lambda: all(host in self.proxy_configuration(proxy) for proxy in self._proxies()),
            seconds=60,
        )

    def _proxies(self) -> set[str]:
        return {each["proxy"] for each in json.loads(self._get("/debug/syncz")) or ()}

    def _get(self, path: str) -> str:
        with urllib.request.urlopen(f"{self.debug_url}{path}", timeout=30) as response:
            body: bytes = response.read()
        return body.decode()


def start_mesh(
    supervisor: Supervisor,
    region: Region,
    *,
    address: str = LOOPBACK,
    istiod_environment: Mapping[str, str] | None = None,
) -> Mesh:
    """Start a control plane, and install Istio with the chart values of the region's add-on.

    Args:
        address: The address at which proxies reach istiod.
        istiod_environment: Additional environment variables of istiod.
    """
    cluster = start_control_plane(supervisor, start_etcd(supervisor), "mesh", controllers=False)
    kubectl = cluster.kubectl
    chart = _render_charts(supervisor.directory, region)
    apply_crds(kubectl, [each for each in chart if each["kind"] == "CustomResourceDefinition"])
    certificate, secret = _gateway_secret(region)
    rest = [each for each in chart if each["kind"] not in ("CustomResourceDefinition", *WEBHOOK_KINDS)]
    zones = {"topology.kubernetes.io/region": region.name, "topology.kubernetes.io/zone": f"{region.name}a"}
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": NODE, "labels": zones}}
    kubectl.apply([_namespace(ISTIO_NAMESPACE), *rest, secret, node])

    debug, webhook = (f"{LOOPBACK}:{worker.port()}" for _ in range(2))
    xds, plaintext = f"{address}:{worker.port()}", worker.port()
    istiod = supervisor.start(
        "istiod",
        [
            *(BINARIES / "pilot-discovery", "discovery", f"--kubeconfig={cluster.kubeconfig}"),
            *(f"--httpAddr={debug}", f"--httpsAddr={webhook}", f"--secureGRPCAddr={xds}"),
            *(f"--grpcAddr={LOOPBACK}:{plaintext}", "--monitoringAddr=", "--ctrlz_port=0"),
        ],
        environment={
            "POD_NAMESPACE": ISTIO_NAMESPACE,
            "POD_NAME": "istiod",
            "ISTIOD_CUSTOM_HOST": ",".join({LOOPBACK, address}),
            # The webhooks are registered below, by URL instead of by Service.
            "INJECTION_WEBHOOK_CONFIG_NAME": "",
            "VALIDATION_WEBHOOK_CONFIG_NAME": "",
            # A cached route would not report its conflicts again.
            "PILOT_ENABLE_XDS_CACHE": "false",
            **(istiod_environment or {}),
        },
    )
    supervisor.wait_ready(istiod, lambda: responds_ok(f"http://{debug}/ready"))
    root = kubectl.get("secret", "istio-ca-secret", "-n", ISTIO_NAMESPACE)["data"]["ca-cert.pem"]
    kubectl.apply([_with_url(each, webhook, root) for each in chart if each["kind"] in WEBHOOK_KINDS])
    wait_until(
        "the API server calls istiod's webhooks",
        lambda: "denied the request" in _error_for_invalid_object(kubectl),
        seconds=60,
        details=lambda: _error_for_invalid_object(kubectl),
    )
    return Mesh(
        cluster=cluster,
        plaintext_xds_port=plaintext,
        xds_address=xds,
        debug_url=f"http://{debug}",
        root_certificate=base64.b64decode(root).decode(),
        gateway_certificate=certificate,
        gateway_workload=find(chart, "Deployment", GATEWAY),
    )


def _render_charts(directory: Path, region: Region) -> list[Object]:
    """Render the charts that are embedded in istioctl: CRDs, istiod and an ingress gateway."""
    values = helm.istiod(region)
    settings = directory / "istio-operator.json"
    # istioctl overwrites this chart value with the setting of the component.
    cni = {"enabled": values["pilot"]["cni"]["enabled"]}
    spec = {"profile": "default", "values": values, "components": {"cni": cni}}
    settings.write_text(
        json.dumps({"apiVersion": "install.istio.io/v1alpha1", "kind": "IstioOperator", "spec": spec})
    )
    # A build from source has no image tag. No test pulls the images.
    command = [BINARIES / "istioctl", "manifest", "generate", "-f", settings, "--set", "tag=unused"]
    text = run(command, environment={"KUBECONFIG": os.devnull})
    return [each for each in yaml.load_all(text, yaml.CSafeLoader) if each]


def _with_url(configuration: Object, address: str, ca_bundle: str) -> Object:
    def redirect(webhook: Object) -> Object:
        url = f"https://{address}{webhook['clientConfig']['service']['path']}"
        if configuration["kind"] == "ValidatingWebhookConfiguration":
            # Like the base chart's default webhook, also validate objects that have no revision label.
            webhook = {**webhook, "objectSelector": {}}
        return {**webhook, "clientConfig": {"url": url, "caBundle": ca_bundle}, "failurePolicy": "Fail"}

    return {**configuration, "webhooks": [redirect(each) for each in configuration["webhooks"]]}


def _error_for_invalid_object(kubectl: Kubectl) -> str:
    probe = {
        "apiVersion": "networking.istio.io/v1",
        "kind": "Gateway",
        "metadata": {"name": "probe", "namespace": ISTIO_NAMESPACE},
        "spec": {},
    }
    return kubectl.error_output("create", "--dry-run=server", "-f", "-", stdin=as_list([probe]))


def _selects(service: Object, pod: Object) -> bool:
    selector = service["spec"].get("selector")
    same_namespace = service["metadata"]["namespace"] == pod["metadata"]["namespace"]
    return bool(same_namespace and selector and selector.items() <= pod["metadata"]["labels"].items())


def _endpoints(service: Object, pod: Object) -> Object:
    """The EndpointSlice that the controller manager would create."""
    name = service["metadata"]["name"]
    target = {key: pod["metadata"][key] for key in ("name", "namespace")}
    numbers = named_ports(pod)
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {
            **target,
            "name": f"{name}.{target['name']}",
            "labels": {"kubernetes.io/service-name": name},
        },
        "addressType": "IPv4",
        "endpoints": [{"addresses": [pod["status"]["podIP"]], "targetRef": {"kind": "Pod", **target}}],
        "ports": [
            {"name": port["name"], "port": numbers.get(port["targetPort"], port["targetPort"])}
            for port in service["spec"]["ports"]
        ],
    }


def _namespace(name: str) -> Object:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


def _gateway_secret(region: Region) -> tuple[str, Object]:
    """A self-signed certificate for the API's hosts, and the Secret that cert-manager would create."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name.from_rfc4514_string("CN=gateway")
    hosts = [x509.DNSName(host) for host in api_hosts(region).values() or ["unused.example"]]
    now = datetime.now(UTC)
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), 1, now - timedelta(1), now + timedelta(1))
        .add_extension(x509.SubjectAlternativeName(hosts), critical=False)
        .sign(key, hashes.SHA256())
        .public_bytes(Encoding.PEM)
        .decode()
    )
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
    return certificate, {
        "apiVersion": "v1",
        "kind": "Secret",
        "type": "kubernetes.io/tls",
        "metadata": {"name": region.service_mesh.gateway_secret, "namespace": ISTIO_NAMESPACE},
        "stringData": {"tls.crt": certificate, "tls.key": private},
    }
