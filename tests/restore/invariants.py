"""The promises about users' data that hold after every request of every restore command."""

import json
from collections import defaultdict

from tests.restore.model.objects import PV, key_of, phase
from tests.restore.world import CLAIMS, DATABASE, ETCD, PODS

LEDGER = "velero/novacron-restore"
MARKER = "novacron/novacron-restore-unfinished"


class Invariants:
    """Acts as the workloads, which write to their disks and expect to find that data again.

    Attributes:
        written: The content of each disk or directory that a workload has used, by its location.
        used: For each pod, the sets of disks with which it has run.
        deletable: The claim of each disk whose deletion a user has confirmed.
        late: The objects that former owners created. No precondition can prevent that (see `ownership.py`).
        owned: For each command, the ledger key of the last operation that it started or took over.
    """

    def __init__(self, world, *, are_teams_separate):
        self.world = world
        self.written = dict(world.disks.data)
        self.used = defaultdict(list)
        self.deletable = {}
        self.late = set()
        self.owned = {}
        self._are_teams_separate = are_teams_separate
        self._owners = {}
        self._tokens = set()
        self._teams = {name: name for name in ("novacron", "shop", "blog")}
        self.check_data()

    def check_data(self):
        world = self.world
        self._check_only_confirmed_data_disappears()
        for claim in CLAIMS:
            if disk := world.disk_of(claim):
                assert disk in world.disks, f"the disk of {claim} was deleted while it was bound"

        members = [disk for disk in world.member_disks() if disk in world.epochs]
        assert len({self._origin(disk) for disk in members}) <= 1, "members of two etcd clusters run together"
        for disk in members:
            assert world.mark in (None, world.marks[disk]), "etcd runs with the Lease of other keys"

        for pod in world.running():
            self._use(pod)
        if phase(world.objects["pods"].get(DATABASE)) == "Running" and world.disks[world.disk_of(DATABASE)]:
            self._write(world.disk_of(DATABASE))

    def _check_only_confirmed_data_disappears(self):
        """A user must have named each remaining volume that refers to the data."""
        disks, existing = self.world.disks, self.world.objects[PV].keys()
        for location, content in list(self.written.items()):
            if location in disks.data:
                assert disks.data[location] == content, f"the data on {location} was overwritten"
                has_volume = location in existing or disks.volumes_at(location) & existing
                assert has_volume, f"{location} has lost its PersistentVolume"
                continue
            volumes = disks.volumes_at(location)
            confirmed = volumes & self.deletable.keys()
            assert confirmed and volumes & existing <= confirmed, f"the data on {location} is lost"
            del self.written[location]

    def _use(self, pod):
        world = self.world
        disks = [world.disk_of(claim) for claim in PODS[pod]]
        for disk in disks:
            if world.disks.locations[disk] in self.written:
                continue
            assert disk in world.measured, f"{pod} runs on {disk}, which was not checked"
            if ETCD in PODS[pod] and disk not in world.epochs:
                return  # The member is waiting for the snapshot.
            assert world.disks[disk] in ("good", "wrong"), f"{pod} runs on incomplete data"

        # After a user has deleted one of a pod's volumes, an undo can return only to the others.
        if set(PODS[pod]).isdisjoint(self.deletable.values()):
            origins = {self._origin(disk) for disk in disks}
            assert len(origins) == 1, f"{pod} has mixed data"
        if disks not in self.used[pod]:
            self.used[pod].append(disks)
        for disk in disks:
            self._write(disk)

    def _origin(self, disk):
        return self.world.disks[disk].partition("+")[0]

    def _write(self, disk):
        disks = self.world.disks
        self.written[disks.locations[disk]] = disks[disk] = f"{self._origin(disk)}+{self.world.revision}"

    def check_request(self, command, verb, manifest):
        name = key_of(manifest)
        if name == LEDGER:
            self._note_owner(command, manifest)
            return
        is_owner = self._owners.get(self.owned.get(command)) is command
        if verb == "create" and not is_owner:
            self.late.add(name)
        elif name != MARKER and self._are_teams_separate:
            self._check_team(command, verb, manifest)

        is_fence = "novacron.io/restore-request" in manifest["metadata"].get("annotations", {})
        if command.title.startswith("delete-volumes"):
            assert name in self.deletable and phase(manifest) != "Bound", f"{command.title} changed {name}"
        elif verb == "delete" or (verb == "replace" and not is_fence):
            assert is_owner, f"a former owner could {verb} {name}"

    def _note_owner(self, command, ledger):
        """A takeover is complete when the new owner saves for the second time."""
        for key, value in ledger["data"].items():
            # Most saves keep the token, and parsing them all would double the test's time.
            if key.startswith("operation.") and not any(token in value for token in self._tokens):
                self._tokens.add(f'"owner": "{json.loads(value)["owner"]}"')
                self.owned[command] = key
                return
        self._owners[self.owned[command]] = command

    def _check_team(self, command, verb, manifest):
        """A temporary object belongs to the team whose command created it."""
        name = key_of(manifest)
        teams = command.parts or ("novacron", *self.world.teams)
        location = manifest.get("spec", {}).get("claimRef") or manifest["metadata"]
        affected = self._teams.get(location.get("namespace")) or self._teams.get(name)
        if affected is None and verb == "create":
            self._teams[name] = teams[0]
        assert affected in (None, *teams), f"{command.title} could {verb} {name} of {affected}"
