"""Write a region's data, back it up, and compare it after a restore, without the help of `novacron`."""

from __future__ import annotations

import base64
import json
from collections.abc import Sequence
from contextlib import suppress
from urllib.request import urlopen

from charts_py.contract import names
from charts_py.contract.access import http_paths
from tests.fakes import key_client
from tests.harness.apply import wait_for_workload
from tests.harness.kubectl import Object, is_ready
from tests.harness.report import CheckError, check_equal
from tests.harness.wait import wait_until
from tests.recovery.containers import MEMBERS
from tests.recovery.lab import TIMEOUT_SECONDS, Lab, Site
from tests.recovery.velero import velero

CLAIMS = {
    names.NAMESPACE: [f"{names.DWCP_DATA}-{names.DWCP_STORE}-0"],
    "shop": ["uploads", "invoices", "data-queue-0", "data-media-0", "index-media-0"],
    "blog": ["uploads"],
}
BACKED_UP = (names.NAMESPACE, "shop")


def wait_until_running(lab: Lab) -> None:
    site = lab.site

    def is_running() -> bool:
        status = site.containers.client_endpoint(0)[0] + http_paths.CONSENSUS_STATUS
        with suppress(OSError, KeyError, TypeError), urlopen(status, timeout=5) as response:
            return json.load(response)["quorum"]["healthy"] == MEMBERS
        return False

    lab.wait_until_synced()
    wait_for_workloads(site)
    wait_until("etcd is healthy", is_running, seconds=TIMEOUT_SECONDS, interval=1)


def wait_for_workloads(site: Site) -> None:
    for namespace in CLAIMS:
        for workload in site.kubectl(
            "get", "deployments,statefulsets", "-n", namespace, "-o", "name"
        ).split():
            wait_for_workload(site.kubectl, workload, namespace)


def check_pod_is_ready(site: Site, namespace: str, app: str) -> None:
    """Check without waiting, because a command must not succeed before its workloads run again."""
    pods = site.kubectl.items("pods", "-n", namespace, "-l", f"app={app}")
    check_equal(f"the readiness of the pods of {namespace}/{app}", [True], [is_ready(pod) for pod in pods])


def write_key(site: Site, value: str) -> None:
    key_client.put(site.containers, 0, "vm/1", value.encode())


def write(site: Site, value: str) -> None:
    write_key(site, value)
    for namespace, claims in CLAIMS.items():
        for claim in claims:
            (site.storage.volume(namespace, claim) / "file").write_text(f"{namespace}/{claim} {value}")
        metadata = {"name": "token", "namespace": namespace}
        site.kubectl.apply(
            [{"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"ann": namespace}}]
        )


def check_keys(site: Site, value: str) -> None:
    for ordinal in range(MEMBERS):
        check_equal(
            f"the key on member {ordinal}", value.encode(), key_client.get(site.containers, ordinal, "vm/1")
        )


def check_files_and_secrets(site: Site, value: str, namespaces: Sequence[str] = BACKED_UP) -> None:
    for namespace in namespaces:
        for claim in CLAIMS[namespace]:
            file = site.storage.volume(namespace, claim) / "file"
            check_equal("the file", f"{namespace}/{claim} {value}", file.read_text())
        secret = site.kubectl.get("secret", "token", "-n", namespace)
        check_equal("the Secret", namespace, base64.b64decode(secret["data"]["ann"]).decode())


def check(site: Site, value: str) -> None:
    check_keys(site, value)
    check_files_and_secrets(site, value)
    wait_for_workloads(site)


def live_objects(site: Site, namespaces: Sequence[str] = tuple(CLAIMS)) -> dict[str, str]:
    """Return the UID of each pod and PVC."""
    objects = {}
    for each in site.kubectl.items("pods,pvc", "--all-namespaces"):
        metadata = each["metadata"]
        if metadata["namespace"] in namespaces and "deletionTimestamp" not in metadata:
            objects[f"{each['kind']} {metadata['namespace']}/{metadata['name']}"] = metadata["uid"]
    return objects


def check_no_temporary_objects(site: Site) -> None:
    def remaining() -> list[str]:
        kinds = "namespaces,validatingadmissionpolicies,validatingadmissionpolicybindings,pv"
        lines = site.kubectl("get", kinds).splitlines()
        lines = [line for line in lines if names.RESTORE_NAMESPACE in line]
        for each in site.kubectl.items("datadownloads,podvolumerestores", "-n", names.VELERO_NAMESPACE):
            # A Restore keeps its finished downloads as its history.
            if "ownerReferences" not in each["metadata"] or not each.get("status", {}).get("phase"):
                lines.append(each["metadata"]["name"])
        return lines

    wait_until(
        "the temporary objects are gone",
        lambda: not remaining(),
        seconds=90,
        interval=2,
        details=lambda: str(remaining()),
    )


def back_up(site: Site, name: str, schedule: str = names.HOURLY_BACKUP, *, phase: str = "Completed") -> None:
    status = _create_backup(site, name, phase, "--from-schedule", schedule)
    check_equal("the hooks that took an etcd snapshot", 1, status.get("hookStatus", {}).get("hooksAttempted"))


def back_up_namespace(site: Site, namespace: str) -> None:
    """Create a backup that is named like the namespace."""
    options = (f"--include-namespaces={namespace}", "--snapshot-move-data", "--storage-location=novacron")
    _create_backup(site, namespace, "Completed", *options)


def _create_backup(site: Site, name: str, phase: str, *options: str) -> Object:
    """Return the status of the backup, which must end in `phase`."""
    available = "--for=jsonpath={.status.phase}=Available"
    site.kubectl(
        "wait", "backupstoragelocations", "--all", "-n", names.VELERO_NAMESPACE, available, "--timeout=2m"
    )
    velero(site.plane, "backup", "create", name, *options, "--wait")
    status: Object = site.kubectl.get(f"backups.velero.io/{name}", "-n", names.VELERO_NAMESPACE)["status"]
    if status["phase"] != phase:
        raise CheckError(velero(site.plane, "backup", "describe", name))
    return status
