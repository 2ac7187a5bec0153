"""Run the real restore commands against the cluster of `world.py`."""

import json

from charts_py.contract.processes.bootstrap_lease import EPOCH_ANNOTATION
from charts_py.restore import operations, steps
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions.errors import KubectlError
from charts_py.restore.decisions.inventory import uid
from charts_py.restore.decisions.progress import Request
from tests.restore.model import postgresql
from tests.restore.model.objects import PVC, clone, labels_of, phase
from tests.restore.world import ETCD, LEASE, REGION


class Terminal(Cluster):
    """Replaces only kubectl and the clock. Each change calls `before_write` and `after_write`."""

    def __init__(self, world):
        self.world = world
        self.context = "lab-1"
        self.timeout = 30
        self._clock = 0
        self._signed = []
        self._copies = {}

    def restore(self, until=None, **options):
        defaults = {
            "source": self.world.region,
            "target": self.world.region,
            "backup": "good",
            "confirmed": True,
        }
        defaults |= {"loss": None} if "parts" in options else {"loss": "data", "replace_keys": True}
        return steps.execute(Request(**defaults | options), self, until=until)

    def cancel(self, *parts):
        return operations.cancel(self, REGION, parts, is_confirmed=True)

    def undo(self, *parts, replace_keys=False):
        return operations.undo(self, REGION, parts, replace_keys=replace_keys, is_confirmed=True)

    def switch(self, *volumes, replace_keys=False):
        return operations.switch(self, REGION, volumes, replace_keys=replace_keys, is_confirmed=True)

    def before_write(self, verb, manifest):
        pass

    def after_write(self, verb, manifest):
        pass

    def now(self):
        return self._clock

    def sleep(self, seconds):
        self._clock += seconds
        self.world.settle(1)

    def get(self, path):
        return {}

    def is_administrator(self):
        return True

    def find(self, resource, name, namespace=""):
        return clone(self.world.collection(resource).get(f"{namespace}/{name}".lstrip("/")))

    def items(self, resources, namespace="", selector="", version=""):
        if resources.startswith("downloadrequests"):
            signed, self._signed = self._signed, []
            return signed
        matches = []
        for resource in resources.split(","):
            for each in self.world.all(resource):
                if namespace in ("", each["metadata"].get("namespace")) and _is_selected(each, selector):
                    matches.append(each)
        return clone(matches)

    def _write(self, verb, manifest, suffix, body):
        world = self.world
        if manifest["kind"] == "DownloadRequest":
            file = world.directory / "{kind}-{name}".format(**body["spec"]["target"])
            self._signed.append({**body, "status": {"downloadURL": file.as_uri()}})
            return body
        if "dryRun" in suffix:
            return world.create(body, dry_run=True)
        self.before_write(verb, manifest)
        if verb == "create":
            result = world.create(body)
        elif verb == "replace":
            result = world.replace(body)
        else:
            result = world.matching(manifest, body["preconditions"])
            world.delete(result)
        self.after_write(verb, result)
        return clone(result)

    def execute(self, container, *command, stdin=None, stdout=None):
        world = self.world
        if "--execute" in command:
            self.before_write("execute", {"kind": "Pod", "metadata": {"name": container.pod}})
        pod = world.objects["pods"].get(f"{container.namespace}/{container.pod}", {})
        if phase(pod) != "Running":
            raise KubectlError("error: the container is not running")
        if container.name == "postgres":
            return "no server running" if postgresql.is_fenced(world) else "server is running (PID: 1)"
        if stdout is not None:
            stdout.write(pod["metadata"]["annotations"]["snapshot"].encode())
        if stdin is not None:
            self._copies[world.disk_of(ETCD)] = stdin.read().decode()
        if command[0] == "python3":
            (claim,) = [each for each in world.all(PVC) if command[3] == f"/restores/{uid(each)}"]
            disk = claim["spec"]["volumeName"]
            if "def find_data" in command[2]:
                return json.dumps({"data": world.disks[disk]})
            world.measured.add(disk)
            return json.dumps({"bytes": len(world.disks[disk]), "link_bytes": 0})
        return json.dumps(self._consensus(command))

    def _consensus(self, command):
        world, disk = self.world, self.world.disk_of(ETCD)
        has_quorum = disk in world.epochs
        if "--execute" in command:
            if has_quorum or disk not in self._copies:
                raise KubectlError("the plan was rejected")
            annotations = {EPOCH_ANNOTATION: str(world.epoch + 1)}
            world.patch(world.objects["leases"][LEASE], metadata={"annotations": annotations})
            world.write(self._copies[disk], [ETCD])
        if "status" in command:
            quorum = {"held": has_quorum, "healthy": REGION.dwcp.acp.nodes}
            return {"quorum": quorum, "epoch": world.epochs.get(disk), "waiting_for": ["follow the runbook"]}
        return {"snapshot": "1.db", "keys": 1, "permanent_keys": 1, "source": {"kind": "snapshot"}}


def _is_selected(manifest, selector):
    labels = labels_of(manifest)
    for requirement in filter(None, selector.split(",")):
        key, _, value = requirement.partition("=")
        if key not in labels or value not in ("", labels[key]):
            return False
    return True


def leftovers(world):
    """Return the temporary objects of restores."""
    world.settle()
    kinds = (
        "validatingadmissionpolicies",
        "validatingadmissionpolicybindings",
        "datadownloads",
        "podvolumerestores",
    )
    names = [name for kind in kinds for name in world.objects[kind]]
    return names + [name for name in world.objects["namespaces"] if name.startswith("novacron-restore")]
