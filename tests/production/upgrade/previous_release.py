"""Deploy the region with the generator and the images of the earlier release."""

from __future__ import annotations

import shutil
import uuid
from functools import partial
from pathlib import Path
from typing import Final

from charts_py.contract import names
from dwcp_runtime.api.auth.tokens import Role, issue_token
from images.build import STATE_DIR
from tests.harness.apply import apply_crds
from tests.harness.background import background
from tests.harness.control_plane import write_kubeconfig
from tests.harness.toolchain import CHECKOUT, MissingToolError
from tests.platform import add_ons as platform_add_ons
from tests.platform import cluster, images
from tests.platform.deployment import control_plane, register
from tests.platform.disaster import velero
from tests.platform.fleet import REGION
from tests.platform.platform import Platform
from tests.platform.terminal import Terminal
from tests.pods.images import find_archives
from tests.production import add_ons, deployment, vault
from tests.production.deployment import Stage
from tests.production.upgrade import fleet, redis_operator

TOOLS: Final = ["platform", "kopia"]
CRD_GROUPS: Final = frozenset({"postgresql.cnpg.io", "barmancloud.cnpg.io", "snapshot.storage.k8s.io"})
SIMULATED: Final = {
    "Settings of the upgrade": "tests/production/upgrade/differences.yaml, and no addOns",
    "Redis operator": "a stand-in that runs Debian's Redis with the generated sidecar, but not its probes",
    "CSI snapshots": "none; Velero's node agent copies the files of every volume",
    "novacron images --publish": "the nodes import the images; see make e2e-publishing",
}

_SPARE_VOLUMES: Final = 4
"""The number per node and StorageClass, for the new PostgreSQL instances and for the restore."""


def check(previous: Path) -> None:
    _archives(previous)
    if shutil.which("rclone") is None:
        raise MissingToolError("the upgrade needs rclone; on Debian and Ubuntu, run `apt-get install rclone`")


def setup(previous: Path) -> list[Stage]:
    """Return the stages. `previous` is a checkout of the earlier release in which `make images` has run."""
    return [
        Stage("the earlier release synthesizes the fleet", partial(_write_fleet, previous)),
        Stage("cert-manager is installed", add_ons.install_cert_manager),
        Stage("metrics-server is installed", add_ons.install_metrics_server),
        Stage("Istio is installed", add_ons.install_istio),
        Stage("External Secrets is installed", add_ons.install_external_secrets),
        Stage("CloudNativePG is installed, and Velero with its public password", _install_data_services),
        Stage("the earlier release's region is Synced and Healthy", partial(_deploy, previous)),
    ]


def terminal(platform: Platform, release: Path = CHECKOUT) -> Terminal:
    """Return a shell with the programs of a release. The region's cluster is also the hub."""
    home = platform.supervisor.directory
    plane = control_plane(REGION, platform.kubectl)
    write_kubeconfig(home / "user-kubeconfig", REGION, plane.server, plane.certificate, plane.token)
    variables = {
        "KUBECONFIG": str(home / "user-kubeconfig"),
        "HUB": REGION,
        "AWS_ACCESS_KEY_ID": cluster.S3_ACCESS_KEY,
        "AWS_SECRET_ACCESS_KEY": cluster.S3_SECRET_KEY,
        "PYTHONPATH": str(release),
    }
    return Terminal(fleet=platform.fleet, home=home, variables=variables, programs=release / ".venv/bin")


def _archives(previous: Path) -> list[Path]:
    return find_archives(previous / STATE_DIR.relative_to(CHECKOUT))


def _write_fleet(previous: Path, platform: Platform) -> None:
    fleet.write(platform.fleet, previous)
    terminal(platform, previous)("novacron synth")


def _install_data_services(platform: Platform) -> None:
    kubectl, directory = platform.kubectl, platform.supervisor.directory
    cluster.start_s3(platform.supervisor)
    platform.load_images([*images.write_add_on_images(directory), *velero.write_images(directory)])
    apply_crds(kubectl, [*platform.crds.in_groups(CRD_GROUPS), redis_operator.CRD])
    platform_add_ons.install_cloudnative_pg(kubectl)
    velero.install(kubectl, directory)
    volumes = []
    for node in platform.nodes:
        for name in (names.CONSENSUS, names.POSTGRESQL):
            for number in range(_SPARE_VOLUMES):
                path = directory / "volumes" / f"{node.name}-{name}-{number}"
                volumes.append(cluster.local_volume(path, node, storage_class=name))
    kubectl.apply(volumes)


def _deploy(previous: Path, platform: Platform) -> None:
    shell = terminal(platform, previous)
    platform.load_images(_archives(previous))
    # The suite has installed the add-ons with the generated values. Argo CD cannot download their charts.
    with platform.fleet.edit_region() as region:
        del region["addOns"]
    shell("rm -r generated argocd .novacron && novacron synth")
    platform.fleet.push("Describe the production fleet")

    deployment.use_only_token(platform, issue_token("client", Role.ADMIN))
    vault.store(names.REDIS, {"password": uuid.uuid4().hex})
    keys = {"ACCESS_KEY_ID": cluster.S3_ACCESS_KEY, "ACCESS_SECRET_KEY": cluster.S3_SECRET_KEY}
    vault.store(names.POSTGRESQL_ARCHIVE, keys)
    register(platform, REGION, platform.kubectl)
    shell("novacron connect --context $HUB")
    with background(partial(redis_operator.run, platform.kubectl)):
        deployment.wait_until_deployed(platform)
