"""Run a real Velero server and the S3 server that it backs up to as local processes."""

from __future__ import annotations

import shutil
from pathlib import Path

from charts_py.contract import names
from tests import worker
from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Kubectl, Object, run
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.harness.wait import is_listening

BUCKET = "backups"
CROSS_REGION_BUCKET = "far-backups"
_ACCESS_KEY, _SECRET_KEY = "lab", "lab-secret"
CREDENTIALS = f"[default]\naws_access_key_id={_ACCESS_KEY}\naws_secret_access_key={_SECRET_KEY}\n"
KEY_VARIABLES = {"AWS_ACCESS_KEY_ID": _ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": _SECRET_KEY}
IMAGE = "velero/velero:v1.18.3"

DEPLOYMENT: Object = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "velero", "namespace": names.VELERO_NAMESPACE},
    "spec": {
        "replicas": 0,
        "selector": {"matchLabels": {"deploy": "velero"}},
        "template": {
            "metadata": {"labels": {"deploy": "velero"}},
            "spec": {"containers": [{"name": "velero", "image": IMAGE}]},
        },
    },
}
"""A stand-in for the server's Deployment. A volume restore derives its helper image from this object."""


def velero(cluster: ControlPlane, *args: str) -> str:
    """Run a `velero` command and return its output. Raise CommandError if it fails."""
    return run([BINARIES / "velero", "--kubeconfig", cluster.kubeconfig, *args])


def wait_for(cluster: ControlPlane, name: str, condition: str) -> None:
    cluster.kubectl("wait", name, "-n", names.VELERO_NAMESPACE, f"--for={condition}", "--timeout=2m")


def set_password(kubectl: Kubectl, password: str) -> None:
    metadata = {"name": names.VELERO_PASSWORD_SECRET, "namespace": names.VELERO_NAMESPACE}
    values = {names.VELERO_PASSWORD_KEY: password}
    kubectl.apply([{"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": values}])


def aws_variables(credentials: Path) -> dict[str, str]:
    """Make the AWS SDK use this file, and never the instance metadata service."""
    return {"AWS_SHARED_CREDENTIALS_FILE": str(credentials), "AWS_EC2_METADATA_DISABLED": "true"}


def start_s3_server(supervisor: Supervisor, directory: Path) -> str:
    """Start an S3 server with two empty buckets, and return its URL."""
    port = worker.port()
    for bucket in (BUCKET, CROSS_REGION_BUCKET):
        (directory / bucket).mkdir(parents=True)
    process = supervisor.start(
        "versitygw",
        [BINARIES / "versitygw", "--port", f"127.0.0.1:{port}", "posix", directory],
        environment={"ROOT_ACCESS_KEY": _ACCESS_KEY, "ROOT_SECRET_KEY": _SECRET_KEY},
    )
    supervisor.wait_ready(process, lambda: is_listening(port))
    return f"http://127.0.0.1:{port}"


def start_velero(supervisor: Supervisor, cluster: ControlPlane) -> None:
    """Install Velero's CRDs and start its server, which `velero install` would run in a pod."""
    home = supervisor.directory / cluster.name / "velero"
    plugins = home / "plugins"
    plugins.mkdir(parents=True)
    # Velero does not load plugins through symlinks.
    shutil.copy(BINARIES / "velero-plugin-for-aws", plugins)
    credentials = home / "aws-credentials"
    credentials.write_text(CREDENTIALS)
    velero(cluster, "install", "--crds-only")
    metrics = worker.port()
    process = supervisor.start(
        f"{cluster.name}-velero",
        [
            BINARIES / "velero",
            "server",
            f"--kubeconfig={cluster.kubeconfig}",
            "--namespace=velero",
            f"--plugin-dir={plugins}",
            f"--metrics-address=127.0.0.1:{metrics}",
            f"--profiler-address=127.0.0.1:{worker.port()}",
            "--backup-sync-period=10s",
            "--item-operation-sync-frequency=1s",
            "--item-block-worker-count=4",
            "--garbage-collection-frequency=5s",
            "--features=EnableCSI",
            "--store-validation-frequency=10s",
        ],
        environment={
            **aws_variables(credentials),
            # Otherwise, a backup waits five seconds for each snapshot.
            "CSI_SNAPSHOT_EARLY_FREQUENT_POLLING": "true",
            "HOME": str(home),
            "TMPDIR": str(home),
        },
    )
    supervisor.wait_ready(process, lambda: is_listening(metrics))
