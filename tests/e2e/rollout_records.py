"""Finish the installation of a hub whose files were applied with kubectl, as `novacron connect` would."""

from __future__ import annotations

from charts_py.contract.argocd import records
from tests.harness.kubectl import Kubectl
from tests.harness.wait import wait_until


def publish_record_schema(hub: Kubectl) -> None:
    """Make Argo CD load the schemas again when they include the record's. It does so at each CRD change."""
    wait_until(
        "the API server publishes the schema of the record",
        lambda: records.KIND in hub("get", "--raw", "/openapi/v2"),
        seconds=60,
        interval=1,
    )
    hub("annotate", "--overwrite", "crd", records.CRD, "example.com/published=true")
