"""The names of the RolloutRecord, an object that a rollout writes beside its regions' Applications.

`resources/argocd/records.py` explains what it is for.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import names

API_VERSION: Final = f"{names.API_GROUP}/v1alpha1"
"""Change the version when a rollout needs newer policies, so that it waits for `novacron connect` again."""

KIND: Final = "RolloutRecord"
PLURAL: Final = "rolloutrecords"
CRD: Final = f"{PLURAL}.{names.API_GROUP}"

FILE: Final = "record.jsonnet"
"""The program that returns the record, in the directory of a rollout."""
