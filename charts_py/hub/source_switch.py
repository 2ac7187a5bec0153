"""Terminate the syncs that would keep retrying the fleet's previous branch or repository.

Argo CD copies an Application's source into each sync, and a retry resolves the branch of that copy. A rollout
retries without limit, so one that waits during a switch would never see another commit. After the
termination, auto-sync starts a sync of the new source, which begins with the first wave like any retry.

Only parents are terminated, which sync nothing but Argo CD's own objects, and run no hooks. A region's sync
continues, with its hooks and its pending confirmation. If a parent was waiting for a confirmation, nothing is
deleted, and its next sync asks again.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from charts_py.contract import labels
from charts_py.contract.accessors import mapping, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.poller import Poller
from charts_py.hub.client import HubClient
from charts_py.kubectl import Kubectl, RequestFailedError
from charts_py.resources.argocd.projects import applications_path
from charts_py.synth.streams import print_diagnostic

_POLL_SECONDS: Final = 1


@dataclass(frozen=True, kw_only=True)
class Source:
    url: str
    revision: str
    path: str

    @classmethod
    def at(cls, application: Manifest, *keys: str) -> Source | None:
        """Return the `source` below these keys. URLs are compared literally, as an AppProject does."""
        source = mapping(application, *keys, "source")
        if not source:
            return None
        return cls(
            url=text(source, "repoURL"), revision=text(source, "targetRevision"), path=text(source, "path")
        )

    def __str__(self) -> str:
        return f"{self.revision} of {self.url}"


@dataclass(frozen=True, kw_only=True)
class OutdatedParent:
    """A parent Application that has not finished switching to its generated source."""

    live: Manifest
    has_new_source: bool
    old_sync: Source | None
    """The source of the requested or running sync, if that is not the generated one."""

    @property
    def name(self) -> str:
        return text(self.live, "metadata", "name")

    @property
    def may_terminate(self) -> bool:
        """Argo CD does not repeat a terminated sync of the source in the spec, so the spec changes first."""
        state = ("status", "operationState")
        return (
            self.has_new_source
            and self.old_sync is not None
            and text(self.live, *state, "phase") == "Running"
            and Source.at(self.live, *state, "operation", "sync") == self.old_sync
        )

    def termination_patch(self) -> list[dict[str, Any]]:
        """Do what `argocd app terminate-op` does, but only if the Application still runs the same sync."""
        paths = [
            "/metadata/uid",
            "/spec/source",
            "/operation/sync/source",
            "/status/operationState/startedAt",
        ]
        tests = []
        for path in paths:
            *keys, last = path.split("/")[1:]
            tests.append({"op": "test", "path": path, "value": mapping(self.live, *keys)[last]})
        phase = "/status/operationState/phase"
        return [
            *tests,
            {"op": "test", "path": phase, "value": "Running"},
            {"op": "replace", "path": phase, "value": "Terminating"},
        ]

    def __str__(self) -> str:
        if not self.has_new_source:
            return f"{self.name} still tracks {Source.at(self.live, 'spec')}"
        if self.old_sync:
            return f"{self.name} still syncs {self.old_sync}"
        return f"Argo CD has not compared {self.name} with its new source"


def find_outdated_parents(
    applications: Sequence[Manifest], live: Sequence[Manifest]
) -> Iterator[OutdatedParent]:
    """Compare the parents among the generated Applications with their live counterparts. No I/O."""
    sources = {
        text(each, "metadata", "name"): Source.at(each, "spec")
        for each in applications
        if not text(each, "metadata", "labels", labels.REGION)
    }
    for application in live:
        generated = sources.get(text(application, "metadata", "name"))
        if generated is None:
            continue
        has_new_source = Source.at(application, "spec") == generated
        sync = Source.at(application, "operation", "sync")
        old_sync = None if sync == generated else sync
        # A comparison that began before the switch can still start a sync of the old source.
        is_compared = Source.at(application, "status", "sync", "comparedTo") in (None, generated)
        if old_sync or not has_new_source or not is_compared:
            yield OutdatedParent(live=application, has_new_source=has_new_source, old_sync=old_sync)


@dataclass(kw_only=True)
class SourceSwitch:
    """Follows the parents to their generated sources. The caller has checked that the hub is this fleet's."""

    hub: HubClient
    kubectl: Kubectl
    terminated: list[str] = field(default_factory=list)
    """The Applications whose syncs were terminated."""

    def finish(self, generated: Sequence[Manifest], seconds: int, *, is_pushed: bool) -> list[str]:
        """Terminate the old syncs, wait until they have ended, and describe those that outlast the wait.

        Unless `is_pushed`, the tracked branch may give the parents other sources than the checkout does, so
        nothing waits for the generated ones.
        """
        poller = Poller(seconds, _POLL_SECONDS)
        errors: dict[str, str] = {}
        has_announced = False
        for _ in poller:
            outdated = list(find_outdated_parents(generated, self.hub.applications()))
            awaited = [parent for parent in outdated if is_pushed or parent.has_new_source]
            if not awaited or poller.is_expired:
                break
            if not has_announced:
                print_diagnostic("waiting for the rollouts to switch to the new branch or repository")
                has_announced = True
            # The controller can overwrite a termination with its next retry, so each poll tries again.
            for parent in awaited:
                if parent.may_terminate:
                    errors[parent.name] = self._terminate(parent)

        stuck = []
        for parent in outdated:
            if parent.old_sync and parent in awaited:
                stuck.append(f"{parent} after {seconds} seconds{errors.get(parent.name, '')}")
            else:
                print_diagnostic(f"warning: {parent}. Run the command again when Argo CD has updated it")
        return stuck

    def _terminate(self, parent: OutdatedParent) -> str:
        """Return the end of a sentence about the failure, or ""."""
        path = f"{applications_path(self.hub.namespace)}/{parent.name}"
        try:
            self.kubectl.patch(path, parent.termination_patch())
        except RequestFailedError as error:
            return f", and its sync could not be terminated: {error}"
        if parent.name not in self.terminated:
            self.terminated.append(parent.name)
            print_diagnostic(f"terminated the sync of {parent.name}, which used {parent.old_sync}")
        return ""
