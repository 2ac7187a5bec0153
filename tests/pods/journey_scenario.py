"""Continue the tutorial's region through the production checklist and the second page, and uninstall it."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from typing import Final

from tests.harness.report import Report
from tests.pods.journey import chart_mirror, checklist, next_steps, provider, uninstall
from tests.pods.journey.journey import Journey
from tests.pods.tutorial_lab import TutorialLab

CRD_GROUPS: Final = chart_mirror.CRD_GROUPS | provider.SIMULATED_GROUPS | {provider.SNAPSHOT_GROUP}

SIMULATED: Final = {
    "Argo CD's add-ons": "small charts from a mirror, with the real Prometheus, Velero and cert-manager",
    "GitHub": "a hook protects main, and the workflow's scripts run locally before each merge",
    "Fleet file": "also sets the chart mirror, the buckets' endpoint and a shorter soak",
    "Volume snapshots": "only their CRDs, so backups omit the replica store; the test sets its claim's class",
    "Service of type LoadBalancer": "gets an address, as from a cloud controller",
    "Second region": "a real control plane with KWOK nodes",
    "ssh": "runs the command locally, from an address in the host's network",
}

Step = Callable[[Journey], None]

GROWTH: Final[dict[str, Step]] = {
    "main is protected, and its commits pass the workflow": checklist.protect_main,
    "status names the unbound claim of the third etcd member": checklist.grow_without_third_volume,
    "with that volume, etcd has three members": checklist.add_third_volume,
    "the probes of doctor pass": checklist.probe,
    "a second person's token works": checklist.add_token,
    "Prometheus scrapes every pod": next_steps.enable_monitoring,
    "Argo CD installs Velero": next_steps.enable_backups,
    "the first backup passes a restore test": next_steps.back_up_and_restore,
    "the region switches to a common CA": next_steps.switch_ca,
    "a second region is rolled out": next_steps.add_region,
    "an alert's command works when pasted": next_steps.paste_alert_command,
    "a host enrolls through the load balancer": next_steps.enroll_host,
}
"""After each of these steps, the region must have its volumes and all keys."""

REMOVAL: Final[dict[str, Step]] = {
    "Argo CD stops syncing, and the workloads keep running": uninstall.stop_syncing,
    "both regions are deleted": uninstall.delete_regions,
    "a new region from the same manifests equals the grown one": uninstall.compare_with_new_region,
    "the add-ons are deleted": uninstall.delete_add_ons,
    "Argo CD keeps only its own configuration": uninstall.clean_hub,
}


def run_journey(lab: TutorialLab, report: Report) -> None:
    report.simulated.update(SIMULATED)
    with ExitStack() as stack:
        previous = "journey: the region stores its first keys"
        journey = report.step_with_result(previous, partial(Journey, lab, stack))
        if journey is None:
            return

        for description, step in (GROWTH | REMOVAL).items():
            name = f"journey: {description}"
            action = partial(_grow, journey, step) if description in GROWTH else partial(step, journey)
            report.step(name, action, needs=previous)
            previous = name


def _grow(journey: Journey, step: Step) -> None:
    step(journey)
    journey.data.check()
    journey.data.add_keys()
