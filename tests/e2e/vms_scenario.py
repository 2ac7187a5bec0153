"""Test that the operator replicates KubeVirt VMs to another region's replica store.

The operator has only its own RBAC roles.
"""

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
from charts_py.contract.access.certificates import agent_name, vm_sender_certificate
from charts_py.contract.region import Region
from charts_py.fleet.read import read_fleet
from charts_py.resources import region_layers
from charts_py.resources.dwcp import dwcp
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.vms.recovery_points import stored_vms
from dwcp_runtime.vms.recovery_points.store_layout import disk_file
from tests import worker
from tests.e2e.fake_kubevirt import BACKUPS, SNAPSHOTS, STORAGE_CLASS, FakeKubeVirt
from tests.e2e.region_scenario import Suite
from tests.harness import apply
from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Object
from tests.harness.processes import Process
from tests.harness.rbac import ResourceAccess, allows, unused_permissions
from tests.harness.report import Report, check_contains, check_equal
from tests.harness.wait import responds_ok, wait_until

VM_NAMESPACE = "shop"
PROTECTED_LABELS = {"tier": "gold"}
NEIGHBOR_NAME = f"{names.VMS}-theirs"
PROTECTED_VMS = f"/apis/{names.API_VERSION}/protectedvms"
DISKS = {"root": b"root" * 4096 * 256, "data": b"data" * 4096 * 64}

_KINDS = (
    *("Namespace", "CustomResourceDefinition", "ServiceAccount", "Role", "RoleBinding"),
    *("ClusterRole", "ClusterRoleBinding", "NovaCronRegion", "PodTemplate"),
    *("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"),
)


@dataclass(kw_only=True)
class VmContext:
    """State shared by the steps."""

    suite: Suite
    cluster: ControlPlane
    kubevirt: FakeKubeVirt
    store: Path
    neighbor_objects: list[Object]
    """Another application's objects in the VM namespace, which have the same labels as ours."""
    operator: Process | None = None

    def start_operator(self) -> None:
        account = self.suite.supervisor.directory / "account"
        self.operator = self.suite.supervisor.start_runtime(
            "vms-operator",
            *("operator", "--server", self.cluster.server, "--account", account, "--name", "operator-0"),
            *("--environment", "lab", "--region", "here", "--log", "json"),
            *("--listen", "127.0.0.1", "--health-port", "0", "--metrics-port", "0"),
        )

    def kill_operator(self) -> None:
        assert self.operator is not None
        self.operator.kill()
        # Delete the Lease, so that the next operator does not have to wait for it to expire.
        self.cluster.kubectl("delete", "lease", names.OPERATOR, "-n", names.SYSTEM_NAMESPACE)

    def status(self, name: str = "db") -> Object:
        matches = [each for each in self.kubevirt.objects(PROTECTED_VMS) if each["metadata"]["name"] == name]
        return matches[0].get("status") or {} if matches else {}

    def temporary_objects(self) -> list[str]:
        """Return the names of the snapshots, backups, PVCs and pods of the operator's replication."""
        paths = (
            *(f"{SNAPSHOTS}/volumesnapshots", f"{BACKUPS}/virtualmachinebackups"),
            *("/api/v1/persistentvolumeclaims", "/api/v1/pods"),
        )
        metadata = [each["metadata"] for path in paths for each in self.kubevirt.objects(path)]
        labeled = [each["name"] for each in metadata if labels.VM_COPY in each.get("labels", {})]
        return [each for each in labeled if each != NEIGHBOR_NAME]

    def point_count(self, name: str = "db") -> int:
        vm = stored_vms.find_vm(self.store, name)
        return len(vm.points) if vm else 0

    def trigger_replication(self, *vm_names: str) -> None:
        """Make a new recovery point due immediately for each of the VMs."""
        for name in vm_names or ("db",):
            path = f"/apis/{names.API_VERSION}/namespaces/{VM_NAMESPACE}/protectedvms/{name}/status"
            self.cluster.request(path, {"status": {"tried": None}})
        self.trigger_reconcile()

    def trigger_reconcile(self) -> None:
        """Change an annotation, so that the operator reconciles immediately."""
        path = f"/apis/{names.API_VERSION}/namespaces/{names.NAMESPACE}/novacronregions/here"
        self.cluster.request(path, {"metadata": {"annotations": {"looked-at": str(time.time())}}})

    def details(self) -> str:
        assert self.operator is not None
        return (
            json.dumps([self.status(), self.temporary_objects(), self.kubevirt.events[-9:]])
            + self.operator.log_tail()
        )

    def wait(self, description: str, probe: Callable[[], object], *, seconds: float = 180) -> None:
        def safe_probe() -> bool:
            # The API server returns 429 for a kind whose CRD was just created.
            with suppress(HTTPError):
                return bool(probe())
            return False

        wait_until(description, safe_probe, seconds=seconds, details=self.details)


def run_vms(suite: Suite, report: Report) -> None:
    with suite.supervisor.scope(), ExitStack() as stack:
        setup_step = "vms: an operator, a remote replica store and a VM with two disks are up"
        context = report.step_with_result(setup_step, lambda: start(suite, stack))
        if context is None:
            return
        report.simulated["KubeVirt, storage and kubelet (VM replication)"] = (
            "disks are files, and the pod runs as a local process"
        )
        steps = {
            "the target region has a point-in-time recovery point of all disks": _check_replicated,
            "kubectl get lists the VM with the age of its latest recovery point": _check_kubectl_columns,
            "a snapshot timeout names the disk and thaws the guest": _check_snapshot_timeout,
            "the operator waits for a snapshot to become ready": _check_waits_for_snapshot,
            "after a crash at any stage, the operator cleans up and replicates again": _check_crash_recovery,
            "unowned objects with the same labels are unchanged": _check_neighbor_unchanged,
            "a VM is replicated only while its labels match": _check_label_selection,
            "with changed block tracking, only changed blocks are read": _check_changed_block_tracking,
            "every rule of the operator's role in the VM namespace is needed": _check_role_is_minimal,
            "the operator cannot access Secrets in the VM namespace": _check_no_secret_access,
            "removing the namespace from the fleet leaves nothing behind": _check_cleanup,
        }
        for name, action in steps.items():
            report.step(f"vms: {name}", lambda action=action: action(context))


def start(suite: Suite, stack: ExitStack) -> VmContext:
    directory = suite.supervisor.directory / "copies"
    directory.mkdir()
    port = worker.port()
    source, target = _regions(directory, f"127.0.0.1:{port}")
    cluster = suite.start_cluster("vms")
    third_party_crds = suite.load_crds({"kubevirt.io", "backup.kubevirt.io", "snapshot.storage.k8s.io"})
    core = region_layers.manifests(source)["core"]
    manifests = [
        each for name in ("namespaces", "operator", "vms") for each in core[name] if each["kind"] in _KINDS
    ]
    own_crds = [each for each in manifests if each["kind"] == "CustomResourceDefinition"]
    apply.apply_crds(cluster.kubectl, [*third_party_crds.objects.values(), *own_crds])
    cluster.kubectl("create", "namespace", VM_NAMESPACE)
    cluster.kubectl.apply([each for each in manifests if each not in own_crds])
    cluster.write_service_account(
        suite.supervisor.directory / "account", names.OPERATOR, names.SYSTEM_NAMESPACE
    )
    ca = trustme.CA()
    pod_tls = _write_tls_files(directory / "pods", ca, vm_sender_certificate(source, VM_NAMESPACE).dns_names)
    store = _start_store(suite, directory, ca, target, port)
    kubevirt = FakeKubeVirt(suite.supervisor, cluster, VM_NAMESPACE, tls=pod_tls)
    kubevirt.stuck.add(NEIGHBOR_NAME)
    stack.enter_context(kubevirt.running())
    kubevirt.add_vm(
        "db",
        {"root": (DISKS["root"], "Block"), "data": (DISKS["data"], "Filesystem")},
        labels=PROTECTED_LABELS,
    )
    neighbor_objects = _create_neighbor_objects(cluster)
    context = VmContext(
        suite=suite, cluster=cluster, kubevirt=kubevirt, store=store, neighbor_objects=neighbor_objects
    )
    context.start_operator()
    return context


def _regions(directory: Path, endpoint: str) -> tuple[Region, Region]:
    """Write a fleet file with a source and a target region, and return both regions."""
    security = {"certificates": "cert-manager", "issuer": {"name": "ca"}}
    vms = [{"select": {"namespace": VM_NAMESPACE, "labels": PROTECTED_LABELS}, "to": "there"}]
    regions = [{"name": "here", "vms": vms}, {"name": "there", "network": {"dwcpEndpoint": endpoint}}]
    fleet = {"environment": "lab", "version": "3.7.0", "defaults": {"security": security}, "regions": regions}
    (directory / "fleet").mkdir()
    (directory / "fleet" / "lab.yaml").write_text(json.dumps(fleet))
    (environment,) = read_fleet(directory / "fleet")
    source, target = environment.regions
    return source, target


def _write_tls_files(directory: Path, ca: trustme.CA, dns_names: tuple[str, ...]) -> Path:
    directory.mkdir()
    certificate = ca.issue_cert(*dns_names)
    certificate.private_key_pem.write_to_path(directory / "tls.key")
    (directory / "tls.crt").write_bytes(b"".join(each.bytes() for each in certificate.cert_chain_pems))
    ca.cert_pem.write_to_path(directory / "ca.crt")
    return directory


def _start_store(suite: Suite, directory: Path, ca: trustme.CA, target: Region, port: int) -> Path:
    """Start a replica store with the target region's generated configuration, and return its directory."""
    (config,) = (each for each in dwcp.manifests(target) if each["kind"] == "ConfigMap")
    (directory / "store.yaml").write_text(config["data"][names.DWCP_CONFIG_FILE])
    tls = _write_tls_files(directory / "store-tls", ca, (agent_name("lab", "there"), "127.0.0.1"))
    admin = f"127.0.0.1:{worker.port()}"
    args = ("network", "--config", directory / "store.yaml", "--tls", tls, "--data", directory / "store")
    store = suite.supervisor.start_runtime(
        "vms-store", *args, "--listen", f"127.0.0.1:{port}", "--admin", admin
    )
    suite.supervisor.wait_ready(store, lambda: responds_ok(f"http://{admin}/ready"))
    return directory / "store"


def _check_replicated(context: VmContext) -> None:
    context.wait("a recovery point", lambda: context.status().get("newestCopy"))
    context.wait("the temporary objects are deleted", lambda: not context.temporary_objects())
    vm = stored_vms.find_vm(context.store, "db")
    assert vm is not None
    assert vm.newest is not None
    disks = {
        each.name: (vm.newest.path / disk_file(each.name)).read_bytes() for each in vm.newest.record.disks
    }
    check_equal("disks", DISKS, disks)
    check_equal(
        "in order", ["freeze db", "unfreeze db"], [context.kubevirt.events[0], context.kubevirt.events[-1]]
    )
    check_equal("snapshots", {"cut db-root", "cut db-data"}, set(context.kubevirt.events[1:-1]))


def _check_kubectl_columns(context: VmContext) -> None:
    head, line = context.cluster.kubectl("get", "protectedvms", "-n", VM_NAMESPACE).splitlines()
    check_equal("columns", ["NAME", "TO", "LATEST RECOVERY POINT", "MESSAGE"], re.split(r"  +", head.strip()))
    check_equal("line", True, re.fullmatch(r"db +there +\d+[ms]\S* *", line) is not None)


def _check_snapshot_timeout(context: VmContext) -> None:
    """Let the snapshot of one disk succeed while the other hangs. Then let all snapshots fail."""
    kubevirt, before = context.kubevirt, context.point_count()
    kubevirt.stuck.add("db-data")
    context.trigger_replication()
    context.wait(
        "the status names the disk", lambda: "to snapshot data" in context.status().get("message", "")
    )
    check_equal("last", "unfreeze db", kubevirt.events[-1])
    context.wait("the temporary objects are deleted", lambda: not context.temporary_objects())
    kubevirt.stuck.remove("db-data")
    check_equal("recovery points", before, context.point_count())
    kubevirt.default_snapshot_class = None
    context.trigger_replication()
    context.wait(
        "the status names the cause", lambda: "default snapshot class" in context.status().get("message", "")
    )
    check_equal("last", "unfreeze db", kubevirt.events[-1])
    context.wait("the failed snapshots are deleted", lambda: not context.temporary_objects())
    kubevirt.default_snapshot_class = STORAGE_CLASS


def _check_waits_for_snapshot(context: VmContext) -> None:
    before = context.point_count()
    context.kubevirt.unready.add("db-root")
    context.trigger_replication()
    context.wait(
        "the status reports it", lambda: context.status().get("message") == "root: its snapshot is not ready"
    )
    check_equal("thawed", "unfreeze db", context.kubevirt.events[-1])
    context.kubevirt.unready.clear()
    context.wait(
        "a recovery point", lambda: context.point_count() > before and not context.temporary_objects()
    )


def _check_crash_recovery(context: VmContext) -> None:
    """Kill the operator after each stage of creating a recovery point."""
    kubevirt = context.kubevirt
    moments: dict[str, Callable[[], object]] = {
        "the guest is frozen": lambda: kubevirt.events[-1] == "freeze db",
        "a snapshot exists": lambda: context.temporary_objects(),
        "the status names the recovery point": lambda: "copy" in context.status(),
        "a PVC exists": lambda: len(context.temporary_objects()) > len(DISKS),
        "the pod exists": lambda: len(context.temporary_objects()) > 2 * len(DISKS),
        "the pod has finished": lambda: context.point_count() > before,
    }
    for moment, has_reached in moments.items():
        before, newest = context.point_count(), context.status()["newestCopy"]
        # Recovery point timestamps have a resolution of one second.
        time.sleep(1)
        context.trigger_replication()
        wait_until(moment, has_reached, seconds=60, details=context.details, interval=0.01)
        context.kill_operator()
        context.start_operator()
        if "copy" not in context.status():
            context.trigger_replication()
        context.wait(
            f"a recovery point and cleanup after a crash when {moment}",
            lambda newest=newest: context.status()["newestCopy"] > newest and not context.temporary_objects(),
        )


def _create_neighbor_objects(cluster: ControlPlane) -> list[Object]:
    """Create objects that have our labels but no owner, like objects restored from a backup."""
    copied_labels = {labels.APP: names.VMS, labels.VM_COPY: "20260101000000000"}
    size = {"requests": {"storage": "1Gi"}}
    pvc_spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": STORAGE_CLASS, "resources": size}
    source = {"source": {"persistentVolumeClaimName": NEIGHBOR_NAME}}
    snapshots = Kind(SNAPSHOTS.removeprefix("/apis/"), "VolumeSnapshot", VM_NAMESPACE)
    pvcs = Kind("v1", "PersistentVolumeClaim", VM_NAMESPACE)
    cluster.kubectl.apply(
        [
            pvcs.manifest(NEIGHBOR_NAME, copied_labels, spec=pvc_spec),
            snapshots.manifest(NEIGHBOR_NAME, copied_labels, spec=source),
        ]
    )
    return _neighbor_objects(cluster)


def _neighbor_objects(cluster: ControlPlane) -> list[Object]:
    objects = cluster.kubectl.items("persistentvolumeclaims,volumesnapshots", "-n", VM_NAMESPACE)
    neighbors = [each for each in objects if each["metadata"]["name"] == NEIGHBOR_NAME]
    for each in neighbors:
        # Kubernetes sets this when it binds the PVC, which can happen after the first reading.
        each["spec"].pop("volumeName", None)
    return [
        {"kind": each["kind"], "uid": each["metadata"]["uid"], "spec": each["spec"]} for each in neighbors
    ]


def _check_neighbor_unchanged(context: VmContext) -> None:
    check_equal("the neighbor's objects", context.neighbor_objects, _neighbor_objects(context.cluster))


def _check_label_selection(context: VmContext) -> None:
    """Check that the labels of a VM alone decide whether it is protected."""

    def label(tier: str) -> None:
        context.cluster.kubectl(
            "label", "virtualmachine", "db", "-n", VM_NAMESPACE, f"tier={tier}", "--overwrite"
        )
        context.trigger_reconcile()

    label("none")
    context.wait("it is no longer protected", lambda: not context.kubevirt.objects(PROTECTED_VMS))
    label("gold")
    context.wait(
        "it is protected again",
        lambda: context.status().get("newestCopy") and not context.temporary_objects(),
    )


def _check_changed_block_tracking(context: VmContext) -> None:
    kubevirt, content = context.kubevirt, bytearray(os.urandom(24 << 20))
    kubevirt.add_vm("web", {"root": (bytes(content), "Block")}, labels=PROTECTED_LABELS, track_changes=True)
    context.trigger_reconcile()
    context.wait(
        "the initial sync", lambda: context.point_count("web") == 1 and not context.temporary_objects()
    )
    sent_before = kubevirt.export.sent
    content[5 << 20 : 5 << 20 | 7] = b"written"
    kubevirt.disk("web-root", "Block").write_bytes(content)
    context.trigger_replication("web")
    context.wait(
        "an incremental sync", lambda: context.point_count("web") == 2 and not context.temporary_objects()
    )
    vm = stored_vms.find_vm(context.store, "web")
    assert vm is not None
    assert vm.newest is not None
    check_equal("disk", True, (vm.newest.path / disk_file("root")).read_bytes() == content)
    check_equal("few bytes are read", True, kubevirt.export.sent - sent_before <= 4 << 20)
    check_equal("no snapshot", [], [each for each in kubevirt.events if each == "cut web-root"])


def _check_role_is_minimal(context: VmContext) -> None:
    """Check that the role allows every request, every permission is used, and every rule is required."""
    kubectl, role_args = context.cluster.kubectl, ("role", names.VMS, "-n", VM_NAMESPACE)
    role = kubectl.get(*role_args)
    head = {key: role["metadata"][key] for key in ("name", "namespace")}

    def forbidden() -> set[ResourceAccess]:
        return {
            each
            for each in context.cluster.audited_requests(names.OPERATOR)[1]
            if each.namespace == VM_NAMESPACE
        }

    check_equal("refused", set(), forbidden())
    check_equal(
        "never used",
        [],
        list(unused_permissions([role], context.cluster.audited_requests(names.OPERATOR)[0])),
    )
    for rule in role["rules"]:
        before = forbidden()
        kubectl.apply([{**role, "metadata": head, "rules": [each for each in role["rules"] if each != rule]}])
        context.trigger_replication("db", "web")
        context.wait(
            f"something is refused without {rule['verbs']} of {rule['resources']}",
            lambda before=before, rule=rule: any(allows(role, rule, each) for each in forbidden() - before),
        )
        kubectl.apply([{**role, "metadata": head}])
        context.trigger_replication("db", "web")
        context.wait(
            "it recovers",
            lambda: (
                not any("copy" in context.status(each) for each in ("db", "web"))
                and not context.temporary_objects()
            ),
        )


def _check_no_secret_access(context: VmContext) -> None:
    """Check that the operator cannot use its permission to create pods to read Secrets."""
    template = context.cluster.kubectl.get("podtemplate", names.vm_pods("there"), "-n", VM_NAMESPACE)[
        "template"
    ]
    (container,) = template["spec"]["containers"]
    head = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "spy", "namespace": VM_NAMESPACE}}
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
        stderr = context.cluster.kubectl.error_output(
            "create", "--as", user, "-f", "-", stdin=json.dumps(pod)
        )
        check_contains("may only create replication pods", stderr)


def _check_cleanup(context: VmContext) -> None:
    """Delete the generated objects, including the operator's permissions, during a replication."""
    context.kubevirt.unready.add("db-root")
    context.trigger_replication()
    context.wait("a replication is in progress", lambda: "copy" in context.status())
    for kind in ("rolebinding", "role", "podtemplate"):
        context.cluster.kubectl("delete", kind, "-n", VM_NAMESPACE, "-l", f"{labels.APP}={names.VMS}")
    context.wait(
        "everything is deleted",
        lambda: not context.temporary_objects() and not context.kubevirt.objects(PROTECTED_VMS),
    )
    _check_neighbor_unchanged(context)
