"""Lose a region in several ways, and restore it with the commands of the guide."""

from __future__ import annotations

import os
import shutil
import signal
import time
from functools import partial

from charts_py.contract import names
from tests.docs.guide_examples import example
from tests.harness.report import CheckError, Report, check_contains, check_equal
from tests.recovery import backup_checks, data
from tests.recovery.lab import Lab, Site
from tests.recovery.velero import BUCKET

_STEPS = 8
_SECOND_KILL_SECONDS = {4: 2, 5: 6, 6: 3}
"""The steps that replace data are also killed this long after they begin."""


def run_recovery(lab: Lab, report: Report) -> None:
    lab.merge()
    with lab.hub(), lab.cluster() as site:
        if not report.step("Argo CD deploys a region, and Velero backs it up", partial(_deploy, lab, site)):
            return
        report.step("a restore test passes and cleans up", partial(backup_checks.check_drill, site))
        report.step(
            "the drill account cannot request other restores",
            partial(backup_checks.check_drill_account_restricted, site),
        )
        loss = "self-heal recreates the deleted namespace, and Velero backs it up empty"
        report.step(loss, partial(_lose_namespace, lab, site))
        lab.merge(recovering=True)
        report.step(
            "a restore that is killed in every step returns the data from before the loss",
            partial(_restore_namespace, lab, site),
            needs=loss,
        )

    shutil.rmtree(lab.directory / "s3" / BUCKET)
    with lab.hub(), lab.cluster() as site:
        report.step(
            "the data survives the loss of the cluster, the hub and the primary bucket",
            partial(_restore_cluster, lab, site),
        )


def _deploy(lab: Lab, site: Site) -> None:
    lab.register()
    data.wait_until_running(lab, site)
    data.write(site, "good")
    data.back_up(site, "hourly")
    backup_checks.check_guide_backup(site)
    data.write(site, "too late")


def _lose_namespace(lab: Lab, site: Site) -> None:
    site.kubectl("delete", "namespace", names.NAMESPACE)
    data.wait_until_running(lab, site)
    data.back_up(site, "empty")


def _restore_namespace(lab: Lab, site: Site) -> None:
    command = example("--after namespace")
    replaced = site.storage.volume("shop", "uploads") / "file"
    check_contains("add --replace-keys", lab.shell(command.replace("--replace-keys", "--yes"), code=2))
    check_contains("not confirmed", lab.shell(command, answer="no", code=2))

    for step in range(1, _STEPS + 1):
        _kill_in_step(lab, command, step, 0)
        if step in _SECOND_KILL_SECONDS:
            _kill_in_step(lab, command, step, _SECOND_KILL_SECONDS[step])
    lab.shell(command)

    data.check(site, "good")
    data.check_files_and_secrets(site, "too late", ["blog"])
    check_equal("the retained volume", "shop too late", replaced.read_text())


def _kill_in_step(lab: Lab, command: str, step: int, delay: float) -> None:
    """Send SIGKILL `delay` seconds after the command begins a step."""
    output = ""
    with lab.start(command) as process:
        try:
            for line in process.stdout or ():
                output += line
                if f"[{step}/{_STEPS}]" in line:
                    time.sleep(delay)
                    return
        finally:
            os.killpg(process.pid, signal.SIGKILL)
    raise CheckError(f"the command exited before step {step}:\n{output}")


def _restore_cluster(lab: Lab, site: Site) -> None:
    lab.register()
    command = example("--after cluster").strip()
    check_contains("an unavailable bucket may have newer backups", lab.shell(command, code=2))
    lab.shell(f"{command} --backup try")
    data.check(site, "good")
