"""KubeVirt's machines are copied to another region's store, by the operator with exactly its own roles."""

from __future__ import annotations

import json
import os
import re
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.error import HTTPError

import trustme

from charts_py.contract import labels, names
from charts_py.contract.access.certificates import agent_name, of_vms
from charts_py.contract.region import Region
from charts_py.fleet.read import read_fleet
from charts_py.resources import region_layers
from charts_py.resources.dwcp import dwcp
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.vms.recovery_points import stored_vms
from dwcp_runtime.vms.recovery_points.store_layout import disk_file
from tests import worker
from tests.e2e import apply
from tests.e2e.control_plane import ControlPlane
from tests.e2e.fake_kubevirt import BACKUPS, CLASS, SNAPSHOTS, PlayedKubeVirt
from tests.e2e.kubectl import Object
from tests.e2e.rbac import Use, allows, unused
from tests.e2e.region_scenario import Site
from tests.harness.processes import Process
from tests.harness.report import Report, check_same, check_says
from tests.harness.wait import answers, until

SHOP = "shop"
GOLD = {"tier": "gold"}
THEIRS = f"{names.VMS}-theirs"
PROTECTED = f"/apis/{names.API_VERSION}/protectedvms"
DISKS = {"root": b"root" * 4096 * 256, "data": b"data" * 4096 * 64}

_KINDS = (
    *("Namespace", "CustomResourceDefinition", "ServiceAccount", "Role", "RoleBinding"),
    *("ClusterRole", "ClusterRoleBinding", "NovaCronRegion", "PodTemplate"),
    *("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"),
)


@dataclass(kw_only=True)
class Stage:
    site: Site
    cluster: ControlPlane
    kubevirt: PlayedKubeVirt
    store: Path
    neighbour: list[Object]
    """What somebody else has beside the machines, with our labels."""
    operator: Process | None = None

    def start_operator(self) -> None:
        account = self.site.supervisor.folder / "account"
        self.operator = self.site.supervisor.start_runtime(
            "vms-operator",
            *("operator", "--server", self.cluster.server, "--account", account, "--name", "operator-0"),
            *("--environment", "lab", "--region", "here", "--log", "json"),
            *("--listen", "127.0.0.1", "--health-port", "0", "--metrics-port", "0"),
        )

    def kill_operator(self) -> None:
        assert self.operator is not None
        self.operator.kill()
        # Nobody has to wait until its time is over.
        self.cluster.kubectl("delete", "lease", names.OPERATOR, "-n", names.SYSTEM_NAMESPACE)

    def status(self, name: str = "db") -> Object:
        found = [each for each in self.kubevirt.objects(PROTECTED) if each["metadata"]["name"] == name]
        return found[0].get("status") or {} if found else {}

    def made(self) -> list[str]:
        """What lies in the namespace for copies."""
        paths = (
            *(f"{SNAPSHOTS}/volumesnapshots", f"{BACKUPS}/virtualmachinebackups"),
            *("/api/v1/persistentvolumeclaims", "/api/v1/pods"),
        )
        found = [each["metadata"] for path in paths for each in self.kubevirt.objects(path)]
        ours = [each["name"] for each in found if labels.VM_COPY in each.get("labels", {})]
        return [each for each in ours if each != THEIRS]

    def points(self, name: str = "db") -> int:
        found = stored_vms.find(self.store, name)
        return len(found.points) if found else 0

    def order_copy(self, *machines: str) -> None:
        """Have one of each be due now."""
        for name in machines or ("db",):
            path = f"/apis/{names.API_VERSION}/namespaces/{SHOP}/protectedvms/{name}/status"
            self.cluster.ask(path, {"status": {"tried": None}})
        self.look()

    def look(self) -> None:
        """Have the operator look now."""
        path = f"/apis/{names.API_VERSION}/namespaces/{names.NAMESPACE}/novacronregions/here"
        self.cluster.ask(path, {"metadata": {"annotations": {"looked-at": str(time.time())}}})

    def seen(self) -> str:
        assert self.operator is not None
        return json.dumps([self.status(), self.made(), self.kubevirt.events[-9:]]) + self.operator.log_end()

    def wait(self, what: str, look: Callable[[], object], *, seconds: float = 180) -> None:
        def looked() -> bool:
            # A kind that was defined just now answers 429.
            with suppress(HTTPError):
                return bool(look())
            return False

        until(what, looked, seconds=seconds, seen=self.seen)


def run_vms(site: Site, report: Report) -> None:
    with site.supervisor.scope(), ExitStack() as stack:
        up = "vms: an operator, a store of another region, and a machine with two disks are up"
        stage = report.make(up, lambda: start(site, stack))
        if stage is None:
            return
        report.played["KubeVirt, storage and kubelet, for copies of machines"] = (
            "disks are files, and the pod runs as a process of this machine"
        )
        steps = {
            "the other region has a copy of all disks as of one instant": _is_copied,
            "kubectl get lists the machine with the age of its newest copy": _is_listed,
            "a disk of which no snapshot is cut in time is named, and the guest thawed": _is_late,
            "it waits for a snapshot that isn't ready yet": _waits,
            "an operator that is killed anywhere leaves nothing, and the next copy comes": _is_killed,
            "nothing of a neighbour with the same labels has changed": _neighbour_is_whole,
            "a machine is copied as long as its labels say so": _is_selected,
            "only what was written is read where KubeVirt notes that": _is_noted,
            "each rule of the operator's role beside the machines is needed": _needs_each_rule,
            "the operator gets at no Secret beside the machines": _reads_no_secrets,
            "nothing stays when the tree no longer has the namespace": _leaves,
        }
        for name, act in steps.items():
            report.step(f"vms: {name}", lambda act=act: act(stage))


def start(site: Site, stack: ExitStack) -> Stage:
    folder = site.supervisor.folder / "copies"
    folder.mkdir()
    port = worker.port()
    here, there = _regions(folder, f"127.0.0.1:{port}")
    cluster = site.start_cluster("vms")
    definitions = site.third_party({"kubevirt.io", "backup.kubevirt.io", "snapshot.storage.k8s.io"})
    core = region_layers.manifests(here)["core"]
    made = [
        each for name in ("namespaces", "operator", "vms") for each in core[name] if each["kind"] in _KINDS
    ]
    own = [each for each in made if each["kind"] == "CustomResourceDefinition"]
    apply.apply_definitions(cluster.kubectl, [*definitions.objects.values(), *own])
    cluster.kubectl("create", "namespace", SHOP)
    cluster.kubectl.apply([each for each in made if each not in own])
    cluster.write_account(site.supervisor.folder / "account", names.OPERATOR, names.SYSTEM_NAMESPACE)
    authority = trustme.CA()
    pods = _tls(folder / "pods", authority, of_vms(here, SHOP).dns_names)
    store = _start_store(site, folder, authority, there, port)
    kubevirt = PlayedKubeVirt(site.supervisor, cluster, SHOP, tls=pods)
    kubevirt.stuck.add(THEIRS)
    stack.enter_context(kubevirt.works())
    kubevirt.add_machine(
        "db", {"root": (DISKS["root"], "Block"), "data": (DISKS["data"], "Filesystem")}, labels=GOLD
    )
    neighbour = _neighbour(cluster)
    stage = Stage(site=site, cluster=cluster, kubevirt=kubevirt, store=store, neighbour=neighbour)
    stage.start_operator()
    return stage


def _regions(folder: Path, endpoint: str) -> tuple[Region, Region]:
    """As a fleet file has them."""
    security = {"certificates": "cert-manager", "issuer": {"name": "ca"}}
    vms = [{"select": {"namespace": SHOP, "labels": GOLD}, "to": "there"}]
    regions = [{"name": "here", "vms": vms}, {"name": "there", "network": {"dwcpEndpoint": endpoint}}]
    fleet = {"environment": "lab", "version": "3.0.0", "defaults": {"security": security}, "regions": regions}
    (folder / "fleet").mkdir()
    (folder / "fleet" / "lab.yaml").write_text(json.dumps(fleet))
    (environment,) = read_fleet(folder / "fleet")
    here, there = environment.regions
    return here, there


def _tls(folder: Path, authority: trustme.CA, dns_names: tuple[str, ...]) -> Path:
    folder.mkdir()
    made = authority.issue_cert(*dns_names)
    made.private_key_pem.write_to_path(folder / "tls.key")
    (folder / "tls.crt").write_bytes(b"".join(each.bytes() for each in made.cert_chain_pems))
    authority.cert_pem.write_to_path(folder / "ca.crt")
    return folder


def _start_store(site: Site, folder: Path, authority: trustme.CA, there: Region, port: int) -> Path:
    """The store as the other region's tree sets it up."""
    (config,) = (each for each in dwcp.manifests(there) if each["kind"] == "ConfigMap")
    (folder / "store.yaml").write_text(config["data"][names.DWCP_CONFIG_FILE])
    tls = _tls(folder / "store-tls", authority, (agent_name("lab", "there"), "127.0.0.1"))
    admin = f"127.0.0.1:{worker.port()}"
    words = ("network", "--config", folder / "store.yaml", "--tls", tls, "--data", folder / "store")
    store = site.supervisor.start_runtime(
        "vms-store", *words, "--listen", f"127.0.0.1:{port}", "--admin", admin
    )
    site.supervisor.ready(store, lambda: answers(f"http://{admin}/ready"))
    return folder / "store"


def _is_copied(stage: Stage) -> None:
    stage.wait("a copy", lambda: stage.status().get("newestCopy"))
    stage.wait("nothing is left of it", lambda: not stage.made())
    found = stored_vms.find(stage.store, "db")
    assert found is not None
    assert found.newest is not None
    disks = {
        each.name: (found.newest.path / disk_file(each.name)).read_bytes()
        for each in found.newest.record.disks
    }
    check_same("disks", DISKS, disks)
    check_same(
        "in order", ["freeze db", "unfreeze db"], [stage.kubevirt.events[0], stage.kubevirt.events[-1]]
    )
    check_same("cut", {"cut db-root", "cut db-data"}, set(stage.kubevirt.events[1:-1]))


def _is_listed(stage: Stage) -> None:
    head, line = stage.cluster.kubectl("get", "protectedvms", "-n", SHOP).splitlines()
    check_same("columns", ["NAME", "TO", "LATEST RECOVERY POINT", "MESSAGE"], re.split(r"  +", head.strip()))
    check_same("line", True, re.fullmatch(r"db +there +\d+[ms]\S* *", line) is not None)


def _is_late(stage: Stage) -> None:
    """One disk is cut, and the other one isn't."""
    kubevirt, before = stage.kubevirt, stage.points()
    kubevirt.stuck.add("db-data")
    stage.order_copy()
    stage.wait("it says which disk", lambda: "to snapshot data" in stage.status().get("message", ""))
    check_same("last", "unfreeze db", kubevirt.events[-1])
    stage.wait("nothing is left of it", lambda: not stage.made())
    kubevirt.stuck.remove("db-data")
    check_same("copies", before, stage.points())
    kubevirt.default_snapshot_class = None
    stage.order_copy()
    stage.wait(
        "the status names the cause", lambda: "default snapshot class" in stage.status().get("message", "")
    )
    check_same("last", "unfreeze db", kubevirt.events[-1])
    stage.wait("the failed snapshots are deleted", lambda: not stage.made())
    kubevirt.default_snapshot_class = CLASS


def _waits(stage: Stage) -> None:
    before = stage.points()
    stage.kubevirt.unready.add("db-root")
    stage.order_copy()
    stage.wait("it says so", lambda: stage.status().get("message") == "root: its snapshot is not ready")
    check_same("thawed", "unfreeze db", stage.kubevirt.events[-1])
    stage.kubevirt.unready.clear()
    stage.wait("a copy", lambda: stage.points() > before and not stage.made())


def _is_killed(stage: Stage) -> None:
    """After each thing that it does for a copy."""
    kubevirt = stage.kubevirt
    moments: dict[str, Callable[[], object]] = {
        "the guest is frozen": lambda: kubevirt.events[-1] == "freeze db",
        "a snapshot is there": lambda: stage.made(),
        "the copy is named": lambda: "copy" in stage.status(),
        "a claim is there": lambda: len(stage.made()) > len(DISKS),
        "the pod is there": lambda: len(stage.made()) > 2 * len(DISKS),
        "the pod has ended": lambda: stage.points() > before,
    }
    for moment, is_now in moments.items():
        before, newest = stage.points(), stage.status()["newestCopy"]
        # Copies are told apart by whole seconds.
        time.sleep(1)
        stage.order_copy()
        until(moment, is_now, seconds=60, seen=stage.seen, interval=0.01)
        stage.kill_operator()
        stage.start_operator()
        if "copy" not in stage.status():
            stage.order_copy()
        stage.wait(
            f"a copy, and nothing is left, after it was killed when {moment}",
            lambda newest=newest: stage.status()["newestCopy"] > newest and not stage.made(),
        )


def _neighbour(cluster: ControlPlane) -> list[Object]:
    """Objects that look like ours, as those that a backup brought back, and belong to nobody."""
    marks = {labels.APP: names.VMS, labels.VM_COPY: "20260101000000000"}
    size = {"requests": {"storage": "1Gi"}}
    claim = {"accessModes": ["ReadWriteOnce"], "storageClassName": CLASS, "resources": size}
    source = {"source": {"persistentVolumeClaimName": THEIRS}}
    snapshots = Kind(SNAPSHOTS.removeprefix("/apis/"), "VolumeSnapshot", SHOP)
    claims = Kind("v1", "PersistentVolumeClaim", SHOP)
    cluster.kubectl.apply(
        [claims.made(THEIRS, marks, spec=claim), snapshots.made(THEIRS, marks, spec=source)]
    )
    return _theirs(cluster)


def _theirs(cluster: ControlPlane) -> list[Object]:
    found = cluster.kubectl.items("persistentvolumeclaims,volumesnapshots", "-n", SHOP)
    theirs = [each for each in found if each["metadata"]["name"] == THEIRS]
    return [{"kind": each["kind"], "uid": each["metadata"]["uid"], "spec": each["spec"]} for each in theirs]


def _neighbour_is_whole(stage: Stage) -> None:
    check_same("their objects", stage.neighbour, _theirs(stage.cluster))


def _is_selected(stage: Stage) -> None:
    """By its labels alone."""

    def label(tier: str) -> None:
        stage.cluster.kubectl("label", "virtualmachine", "db", "-n", SHOP, f"tier={tier}", "--overwrite")
        stage.look()

    label("none")
    stage.wait("it is no longer protected", lambda: not stage.kubevirt.objects(PROTECTED))
    label("gold")
    stage.wait("it is protected again", lambda: stage.status().get("newestCopy") and not stage.made())


def _is_noted(stage: Stage) -> None:
    kubevirt, content = stage.kubevirt, bytearray(os.urandom(24 << 20))
    kubevirt.add_machine("web", {"root": (bytes(content), "Block")}, labels=GOLD, notes=True)
    stage.look()
    stage.wait("a first copy", lambda: stage.points("web") == 1 and not stage.made())
    read = kubevirt.export.sent
    content[5 << 20 : 5 << 20 | 7] = b"written"
    kubevirt.disk("web-root", "Block").write_bytes(content)
    stage.order_copy("web")
    stage.wait("a second copy", lambda: stage.points("web") == 2 and not stage.made())
    found = stored_vms.find(stage.store, "web")
    assert found is not None
    assert found.newest is not None
    check_same("disk", True, (found.newest.path / disk_file("root")).read_bytes() == content)
    check_same("few bytes are read", True, kubevirt.export.sent - read <= 4 << 20)
    check_same("no snapshot", [], [each for each in kubevirt.events if each == "cut web-root"])


def _needs_each_rule(stage: Stage) -> None:
    """All that it asks for is allowed, all that is allowed is asked for, and without a rule it is stuck."""
    kubectl, where = stage.cluster.kubectl, ("role", names.VMS, "-n", SHOP)
    role = kubectl.get(*where)
    head = {key: role["metadata"][key] for key in ("name", "namespace")}

    def refused() -> set[Use]:
        return {each for each in stage.cluster.asked(names.OPERATOR)[1] if each.namespace == SHOP}

    check_same("refused", set(), refused())
    check_same("never used", [], list(unused([role], stage.cluster.asked(names.OPERATOR)[0])))
    for rule in role["rules"]:
        before = refused()
        kubectl.apply([{**role, "metadata": head, "rules": [each for each in role["rules"] if each != rule]}])
        stage.order_copy("db", "web")
        stage.wait(
            f"something is refused without {rule['verbs']} of {rule['resources']}",
            lambda before=before, rule=rule: any(allows(role, rule, each) for each in refused() - before),
        )
        kubectl.apply([{**role, "metadata": head}])
        stage.order_copy("db", "web")
        stage.wait(
            "it recovers",
            lambda: not any("copy" in stage.status(each) for each in ("db", "web")) and not stage.made(),
        )


def _reads_no_secrets(stage: Stage) -> None:
    """It may make pods, and a pod could have them."""
    template = stage.cluster.kubectl.get("podtemplate", names.vm_pods("there"), "-n", SHOP)["template"]
    (container,) = template["spec"]["containers"]
    head = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "spy", "namespace": SHOP}}
    secret = {"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "theirs", "key": "password"}}}
    volume = {"name": "theirs", "secret": {"secretName": "theirs"}}
    driver = {"name": "theirs", "csi": {"driver": "secrets-store.csi.k8s.io", "readOnly": True}}
    for change in (
        {"hostPID": True},
        {"volumes": [*template["spec"]["volumes"], driver]},
        {"containers": [{**container, "securityContext": {"privileged": True}}]},
        {"serviceAccountName": "default"},
        {"volumes": [*template["spec"]["volumes"], volume]},
        {"containers": [{**container, "env": [secret]}]},
        {"initContainers": [{**container, "name": "first", "env": [secret]}]},
    ):
        pod = {**head, "spec": {**template["spec"], **change}}
        user = names.service_account_user(names.SYSTEM_NAMESPACE, names.OPERATOR)
        said = stage.cluster.kubectl.refusal("create", "--as", user, "-f", "-", stdin=json.dumps(pod))
        check_says("may only create replication pods", said)


def _leaves(stage: Stage) -> None:
    """The tree's objects go, and with them the operator's rights."""
    stage.kubevirt.unready.add("db-root")
    stage.order_copy()
    stage.wait("a copy is on its way", lambda: "copy" in stage.status())
    for kind in ("rolebinding", "role", "podtemplate"):
        stage.cluster.kubectl("delete", kind, "-n", SHOP, "-l", f"{labels.APP}={names.VMS}")
    stage.wait("all is gone", lambda: not stage.made() and not stage.kubevirt.objects(PROTECTED))
    _neighbour_is_whole(stage)
