"""Install cert-manager, CloudNativePG and its Barman Cloud plugin from the files in their pinned Go modules.

Argo CD cannot download the Helm charts here. The Deployments get the values that NovaCron would pass to them.
"""

from __future__ import annotations

import copy
import json
from functools import partial
from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract import names, third_party
from charts_py.resources.prerequisites import availability
from tests.harness.apply import apply_crds
from tests.harness.crds import MODULES
from tests.harness.kubectl import Kubectl, Object, as_list, run
from tests.harness.toolchain import BINARIES, find_toolchain
from tests.platform import external_secrets, images
from tests.platform.platform import wait_for, wait_for_pods

CRD_GROUPS: Final = frozenset(
    {"cert-manager.io", "postgresql.cnpg.io", "barmancloud.cnpg.io", "monitoring.coreos.com", "velero.io"}
)
SIMULATED: Final = {
    "Helm charts of the add-ons": "the manifests in their Go modules, with NovaCron's values",
    "cert-manager's programs": "its real controllers and webhook, without leader election and CA injector",
    "Installation of the add-ons": "by kubectl; cert-manager has one replica and no liveness probe",
    **external_secrets.SIMULATED,
}

_CERT_MANAGER: Final = "cert-manager"


def install(kubectl: Kubectl, crds: list[Object]) -> None:
    """Install the add-ons, whose images must be on the nodes, and wait until their pods are Ready."""
    apply_crds(kubectl, [*map(_with_enabled_schedules, crds), *external_secrets.crds()])
    kubectl.apply([_namespace(names.VELERO_NAMESPACE)])
    install_cert_manager(kubectl)
    install_cloudnative_pg(kubectl)
    wait_for_pods(kubectl)


def install_cert_manager(kubectl: Kubectl) -> None:
    kubectl.apply([_namespace(_CERT_MANAGER), *cert_manager_objects()])
    _inject_webhook_ca(kubectl)


def install_cloudnative_pg(kubectl: Kubectl) -> None:
    """Install the operator and its Barman Cloud plugin, which needs cert-manager."""
    kubectl.apply([_namespace(names.POSTGRESQL_OPERATOR_NAMESPACE), *_cloudnative_pg()])
    apply_when_admitted(kubectl, _barman_cloud())


def apply_when_admitted(kubectl: Kubectl, objects: list[Object]) -> None:
    """Apply objects, and retry while a webhook is still starting."""
    error = partial(kubectl.error_output, "apply", "--server-side", "-f", "-", stdin=as_list(objects))
    wait_for("the webhooks respond", lambda: not error(), error)


def module_directory(path: str) -> Path:
    """Return the directory of a Go module that `crds.json` pins. Loading its CRDs has downloaded it."""
    (module,) = (module for module in json.loads(MODULES.read_text()) if module["path"] == path)
    go = find_toolchain().go
    assert go
    return Path(run([go, "env", "GOMODCACHE"], cwd=Path("/")).strip(), f"{path}@{module['version']}")


def cert_manager_objects() -> list[Object]:
    chart = module_directory("github.com/cert-manager/cert-manager") / "deploy/charts/cert-manager"
    overrides = {
        "replicaCount": 1,
        "livenessProbe.enabled": "false",
        "cainjector.enabled": "false",
        "startupapicheck.enabled": "false",
    }
    options = [f"--set={key}={value}" for key, value in overrides.items()]
    options.append(f"--kube-version={third_party.KUBERNETES_VERSIONS[-1]}")
    helm = [BINARIES / "helm", "template", _CERT_MANAGER, chart, "--namespace", _CERT_MANAGER, *options]
    values = json.dumps(availability.default_values(_CERT_MANAGER, {}))
    objects = _parse(run([*helm, "--values=-"], stdin=values))
    for deployment in _deployments(objects):
        is_webhook = deployment["metadata"]["name"].endswith("webhook")
        image = images.CERT_MANAGER_WEBHOOK if is_webhook else images.CERT_MANAGER_CONTROLLER
        deployment["spec"]["template"]["spec"]["containers"][0]["image"] = image
    return objects


def _namespace(name: str) -> Object:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


def _with_enabled_schedules(crd: Object) -> Object:
    """Make Enabled the default phase of a Schedule, which Argo CD waits for.

    A cluster that runs Velero does not get its CRDs here, because `velero install` creates them.
    """
    if crd["metadata"]["name"] != "schedules.velero.io":
        return crd
    changed = copy.deepcopy(crd)
    for version in changed["spec"]["versions"]:
        version["schema"]["openAPIV3Schema"]["properties"]["status"]["default"] = {"phase": "Enabled"}
    return changed


def _inject_webhook_ca(kubectl: Kubectl) -> None:
    """Give the API server the CA of cert-manager's webhook, as the CA injector does."""
    find_ca = partial(kubectl.find, "secret", "cert-manager-webhook-ca", "-n", _CERT_MANAGER)
    secret = wait_for("cert-manager's webhook has created its CA", find_ca)
    patch = [{"op": "add", "path": "/webhooks/0/clientConfig/caBundle", "value": secret["data"]["ca.crt"]}]
    for kind in ("mutatingwebhookconfiguration", "validatingwebhookconfiguration"):
        kubectl("patch", kind, "cert-manager-webhook", "--type=json", "-p", json.dumps(patch))


def _cloudnative_pg() -> list[Object]:
    directory = module_directory("github.com/cloudnative-pg/cloudnative-pg")
    version = directory.name.partition("@v")[2]
    objects = _parse((directory / "releases" / f"cnpg-{version}.yaml").read_text())
    _configure(objects, "cloudnative-pg", images.CLOUDNATIVE_PG, "OPERATOR_IMAGE_NAME")
    return objects


def _barman_cloud() -> list[Object]:
    directory = module_directory("github.com/cloudnative-pg/plugin-barman-cloud")
    objects = _parse((directory / "manifest.yaml").read_text())
    _configure(objects, "plugin-barman-cloud", images.BARMAN_CLOUD, "SIDECAR_IMAGE")
    return objects


def _configure(objects: list[Object], chart: str, image: str, image_variable: str) -> None:
    """Apply NovaCron's values for `chart` to the only Deployment, as the chart's template does."""
    (deployment,) = _deployments(objects)
    pod = deployment["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    values: dict[str, Any] = availability.default_values(chart, {})
    deployment["spec"]["replicas"] = values.pop("replicaCount", 1)
    container.update(image=image, imagePullPolicy="Never", resources=values.pop("resources"))
    # The other values have the names of the pod's fields. The API server rejects any that does not.
    pod.update(values)
    others = [variable for variable in container["env"] if variable["name"] != image_variable]
    container["env"] = [*others, {"name": image_variable, "value": image}]


def _parse(text: str) -> list[Object]:
    """Return the objects of a manifest file, without the CRDs, which are already installed."""
    objects = []
    for document in text.split("\n---\n"):
        if "\nkind: CustomResourceDefinition\n" not in document:
            objects.append(yaml.safe_load(document))
    return list(filter(None, objects))


def _deployments(objects: list[Object]) -> list[Object]:
    return [manifest for manifest in objects if manifest["kind"] == "Deployment"]
