"""Read and change one PVC's volume, without the help of `novacron`. A claim is `NAMESPACE/NAME`."""

import json
from pathlib import Path

from charts_py.contract import names
from tests.harness.kubectl import Object
from tests.recovery.containers import MEMBERS
from tests.recovery.lab import Site

SHOP_UPLOADS = "shop/uploads"
BLOG_UPLOADS = "blog/uploads"
STORE = f"{names.NAMESPACE}/{names.DWCP_DATA}-{names.DWCP_STORE}-0"
ETCD = [f"{names.NAMESPACE}/{names.CONSENSUS_DATA}-{names.CONSENSUS}-{each}" for each in range(MEMBERS)]

FINALIZER = "example.com/audit"


def manifest(claim: str) -> Object:
    namespace, name = claim.split("/")
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
    }


def disk(site: Site, claim: str) -> Path:
    return site.storage.volume(*claim.split("/"))


def volume(site: Site, claim: str) -> str:
    """Return the name of the claim's PersistentVolume."""
    return str(site.storage.claim(*claim.split("/"))["spec"]["volumeName"])


def read(site: Site, claim: str) -> str:
    return (disk(site, claim) / "file").read_text().removeprefix(f"{claim} ")


def write(site: Site, claim: str, value: str) -> None:
    (disk(site, claim) / "file").write_text(f"{claim} {value}")


def retain(site: Site, claim: str) -> str:
    """Let the volume survive its PVC, as NovaCron's StorageClasses do in a cloud. Return its name."""
    name = volume(site, claim)
    site.kubectl("patch", "pv", name, "-p", "spec: {persistentVolumeReclaimPolicy: Retain}")
    return name


def block_deletion(site: Site, claim: str) -> None:
    """Make a switch wait after it has stopped the workload. The command then prints `FINALIZER`."""
    _set_finalizers(site, claim, ["kubernetes.io/pvc-protection", FINALIZER])


def allow_deletion(site: Site, claim: str) -> None:
    _set_finalizers(site, claim, [])


def is_blocked(line: str) -> bool:
    return f"still has the finalizer {FINALIZER}" in line


def _set_finalizers(site: Site, claim: str, finalizers: list[str]) -> None:
    namespace, name = claim.split("/")
    patch = json.dumps({"metadata": {"finalizers": finalizers}})
    site.kubectl("patch", "pvc", name, "-n", namespace, "--type=merge", "-p", patch)
