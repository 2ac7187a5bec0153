import pytest

from charts_py.contract import labels
from charts_py.contract.manifest import ObjectId
from charts_py.resources.argocd.deployed import HUB, Deployed, DeployedApplication
from charts_py.resources.argocd.projects import Destination, Grants
from charts_py.review.fleet.leftovers import find_leftover

CLUSTER = Destination.named("one")
IN_GIT, REMOVED = (ObjectId(group="", kind="ConfigMap", namespace="shop", name=name) for name in ("a", "b"))
JOB = ObjectId(group="batch", kind="CronJob", namespace="shop", name="b")


def application(name, **fields):
    return DeployedApplication(
        name=name, instance=HUB, project="p", destination=CLUSTER, namespace="shop", **fields
    )


DEPLOYED = Deployed(
    applications={"generated/lab/one/app": application("novacron-lab-one-app")},
    add_ons={
        "novacron-lab-one-istiod": application("novacron-lab-one-istiod"),
        "novacron-lab-one-velero": application("novacron-lab-one-velero", is_emptied=True),
    },
    projects={(HUB, "p"): Grants.of_objects(CLUSTER, [IN_GIT])},
)


def find(identity, owner="novacron-lab-one-app", *, tracked=None, annotations=None, **metadata):
    tracked = tracked or identity
    tracking_id = f"{owner}:{tracked.group}/{tracked.kind}:{tracked.namespace}/{tracked.name}"
    metadata["annotations"] = {labels.TRACKING_ID: tracking_id, **(annotations or {})}
    return find_leftover(identity, metadata, environment="lab", generated={IN_GIT}, deployed=DEPLOYED)


@pytest.mark.parametrize(
    ("leftover", "prunable", "reason"),
    [
        (find(REMOVED), True, "during the next sync"),
        (find(REMOVED, annotations={labels.SYNC_OPTIONS: "Prune=confirm"}), True, "after a confirmation"),
        (find(REMOVED, "novacron-lab-one-velero"), True, "after a confirmation"),
        (find(REMOVED, annotations={labels.SYNC_OPTIONS: "Prune=false"}), False, "Prune=false"),
        (find(JOB), False, "AppProject does not allow it"),
        (find(REMOVED, "novacron-lab-one-dwcp"), False, "Application is no longer in Git"),
    ],
)
def test_leftover_says_whether_argo_cd_prunes_it(leftover, prunable, reason):
    assert leftover.prunable is prunable
    assert reason in leftover.reason


def test_objects_in_git_and_objects_of_others_are_not_leftovers():
    assert find(IN_GIT) is None
    assert find(REMOVED, "neighbor-lab-one-app") is None
    assert find(REMOVED, "novacron-lab-one-istiod") is None
    assert find(REMOVED, tracked=IN_GIT) is None  # a controller copied the annotation
    assert find(REMOVED, ownerReferences=[{"kind": "Deployment"}]) is None
    assert find(REMOVED, annotations={labels.HOOK: "PreSync"}) is None
