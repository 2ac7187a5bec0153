"""Generate the access with which NovaCron's operator replaces a replica that cannot follow the primary."""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.databases import MAX_POSTGRESQL_REPLICAS
from charts_py.resources import rbac
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy

NAME: Final = f"{names.POSTGRESQL}-repair"

_INSTANCES: Final = [f"{names.POSTGRESQL}-{serial}" for serial in range(1, MAX_POSTGRESQL_REPLICAS + 2)]
"""CloudNativePG gives a new instance the lowest free number."""


def manifests() -> list[Manifest]:
    rules = [
        rbac.rule("postgresql.cnpg.io", ["clusters"], ["get"], names.POSTGRESQL),
        rbac.rule("", ["pods"], ["get", "patch"], *_INSTANCES),
        rbac.rule("", ["pods/log"], ["get"], *_INSTANCES),
    ]
    operator = rbac.account(names.OPERATOR, names.SYSTEM_NAMESPACE)
    return [
        *rbac.role_and_binding(
            NAME, rules, operator, namespace=names.NAMESPACE, app=names.POSTGRESQL, component="database"
        ),
        *_annotations_only_policy(),
    ]


def _annotations_only_policy() -> list[Manifest]:
    """Narrow `patch`, which would otherwise let the operator run any image on the database's volume."""
    operator = f"system:serviceaccount:{names.SYSTEM_NAMESPACE}:{names.OPERATOR}"
    return validating_policy(
        NAME,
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
