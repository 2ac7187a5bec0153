"""Build the Argo CD notification trigger and the Prometheus alert for a stuck rollout.

A rollout itself is Degraded during a normal canary, and retries during a normal soak. The trigger therefore
mainly watches the regions' Applications. The alert also has a history, and limits how long a rollout takes.

The trigger fires after three failed sync attempts, after five minutes of an error, when a region has been
syncing or unhealthy for 30 minutes, and for an override that is 24 hours old. A soak, a freeze, a wait for
staging or an approval, a shorter canary, a lost region and a pending manual sync do not fire it.

If a newer change interrupts a rollout and then waits for staging or an approval, the alert fires only if one
of several regions has synced or self-healed since the last complete rollout.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from typing import Final

import yaml

from charts_py.contract import labels, names
from charts_py.contract.argocd import denials, order
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd.freeze_alerts import (
    FrozenApplications,
    environment_matchers,
    frozen_applications,
)
from charts_py.resources.argocd.projects import COMPONENT
from charts_py.resources.monitoring import monitoring
from charts_py.resources.objects import manifest

# kubectl skips this subdirectory when it applies `install/`. Not every hub has the two controllers.
NOTIFICATION_FILE: Final = "install/optional/notification.yaml"
ALERT_FILE: Final = "install/optional/alert.yaml"

TRIGGER: Final = "on-novacron-stuck"
ALERT: Final = "NovaCronRolloutStuck"
SUMMARY: Final = "An Argo CD rollout is stuck"
RUNBOOK: Final = "novacron-rollout-stuck.md"

SLOW_MINUTES: Final = 30
"""How long a region may take for a release. The API's canary analysis takes seven minutes."""
_ERROR_MINUTES: Final = 5
"""Longer than Argo CD's poll interval, so that one failed comparison notifies nobody."""
FAILED_ATTEMPTS: Final = 3
_OVERRIDE_HOURS: Final = 24
"""An override is deliberate, but one that outlasts its incident keeps releases from its regions."""

_TEMPLATE: Final = "novacron-stuck"
_MESSAGE: Final = (
    "A rollout is stuck at {{.app.metadata.name}}, which is {{.app.status.sync.status}} and "
    f"{{{{.app.status.health.status}}}}. Run `novacron status`, and see {names.RUNBOOKS}/{RUNBOOK}"
)
_OVERRIDE_TEMPLATE: Final = "novacron-old-override"
_OVERRIDE_MESSAGE: Final = (
    f"{{{{.app.metadata.name}}}} has been under an override for over {_OVERRIDE_HOURS} hours, so its region "
    f"and later waves receive no changes. Run `novacron status`, and see {names.RUNBOOKS}/{RUNBOOK}"
)

_MAX_WAVES: Final = 50
"""Limits how much history the alert reads."""
_STARTED_SECONDS: Final = 6 * 3600
"""How long after a wave is due the alert remembers that the rollout has started."""
_IS_ROLLOUT: Final = 'name=~".+-rollout"'
_OURS: Final = f'name=~"{names.PRODUCT}-.+"'


def files(environments: Sequence[Environment]) -> dict[str, list[Manifest]]:
    """Return the two files, by their paths in `argocd/`."""
    result: dict[str, list[Manifest]] = {NOTIFICATION_FILE: [], ALERT_FILE: []}
    synced = [environment.argocd for environment in environments if environment.argocd.mode != "none"]
    frozen, gated = list(frozen_applications(environments)), gated_applications(environments)
    for namespace in sorted({argocd.namespace for argocd in synced}):
        result[NOTIFICATION_FILE].append(notification_settings(namespace))
        result[ALERT_FILE].append(alert_rule(namespace, synced, frozen, gated))
    return result


def gated_applications(environments: Sequence[Environment]) -> list[list[str]]:
    """Return the label matchers of each environment that waits for another one or for approvals."""
    gated = [each for each in environments if each.argocd.after or each.argocd.has_approvals]
    return [environment_matchers(each, environments) for each in gated]


def notification_settings(namespace: str) -> Manifest:
    """Return NovaCron's keys of `argocd-notifications-cm`, which belongs to the Argo CD installation."""
    trigger = [
        {"when": _stuck_condition(), "send": [_TEMPLATE]},
        # Each retry clears the results, which would repeat the notification.
        {"when": _rejected_child_condition(), "send": [_TEMPLATE], "oncePer": "app.status?.sync?.revision"},
        {"when": _old_override_condition(), "send": [_OVERRIDE_TEMPLATE]},
    ]
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "argocd-notifications-cm", "namespace": namespace},
        "data": {
            f"trigger.{TRIGGER}": yaml.safe_dump(trigger),
            f"template.{_TEMPLATE}": _template(_MESSAGE),
            f"template.{_OVERRIDE_TEMPLATE}": _template(_OVERRIDE_MESSAGE),
        },
    }


@cache
def _template(message: str) -> str:
    webhook = {names.PRODUCT: {"method": "POST", "body": f'{{"text": "{message}"}}'}}
    return yaml.safe_dump({"message": message, "email": {"subject": SUMMARY}, "webhook": webhook})


_OPERATION: Final = "app.status?.operationState"
_IS_REGION: Final = f'"{labels.REGION}" in (app.metadata.labels ?? {{}})'
_KEEPS_FAILING: Final = (
    f'{_OPERATION}?.phase == "Running" && ({_OPERATION}?.retryCount ?? 0) >= {FAILED_ATTEMPTS}'
)


def _older_than(timestamp: str, minutes: int) -> str:
    return f"{timestamp} != nil && time.Now().Sub(time.Parse({timestamp})).Minutes() >= {minutes}"


def _has_annotation(key: str) -> str:
    return f'"{key}" in (app.metadata.annotations ?? {{}})'


def _stuck_condition() -> str:
    lasting_error = f'.type endsWith "Error" && {_older_than(".lastTransitionTime", _ERROR_MINUTES)}'
    failure_matters = f'app.status?.sync?.status != "Synced" || {_has_annotation(labels.HAS_HOOKS)}'
    causes = (
        f"any(app.status?.conditions ?? [], {lasting_error})",
        f'{_OPERATION}?.phase in ["Failed", "Error"] && ({failure_matters}) '
        f"&& {_older_than(f'{_OPERATION}?.finishedAt', _ERROR_MINUTES)}",
        f"{_IS_REGION} && {_KEEPS_FAILING}",
        f'{_IS_REGION} && {_OPERATION}?.phase == "Running" '
        f"&& {_older_than(f'{_OPERATION}?.startedAt', SLOW_MINUTES)}",
        f'{_IS_REGION} && app.status?.health?.status != "Healthy" '
        f"&& {_older_than('app.status?.health?.lastTransitionTime', SLOW_MINUTES)}",
    )
    any_cause = " || ".join(f"({cause})" for cause in causes)
    return f"!({_has_annotation(labels.IGNORE_HEALTH)}) && ({any_cause})"


def _rejected_child_condition() -> str:
    """Match a parent whose objects the hub rejects for another reason than the order or a freeze."""
    rejected = f'.status == "SyncFailed" && !((.message ?? "") matches "{denials.POLICY_PATTERN}")'
    return (
        f"!({_IS_REGION}) && {_KEEPS_FAILING} && any({_OPERATION}?.syncResult?.resources ?? [], {rejected})"
    )


def _old_override_condition() -> str:
    """Take the age from the last write of the annotation's owner, because a hold causes no sync."""
    owns_override = f"toJSON(.fieldsV1) contains '\"f:{labels.OVERRIDE}\"'"
    is_old = _older_than(".time", 60 * _OVERRIDE_HOURS)
    return (
        f"{_has_annotation(labels.OVERRIDE)} "
        f"&& any(app.metadata.managedFields ?? [], {owns_override} && {is_old})"
    )


def alert_rule(
    namespace: str,
    environments: Sequence[ArgoCd],
    frozen: Sequence[FrozenApplications] = (),
    gated: Sequence[Sequence[str]] = (),
) -> Manifest:
    """Return a rule that names no region, so that branches which add regions merge without a conflict."""
    rule = {
        "alert": ALERT,
        "expr": _alert_expression(namespace, environments, frozen, gated),
        "for": f"{SLOW_MINUTES}m",
        "labels": {"severity": "warning"},
        "annotations": {
            "summary": SUMMARY,
            "description": "{{ if $labels.name }}The Application {{ $labels.name }} is not Synced and "
            "Healthy, so later regions receive no changes. Run `novacron status`."
            "{{ else }}Prometheus has no metrics of NovaCron's Applications.{{ end }}",
            "runbook_url": f"{names.RUNBOOKS}/{RUNBOOK}",
        },
    }
    name = f"{names.PRODUCT}-rollouts"
    spec = {"groups": [{"name": name, "rules": [rule]}]}
    return manifest(
        monitoring.API_VERSION, "PrometheusRule", name, namespace=namespace, component=COMPONENT, spec=spec
    )


def _alert_expression(
    namespace: str,
    environments: Sequence[ArgoCd],
    frozen: Sequence[FrozenApplications],
    gated: Sequence[Sequence[str]],
) -> str:
    # Argo CD does not export an Application's labels by default. Parents deploy to its own namespace.
    region, parent = f'dest_namespace!="{namespace}"', f'dest_namespace="{namespace}"'
    settled = _applications('sync_status="Synced"', 'health_status="Healthy"', 'operation=""')
    longest_soak = order.MAX_SOAKS * max(argocd.soak_seconds for argocd in environments)
    wave_seconds = 60 * SLOW_MINUTES + longest_soak

    resting = [f"({_applications(parent, *each.matchers)} and on () ({each.condition}))" for each in frozen]
    resting += [_not_started(namespace, matchers, wave_seconds + _STARTED_SECONDS) for matchers in gated]
    unless_resting = "".join(f" unless {parents}" for parents in resting)
    rollouts = _unfinished_parents(namespace, _IS_ROLLOUT) + unless_resting
    parents = _unfinished_parents(namespace) + unless_resting

    advanced = _synced_within(longest_soak + 60)

    most_waves = max(len(argocd.wave_sizes) or _MAX_WAVES for argocd in environments)
    awaited_waves = f"scalar(clamp(count(group by (dest_server) ({_info(region)})) - 1, 1, {most_waves}))"
    finished_at = _last_finished(parent, resting, within_seconds=(most_waves + 1) * wave_seconds)

    causes = (
        f"{_applications(region)} unless {settled}",
        _applications(parent, 'sync_status="Unknown"'),
        f"group by (name) ({_with_layer(rollouts)} unless on (layer) {_with_layer(advanced)})",
        # The children of other parents cannot be recognized by their names.
        f"{parents} unless on () {advanced}",
        # Frequent merges or self-heal keep the first regions syncing, while the last ones stay behind.
        f"{parents} and time() - {finished_at} > {wave_seconds} * {awaited_waves}",
        f"absent({_info()})",
    )
    return " or ".join(f"({cause})" for cause in causes)


def _not_started(namespace: str, environment: Sequence[str], within_seconds: int) -> str:
    """Select an environment's rollouts of which no region has synced since the rollout last finished.

    The metrics do not say why a rollout waits. Before its first wave, the reason is the earlier environment,
    which has its own alert, or an approval.
    """
    rollouts = (_IS_ROLLOUT, *environment)
    regions = ('name!~".+-rollout"', *environment)

    def last_time(applications: str) -> str:
        by_layer = f"group by (layer) ({_with_layer(applications)})"
        return f"max_over_time(({by_layer} * time())[{within_seconds}s:5m])"

    synced = _applications('sync_status="Synced"', *rollouts)
    finished_at = last_time(f"{synced} or {_synced_within(600, *rollouts)}")
    advanced_at = last_time(_synced_within(600, *regions))
    # One region cannot leave another behind, so its sync during a wait is a self-heal.
    has_later_regions = f"count by (layer) ({_with_layer(_applications(*regions))}) > 1"
    started = f"(({advanced_at} unless {advanced_at} <= {finished_at}) and {has_later_regions})"
    waiting = _with_layer(_unfinished_parents(namespace, *rollouts))
    return f"group by (name) ({waiting} unless on (layer) {started})"


def _last_finished(parent: str, resting: Sequence[str], within_seconds: int) -> str:
    """Select when each parent last rested or updated all of its children, or else was first seen."""
    synced = _applications(parent, 'sync_status="Synced"')
    # A busy rollout starts its next commit without ever being Synced.
    completed = _synced_within(600, _IS_ROLLOUT)
    history = f"[{within_seconds}s:5m]"
    return (
        f"(max_over_time((({' or '.join((synced, completed, *resting))}) * time()){history}) "
        f"or min_over_time(({_applications(parent)} * time()){history}))"
    )


def _unfinished_parents(namespace: str, *matchers: str) -> str:
    """Select the parents with a pending change. A rollout is OutOfSync while any region is behind."""
    return _applications(f'dest_namespace="{namespace}"', 'sync_status="OutOfSync"', *matchers)


def _info(*matchers: str) -> str:
    return f"argocd_app_info{{{', '.join((_OURS, *matchers))}}}"


def _applications(*matchers: str) -> str:
    # The status is in the labels, and a change of the labels would restart the alert's timer.
    return f"group by (name) ({_info(*matchers)})"


def _existed(series: str, seconds_ago: int) -> str:
    """Select the series that existed at that time, even if a few scrapes had failed."""
    return f"last_over_time({series}[15m] offset {seconds_ago}s)"


def _synced_within(seconds: int, *matchers: str) -> str:
    """Select the Applications that have completed a sync. The first sync creates the counter."""
    selector = ", ".join((_OURS, 'phase="Succeeded"', *matchers))
    syncs = f"argocd_app_sync_total{{{selector}}}"
    created = f"last_over_time({syncs}[{seconds}s]) unless {_existed(syncs, seconds)}"
    return f"group by (name) (changes({syncs}[{seconds}s]) > 0 or ({created}))"


def _with_layer(applications: str) -> str:
    """Label rollouts and their regions with the last word of the layer. A shared word only delays alerts."""
    return f'label_replace({applications}, "layer", "$1", "name", ".+?-([^-]+)(?:-rollout)?")'
