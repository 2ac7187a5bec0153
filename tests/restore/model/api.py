"""The API server, with its preconditions and finalizers, and the garbage collector."""

from collections import defaultdict
from datetime import UTC, datetime, timedelta

from charts_py.contract.merge_patch import merge_patch
from charts_py.restore.cluster import resource_of
from charts_py.restore.decisions.errors import ConflictError, KubectlError, NotFoundError
from charts_py.restore.decisions.inventory import is_terminating
from tests.restore.model import admission
from tests.restore.model.objects import clone, key_of, make

_FIRST_PHASES = {
    "Namespace": "Active",
    "Pod": "Pending",
    "PersistentVolume": "Pending",
    "PersistentVolumeClaim": "Pending",
}
"""The objects of these kinds also stay after their deletion, until a controller removes them."""


class ApiServer:
    """A change replaces the stored object, so tests can compare it with one that they read earlier."""

    def __init__(self):
        self.objects = defaultdict(dict)
        self.rules = []
        self.revision = 0
        self.time = datetime(2025, 12, 31, tzinfo=UTC)
        self._removed = set()

    @property
    def timestamp(self):
        return self.time.isoformat().replace("+00:00", "Z")

    def collection(self, resource):
        # Velero and CloudNativePG both have `backups`.
        is_ambiguous = resource == "backups.postgresql.cnpg.io"
        return self.objects[resource if is_ambiguous else resource.partition(".")[0]]

    def all(self, resource):
        return list(self.collection(resource).values())

    def find(self, manifest):
        return self.collection(resource_of(manifest)).get(key_of(manifest))

    def create(self, manifest, *, dry_run=False):
        """As in Kubernetes, admission precedes the check for an object of the same name."""
        manifest = clone(manifest)
        metadata = manifest["metadata"]
        if "name" not in metadata:
            metadata["name"] = f"{metadata['generateName']}{self.revision}"
        title = f'{resource_of(manifest)} "{metadata["name"]}"'
        if "namespace" in metadata and metadata["namespace"] not in self.objects["namespaces"]:
            raise NotFoundError(f'namespaces "{metadata["namespace"]}" not found')
        if denial := admission.denial(self, manifest):
            raise KubectlError(f"{title} is forbidden: {denial}")
        if self.find(manifest):
            raise ConflictError(f"{title} already exists")
        if dry_run:
            return manifest

        self.time += timedelta(seconds=1)
        metadata |= {"uid": f"uid-{self.revision}", "creationTimestamp": self.timestamp}
        if manifest["kind"] in _FIRST_PHASES:
            manifest["status"] = {"phase": _FIRST_PHASES[manifest["kind"]]}
        created = self.patch(manifest)
        if manifest["kind"] == "Namespace":
            self.create(make("ServiceAccount", f"{metadata['name']}/default"))
        return created

    def ensure(self, manifest):
        """Create a missing object as a controller does, which tries again later if it is rejected."""
        try:
            return self.find(manifest) or self.create(manifest)
        except KubectlError:
            return None

    def patch(self, live, **changes):
        self.revision += 1
        updated = merge_patch(live, changes)
        updated["metadata"] = {**updated["metadata"], "resourceVersion": str(self.revision)}
        self.collection(resource_of(updated))[key_of(updated)] = updated
        return updated

    def set_status(self, live, **status):
        current = live.get("status", {})
        if any(current.get(key) != value for key, value in status.items()):
            self.patch(live, status=status)

    def matching(self, manifest, preconditions):
        live = self.find(manifest)
        if live is None:
            raise NotFoundError(f"{key_of(manifest)} not found")
        for key in ("uid", "resourceVersion"):
            if preconditions.get(key) not in (None, live["metadata"][key]):
                raise ConflictError("the object has been modified")
        return live

    def replace(self, manifest):
        """An update that changes nothing keeps the resource version, so it fences off no other request."""
        live = self.matching(manifest, manifest["metadata"])
        return live if manifest == live else self.patch(clone(manifest))

    def delete(self, live):
        if live["kind"] not in _FIRST_PHASES:
            self.remove(live)
        elif not is_terminating(live):
            status = {"phase": "Terminating"} if live["kind"] == "Namespace" else {}
            self.patch(live, metadata={"deletionTimestamp": self.timestamp}, status=status)

    def remove(self, live):
        self.revision += 1
        self._removed.add(live["metadata"].get("uid", ""))
        del self.collection(resource_of(live))[key_of(live)]

    def collect_garbage(self):
        terminating = {key_of(each): each for each in self.all("namespaces") if is_terminating(each)}
        occupied = set()
        for collection in list(self.objects.values()):
            for each in list(collection.values()):
                namespace, owners = each["metadata"].get("namespace"), each["metadata"].get("ownerReferences")
                occupied.add(namespace)
                is_orphan = owners and all(owner.get("uid") in self._removed for owner in owners)
                if is_orphan or namespace in terminating:
                    self.delete(each)

        for name, namespace in terminating.items():
            if name not in occupied and not namespace["metadata"].get("finalizers"):
                self.remove(namespace)
