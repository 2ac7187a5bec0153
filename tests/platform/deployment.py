"""Install the add-ons and deploy the region, as the guides describe it."""

from __future__ import annotations

import shlex
from collections.abc import Collection
from pathlib import Path

import yaml

from charts_py.contract import names
from tests.docs.doc_examples import examples
from tests.harness.argo import cluster_secret
from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Kubectl
from tests.harness.report import Report
from tests.platform import add_ons, guides, images
from tests.platform.cluster import S3_ACCESS_KEY, S3_SECRET_KEY
from tests.platform.fleet import REGION
from tests.platform.platform import Platform, wait_for, wait_for_pods
from tests.pods.images import find_archives


def run_add_ons(platform: Platform, report: Report) -> bool:
    loaded = "the nodes have the images"
    report.step(loaded, lambda: platform.load_images(all_images(platform.supervisor.directory)))
    return report.step(
        "cert-manager, CloudNativePG and the Barman Cloud plugin are running",
        lambda: install_add_ons(platform, platform.kubectl),
        needs=loaded,
    )


def run_deploy(platform: Platform, report: Report) -> bool:
    return report.step(f"{REGION} is Synced and Healthy, and all pods are Ready", lambda: _deploy(platform))


def all_images(directory: Path) -> list[Path]:
    return [*images.write_add_on_images(directory), *find_archives()]


def install_add_ons(
    platform: Platform, kubectl: Kubectl, crd_groups: Collection[str] = add_ons.CRD_GROUPS
) -> None:
    """Install the add-ons, and create the ClusterIssuer for the CA that all regions share."""
    add_ons.install(kubectl, platform.crds.in_groups(crd_groups))
    create_cluster_issuer(platform, kubectl)


def create_cluster_issuer(platform: Platform, kubectl: Kubectl) -> None:
    if not kubectl.find("clusterissuer", "novacron-ca"):
        in_directory = f"cd {shlex.quote(str(platform.ca_directory))}\n"
        if not (platform.ca_directory / "ca.crt").exists():
            kubectl.shell(in_directory + guides.command("certificates", "openssl req"))
        kubectl.shell(in_directory + guides.command("certificates", "kind: ClusterIssuer"))


def register(platform: Platform, region: str, kubectl: Kubectl) -> None:
    """Register a region's cluster with Argo CD, as `argocd cluster add` does."""
    platform.kubectl.apply([cluster_secret(region, control_plane(region, kubectl))])


def control_plane(name: str, kubectl: Kubectl) -> ControlPlane:
    """Return the API server that `kubectl` points to."""
    kubeconfig = Path(kubectl.environment["KUBECONFIG"])
    config = yaml.safe_load(kubeconfig.read_text())
    cluster = config["clusters"][0]["cluster"]
    certificate = Path(cluster["certificate-authority"])
    return ControlPlane(
        name=name,
        server=cluster["server"],
        certificate=certificate,
        key=certificate.with_suffix(".key"),
        token=config["users"][0]["user"]["token"],
        kubeconfig=kubeconfig,
        kubectl=kubectl,
    )


def create_secrets(kubectl: Kubectl, *archives: str) -> None:
    """Create the Secrets that the user provides. `archives` names those with the bucket's credentials."""
    wait_for("Argo CD has created the namespace", lambda: kubectl.find("namespace", names.NAMESPACE))
    for name in archives:
        create_archive_secret(kubectl, name)
    if not kubectl.find("secret", names.API_TOKENS, "-n", names.NAMESPACE):
        kubectl("create", "secret", "generic", names.API_TOKENS, "-n", names.NAMESPACE)


def create_archive_secret(kubectl: Kubectl, name: str) -> None:
    create = guides.command("postgresql", f"create secret generic {names.POSTGRESQL_ARCHIVE}")
    create = create.replace("...", S3_ACCESS_KEY, 1).replace("...", S3_SECRET_KEY, 1)
    if not kubectl.find("secret", name, "-n", names.NAMESPACE):
        kubectl.shell(create.replace(names.POSTGRESQL_ARCHIVE, name))


def connect(platform: Platform) -> None:
    """Register the region, and apply the root Applications as a script without `connect` does."""
    kubectl = platform.kubectl
    register(platform, REGION, kubectl)
    (commands,) = examples("docs/reference/argocd-files.md", "novacron-core.yaml")
    in_repository = f"cd {shlex.quote(str(platform.fleet.root))}"
    kubectl.shell(f"{in_repository}\n{commands}\nkubectl apply -f argocd/novacron-app.yaml")


def _deploy(platform: Platform) -> None:
    kubectl = platform.kubectl
    platform.fleet.reset()
    revision = platform.fleet.synth_and_push("Describe the production fleet")
    connect(platform)
    create_secrets(kubectl, names.POSTGRESQL_ARCHIVE)
    platform.wait_until_synced(revision)
    wait_for_pods(kubectl)
