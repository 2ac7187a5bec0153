"""CloudNativePG with one instance. The Cluster owns its PVC and Secrets, so they are deleted with it."""

from functools import cache

from charts_py.contract import names
from charts_py.contract.settings.databases import Postgresql
from charts_py.resources.postgresql import archive, postgresql
from tests.lab import lab
from tests.restore.model.objects import CLAIM_SPEC, annotations_of, make, owned_by, phase, pod_spec

CLUSTER = f"novacron/{names.POSTGRESQL}"
PRIMARY = f"{names.POSTGRESQL}-1"
DATABASE = f"novacron/{PRIMARY}"
"""The name of both the PVC and the pod."""


@cache
def region(backup, rebuilds):
    return lab(backup=backup, postgresql=Postgresql(rebuilds=rebuilds))


def manifests(target):
    """Return the Cluster, the ObjectStore and the NovaCronRegion."""
    rebuilds = target.postgresql.rebuilds
    (cluster,) = (each for each in postgresql.manifests(target) if each["kind"] == "Cluster")
    store = make("ObjectStore", f"novacron/{archive.store_name(target)}", "barmancloud.cnpg.io/v1")
    window = {"lastSuccessfulBackupTime": "2025-12-31T00:00:00Z"}
    store["status"] = {"serverRecoveryWindow": {archive.server_name(max(rebuilds - 1, 0), None): window}}
    spec = {"postgresql": {"rebuilds": rebuilds}}
    return [
        cluster,
        store,
        make("NovaCronRegion", f"novacron/{target.name}", f"{names.API_GROUP}/v1", spec=spec),
    ]


def is_fenced(world):
    cluster = world.objects["clusters"].get(CLUSTER)
    return cluster is not None and "cnpg.io/fencedInstances" in annotations_of(cluster)


def reconcile(world):
    cluster = world.objects["clusters"].get(CLUSTER)
    if cluster is None:
        return
    labels = {"cnpg.io/cluster": names.POSTGRESQL, "cnpg.io/instanceRole": "primary"}
    metadata = owned_by(cluster) | {"labels": labels | {"velero.io/exclude-from-backup": "true"}}
    for suffix in ("app", "ca"):
        data = {"key": cluster["metadata"]["uid"]}
        world.ensure(make("Secret", f"{CLUSTER}-{suffix}", metadata=metadata, type="Opaque", data=data))

    claim = world.ensure(make("PersistentVolumeClaim", DATABASE, metadata=metadata, spec=CLAIM_SPEC))
    if claim is None or claim["metadata"].get("ownerReferences") != metadata["ownerReferences"]:
        return
    pod = world.ensure(make("Pod", DATABASE, metadata=metadata, spec=pod_spec(PRIMARY)))
    if phase(pod) == "Running" and "status" not in cluster:
        if "recovery" in cluster["spec"].get("bootstrap", {}):
            world.disks[world.disk_of(DATABASE)] = "archive"
        conditions = [{"type": each, "status": "True"} for each in ("Ready", "ContinuousArchiving")]
        ready = cluster["spec"]["instances"]
        world.set_status(cluster, currentPrimary=PRIMARY, readyInstances=ready, conditions=conditions)

    for backup in world.all("backups.postgresql.cnpg.io"):
        world.set_status(backup, phase="completed")
