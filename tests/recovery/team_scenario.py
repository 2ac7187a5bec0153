"""Restore single volumes and one team's namespace in a region that stays in service."""

from charts_py.contract import names
from tests.harness.kubectl import Object
from tests.harness.report import check_contains, check_equal
from tests.recovery import claims, data, storage, velero
from tests.recovery.lab import Lab
from tests.recovery.procedures import (
    GUIDE_BACKUP,
    RUN,
    back_up_and_change,
    check_refused,
    ensure_guide_backup,
    guide_command,
    printed_switch,
)


def _file(lab: Lab, claim: str) -> str:
    return claims.read(lab.site, f"shop/{claim}")


def _restore_replica_store(lab: Lab) -> None:
    ensure_guide_backup(lab)
    site = lab.site
    lab.shell(guide_command("--volume novacron/"))
    data.check_files_and_secrets(site, GUIDE_BACKUP, [names.NAMESPACE])
    data.check_keys(site, "too late")
    data.wait_for_workloads(site)


def _scale(lab: Lab, name: str, replicas: int) -> None:
    """Run a StatefulSet that is not in Git, in zone `b` and with the StorageClass `archive`."""
    spec = lab.site.kubectl.get("statefulset", "queue", "-n", "shop")["spec"]
    spec |= {"replicas": replicas, "selector": {"matchLabels": {"app": name}}}
    spec["template"]["metadata"] = {"labels": {"app": name}}
    spec["template"]["spec"]["nodeSelector"] = {"topology.kubernetes.io/zone": "b"}
    spec["volumeClaimTemplates"][0]["spec"]["storageClassName"] = "archive"
    metadata = {"name": name, "namespace": "shop"}
    lab.site.kubectl.apply(
        [{"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": spec}]
    )
    lab.site.kubectl("rollout", "status", f"statefulset/{name}", "-n", "shop", "--timeout=2m")


def _archive_class() -> Object:
    (standard,) = (each for each in storage.OBJECTS if each["kind"] == "StorageClass")
    return {**standard, "metadata": {"name": "archive"}}


def _remove_storage_class(lab: Lab) -> None:
    site = lab.site
    site.kubectl.apply([_archive_class()])
    _scale(lab, "down", 2)
    _scale(lab, "up", 1)
    unused = site.storage.volume("shop", "data-down-1") / "file"
    unused.write_text("scaled")
    back_up_and_change(lab, "scaled")
    unused.unlink()
    _scale(lab, "down", 1)
    _scale(lab, "up", 2)

    site.kubectl("delete", "storageclass", "archive")
    output = check_refused(lab, f"{RUN} --namespace shop --backup scaled", code=1)
    check_contains("PVC shop/data-down-1 needs the StorageClass archive", output)
    site.kubectl.apply([_archive_class()])


def _restore_with_stuck_claim(lab: Lab) -> None:
    site, command = lab.site, f"{RUN} --namespace shop --backup scaled"
    check_contains("PVC shop/data-up-1: it is not in the backup", lab.shell(f"{command} --until download"))

    claims.block_deletion(site, claims.SHOP_UPLOADS)
    output = lab.shell(f"{command} --timeout 25", code=1)
    check_contains("25 s: PVC shop/uploads still has the finalizer example.com/audit. Fix", output)
    site.kubectl("rollout", "status", "deployment/billing", "statefulset/media", "-n", "shop", "--timeout=2m")
    check_equal("the other files", ["scaled"] * 2, [_file(lab, "invoices"), _file(lab, "data-down-1")])

    claims.allow_deletion(site, claims.SHOP_UPLOADS)
    lab.shell(command)
    data.check_files_and_secrets(site, "scaled", ["shop"])
    _scale(lab, "down", 2)


def _restore_deleted_namespace(lab: Lab) -> None:
    """The disk that survives is not the one in the backup, but has replaced that disk through restores."""
    site = lab.site
    claims.write(site, "shop/invoices", "survived")
    survivor = claims.retain(site, "shop/invoices")
    site.kubectl("delete", "namespace", "shop")
    output = lab.shell(guide_command("--namespace shop --backup"))
    data.check_files_and_secrets(site, GUIDE_BACKUP, ["shop"])
    data.wait_until_running(lab)

    lab.shell(printed_switch(output, survivor))
    check_equal("the files", ["survived", GUIDE_BACKUP], [_file(lab, "invoices"), _file(lab, "uploads")])


def _restore_through_plugin(lab: Lab) -> None:
    """Another data mover stands for every method whose volumes only a Restore can create."""
    site = lab.site
    data.write(site, "plugin")
    options = ("--include-namespaces=shop", "--snapshot-move-data", "--data-mover=other", "--wait")
    velero.velero(site.plane, "backup", "create", "plugin", "--storage-location=novacron", *options)
    data.write(site, "too late")

    check_contains("records no size", lab.shell(f"{RUN} --volume shop/data-media-0 --backup plugin"))
    check_equal("the files", ["plugin", "too late"], [_file(lab, "data-media-0"), _file(lab, "uploads")])
    data.wait_for_workloads(site)
    data.check_no_temporary_objects(site)


STEPS = {
    "the guide's command restores only the replica store": _restore_replica_store,
    "a missing StorageClass changes no live object": _remove_storage_class,
    "a stuck PVC blocks no other, and one without a pod is restored in its zone": _restore_with_stuck_claim,
    "a deleted namespace gets its volumes and Secrets, and then its newer disk": _restore_deleted_namespace,
    "a Restore creates a volume that needs a plugin": _restore_through_plugin,
}
