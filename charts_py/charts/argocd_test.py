import cdk8s

from charts_py.charts.region import ArgoCdChart
from charts_py.contract.manifest import Manifest


def project(name: str) -> Manifest:
    return {"apiVersion": "argoproj.io/v1alpha1", "kind": "AppProject", "metadata": {"name": name}}


def test_files_keep_their_objects_when_two_clusters_use_the_same_object_name() -> None:
    files = {
        "novacron-core.yaml": [project("a"), project("b")],
        "lab/lab-1/novacron-core.yaml": [project("core")],
        "lab/lab-2/novacron-core.yaml": [project("core")],
    }
    assert ArgoCdChart(cdk8s.App(), files).files() == files
