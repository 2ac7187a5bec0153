import pytest

from charts_py.contract import labels
from charts_py.contract.argocd import objects as argo
from charts_py.generated_files.destinations import root_directory
from tests.fakes.reviewed_change import manifest


def test_only_a_crd_without_a_tracking_annotation_is_untracked():
    crd = "CustomResourceDefinition.apiextensions.k8s.io"
    assert argo.is_untracked(manifest(crd, "widgets"))
    assert not argo.is_untracked(manifest(crd, "widgets", annotations={labels.TRACKING_ID: "app:/:/widgets"}))
    assert not argo.is_untracked(manifest("ConfigMap", "web"))


@pytest.mark.parametrize(
    ("path", "directory"),
    [
        ("argocd/applicationsets/core/production.yaml", "argocd/applicationsets/core"),
        ("argocd/applicationsets/add-ons/production/velero.yaml", "argocd/applicationsets/add-ons"),
        ("argocd/lab/lab-1/core/application.yaml", "argocd/lab/lab-1/core"),
        ("argocd/install/argocd-cm.yaml", None),
        ("argocd/novacron-core.yaml", None),
        ("generated/lab/lab-1/core/web.yaml", None),
    ],
)
def test_root_directory_is_the_one_that_a_root_application_syncs(path, directory):
    assert root_directory(path) == directory
