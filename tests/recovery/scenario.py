"""Lose a region in several ways, and restore it with the commands of the guide.

A scenario is a list of steps. It continues with the region that the previous scenario restored, if any.
"""

from __future__ import annotations

import json
import os
import signal
from collections.abc import Callable, Iterable

from charts_py.contract import names
from charts_py.resources.backup.restore import RUN_LABEL
from dwcp_runtime.operator.decisions.etcd_cluster_record import EtcdClusterRecord
from tests.docs.doc_examples import examples
from tests.harness.report import check_contains, check_equal
from tests.recovery import (
    apps,
    backup_checks,
    binding_scenario,
    claims,
    coverage_scenario,
    data,
    disk_scenario,
    kills,
    password_scenario,
    policy_scenario,
    team_scenario,
    undo_scenario,
    unfinished_scenario,
    velero,
    workload_scenario,
)
from tests.recovery.lab import OTHER_REGION, PULL_SECRET, REGION, Lab
from tests.recovery.procedures import (
    GUIDE_BACKUP,
    UNDO,
    back_up_and_change,
    check_refused,
    deploy,
    end_recovery,
    ensure_guide_backup,
    guide_command,
    replace_cluster,
)

_AFTER_NAMESPACE = "--after namespace --replace-keys\n"
_SURVIVOR = "example.com/survivor=true"
"""The label with which later steps find the disks of the deleted namespace."""


def _back_up_with_release(lab: Lab) -> None:
    lab.use_release("3.3.0")
    back_up_and_change(lab, "released", names.CROSS_REGION_BACKUP)

    # 3.3.0 already stores the data's ID in this Lease, so the second backup omits the Lease.
    lease = f"lease/{names.CONSENSUS_BOOTSTRAP_LEASE}"
    lab.site.kubectl("label", lease, "-n", names.NAMESPACE, "velero.io/exclude-from-backup=true")
    data.back_up(lab.site, "without-id")


def _lose_everything(lab: Lab) -> None:
    lab.close()
    lab.primary_bucket.rename(lab.directory / "lost-bucket")
    lab.upgrade_generator()
    lab.merge(recovering=True, lost=True)
    lab.create_hub()
    lab.create_cluster()
    lab.register()
    lab.site.provide_credentials()


def _restore_without_bucket(lab: Lab) -> None:
    command = guide_command("--after cluster")
    check_contains("an unavailable bucket may have newer backups", lab.shell(command, code=2))
    check_contains("the backup predates 3.4", lab.shell(f"{command} --backup released"))
    data.check_keys(lab.site, "released")
    data.check_files_and_secrets(lab.site, "released", [names.NAMESPACE])


def _check_backup_without_id(lab: Lab) -> None:
    (lab.directory / "lost-bucket").rename(lab.primary_bucket)
    velero.wait_for(lab.site.plane, "backups.velero.io/without-id", "create")
    output = lab.shell(f"{guide_command('--after cluster')} --start-over", code=2)
    check_contains("the data in backup without-id has no ID. Choose one with --backup", output)


def _end_recovery_and_upgrade(lab: Lab) -> None:
    lab.upgrade_fleet()
    end_recovery(lab)
    # All members are also ready between two restarts of the update.
    lab.site.kubectl("rollout", "status", f"statefulset/{names.CONSENSUS}", "-n", names.NAMESPACE)
    data.wait_until_running(lab)


def _corrupt_data(lab: Lab) -> None:
    ensure_guide_backup(lab)
    back_up_and_change(lab, "wrong")
    options = ("--include-namespaces=blog", "--include-resources=configmaps", "--storage-location=novacron")
    velero.velero(lab.site.plane, "backup", "create", "expired", *options, "--wait")
    lab.merge(recovering=True)


def _run_runbook(lab: Lab, code: int = 0) -> str:
    runbook = "docs/runbooks/restore-consensus.md"
    script = "\n".join([*examples(runbook, "backup get"), *examples(runbook, "--keep-volumes")])
    return lab.shell(script, code=code, REGION=REGION, BACKUP=GUIDE_BACKUP)


def _restore_only_etcd(lab: Lab) -> None:
    check_contains("not restored  PVC shop/uploads", _run_runbook(lab))
    data.check_keys(lab.site, GUIDE_BACKUP)
    data.check_files_and_secrets(lab.site, "too late")


def _repeat_finished_restore(lab: Lab) -> None:
    data.write_key(lab.site, "corrupt again")
    output = _run_runbook(lab, code=2)
    check_contains("this run has checked nothing", output)
    check_equal("whether it claims a verification", False, "verified" in output)


def _restore_with_full_disk(lab: Lab) -> None:
    site = lab.site
    command = f"novacron restore run {REGION} --after data --backup wrong --replace-keys"
    check, download = f"{command} --until check", f"{command} --until download"
    before = data.live_objects(site)

    site.storage.full_claims, site.storage.slow_claims = {"invoices"}, {"uploads"}
    check_contains("of additional storage", lab.shell(f"{check} --start-over"))
    check_contains("PVC shop/invoices: the download of its data is Failed", lab.shell(download, code=1))
    site.storage.full_claims = set()
    check_equal("the pods and PVCs", before, data.live_objects(site))
    data.check_keys(site, "corrupt again")


def _start_over(lab: Lab) -> None:
    def resume_downloads(line: str) -> bool:
        if "B downloaded" in line:
            lab.site.storage.slow_claims = set()
        return False

    output = lab.shell(f"{guide_command('--after data')} --start-over", kill_at=resume_downloads)
    check_contains("PVC shop/media-0-tmp: it is an ephemeral volume", output)
    data.check(lab.site, GUIDE_BACKUP)


def _undo(lab: Lab) -> None:
    lab.shell(guide_command("undo production/us-east-1 --replace-keys"))
    data.check(lab.site, "too late")
    data.check_no_temporary_objects(lab.site)


def _forget_terminal(lab: Lab) -> None:
    """The first command is suspended in a switch until a second terminal has ended the recovery."""
    ensure_guide_backup(lab)
    lab.merge(recovering=True)
    command = guide_command("--after data")
    in_service: dict[str, str] = {}

    def finish_elsewhere(line: str) -> bool:
        if "waiting: etcd is starting" in line and not in_service:
            first = lab.newest_command
            os.killpg(first, signal.SIGSTOP)
            lab.shell(command)
            data.check(lab.site, GUIDE_BACKUP)
            end_recovery(lab)
            data.write(lab.site, "in service")
            in_service.update(data.live_objects(lab.site))
            os.killpg(first, signal.SIGCONT)
        return False

    output = lab.shell(command, code=1, kill_at=finish_elsewhere)
    check_contains("another terminal has taken over", output)
    check_equal("the pods and PVCs", in_service, data.live_objects(lab.site))
    data.check(lab.site, "in service")


def _record_etcd_volumes(lab: Lab, *, lost: Iterable[str] = ()) -> None:
    """Write the record of the members' volumes, as the operator does."""
    current = [claims.volume(lab.site, claim) for claim in claims.ETCD]
    record = EtcdClusterRecord(volumes=frozenset(current), former_volumes=frozenset(lost))
    metadata = {"name": names.ETCD_CLUSTER_RECORD, "namespace": names.SYSTEM_NAMESPACE}
    lab.site.kubectl.apply(
        [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": record.to_data()}]
    )


def _merge_too_early(lab: Lab) -> None:
    command = guide_command(_AFTER_NAMESPACE)
    lab.merge(recovering=True)
    lab.shell(f"{guide_command('--after data')} --until etcd")
    end_recovery(lab)
    back_up_and_change(lab, "early")

    _record_etcd_volumes(lab)
    survivors = [claims.retain(lab.site, claim) for claim in claims.ETCD]
    lab.site.kubectl("delete", "namespace", names.NAMESPACE)
    lab.merge(recovering=True)
    check_contains("backup early is of a half-restored region", lab.shell(f"{command} --start-over", code=2))
    with_survivor = guide_command("--use-volume $VOLUME")
    output = lab.shell(f"{with_survivor} --start-over --backup early", VOLUME=survivors[0])
    check_contains(f"PVC {claims.SHOP_UPLOADS}: its restore was abandoned", output)
    lab.shell(guide_command("delete configmap novacron-restore-unfinished"), CLUSTER=REGION)
    data.check_keys(lab.site, "too late")
    check_equal("etcd's volumes", survivors, [claims.volume(lab.site, claim) for claim in claims.ETCD])
    data.check_files_and_secrets(lab.site, "early", [names.NAMESPACE])
    end_recovery(lab)


def _check_expiry(lab: Lab) -> None:
    site, backup = lab.site, "backups.velero.io/expired"
    patch = json.dumps({"status": {"expiration": "2020-01-01T00:00:00Z"}})
    site.kubectl("patch", backup, "-n", names.VELERO_NAMESPACE, "--type=merge", "-p", patch)
    velero.wait_for(site.plane, backup, r"jsonpath={.metadata.labels.velero\.io/gc-failure}=BSLReadOnly")
    end_recovery(lab)
    velero.wait_for(site.plane, backup, "delete")


def _lose_namespace(lab: Lab) -> None:
    deploy(lab)
    data.write(lab.site, "before-deletion")
    # Velero fails on a pod whose PVC is missing. The backup still has all data that will be lost.
    _, without_claim = apps.manifests("shop/waiting")
    lab.site.kubectl.apply([claims.manifest("shop/unused"), without_claim])
    lab.site.kubectl("wait", "deployment/waiting", "-n", "shop", "--for=jsonpath={.status.replicas}=1")
    data.back_up(lab.site, "before-deletion", phase="PartiallyFailed")
    lab.site.kubectl("delete", "pvc/unused", "deployment/waiting", "-n", "shop")
    data.write(lab.site, "too late")

    for claim in (claims.STORE, *claims.ETCD):
        lab.site.kubectl("label", "pv", claims.retain(lab.site, claim), _SURVIVOR)
    lab.site.kubectl("delete", "namespace", names.NAMESPACE)
    data.wait_until_running(lab)
    survivors = _survivors(lab)
    _record_etcd_volumes(lab, lost=[survivors[claim] for claim in claims.ETCD])
    data.back_up(lab.site, "empty")
    lab.merge(recovering=True)


def _survivors(lab: Lab) -> dict[str, str]:
    """Return the name of each claim's surviving volume."""
    survivors = {}
    for volume in lab.site.kubectl.items("pv", "-l", _SURVIVOR):
        claim = volume["spec"]["claimRef"]
        survivors[f"{claim['namespace']}/{claim['name']}"] = volume["metadata"]["name"]
    return survivors


def _check_consent(lab: Lab) -> None:
    command = guide_command(_AFTER_NAMESPACE)
    check_contains("add --replace-keys", lab.shell(command.replace("--replace-keys", "--yes"), code=2))
    output = lab.shell(command, answer="no", code=2)
    check_contains("not confirmed", output)
    check_contains("This restores backup before-deletion", output)
    survivors = _survivors(lab)
    for claim in (claims.STORE, claims.ETCD[0]):
        check_contains(f"--use-volume {survivors[claim]}", output)
    data.check_files_and_secrets(lab.site, "too late", ["shop"])


def _restore_with_kills(lab: Lab) -> None:
    site, teams = lab.site, ["shop", "blog"]
    before = data.live_objects(site, teams)
    site.kubectl("delete", "secret", "token", "-n", "shop")
    kills.run_with_kills(lab, guide_command(_AFTER_NAMESPACE))

    data.check_keys(site, "before-deletion")
    data.check_files_and_secrets(site, "before-deletion", [names.NAMESPACE])
    check_equal("the teams' pods and PVCs", before, data.live_objects(site, teams))
    check_equal("the revoked Secret", None, site.kubectl.find("secret", "token", "-n", "shop"))


def _check_undo_confirmation(lab: Lab) -> None:
    current = lab.site.kubectl.get("pv", claims.volume(lab.site, claims.STORE))
    size, created_at = current["spec"]["capacity"]["storage"], current["metadata"]["creationTimestamp"]
    output = lab.shell(f"{UNDO} --volume {claims.STORE}", answer="no", code=2)
    check_contains(f"{size}, created at {created_at}", output)
    check_contains("it was created empty", output)


def _switch_to_survivors(lab: Lab) -> None:
    survivors = _survivors(lab)
    targets = f"--to {survivors[claims.STORE]} --to {survivors[claims.ETCD[1]]}"
    lab.shell(f"novacron restore switch {REGION} {targets} --replace-keys")
    data.check_keys(lab.site, "too late")
    data.check_files_and_secrets(lab.site, "too late", [names.NAMESPACE])
    check_equal("the volumes", survivors, {claim: claims.volume(lab.site, claim) for claim in survivors})


def _lose_cluster(lab: Lab) -> None:
    back_up_and_change(lab, "before-loss")
    replace_cluster(lab)


def _check_missing_credentials(lab: Lab) -> None:
    command = guide_command("--after cluster")
    output = lab.shell(command, code=1)
    check_contains("ClusterIssuer.cert-manager.io novacron-ca", output)
    check_contains(f"Secret {names.DRILL_NAMESPACE}/{PULL_SECRET}", output)

    lab.site.provide_credentials()
    velero.set_password(lab.site.kubectl, "mistyped")
    output = lab.shell(command, code=1)
    check_contains("velero-repo-credentials", output)
    check_contains("Cannot be undone: Secret shop/token is recreated", output)
    check_equal("the Secret", None, lab.site.kubectl.find("secret", "token", "-n", "shop"))
    (staging,) = lab.site.kubectl.items("namespaces", "-l", RUN_LABEL)
    lab.site.kubectl.get(f"secret/{PULL_SECRET}", "-n", staging["metadata"]["name"])
    velero.set_password(lab.site.kubectl, str(lab.kopia_password))


def _restore_cluster(lab: Lab) -> None:
    output = lab.shell(guide_command("--after cluster"))
    check_equal("alarming words", [], [word for word in ("failed", "error", "runbook") if word in output])
    data.check(lab.site, "before-loss")


def _refuse_undo_in_service(lab: Lab) -> None:
    data.write(lab.site, "in service")
    for command in (f"{UNDO} --yes", f"{UNDO} --yes --replace-keys"):
        check_contains("backup.recovering", check_refused(lab, command, code=2))
    data.check(lab.site, "in service")


def _check_guide_backup(lab: Lab) -> None:
    deploy(lab)
    data.back_up(lab.site, "for-the-drill")
    backup_checks.check_guide_backup(lab.site)


def _lose_region(lab: Lab) -> None:
    back_up_and_change(lab, "before-move")
    lab.destroy_cluster()
    lab.region = lab.other_region
    lab.merge(recovering=True, lost=True)
    lab.create_cluster()
    lab.register()
    data.wait_until_running(lab)
    lab.site.provide_credentials(names.NAMESPACE, names.SYSTEM_NAMESPACE)
    data.write(lab.site, "own")


def _check_healthy_region(lab: Lab) -> None:
    mistake = f"{guide_command('--after cluster')} --context {OTHER_REGION} --yes"
    check_contains(f"runs production/{OTHER_REGION}", lab.shell(mistake, code=2))
    check_contains("--context", lab.shell(guide_command("--after cluster"), code=2))
    without_consent = guide_command("--into").replace("--replace-keys", "--yes")
    check_contains("add --replace-keys", lab.shell(without_consent, code=2))
    data.check(lab.site, "own")


def _restore_into(lab: Lab) -> None:
    lab.shell(guide_command("--into"), answer=OTHER_REGION)
    data.check_keys(lab.site, "before-move")
    data.check_files_and_secrets(lab.site, "own")


SCENARIOS: dict[str, dict[str, Callable[[Lab], None]]] = {
    "password": password_scenario.STEPS,
    "unfinished": unfinished_scenario.STEPS,
    "hub": {
        "3.3.0 deploys a region and backs it up": _back_up_with_release,
        "the cluster, the hub and the primary bucket are lost": _lose_everything,
        "a new cluster gets the data from the cross-region bucket": _restore_without_bucket,
        "the user must choose if a backup has no ID": _check_backup_without_id,
        "the second commit ends the recovery": _end_recovery_and_upgrade,
    },
    "data": {
        "the data changes after a backup": _corrupt_data,
        "the runbook restores only etcd": _restore_only_etcd,
        "a repeated command claims no verification": _repeat_finished_restore,
        "the first steps change no live object if a download fails": _restore_with_full_disk,
        "--start-over never installs the abandoned backup": _start_over,
        "one command undoes all these restores": _undo,
        "an old backup expires only after the second commit": _check_expiry,
    },
    "undo": undo_scenario.STEPS,
    "workloads": workload_scenario.STEPS,
    "teams": team_scenario.STEPS,
    "disks": disk_scenario.STEPS,
    "binding": binding_scenario.STEPS,
    "terminals": {
        "a forgotten terminal changes nothing in a region in service": _forget_terminal,
        "a half-restored backup is not the default, and etcd gets its surviving disks": _merge_too_early,
    },
    "namespace": {
        "self-heal recreates it, and Velero backs it up empty": _lose_namespace,
        "the confirmation has the newest backup and the surviving disks": _check_consent,
        "a restore that is killed in every step returns only the lost data": _restore_with_kills,
        "an undo warns that it would return to an empty volume": _check_undo_confirmation,
        "a switch returns etcd and the replica store to their newer disks": _switch_to_survivors,
        "the second commit ends the recovery": end_recovery,
    },
    "cluster": {
        "the surviving hub gets a new cluster": _lose_cluster,
        "the checks name the issuer, a pull Secret and the Kopia password": _check_missing_credentials,
        "the new cluster gets all data": _restore_cluster,
        "the second commit ends the recovery": end_recovery,
        "an undo does not empty the region in service": _refuse_undo_in_service,
    },
    "drill": {
        "the guide's manual backup has an etcd snapshot": _check_guide_backup,
        "a restore test passes and cleans up": lambda lab: backup_checks.check_drill(lab.site),
        "its account cannot request other restores": lambda lab: backup_checks.check_drill_account(lab.site),
    },
    "coverage": coverage_scenario.STEPS,
    "policy": policy_scenario.STEPS,
    "region": {
        "one region is lost, and another is healthy": _lose_region,
        "the healthy region is not changed without consent": _check_healthy_region,
        "the healthy region gets the keys and keeps its volumes": _restore_into,
    },
}
"""`region` must be last, because it leaves no region to restore."""

WITH_NEW_REGION = ("password", "unfinished", "hub")
"""These scenarios start from the state of an earlier release."""
