import pytest

from charts_py.contract import labels
from charts_py.hub.source_switch import find_outdated_parents

NEW = {"repoURL": "https://git.example.com/fleet.git", "targetRevision": "trunk", "path": "argocd/rollouts/a"}
OLD_BRANCH = NEW | {"targetRevision": "main"}
OLD_URL = NEW | {"repoURL": "https://old.example.com/fleet.git"}


def application(name="rollout", *, spec=NEW, sync=None, phase="Running", compared=None, region=""):
    manifest = {
        "metadata": {"name": name, "labels": {labels.REGION: region} if region else {}},
        "spec": {"source": spec},
        "status": {"sync": {"comparedTo": {"source": compared or spec}}},
    }
    if sync:
        manifest["operation"] = {"sync": {"source": sync}}
        if phase:
            manifest["status"]["operationState"] = {"phase": phase, "operation": manifest["operation"]}
    return manifest


def outdated(live):
    return list(find_outdated_parents([application(), application("west", region="west")], [live]))


@pytest.mark.parametrize("source", [OLD_BRANCH, OLD_URL])
def test_parent_that_syncs_its_previous_source_is_terminated(source):
    (parent,) = outdated(application(sync=source))
    assert parent.may_terminate


@pytest.mark.parametrize(
    "live",
    [
        application(),
        application(sync=NEW),
        application("west", region="west", sync=OLD_BRANCH),
        application("another-rollout", sync=OLD_BRANCH),
    ],
    ids=["idle", "current source", "region", "not generated"],
)
def test_other_application_is_neither_terminated_nor_awaited(live):
    assert outdated(live) == []


@pytest.mark.parametrize(
    "live",
    [
        application(spec=OLD_BRANCH, sync=OLD_BRANCH),
        application(spec=NEW | {"path": "other/argocd/rollouts/a"}, sync=OLD_BRANCH),
        application(sync=OLD_BRANCH, phase="Terminating"),
        application(sync=OLD_BRANCH, phase=""),
        application(compared=OLD_BRANCH),
    ],
    ids=["old spec", "other directory", "terminating", "not started", "not compared"],
)
def test_parent_is_awaited_but_not_terminated(live):
    (parent,) = outdated(live)
    assert not parent.may_terminate
