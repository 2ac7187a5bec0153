"""Recognize who restarts the etcd members. `novacron diff` needs this without loading the generator."""

from __future__ import annotations

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest


def is_updated_by_operator(workload: Manifest | None) -> bool:
    """Return whether this is the consensus StatefulSet, and it leaves restarts to the operator."""
    return (
        text(workload, "kind") == "StatefulSet"
        and text(workload, "metadata", "namespace") == names.NAMESPACE
        and text(workload, "metadata", "name") == names.CONSENSUS
        and text(workload, "spec", "updateStrategy", "type") == "OnDelete"
    )
