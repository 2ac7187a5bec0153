"""Finish, cancel and undo the restores of 3.5.0 and 3.4.0. Those releases run from the Git history."""

import re
import shutil
from pathlib import Path

from tests.harness.report import check_equal
from tests.recovery import claims, data
from tests.recovery.claims import SHOP_UPLOADS
from tests.recovery.lab import REGION, Lab
from tests.recovery.procedures import (
    CANCEL,
    GUIDE_BACKUP,
    RUN,
    UNDO,
    end_recovery,
    ensure_guide_backup,
    guide_command,
)

_TEAMS = "fleet/manifests/production/teams.yaml"
_RESTORE_UPLOADS = f"{RUN} --volume {SHOP_UPLOADS} --backup {GUIDE_BACKUP}"


def _back_up(lab: Lab) -> None:
    lab.use_release("3.4.0")
    lab.upgrade_images()
    # An ephemeral volume would stop 3.4.0 before its downloads begin.
    teams = lab.git.work / _TEAMS
    excluded = (
        'volumeClaimTemplate:\n              metadata: {labels: {velero.io/exclude-from-backup: "true"}}'
    )
    teams.write_text(teams.read_text().replace("volumeClaimTemplate:", excluded))
    ensure_guide_backup(lab)
    lab.merge(recovering=True)


def _check_uploads(lab: Lab, value: str) -> None:
    check_equal("the shop's file", value, claims.read(lab.site, SHOP_UPLOADS))
    check_equal("the blog's file", "too late", claims.read(lab.site, claims.BLOG_UPLOADS))
    lab.site.kubectl("rollout", "status", "deployment/web", "-n", "shop", "--timeout=2m")
    data.check_no_temporary_objects(lab.site)


def _undo_volume(lab: Lab) -> None:
    lab.shell(lab.with_release(_RESTORE_UPLOADS, "3.5.0"))
    _check_uploads(lab, GUIDE_BACKUP)
    # 3.5.0 records its restore only in the ConfigMap that this later restore overwrites.
    lab.shell(f"{_RESTORE_UPLOADS} --until check")
    lab.shell(CANCEL)

    lab.shell(UNDO)
    _check_uploads(lab, "too late")


def _interrupt_switch(lab: Lab) -> None:
    claims.block_deletion(lab.site, SHOP_UPLOADS)
    # A release needs --start-over after the current version has written its progress.
    command = lab.with_release(f"{_RESTORE_UPLOADS} --start-over", "3.5.0")
    lab.shell(command, code=-1, kill_at=claims.is_blocked)
    claims.allow_deletion(lab.site, SHOP_UPLOADS)


def _cancel_switch(lab: Lab) -> None:
    _interrupt_switch(lab)
    output = lab.shell(guide_command("restore cancel"))
    # 3.5.0 did not record that its download got a new disk, so only the user may delete that disk.
    (download,) = re.findall(r"PersistentVolume (\S+) is not deleted, because it may have existed", output)
    lab.shell(f"novacron restore delete-volumes {REGION} {download}")
    _check_uploads(lab, "too late")


def _finish_switch(lab: Lab) -> None:
    _interrupt_switch(lab)
    lab.shell(_RESTORE_UPLOADS)
    _check_uploads(lab, GUIDE_BACKUP)
    claims.write(lab.site, SHOP_UPLOADS, "too late")


def _interrupt(lab: Lab, at: str) -> None:
    command = lab.with_release(f"{guide_command('--after data')} --start-over", "3.4.0")
    lab.shell(command, code=-1, kill_at=lambda line: at in line)


def _cancel_and_undo(lab: Lab) -> None:
    lab.site.storage.slow_claims = {"uploads", "invoices"}
    _interrupt(lab, "has not mounted PVC")
    lab.shell(guide_command("restore cancel"))
    lab.site.storage.slow_claims = set()
    data.check_files_and_secrets(lab.site, "too late")
    data.check_no_temporary_objects(lab.site)

    lab.shell(UNDO)
    data.check(lab.site, "too late")


def _finish(lab: Lab) -> None:
    _interrupt(lab, "Kubernetes is deleting the PVCs")
    lab.shell(guide_command("--after data"))
    data.check(lab.site, GUIDE_BACKUP)
    data.check_no_temporary_objects(lab.site)


def _end_recovery(lab: Lab) -> None:
    shutil.copy(Path(__file__).with_name("teams.yaml"), lab.git.work / _TEAMS)
    end_recovery(lab)


STEPS = {
    "3.4.0 deploys a region and backs it up": _back_up,
    "a restore that 3.5.0 finished can be undone, even after a canceled one": _undo_volume,
    "a restore of 3.5.0 can be canceled during its switch": _cancel_switch,
    "a restore of 3.5.0 can be finished during its switch": _finish_switch,
    "a restore of 3.4.0 can be canceled during the downloads, and undone": _cancel_and_undo,
    "a restore of 3.4.0 can be finished after it has deleted etcd's PVCs": _finish,
    "the second commit ends the recovery": _end_recovery,
}
