"""Any two fleet settings can be combined, including pairs that no fleet file in this repository uses."""

from typing import Final

import pytest

from charts_py.contract.labels import SYNC_WAVE
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.waves import Wave
from charts_py.output.file_names import assign_paths
from charts_py.resources import federation
from charts_py.resources.argocd import argocd
from charts_py.resources.prerequisites.externals import externals
from charts_py.validation.checks import registry
from charts_py.validation.schemas.check import SchemaCheck
from tests.fakes.feature_matrix import (
    CASES,
    ENVIRONMENT,
    FACTORS,
    Choices,
    load_environments,
    manifests_by_layer,
)
from tests.repository import ROOT


def describe(choices: Choices) -> str:
    """Return the test ID: the choices that differ from the baseline."""
    return ", ".join(f"{name}={value}" for name, value in choices.items() if value != FACTORS[name][0])


SCHEMAS: Final = SchemaCheck(ROOT / "schemas")
IMMEDIATELY_HEALTHY_KINDS: Final = {
    *("Namespace", "LimitRange", "ResourceQuota", "PriorityClass", "StorageClass"),
    *("ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding"),
    *("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"),
    *("MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding"),
    *("ConfigMap", "NetworkPolicy", "OverridePolicy", "PropagationPolicy", "FederatedHPA"),
}
"""Kinds that Argo CD considers healthy as soon as they exist."""


@pytest.mark.slow
@pytest.mark.parametrize("choices", CASES, ids=describe)
def test_any_two_settings_can_be_combined_without_findings(tmp_path, choices):
    findings = []
    (environment,) = load_environments(tmp_path, choices)
    object_ids: dict[tuple[str, str, str], list[ObjectId]] = {}
    files: dict[str, list[Manifest]] = {}
    for lab_region in environment.regions:
        layers = manifests_by_layer(lab_region)
        if lab_region is environment.regions[0]:
            all_objects = [obj for objects in layers.values() for obj in objects]
            findings += SCHEMAS.run(lab_region.path, lab_region.kubernetes, all_objects)
            early = [obj for obj in all_objects if int(obj["metadata"]["annotations"][SYNC_WAVE]) < max(Wave)]
            assert {obj["kind"] for obj in early} <= IMMEDIATELY_HEALTHY_KINDS, (
                "a newer commit must replace one that hangs"
            )
        for layer, objects in layers.items():
            object_ids[ENVIRONMENT, lab_region.name, layer] = [ObjectId.of(obj) for obj in objects]
            placed = assign_paths([(layer, obj) for obj in objects])
            files |= {f"generated/{lab_region.path}/{path}": [obj] for path, obj in placed.items()}
        findings += registry.run(
            lab_region.path, federation.member_cluster_objects(lab_region, layers), externals(lab_region)
        )
    delivered = argocd.files([environment], object_ids)
    files |= {f"argocd/{path}": list(obj) for path, obj in delivered.items()}
    findings += registry.run_argocd(files, foreign_projects=["platform"])

    assert findings == []
