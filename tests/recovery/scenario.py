"""Lose a region in several ways, and restore it with the commands of the guide.

A scenario is a list of steps. It continues with the region that the previous scenario restored, if any.
"""

from __future__ import annotations

import json
from collections.abc import Callable

from charts_py.contract import names
from tests.docs.doc_examples import examples
from tests.docs.guide_examples import example
from tests.harness.report import check_contains, check_equal
from tests.recovery import backup_checks, data, kills, velero
from tests.recovery.lab import OTHER_REGION, PULL_SECRET, REGION, Lab

_GUIDE_BACKUP = "novacron-hourly-backup-20260301090000"


def _command(option: str) -> str:
    return example(option).strip()


def _deploy(lab: Lab) -> None:
    if lab.is_deployed:
        return
    lab.merge()
    lab.create_hub()
    lab.create_cluster()
    lab.register()
    data.wait_until_running(lab)
    lab.site.provide_credentials(names.NAMESPACE, names.SYSTEM_NAMESPACE)
    lab.is_deployed = True


def _back_up(lab: Lab, name: str, schedule: str = names.HOURLY_BACKUP) -> None:
    """Back up data whose value is the backup's name, and then change the data."""
    _deploy(lab)
    data.write(lab.site, name)
    data.back_up(lab.site, name, schedule)
    data.write(lab.site, "too late")


def _end_recovery(lab: Lab) -> None:
    backup_checks.check_recovery_mode(lab.site, is_on=True)
    lab.merge()
    data.wait_until_running(lab)
    backup_checks.check_recovery_mode(lab.site, is_on=False)


def _back_up_with_release(lab: Lab) -> None:
    lab.use_release()
    _back_up(lab, "released", names.CROSS_REGION_BACKUP)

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
    command = _command("--after cluster")
    check_contains("an unavailable bucket may have newer backups", lab.shell(command, code=2))
    check_contains("an image predates 3.4", lab.shell(f"{command} --backup released"))
    data.check_keys(lab.site, "released")
    data.check_files_and_secrets(lab.site, "released", [names.NAMESPACE])


def _check_backup_without_id(lab: Lab) -> None:
    (lab.directory / "lost-bucket").rename(lab.primary_bucket)
    velero.wait_for(lab.site.plane, "backups.velero.io/without-id", "create")
    output = lab.shell(f"{_command('--after cluster')} --start-over", code=2)
    check_contains("the data in backup without-id has no ID. Choose one with --backup", output)


def _end_recovery_and_upgrade(lab: Lab) -> None:
    lab.upgrade_fleet()
    _end_recovery(lab)


def _corrupt_data(lab: Lab) -> None:
    _back_up(lab, _GUIDE_BACKUP)
    options = ("--include-namespaces=blog", "--include-resources=configmaps", "--storage-location=novacron")
    velero.velero(lab.site.plane, "backup", "create", "expired", *options, "--wait")
    lab.merge(recovering=True)


def _restore_only_etcd(lab: Lab) -> None:
    runbook = "docs/runbooks/restore-consensus.md"
    script = "\n".join([*examples(runbook, "backup get"), *examples(runbook, "--keep-volumes")])
    output = lab.shell(script, REGION=REGION, BACKUP=_GUIDE_BACKUP)
    check_contains("not restored  PVC shop/uploads", output)
    data.check_keys(lab.site, _GUIDE_BACKUP)
    data.check_files_and_secrets(lab.site, "too late")


def _restore_with_full_disk(lab: Lab) -> None:
    site = lab.site
    replaced = site.storage.volume("shop", "invoices") / "file"
    plan = json.loads(lab.shell(_command("--after data").replace("restore run", "restore plan") + " --json"))
    *earlier, last = (step["command"] for step in plan["steps"])

    site.storage.full_claims = {"uploads", "invoices"}
    for command in earlier:
        lab.shell(command)
    output = lab.shell(last, code=1)
    site.storage.full_claims = set()

    check_contains("PVC shop/uploads: the download of its data is Failed", output)
    check_contains("PVC shop/invoices: the download of its data is Failed", output)
    check_equal("the retained volume", "shop/invoices too late", replaced.read_text())
    check_equal("pods on the empty volume", [], site.kubectl.items("pods", "-n", "shop", "-l", "app=billing"))


def _start_over(lab: Lab) -> None:
    data.write_key(lab.site, "too late")
    lab.shell(f"{_command('--after data')} --start-over")
    data.check(lab.site, _GUIDE_BACKUP)


def _check_expiry(lab: Lab) -> None:
    site, backup = lab.site, "backups.velero.io/expired"
    patch = json.dumps({"status": {"expiration": "2020-01-01T00:00:00Z"}})
    site.kubectl("patch", backup, "-n", names.VELERO_NAMESPACE, "--type=merge", "-p", patch)
    velero.wait_for(site.plane, backup, r"jsonpath={.metadata.labels.velero\.io/gc-failure}=BSLReadOnly")
    _end_recovery(lab)
    velero.wait_for(site.plane, backup, "delete")


def _lose_namespace(lab: Lab) -> None:
    _back_up(lab, "before-deletion")
    lab.site.kubectl("delete", "namespace", names.NAMESPACE)
    data.wait_until_running(lab)
    data.back_up(lab.site, "empty")
    lab.merge(recovering=True)


def _check_consent(lab: Lab) -> None:
    command = _command("--after namespace")
    check_contains("add --replace-keys", lab.shell(command.replace("--replace-keys", "--yes"), code=2))
    check_contains("not confirmed", lab.shell(command, answer="no", code=2))
    data.check_files_and_secrets(lab.site, "too late", ["shop"])


def _restore_with_kills(lab: Lab) -> None:
    replaced = lab.site.storage.volume("shop", "uploads") / "file"
    kills.run_with_kills(lab, _command("--after namespace"))
    data.check(lab.site, "before-deletion")
    data.check_files_and_secrets(lab.site, "too late", ["blog"])
    check_equal("the retained volume", "shop/uploads too late", replaced.read_text())


def _lose_cluster(lab: Lab) -> None:
    _back_up(lab, "before-loss")
    lab.destroy_cluster()
    lab.merge(recovering=True, lost=True)
    lab.create_cluster()
    lab.wait_until_rolled_out()
    lab.shell(example("argocd cluster rm"))


def _check_missing_credentials(lab: Lab) -> None:
    command = _command("--after cluster")
    output = lab.shell(command, code=1)
    check_contains("ClusterIssuer.cert-manager.io novacron-ca", output)
    check_contains(f"Secret {names.DRILL_NAMESPACE}/{PULL_SECRET}", output)

    lab.site.provide_credentials(kopia_password="mistyped")
    output = lab.shell(command, code=1)
    check_contains("velero-repo-credentials", output)
    check_equal("whether it asked for confirmation", False, f"Type {REGION}" in output)
    lab.site.kubectl.get(f"secret/{PULL_SECRET}", "-n", names.RESTORE_NAMESPACE)
    lab.site.provide_credentials()


def _restore_cluster(lab: Lab) -> None:
    lab.shell(_command("--after cluster"))
    data.check(lab.site, "before-loss")


def _check_guide_backup(lab: Lab) -> None:
    _deploy(lab)
    data.back_up(lab.site, "for-the-drill")
    backup_checks.check_guide_backup(lab.site)


def _lose_region(lab: Lab) -> None:
    _back_up(lab, "before-move")
    lab.destroy_cluster()
    lab.region = lab.other_region
    lab.merge(recovering=True, lost=True)
    lab.create_cluster()
    lab.register()
    data.wait_until_running(lab)
    lab.site.provide_credentials(names.NAMESPACE, names.SYSTEM_NAMESPACE)
    data.write(lab.site, "own")


def _check_healthy_region(lab: Lab) -> None:
    mistake = f"{_command('--after cluster')} --context {OTHER_REGION} --yes"
    check_contains(f"runs production/{OTHER_REGION}", lab.shell(mistake, code=2))
    without_consent = _command("--into").replace("--replace-keys", "--yes")
    check_contains("add --replace-keys", lab.shell(without_consent, code=2))
    data.check(lab.site, "own")


def _restore_into(lab: Lab) -> None:
    lab.shell(_command("--into"), answer=OTHER_REGION)
    data.check_keys(lab.site, "before-move")
    data.check_files_and_secrets(lab.site, "own")


SCENARIOS: dict[str, dict[str, Callable[[Lab], None]]] = {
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
        "the plan's commands fail if a download fails": _restore_with_full_disk,
        "a new restore returns all data": _start_over,
        "an old backup expires only after the second commit": _check_expiry,
    },
    "namespace": {
        "self-heal recreates it, and Velero backs it up empty": _lose_namespace,
        "the restore needs consent and a confirmation": _check_consent,
        "a restore that is killed in every step returns the lost data": _restore_with_kills,
        "the second commit ends the recovery": _end_recovery,
    },
    "cluster": {
        "the surviving hub gets a new cluster": _lose_cluster,
        "the checks name the issuer, a pull Secret and the Kopia password": _check_missing_credentials,
        "the new cluster gets all data": _restore_cluster,
        "the second commit ends the recovery": _end_recovery,
    },
    "drill": {
        "the guide's manual backup has an etcd snapshot": _check_guide_backup,
        "a restore test passes and cleans up": lambda lab: backup_checks.check_drill(lab.site),
        "its account cannot request other restores": lambda lab: backup_checks.check_drill_account(lab.site),
    },
    "region": {
        "one region is lost, and another is healthy": _lose_region,
        "the healthy region is not changed without consent": _check_healthy_region,
        "the healthy region gets the keys and keeps its volumes": _restore_into,
    },
}
"""`hub` must be first, because it starts with an earlier release. `region` leaves no region to restore."""
