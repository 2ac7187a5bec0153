"""Applications with the status that Argo CD gives them during a rollout."""

from datetime import datetime

from charts_py.contract import labels
from charts_py.fleet.merge import deep_merge
from charts_py.hub.progress import Goal, find_rollouts

OLD, NEW, NEWER = (digit * 40 for digit in "123")
EARLIER, LATER = "2030-01-01T00:00:00Z", "2030-01-01T00:05:00Z"
GOAL = Goal(NEW, lambda revision: revision in (NEW, NEWER))
WAVES = {"west": "0", "east": "1"}


def region(name, commit=NEW, *, annotations=None, part="core", **status):
    source = {"targetRevision": commit}
    healthy = {
        "reconciledAt": EARLIER,
        "sync": {"status": "Synced", "revision": commit, "comparedTo": {"source": source}},
        "health": {"status": "Healthy", "lastTransitionTime": EARLIER},
        "history": [{"revision": OLD, "deployedAt": EARLIER}],
    }
    order = {labels.SYNC_WAVE: WAVES.get(name, "0"), labels.WAVES: "west east"}
    metadata = {
        "name": name,
        "uid": name,
        "labels": {labels.ENVIRONMENT: "lab", labels.PART: part, labels.REGION: name},
        "annotations": order | (annotations or {}),
    }
    return {"metadata": metadata, "spec": {"source": source}, "status": deep_merge(healthy, status)}


def parent(commit=NEW, *pending, name="rollout", part="core"):
    application = region(name, commit, part=part)
    del application["metadata"]["labels"][labels.REGION]
    if pending:
        application["status"]["resources"] = [{"name": each, "status": "OutOfSync"} for each in pending]
        application["status"]["operationState"] = {"phase": "Running", "startedAt": EARLIER}
    return application


def rollout(*live, generated=(), goal=GOAL):
    return find_rollouts(generated, live, datetime.fromisoformat(LATER), goal)[-1]
