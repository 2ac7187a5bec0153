"""Generate the access with which NovaCron's operator replaces a replica that cannot follow the primary."""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.databases import MAX_POSTGRESQL_REPLICAS
from charts_py.resources import rbac
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy

_INSTANCES: Final = [f"{names.POSTGRESQL}-{serial}" for serial in range(1, MAX_POSTGRESQL_REPLICAS + 2)]
"""CloudNativePG gives a new instance the lowest free number."""

OPERATOR_RULES: Final = (
    rbac.rule("postgresql.cnpg.io", ["clusters"], ["get"], names.POSTGRESQL),
    rbac.rule("", ["pods"], ["get", "patch"], *_INSTANCES),
    rbac.rule("", ["pods/log"], ["get"], *_INSTANCES),
)


def policy() -> list[Manifest]:
    """Narrow `patch`, which would otherwise let the operator run any image on the database's volume."""
    operator = f"system:serviceaccount:{names.SYSTEM_NAMESPACE}:{names.OPERATOR}"
    return validating_policy(
        f"{names.POSTGRESQL}-repair",
        app=names.POSTGRESQL,
        component="database",
        requests=match_writes("v1", "pods", operations=["UPDATE"], resource_names=_INSTANCES),
        conditions={"by-the-operator": f"request.userInfo.username == '{operator}'"},
        validations=[
            forbid_unless(
                "object.spec == oldObject.spec && object.metadata.?labels == oldObject.metadata.?labels",
                "NovaCron's operator may only annotate a PostgreSQL pod",
            )
        ],
    )
