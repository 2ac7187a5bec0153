"""A backup is `Completed` without some volumes, and every check names the same ones."""

import asyncio
import json

from charts_py.contract import labels, names
from charts_py.contract.processes import metrics
from dwcp_runtime.operator.backup_coverage import CoverageMonitor
from dwcp_runtime.operator.kube.client import KubeClient
from dwcp_runtime.operator.kube.kind import REGIONS
from dwcp_runtime.process.api_server import ApiServer
from tests.harness.kubectl import Object
from tests.harness.report import check_contains, check_equal
from tests.recovery import apps, backup_checks, data, storage, velero
from tests.recovery.lab import REGION, Lab
from tests.recovery.procedures import RUN

_BACKUP = "coverage"
_CLASSES = [
    storage.storage_class("coverage-host", "Delete", volumeType="hostPath"),
    storage.storage_class("coverage-local", "Delete", volumeType="local"),
]
_APPS = {
    "on-host": "coverage-host",
    "excluded": "coverage-host",
    "unmounted": "coverage-local",
    "empty": "coverage-local",
    "recreated": "standard",
}
_LEFT_OUT = {
    "blog/uploads": "no schedule includes the namespace blog",
    "shop/on-host": "Velero cannot read hostPath volumes",
    "shop/unmounted": "no CSI snapshots",
}


def _doctor(lab: Lab) -> dict[str, Object]:
    rows = json.loads(lab.shell(f"novacron doctor --cluster {REGION} --json 2>/dev/null", code=1))
    return {
        row["name"].removeprefix("backup of "): row for row in rows if row["name"].startswith("backup of ")
    }


def _delete_apps(lab: Lab, *app_names: str) -> None:
    lab.site.kubectl("delete", "deployments,pvc", *app_names, "-n", "shop", "--ignore-not-found")


def _back_up(lab: Lab) -> None:
    objects = list(_CLASSES)
    for name, storage_class in _APPS.items():
        objects += apps.manifests(f"shop/{name}", storage_class, is_annotated=name != "recreated")
    apps.start(lab, "shop", *objects)
    lab.site.kubectl("label", "pvc/excluded", "-n", "shop", f"{labels.NO_BACKUP}=true")
    lab.site.kubectl("delete", "deployment/unmounted", "-n", "shop", "--cascade=foreground")
    # This also separates the last binding from the start of the backup, whose times are in whole seconds.
    data.wait_until_running(lab)
    data.back_up(lab.site, _BACKUP)

    _delete_apps(lab, "recreated")
    apps.start(lab, "shop", *apps.manifests("shop/recreated"), *apps.manifests("shop/new"))


def _check_doctor(lab: Lab) -> None:
    rows = _doctor(lab)
    check_equal("the failures", list(_LEFT_OUT), [claim for claim, row in rows.items() if row["known"]])
    warnings = {claim: row["found"] for claim, row in rows.items() if not row["known"]}
    check_equal("the warnings", dict.fromkeys(["shop/new", "shop/recreated"], "not backed up yet"), warnings)
    for claim, cause in _LEFT_OUT.items():
        check_contains(cause, rows[claim]["found"])
    check_contains("no running pod mounts it", rows["shop/unmounted"]["found"])


async def _check_metric(lab: Lab) -> None:
    plane = lab.site.plane
    account = plane.write_service_account(lab.directory / "operator", names.OPERATOR, names.SYSTEM_NAMESPACE)
    kube = KubeClient(ApiServer(url=plane.server, account=account))
    monitor = CoverageMonitor(kube)
    try:
        (region,) = (await kube.get(REGIONS.path))["items"]
        await monitor.run(region)
    finally:
        await kube.close()
    samples = monitor.metric_values()[metrics.VOLUME_NOT_BACKED_UP]
    check_equal("the PVCs in the metric", list(_LEFT_OUT), ["/".join(claim) for claim, _ in samples])


def _check_drill(lab: Lab) -> None:
    backup_checks.check_drill(lab.site)
    result = lab.site.kubectl.get(f"configmap/{names.DRILL}", "-n", names.DRILL_NAMESPACE)["data"]
    check_equal("the PVCs in the result", list(_LEFT_OUT), result["volumesNotBackedUp"].split())


def _check_confirmation(lab: Lab) -> None:
    output = lab.shell(f"{RUN} --namespace shop --backup {_BACKUP}", code=2, answer="no")
    prefix = "No data in this backup: PVC "
    named = [
        line.removeprefix(prefix).split(":")[0] for line in output.splitlines() if line.startswith(prefix)
    ]
    check_equal("the named PVCs", ["shop/excluded", "shop/new", "shop/on-host", "shop/unmounted"], named)
    check_contains(_LEFT_OUT["shop/on-host"], output)


def _clean_up(lab: Lab) -> None:
    _delete_apps(lab, *_APPS, "new")
    lab.site.kubectl("delete", "storageclasses", *(each["metadata"]["name"] for each in _CLASSES))
    check_equal("the reported PVCs", ["blog/uploads"], list(_doctor(lab)))
    velero.velero(lab.site.plane, "backup", "delete", _BACKUP, "--confirm")
    velero.wait_for(lab.site.plane, f"backups.velero.io/{_BACKUP}", "delete")


STEPS = {
    "a backup completes without some volumes": _back_up,
    "doctor names them with their causes, and warns about new PVCs": _check_doctor,
    "the operator's account finds the same volumes": lambda lab: asyncio.run(_check_metric(lab)),
    "a restore test names them": _check_drill,
    "the confirmation of a restore names them": _check_confirmation,
    "deleted PVCs are no longer reported": _clean_up,
}
