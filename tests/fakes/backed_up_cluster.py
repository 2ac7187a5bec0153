"""The volumes and Velero objects of a region whose hourly backups include the team `shop`, but not `blog`."""

from collections import defaultdict
from datetime import UTC, datetime, timedelta

from charts_py.contract import names
from charts_py.restore.decisions.errors import KubectlError

SCOPE = ("novacron", "shop", "blog")
CSI = {"csi": {"driver": "disks.example"}}
LOCAL = {"local": {"path": "/data"}}
HOST_PATH = {"hostPath": {"path": "/data"}}
_TEMPLATE = {"includedNamespaces": ["novacron", "shop"], "snapshotMoveData": True}


def ago(minutes):
    return (datetime.now(UTC) - timedelta(minutes=minutes)).isoformat()


class BackedUpCluster:
    """Ages are in minutes."""

    def __init__(self):
        self.objects = defaultdict(list)
        self.forbidden = ""
        self.served_uploads = 0
        for name in SCOPE:
            self.add("namespaces", name)
        self.add("volumesnapshotclasses", "disks", **CSI["csi"])
        spec = {"schedule": "0 * * * *", "template": _TEMPLATE}
        self.schedule = self.add("schedules", names.HOURLY_BACKUP, spec=spec)

    def add(self, plural, name, metadata=(), **fields):
        manifest = {"metadata": {"name": name, "uid": f"uid-{name}", **dict(metadata)}, **fields}
        self.objects[plural].append(manifest)
        return manifest

    def volume(self, name, phase, age=1000, **spec):
        common = {
            "storageClassName": "disks",
            "capacity": {"storage": "1Gi"},
            "accessModes": ["ReadWriteOnce"],
        }
        status = {"phase": phase, "lastPhaseTransitionTime": ago(age)}
        return self.add("persistentvolumes", name, spec=common | spec, status=status)

    def claim(self, qualified="shop/data", source=CSI, *, age=1000, bound=None, **metadata):
        namespace, name = qualified.split("/")
        volume = f"{namespace}-{name}"
        self.volume(volume, "Bound", bound or age, **source)
        metadata |= {"namespace": namespace, "uid": f"claim-{volume}", "creationTimestamp": ago(age)}
        spec = {
            "volumeName": volume,
            "storageClassName": "disks",
            "resources": {"requests": {"storage": "1Gi"}},
        }
        return self.add("persistentvolumeclaims", name, metadata, spec=spec, status={"phase": "Bound"})

    def backup(self, *claims, age=10, upload="Completed", spec=(), **status):
        times = {"startTimestamp": ago(age), "completionTimestamp": ago(age - 1)}
        status = {"phase": "Completed", **times, **status}
        backup = self.add("backups", f"backup-{age}", spec=_TEMPLATE | dict(spec), status=status)
        for claim in claims:
            self.upload(backup, claim["metadata"]["uid"], upload)
        return backup

    def upload(self, backup, claim_uid, phase="Completed", pod=None):
        labels = {"velero.io/backup-uid": backup["metadata"]["uid"], "velero.io/pvc-uid": claim_uid}
        plural, spec = ("podvolumebackups", {"pod": pod}) if pod else ("datauploads", {})
        name = f"{backup['metadata']['name']}-{claim_uid}"
        self.add(plural, name, {"labels": labels}, spec=spec, status={"phase": phase})

    def items(self, resource, namespace, selector, version):
        """List objects as `Cluster.items` does. A selector must have the form `KEY in (A,B)`."""
        if resource == self.forbidden:
            raise KubectlError(f"cannot list {resource}: forbidden")
        objects = self.objects[resource.partition(".")[0]]
        if selector:
            key, values = selector.removesuffix(")").split(" in (")
            objects = [each for each in objects if each["metadata"]["labels"][key] in values.split(",")]
            self.served_uploads += len(objects)
        return objects
