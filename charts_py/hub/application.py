"""Interpret the status of one live Application. No I/O."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.argocd import denials, records
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.argocd.objects import sync_wave
from charts_py.contract.manifest import Manifest
from charts_py.hub.diagnosis.result import Diagnosis


@dataclass(frozen=True, kw_only=True)
class RolloutBlocker:
    """What a rollout is waiting for."""

    application: str
    reason: str
    since: str | None
    """An RFC 3339 time, or None if Argo CD does not record one."""
    diagnosis: Diagnosis | None = None
    """The causes inside the region, if it was inspected."""
    advice: str | None = None
    """The next step if Argo CD cannot read the repository or reach the cluster."""


@dataclass(frozen=True, kw_only=True, eq=False)
class LiveApplication(ArgoApplication):
    """An Application from the cluster, or its generated manifest if it does not exist yet."""

    generated: Manifest | None = None
    """The Application in Git, if Git has it."""
    is_unreachable: bool = False
    """Whether any Application has failed to connect to the cluster since this one last synced."""
    unanswered_since: str = ""
    """The time of a refresh that should have finished by now."""

    def annotation(self, key: str) -> str:
        return text(self.manifest, "metadata", "annotations", key)

    def annotated_at(self, key: str) -> str:
        """Return a time since which the Application has had an annotation, or ""."""
        for entry in mappings(self.manifest, "metadata", "managedFields"):
            if f"f:{key}" in mapping(entry, "fieldsV1", "f:metadata", "f:annotations"):
                return text(entry, "time")
        return ""

    def label(self, key: str) -> str:
        return text(self.manifest, "metadata", "labels", key)

    def status(self, *path: str) -> str:
        return text(self.manifest, "status", *path)

    @property
    def exists(self) -> bool:
        """False for the placeholder that holds the approval of a first release."""
        return bool(text(self.manifest, "metadata", "uid") and self.target)

    @property
    def region(self) -> str:
        """The region, or "" for an Application that creates other Applications."""
        return self.label(labels.REGION)

    @property
    def is_add_on(self) -> bool:
        return self.label(labels.PART) == names.ADD_ONS

    @property
    def is_lost(self) -> bool:
        return self.annotation(labels.IGNORE_HEALTH) == "true"

    @property
    def wave(self) -> int:
        """The position in the rollout order, regardless of an override."""
        regular = self.annotation(labels.REGULAR_WAVE)
        return int(regular) if regular.isdecimal() else sync_wave(self.manifest)

    @property
    def override(self) -> str:
        """The commit of the override that the Application has in the cluster, or ""."""
        return self.annotation(labels.OVERRIDE) if self.exists else ""

    @property
    def desired_override(self) -> str:
        """The commit of the override in Git, or ""."""
        return text(self.generated or self.manifest, "metadata", "annotations", labels.OVERRIDE)

    @property
    def held_by(self) -> list[str]:
        """The earlier regions whose overrides keep new commits from this one."""
        regions = text(self.generated, "metadata", "annotations", labels.HELD_BY)
        return regions.split(",") if regions else []

    @property
    def target(self) -> str:
        """The branch, commit or chart version in the spec."""
        return text(self.manifest, "spec", "source", "targetRevision")

    @property
    def compared(self) -> str:
        """The commit or chart version that Argo CD last compared with the cluster."""
        return self.status("sync", "revision")

    @property
    def applied(self) -> str:
        """The last commit or chart version that the cluster accepted completely, or ""."""
        # A commit that changes nothing is Synced without an entry in the history.
        if self.status("sync", "status") == "Synced" and not self._error():
            return self.compared
        history = mappings(self.manifest, "status", "history")
        return text(history[-1], "revision") if history else ""

    @property
    def health(self) -> str:
        """The health, which is Unknown if only Argo CD's cache says that the region is healthy."""
        is_compared = (
            self.status("sync", "status") != "Unknown" and self._error().get("type") != "ComparisonError"
        )
        is_cached = not is_compared or self.is_unreachable or self.unanswered_since
        return "Unknown" if is_cached and self._reported_health == "Healthy" else self._reported_health

    @property
    def _reported_health(self) -> str:
        return self.status("health", "status") or "Unknown"

    @property
    def unsynced_objects(self) -> set[str]:
        """A record is omitted, because only the next environment waits for it."""
        resources = mappings(self.manifest, "status", "resources")
        unsynced = [each for each in resources if each.get("status") == "OutOfSync"]
        return {text(each, "name") for each in unsynced if each.get("kind") != records.KIND}

    @property
    def record_state(self) -> str:
        """The sync status of a rollout's record, or "" if Argo CD lists none."""
        resources = mappings(self.manifest, "status", "resources")
        return next((text(each, "status") for each in resources if each.get("kind") == records.KIND), "")

    @property
    def awaits_objects(self) -> bool:
        """Whether the state of an object in the region can explain why the Application is not finished."""
        if self.comparison_obstacle() or not self.obstacle():
            return False
        # Hooks do not count toward the health.
        is_unfinished = self.status("operationState", "phase") in ("Running", "Failed")
        return is_unfinished or self._reported_health in ("Progressing", "Degraded", "Unknown")

    def waiting(self, reason: str, since: str = "") -> RolloutBlocker:
        return RolloutBlocker(application=self.name, reason=" ".join(reason.split()), since=since or None)

    def obstacle(self) -> RolloutBlocker | None:
        """Return why the region does not run the source in its spec healthily, or None if it does."""
        return self.comparison_obstacle() or self.sync_obstacle() or self._health_obstacle()

    def comparison_obstacle(self) -> RolloutBlocker | None:
        if not self.exists:
            return self.waiting("the Application does not exist yet")
        if error := self._error():
            return self.waiting(text(error, "message"), text(error, "lastTransitionTime"))
        if self.unanswered_since:
            reason = "Argo CD has not finished a refresh, so the cluster may be unreachable"
            return self.waiting(reason, self.unanswered_since)
        source = mapping(self.manifest, "spec", "source")
        compared = mapping(self.manifest, "status", "sync", "comparedTo", "source")
        if _without_empty_values(source) != _without_empty_values(compared):
            return self.waiting("Argo CD has not compared it with its source yet")
        return None

    def sync_obstacle(self) -> RolloutBlocker | None:
        operation = mapping(self.manifest, "status", "operationState")
        phase, started = text(operation, "phase"), text(operation, "startedAt")
        if phase in ("Running", "Terminating"):
            message = _operation_message(operation)
            # A denial stays in the status until the next attempt, even if its cause is gone.
            if denial := denials.wait_reason(message):
                reason = f'Argo CD tries again within a minute. Its last attempt ended with "{denial}"'
                return self.waiting(reason, started)
            return self.waiting(f"it is syncing: {message}", started)
        if "operation" in self.manifest:
            return self.waiting("a sync is starting")

        is_current = text(operation, "syncResult", "revision") == self.compared
        has_hooks = self.annotation(labels.HAS_HOOKS)
        if phase not in ("", "Succeeded") and (is_current or has_hooks):
            return self.waiting(f"the sync failed: {_operation_message(operation)}", started)
        state = self.status("sync", "status")
        if state != "Synced":
            cause = "no sync has started" if self.is_automated else "it needs a manual sync"
            return self.waiting(f"it is {state or 'Unknown'}, and {cause}")
        return None

    def _health_obstacle(self) -> RolloutBlocker | None:
        finished = self.status("operationState", "finishedAt")
        # `is_unreachable` is no obstacle, because the error of another team can outlast the outage.
        if self._reported_health != "Healthy":
            reason = f"its objects are {self._reported_health}; see `argocd app get {self.name}`"
            return self.waiting(reason, self.status("health", "lastTransitionTime"))
        if self.status("reconciledAt") < finished:
            return self.waiting("Argo CD has not checked its health since the sync", finished)
        return None

    def _error(self) -> Mapping[str, Any]:
        conditions = mappings(self.manifest, "status", "conditions")
        return next((each for each in conditions if text(each, "type").endswith("Error")), {})


def _operation_message(operation: Mapping[str, Any]) -> str:
    for result in mappings(operation, "syncResult", "resources"):
        if result.get("hookPhase") in ("Failed", "Error"):
            return f"{text(result, 'kind')} {text(result, 'name')}: {text(result, 'message')}"
    return text(operation, "message") or "no details yet"


def _without_empty_values(value: Any) -> Any:
    """Argo CD adds and drops empty values when it copies the source to the status."""
    if not isinstance(value, dict):
        return value
    # Helm values are copied unchanged, and `false` is significant in them.
    entries = {
        key: each if key == "valuesObject" else _without_empty_values(each) for key, each in value.items()
    }
    return {key: each for key, each in entries.items() if each}
