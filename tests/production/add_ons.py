"""Install the add-ons from the charts in their Go modules, with the values of the generated Applications."""

from __future__ import annotations

import json
import shutil
from pathlib import Path
from typing import Final

import yaml

from charts_py.contract import names, third_party
from images import file_tree
from tests.harness.apply import apply_crds
from tests.harness.crds import external_secrets_crds
from tests.harness.kubectl import Kubectl, Object, as_list, run
from tests.harness.toolchain import BINARIES, tool_source
from tests.istio.proxies import BOOTSTRAP_TEMPLATE
from tests.platform import add_ons as platform_add_ons
from tests.platform import images, monitoring_stack
from tests.platform.deployment import create_cluster_issuer
from tests.platform.fleet import ENVIRONMENT, REGION
from tests.platform.monitoring_failures import Webhook
from tests.platform.monitoring_scenario import WATCHDOG, create_receivers_secret
from tests.platform.platform import TIMEOUT_SECONDS, Platform
from tests.pods.network import BRIDGE_ADDRESS
from tests.production.fleet import CLIENT_NODE, WEBHOOK_PORT

CRD_GROUPS: Final = frozenset({"cert-manager.io", "monitoring.coreos.com", "externaldns.k8s.io"})

SIMULATED: Final = {
    "Installation of the add-ons": "by kubectl, from their Go modules, with locally built images",
    "Istio's proxy": "Istio's agent with upstream Envoy",
    "cert-manager": "its real controllers and webhook in one pod each, without the CA injector",
    "Issuer letsencrypt": "a CA issuer",
    "External Secrets": "the controller of 0.16 instead of 2.9, without its webhook",
    "Argo Rollouts": "the manifests of its release instead of the chart, with one pod",
    monitoring_stack.CHART: "its main objects, built from NovaCron's values",
    "Slack, PagerDuty and the heartbeat service": "a webhook that records their requests",
    "external-dns": "only its CRD; the clients connect to the gateway's Service",
}

_HUB: Final = "docker.io/novacron"
_TAG: Final = "test"
_PROXY_USER: Final = 1337


def install_cert_manager(platform: Platform) -> None:
    kubectl = platform.kubectl
    apply_crds(kubectl, platform.crds.in_groups(CRD_GROUPS))
    platform.load_images(images.write_cert_manager(platform.supervisor.directory))
    platform_add_ons.install_cert_manager(kubectl)
    public_issuer = {
        "apiVersion": "cert-manager.io/v1",
        "kind": "ClusterIssuer",
        "metadata": {"name": "letsencrypt"},
        "spec": {"ca": {"secretName": "novacron-ca"}},
    }
    platform_add_ons.apply_when_admitted(kubectl, [public_issuer])
    create_cluster_issuer(platform, kubectl)


def install_istio(platform: Platform) -> None:
    source = tool_source("pilot-agent")
    _load_program(platform, "pilot-discovery", image="pilot")
    _load_proxy(platform, source)
    charts = source / "manifests" / "charts"
    local_images = (f"global.hub={_HUB}", f"global.tag={_TAG}")
    _install_chart(platform, "istio-base", charts / "base")
    _install_chart(platform, "istiod", charts / "istio-control" / "istio-discovery", *local_images)
    wait_for_rollout(platform.kubectl, "istiod", names.ISTIO_NAMESPACE)
    _install_chart(platform, "istio-gateway", charts / "gateway", "imagePullPolicy=Never")


def install_metrics_server(platform: Platform) -> None:
    name = "metrics-server"
    _load_program(platform, name, image=name)
    chart = tool_source(name) / "charts" / name
    _install_chart(platform, name, chart, f"image.repository={_HUB}/{name}", f"image.tag={_TAG}")


def install_external_secrets(platform: Platform) -> None:
    name = "external-secrets"
    _load_program(platform, name, image=name)
    deploy = tool_source(name) / "deploy"
    apply_crds(platform.kubectl, external_secrets_crds())

    # The module lacks the optional subchart for Bitwarden, and Helm refuses a chart with a missing one.
    chart = shutil.copytree(deploy / "charts" / name, platform.supervisor.directory / name)
    metadata = yaml.safe_load((chart / "Chart.yaml").read_text())
    del metadata["dependencies"]
    (chart / "Chart.yaml").write_text(yaml.safe_dump(metadata))
    image = (f"image.repository={_HUB}/{name}", f"image.tag={_TAG}")
    _install_chart(platform, name, chart, *image, "webhook.create=false", "certController.create=false")


def install_argo_rollouts(platform: Platform) -> None:
    name = "argo-rollouts"
    _load_program(platform, "rollouts-controller", image=name)
    objects = _parse((tool_source("rollouts-controller") / "manifests" / "install.yaml").read_text())
    (deployment,) = (manifest for manifest in objects if manifest["kind"] == "Deployment")
    (container,) = deployment["spec"]["template"]["spec"]["containers"]
    container.update(image=f"{_HUB}/{name}:{_TAG}", imagePullPolicy="Never")
    container["resources"] = {"requests": {"cpu": "50m"}}
    _apply(platform.kubectl, name, objects)


def install_monitoring(platform: Platform) -> None:
    kubectl = platform.kubectl
    # The two Prometheus pods then run on the other nodes, so that one is lost with the replica store.
    _remove_default_volumes(CLIENT_NODE, kubectl)
    platform.load_images(monitoring_stack.write_images(platform.supervisor.directory))
    stack = monitoring_stack.Stack(
        monitoring_stack.find_application(platform.fleet.root, ENVIRONMENT, REGION)
    )
    webhook = Webhook(url=f"http://{BRIDGE_ADDRESS}:{WEBHOOK_PORT}")
    objects = stack.alerting_objects(f"{webhook.url}/pagerduty")
    _apply(kubectl, stack.namespace, [*objects, stack.api_server_monitor(), WATCHDOG])
    create_receivers_secret(kubectl, webhook)


def wait_for_rollout(kubectl: Kubectl, deployment: str, namespace: str) -> None:
    kubectl("rollout", "status", "deployment", deployment, "-n", namespace, seconds=TIMEOUT_SECONDS)


def _remove_default_volumes(node: str, kubectl: Kubectl) -> None:
    for volume in kubectl.items("persistentvolumes"):
        name = volume["metadata"]["name"]
        if name.startswith(f"{node}-") and volume["spec"]["storageClassName"] != names.CONSENSUS:
            kubectl("delete", "persistentvolume", name)


def _load_program(platform: Platform, tool: str, *, image: str) -> None:
    layers = [images.program_layer(tool, tool)]
    name = f"{_HUB}/{image}:{_TAG}"
    platform.load_images([images.write_image(platform.supervisor.directory, name, layers, f"/{tool}")])


def _load_proxy(platform: Platform, source: Path) -> None:
    """Load an image with the layout of Istio's `proxyv2`."""
    template = file_tree.file((source / BOOTSTRAP_TEMPLATE).read_bytes())
    agent = "usr/local/bin/pilot-agent"
    layers = [
        images.downloaded_layer("debian"),
        images.program_layer("envoy", "usr/local/bin/envoy"),
        images.program_layer(
            "pilot-agent", agent, **{"var/lib/istio/envoy/envoy_bootstrap_tmpl.json": template}
        ),
    ]
    name = f"{_HUB}/proxyv2:{_TAG}"
    archive = images.write_image(platform.supervisor.directory, name, layers, f"/{agent}", user=_PROXY_USER)
    platform.load_images([archive])


def _install_chart(platform: Platform, release: str, chart: Path, *overrides: str) -> None:
    application = monitoring_stack.find_application(platform.fleet.root, ENVIRONMENT, REGION, release)
    namespace = application["spec"]["destination"]["namespace"]
    values = application["spec"]["source"]["helm"]["valuesObject"]
    options = [f"--namespace={namespace}", f"--kube-version={third_party.KUBERNETES_VERSIONS[-1]}"]
    options += [f"--set={override}" for override in overrides]
    text = run(
        [BINARIES / "helm", "template", release, chart, *options, "--values=-"], stdin=json.dumps(values)
    )
    _apply(platform.kubectl, namespace, _parse(text))


def _apply(kubectl: Kubectl, namespace: str, objects: list[Object]) -> None:
    kubectl.apply([{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}])
    kubectl("apply", "--server-side", "-n", namespace, "-f", "-", stdin=as_list(objects))


def _parse(text: str) -> list[Object]:
    return [manifest for manifest in yaml.load_all(text, yaml.CSafeLoader) if manifest]
