"""The steps that several scenarios share."""

import json
import re

from charts_py.contract import names
from tests.docs.guide_examples import example
from tests.harness.report import CheckError, check_equal
from tests.recovery import backup_checks, data
from tests.recovery.lab import REGION, Lab

GUIDE_BACKUP = "novacron-hourly-backup-20260301090000"

RUN = f"novacron restore run {REGION}"
CANCEL = f"novacron restore cancel {REGION}"
UNDO = f"novacron restore undo {REGION}"


def guide_command(option: str) -> str:
    return example(option).strip()


def printed_switch(output: str, volume: str) -> str:
    """Return the last command in `output` that switches to this volume."""
    for command in reversed(re.findall(r"novacron restore switch [^`\n]+", output)):
        if volume in command:
            return str(command)
    raise CheckError(f"expected a command that switches to {volume}\noutput: {output}")


def retained_volumes(lab: Lab) -> dict[str, str]:
    """Return the claim of each listed volume."""
    listing = json.loads(lab.shell(f"novacron restore volumes {REGION} --json"))
    return {each["name"]: each["claim"] for each in listing["volumes"]}


def check_refused(lab: Lab, command: str, *, code: int) -> str:
    """Check that a confirmed command fails without replacing a pod or PVC, and return its output."""
    namespaces = [*data.CLAIMS, "pool"]
    before = data.live_objects(lab.site, namespaces)
    output = lab.shell(command, code=code)
    check_equal("the pods and PVCs", before, data.live_objects(lab.site, namespaces))
    return output


def deploy(lab: Lab) -> None:
    if lab.is_deployed:
        return
    lab.merge()
    lab.create_hub()
    lab.create_cluster()
    lab.register()
    data.wait_until_running(lab)
    lab.site.provide_credentials(names.NAMESPACE, names.SYSTEM_NAMESPACE)
    lab.is_deployed = True


def back_up_and_change(lab: Lab, name: str, schedule: str = names.HOURLY_BACKUP) -> None:
    """Back up data whose value is the backup's name, and then change the data."""
    deploy(lab)
    data.write(lab.site, name)
    data.back_up(lab.site, name, schedule)
    data.write(lab.site, "too late")


def replace_cluster(lab: Lab) -> None:
    lab.destroy_cluster()
    lab.merge(recovering=True, lost=True)
    lab.create_cluster()
    lab.wait_until_rolled_out()
    lab.shell(example("argocd cluster rm"))


def end_recovery(lab: Lab) -> None:
    backup_checks.check_recovery_mode(lab.site, is_on=True)
    lab.merge()
    data.wait_until_running(lab)
    backup_checks.check_recovery_mode(lab.site, is_on=False)


def ensure_guide_backup(lab: Lab) -> None:
    """Create the backup that the guide's commands name, unless an earlier scenario has done so."""
    deploy(lab)
    if lab.site.kubectl.find("backups.velero.io", GUIDE_BACKUP, "-n", names.VELERO_NAMESPACE) is None:
        back_up_and_change(lab, GUIDE_BACKUP)
    else:
        data.write(lab.site, "too late")
