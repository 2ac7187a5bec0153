import pytest

from charts_py.contract import labels
from charts_py.contract.manifest import ObjectId
from charts_py.resources.argocd.projects import Grants
from charts_py.review.fleet.teams.projects import Boundary, project_risks
from charts_py.review.model import PROJECT, ObjectReview
from tests.fakes.reviewed_change import manifest


def project(*namespaces, **names_by_kind):
    spec = {
        "destinations": [{"name": "east", "namespace": name} for name in ("shop", *namespaces)],
        "clusterResourceWhitelist": [{"kind": kind, "name": name} for kind, name in names_by_kind.items()],
    }
    return manifest(PROJECT, "shop", {"spec": spec})


def for_old_argocd(namespace):
    result = project(Namespace="")
    result["metadata"]["annotations"] = {labels.CLUSTER_OBJECTS: f"/Namespace/{namespace}"}
    return result


def severities(old, new):
    review = ObjectReview(cluster="argocd", object=ObjectId.of(new), old=old, new=new)
    boundary = Boundary(
        granted=Grants.of_project(old), configured_namespaces={"metrics"}, other_teams_namespaces={"payments"}
    )
    return [risk.severity.name for risk in project_risks(review, boundary)]


@pytest.mark.parametrize(
    "new",
    [
        *map(project, ["novacron", "novacron-system", "argocd", "metrics", "cert-manager", "cnpg-system"]),
        *map(project, ["default", "kube-system", "kube-flannel", "*", "nova*", "!shop"]),
        *(project(Namespace=name) for name in ["kube-system", "velero", "payments", "*", ""]),
        project(PersistentVolume="data"),
        project(**{"*": ""}),
        for_old_argocd("kube-system"),
    ],
)
def test_foreign_grant_is_a_danger_only_when_it_is_gained(new):
    assert severities(None, new) == severities(project(), new) == ["DANGER"]
    assert severities(new, new) == severities(new, project()) == []


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (None, project("kubernetes-fans", Namespace="shop"), []),
        (None, for_old_argocd("shop"), []),
        (project("payments"), project("payments", Namespace="payments"), []),
        (project("*", PersistentVolume=""), project("novacron", PersistentVolume="data"), []),
        (project(PersistentVolume="data"), project(PersistentVolume="logs"), ["WARNING"]),
        (project(PersistentVolume="data"), project(PersistentVolume="*"), ["DANGER"]),
        (for_old_argocd("shop"), for_old_argocd("default"), ["DANGER"]),
    ],
)
def test_severity_depends_on_what_the_team_already_has(old, new, expected):
    assert severities(old, new) == expected
