"""An in-memory region for `novacron restore`, with the API server's preconditions and lazy controllers.

It models what can destroy data or keep a workload down: reclaim policies, garbage collection, admission,
scheduling, controllers that recreate PVCs, and etcd members that discard data from before their Lease.
The controllers are in `model/`. `make e2e-recovery` runs the real ones.
"""

from datetime import timedelta
from functools import partial

from charts_py.contract import names
from charts_py.contract.processes.bootstrap_lease import EPOCH_ANNOTATION, MARK_ANNOTATION, bootstrap_lease
from charts_py.contract.settings.platform import Backup, Bucket
from charts_py.resources.backup import locations
from charts_py.restore.decisions.inventory import MEMBER_CLAIMS, uid
from tests.lab import lab
from tests.restore.model import admission, postgresql, scheduler, storage, velero, workloads
from tests.restore.model.api import ApiServer
from tests.restore.model.disks import Disks
from tests.restore.model.objects import CLAIM_SPEC, PV, PVC, ZONE, backup_pod, clone, make, phase
from tests.restore.model.postgresql import DATABASE

REGION = lab(backup=Backup(enabled=True, recovering=True, bucket=Bucket(name="backups", region="us-east-1")))
ETCD = MEMBER_CLAIMS[0]
STORE = "novacron/data-novacron-dwcp-store-0"
MEMBER = "novacron/novacron-consensus-0"
PODS = {
    MEMBER: [ETCD],
    "novacron/novacron-dwcp-store-0": [STORE],
    "shop/web": ["shop/uploads", "shop/invoices"],
    "blog/web": ["blog/uploads"],
}
"""The pod of a Deployment has a generated suffix. `World.pod` finds it."""
CLAIMS = [*(claim for claims in PODS.values() for claim in claims), "shop/unused"]
LEASE = f"novacron/{names.CONSENSUS_BOOTSTRAP_LEASE}"
SCHEDULE = f"velero/{names.HOURLY_BACKUP}"


class World(ApiServer):
    """A region with the teams `shop` and `blog`, whose objects have the same names.

    Attributes:
        disks: The content of each disk, which is one string.
        faults: By a PVC's name, makes its download `fail`, `truncate` or `hang`. A disk whose name is a key
            cannot be deleted.
        git: The objects that Argo CD recreates.
        rules: Admission rules. Each takes a new object, and returns the reason for a denial or None.
    """

    def __init__(
        self,
        directory,
        *,
        teams=("shop",),
        reclaim_policy="Delete",
        has_database=False,
        members=1,
        subdirectory="",
    ):
        """Only the `teams` are backed up. One etcd member stands for all, unless you pass `members`.

        With a `subdirectory` pattern, such as `{namespace}-{name}`, the volumes are directories on NFS.
        """
        super().__init__()
        self.directory = directory
        self.teams = teams
        self.region = postgresql.region(REGION.backup, 0) if has_database else REGION
        self.disks = Disks()
        self.epochs = {}
        self.marks = {}
        self.measured = set()
        self.faults = {}
        self.snapshots = {}
        self.git = _workloads(members)
        self._database = postgresql.manifests(self.region) if has_database else []

        for namespace in ("velero", "novacron", "shop", "blog"):
            self.create(make("Namespace", namespace))
            self.create(make("Secret", f"{namespace}/token", type="Opaque", data={"ann": namespace}))
        (location,) = locations.storage_locations(REGION)
        self.create({**location, "status": {"lastSyncedTime": "2026-01-01T00:00:00Z"}})
        self.create(make("Schedule", SCHEDULE, "velero.io/v1", {"generation": 1}, spec={"paused": True}))
        self.objects["storageclasses"]["ssd"] = make(
            "StorageClass",
            "ssd",
            provisioner=storage.DRIVER,
            reclaimPolicy=reclaim_policy,
            parameters={"subDir": subdirectory} if subdirectory else {},
        )
        self.add_node("node", "a")
        self.create(bootstrap_lease("novacron", holder="first", epoch=1, mark="original", bootstrapped=True))
        self.settle()

    def disk_of(self, claim):
        live = self.objects[PVC].get(claim)
        return live["spec"]["volumeName"] if phase(live) == "Bound" else None

    def contents(self):
        return {claim: self.disks.get(self.disk_of(claim)) for claim in CLAIMS}

    def pod(self, name):
        for key, pod in self.objects["pods"].items():
            if key == name or key.startswith(f"{name}-"):
                return pod
        return None

    def running(self):
        return {name: uid(self.pod(name)) for name in PODS if phase(self.pod(name)) == "Running"}

    def member_disks(self):
        """Return the disks of the running etcd members."""
        disks = []
        for claim in MEMBER_CLAIMS:
            if phase(self.objects["pods"].get(claim.replace("/data-", "/"))) == "Running":
                disks.append(self.disk_of(claim))
        return list(filter(None, disks))

    @property
    def epoch(self):
        lease = self.objects["leases"].get(LEASE)
        return int(lease["metadata"]["annotations"][EPOCH_ANNOTATION]) if lease else 1

    @property
    def mark(self):
        lease = self.objects["leases"].get(LEASE)
        return lease["metadata"]["annotations"].get(MARK_ANNOTATION) if lease else None

    def write(self, value, claims=(*CLAIMS, *MEMBER_CLAIMS, DATABASE)):
        for disk in filter(None, map(self.disk_of, claims)):
            self.disks[disk] = value
            if disk in map(self.disk_of, MEMBER_CLAIMS):
                self.epochs[disk], self.marks[disk] = self.epoch, self.mark

    def back_up(self, name):
        """Take a backup at the next midnight."""
        self.time = self.time.replace(hour=0, minute=0, second=0) + timedelta(days=1)
        self.snapshots[name] = self.contents()[ETCD]
        velero.back_up(self, name, ("novacron", *self.teams))

    def set_recovering(self, is_on):
        schedule = self.objects["schedules"][SCHEDULE]
        if schedule["spec"]["paused"] != is_on:
            self.patch(schedule, spec={"paused": is_on}, metadata={"generation": self.revision})

    def rebuild_database(self):
        """Increase `postgresql.rebuilds`. The existing Cluster keeps its archive directory."""
        self.region = postgresql.region(REGION.backup, self.region.postgresql.rebuilds + 1)
        self._database = postgresql.manifests(self.region)
        for each in [*self.all("objectstores"), *self.all("novacronregions")]:
            self.delete(each)
        self._self_heal()

    def lose_namespace(self, name, *, is_recreated=True):
        self.delete(self.objects["namespaces"][name])
        self.settle()
        if is_recreated:
            self.create(make("Namespace", name))
            self.settle()

    def set_policy(self, volume, policy):
        self.patch(self.objects[PV][volume], spec={"persistentVolumeReclaimPolicy": policy})

    def make_available(self, volume):
        self.patch(self.objects[PV][volume], spec={"claimRef": None}, status={"phase": "Available"})

    def add_node(self, name, zone, taints=()):
        labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", ZONE: zone}
        status = {"conditions": [{"type": "Ready", "status": "True"}]}
        status["allocatable"] = {"cpu": "8", "memory": "32Gi", "pods": "110"}
        self.create(
            make("Node", name, metadata={"labels": labels}, spec={"taints": list(taints)}, status=status)
        )

    def set_quota(self, namespace, hard):
        quota = self.ensure(make("ResourceQuota", f"{namespace}/team"))
        self.patch(quota | {"spec": {"hard": hard}, "status": {}})
        admission.update_quotas(self)

    def expand(self, claim, size):
        capacity = {"storage": size}
        self.patch(self.objects[PV][self.disk_of(claim)], spec={"capacity": capacity})
        self.patch(
            self.objects[PVC][claim],
            spec={"resources": {"requests": capacity}},
            status={"capacity": capacity},
        )

    @property
    def controllers(self):
        functions = (
            World.collect_garbage,
            World._self_heal,
            workloads.reconcile,
            postgresql.reconcile,
            storage.reconcile_claims,
            storage.reconcile_volumes,
            scheduler.schedule,
            workloads.run_pods,
            World._run_etcd,
            velero.reconcile,
            admission.update_quotas,
        )
        return [partial(each, self) for each in functions]

    def settle(self, rounds=20):
        for _ in range(rounds):
            revision = self.revision
            for controller in self.controllers:
                controller()
            if self.revision == revision:
                return

    def _self_heal(self):
        for each in [*self.git, *self._database]:
            self.ensure(each)

    def _run_etcd(self):
        """Without a Lease, a member writes its own again, or bootstraps an empty etcd cluster."""
        disks = self.member_disks()
        leader = next((each for each in disks if each in self.epochs), None)
        if disks and LEASE not in self.objects["leases"]:
            disk = leader or disks[0]
            epoch, mark = self.epochs.setdefault(disk, 1), self.marks.setdefault(disk, f"id-of-{disk}")
            self.ensure(
                bootstrap_lease("novacron", holder="first", epoch=epoch, mark=mark, bootstrapped=True)
            )

        for disk in disks:
            if self.epochs.get(disk, self.epoch) < self.epoch:
                self.disks[disk] = ""
                del self.epochs[disk]
            elif disk not in self.epochs and leader in self.epochs:
                for state in (self.disks, self.epochs, self.marks):
                    state[disk] = state[leader]


def _workloads(members):
    claims = [claim for claim in CLAIMS if claim not in (ETCD, STORE)]
    return [
        *(make("PersistentVolumeClaim", claim, spec=clone(CLAIM_SPEC)) for claim in claims),
        workloads.stateful_set(f"novacron/{names.CONSENSUS}", members),
        workloads.stateful_set(f"novacron/{names.DWCP_STORE}"),
        workloads.deployment("shop/web", "uploads", "invoices"),
        workloads.deployment("blog/web", "uploads"),
        backup_pod("novacron"),
    ]


def with_backups(directory, **options):
    """Return a region whose data is `live`, with the backups `good` and `wrong`, whose data is their name."""
    world = World(directory, **options)
    for backup in ("good", "wrong"):
        world.write(backup)
        world.back_up(backup)
    world.write("live")
    return world
