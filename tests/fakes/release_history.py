"""Play releases of one layer through two regions, and record them as Git and Argo CD do.

The scenario `overrides` of `make e2e` checks the same records with the real Argo CD.
"""

from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from charts_py.contract import labels
from charts_py.contract.repository import layer_directory
from charts_py.hub.application import LiveApplication
from charts_py.hub.layer_history import LayerHistory
from charts_py.hub.release_evidence import Evidence
from charts_py.hub.rollbacks import Target, find_rejections
from charts_py.resources.argocd import rollout
from tests.repository import git

WORKS, NEVER_READY, STUCK = "works", "never ready", "stuck"
_REGIONS = ("first", "second")
_EVENT_TTL = timedelta(hours=1)
_HISTORY_LIMIT = 10


def _format(time):
    return f"{time:%Y-%m-%dT%H:%M:%SZ}"


def _application(region):
    annotations = {labels.SYNC_WAVE: str(_REGIONS.index(region)), labels.WAVES: " ".join(_REGIONS)}
    own_labels = {labels.PART: "core", labels.REGION: region}
    metadata = {"name": region, "uid": region, "labels": own_labels, "annotations": annotations}
    return {
        "apiVersion": "argoproj.io/v1alpha1",
        "kind": "Application",
        "metadata": metadata,
        "spec": {"source": {}},
    }


@dataclass
class _Region:
    status: dict = field(default_factory=lambda: {"health": {"status": "Missing"}, "history": []})
    events: list = field(default_factory=list)
    versions: list = field(default_factory=list)
    """The versions whose syncs have started, oldest first."""


class ReleaseHistory:
    def __init__(self, root):
        self.root = root
        self.now = datetime(2020, 1, 1, tzinfo=UTC)
        self.regions = {name: _Region() for name in _REGIONS}
        self.behaviors = []
        """The behavior of each version."""
        self.version_of = {}
        self.reword = lambda message: message
        """Changes the message of each later event, as another version of Argo CD could."""
        git(root, "init", "--quiet")
        file = f"argocd/{rollout.directory('lab', 'core')}/{rollout.FILE}"
        self._write(file, rollout.to_jsonnet([_application(name) for name in _REGIONS]))

    def wait(self, **duration):
        self.now += timedelta(**duration)

    def release(self, behavior):
        self.behaviors.append(behavior)
        self.deploy(len(self.behaviors) - 1)
        return len(self.behaviors) - 1

    def deploy(self, version, *, is_blocked=False):
        """Merge a version. If it is blocked, it waits behind the first region's stuck sync."""
        for name in _REGIONS:
            self._write(f"{layer_directory('lab', name, 'core')}/web.yaml", str(version))
        git(self.root, "add", "--all")
        git(self.root, "commit", "--message", f"Version {version}")
        commit = git(self.root, "rev-parse", "HEAD").strip()
        self.version_of[commit] = version

        for region in self.regions.values():
            region.status["sync"] = {"status": "OutOfSync", "revision": commit}
            if region.versions[-1:] == [version]:
                region.status["sync"]["status"] = "Synced"
            elif not is_blocked:
                self._sync(region, commit)
            if is_blocked or self.behaviors[version] != WORKS:
                break
        self.wait(minutes=1)

    def question(self, name):
        """Return the arguments of `choose_previous`."""
        targets, applications = {}, {}
        for key, region in self.regions.items():
            history = LayerHistory(root=self.root, directory=layer_directory("lab", key, "core"))
            targets[key] = Target(region=key, application=key, override=None, git=history)
            spec = {"source": {"targetRevision": region.status["sync"]["revision"]}}
            applications[key] = LiveApplication(
                manifest=_application(key) | {"spec": spec, "status": region.status}
            )

        expired = _format(self.now - _EVENT_TTL)
        events = [each for each in self.regions[name].events if each["firstTimestamp"] > expired]
        rejections = find_rejections(list(targets.values()), applications, ())
        evidence = Evidence(events=events, applications=applications, rejections=rejections, now=self.now)
        return targets[name], applications[name], evidence

    def _sync(self, region, commit):
        version, started = self.version_of[commit], _format(self.now)
        region.versions.append(version)
        self._event(region, "OperationStarted", f"Initiated automated sync to '{commit}'")
        operation = {"phase": "Running", "startedAt": started, "syncResult": {"revision": commit}}
        region.status["operationState"] = operation
        self._set_health(region, "Progressing")
        self.wait(seconds=2)

        if self.behaviors[version] != STUCK:
            operation["phase"] = "Succeeded"
            region.status["sync"]["status"] = "Synced"
            entry = {"revision": commit, "deployStartedAt": started, "deployedAt": _format(self.now)}
            region.status["history"] = [*region.status["history"], entry][-_HISTORY_LIMIT:]
        self.wait(seconds=30)
        # A sync that is stuck in its last hook has healthy pods, which must not count for an older release.
        self._set_health(region, "Degraded" if self.behaviors[version] == NEVER_READY else "Healthy")

    def _set_health(self, region, status):
        change = f"{region.status['health']['status']} -> {status}"
        cause = "" if status == "Healthy" else " (Caused by apps/Deployment:shop/web)"
        self._event(region, "ResourceUpdated", f"Updated health status: {change}{cause}")
        region.status["health"] = {"status": status, "lastTransitionTime": _format(self.now)}

    def _event(self, region, reason, message):
        event = {
            "metadata": {"name": f"event.{len(region.events):04}"},
            "firstTimestamp": _format(self.now),
            "source": {"component": "argocd-application-controller"},
            "reason": reason,
            "message": self.reword(message),
        }
        region.events.append(event)

    def _write(self, path, content):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(content)
