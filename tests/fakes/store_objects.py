"""Hand-written objects of the External Secrets Operator, and whether a team may create each of them."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Final, NamedTuple

from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.platform import Secrets
from charts_py.resources import secret_store_policy
from tests.lab import lab

NAMESPACES: Final = ("shop", "shop-eu", "vms", "novacron")
POLICY: Final = secret_store_policy.manifests(
    replace(lab(), secrets=Secrets(store="company", prefix="acme_")),
    [ExternalObject.secret("registry", "you", namespace="vms")],
)

FOREIGN, WRITES, BORROWS = "only its namespace's entries", "cannot write", "could use the identity"

_STORE: Final = {"kind": "ClusterSecretStore", "name": "company"}
_OWN, _OTHER = "acme_team__shop_payments", "acme_team__billing_payments"
_ACCOUNT: Final = {"serviceAccountRef": {"name": "web"}}
_KEY: Final = {"name": "login", "key": "value"}
_KUBERNETES: Final = {"mountPath": "kubernetes", "role": "novacron"}
_AWS: Final = {"service": "SecretsManager", "region": "us-east-1"}


class Case(NamedTuple):
    manifest: Manifest
    denial: str = ""
    """A part of the policy's message, or nothing if the policy admits the object."""


def _object(kind: str, namespace: str = "shop", **spec: Any) -> Manifest:
    versions = {"ExternalSecret": "v1", "SecretStore": "v1", "PushSecret": "v1alpha1"}
    group = secret_store_policy.GROUP if kind in versions else secret_store_policy.GENERATOR_GROUP
    metadata = {"name": "own", "namespace": namespace}
    version = versions.get(kind, "v1alpha1")
    return {"apiVersion": f"{group}/{version}", "kind": kind, "metadata": metadata, "spec": spec}


def _extracts(key: str, namespace: str = "shop", **remote: str) -> Manifest:
    sources = [{"extract": {"key": key, **remote}}]
    return _object("ExternalSecret", namespace, secretStoreRef=_STORE, dataFrom=sources)


def _data(*keys: str, **fields: Any) -> list[dict[str, Any]]:
    return [{"secretKey": "value", "remoteRef": {"key": key}, **fields} for key in keys]


def _pushes(store: dict[str, Any]) -> Manifest:
    return _object("PushSecret", secretStoreRefs=[store], selector={"secret": {"name": "own"}})


def _store(**provider: Any) -> Manifest:
    return _object("SecretStore", provider=provider)


def _vault(**auth: Any) -> dict[str, Any]:
    return {"server": "https://vault.example.com", "auth": auth}


_FIND: Final = {"find": {"name": {"regexp": ".*"}}}
_VIA_STORE: Final = {"sourceRef": {"storeRef": _STORE}}
_LOCAL: Final = {"name": "company"}

CASES: Final = {
    "own entry": Case(_extracts(_OWN)),
    "own entry by key": Case(_object("ExternalSecret", secretStoreRef=_STORE, data=_data(_OWN))),
    "own entry's version": Case(_extracts(_OWN, version="AWSPREVIOUS")),
    "own SecretStore": Case(_object("ExternalSecret", secretStoreRef=_LOCAL, dataFrom=[_FIND])),
    "platform namespace": Case(_extracts(_OTHER, "novacron")),
    "pull secret beside VMs": Case(_extracts("acme_registry", "vms")),
    "pull secret elsewhere": Case(_extracts("acme_registry"), FOREIGN),
    "team's entry beside VMs": Case(_extracts(_OWN, "vms"), FOREIGN),
    "other team's entry": Case(_extracts(_OTHER), FOREIGN),
    "platform's entry": Case(_extracts("acme_novacron-redis"), FOREIGN),
    "longer namespace": Case(_extracts("acme_team__shop-eu_payments"), FOREIGN),
    "shorter namespace": Case(_extracts(_OWN, "shop-eu"), FOREIGN),
    "dots in the key": Case(_extracts(f"{_OWN}/../{_OTHER}"), FOREIGN),
    "second line in the key": Case(_extracts(f"{_OWN}\n"), FOREIGN),
    "dots in the version": Case(_extracts(_OWN, version=f"../../{_OTHER}/versions/1"), FOREIGN),
    "second key": Case(_object("ExternalSecret", secretStoreRef=_STORE, data=_data(_OWN, _OTHER)), FOREIGN),
    "find": Case(_object("ExternalSecret", secretStoreRef=_STORE, dataFrom=[_FIND]), FOREIGN),
    "find with sourceRef": Case(_object("ExternalSecret", dataFrom=[_FIND | _VIA_STORE]), FOREIGN),
    "key with sourceRef": Case(
        _object("ExternalSecret", secretStoreRef=_LOCAL, data=_data(_OTHER, **_VIA_STORE)), FOREIGN
    ),
    "push to own SecretStore": Case(_pushes(_LOCAL)),
    "push to the store": Case(_pushes(_STORE), WRITES),
    "push by label": Case(_pushes({"kind": "ClusterSecretStore", "labelSelector": {}}), WRITES),
    "AWS with own role": Case(_store(aws={**_AWS, "auth": {"jwt": _ACCOUNT}})),
    "AWS without auth": Case(_store(aws=_AWS), BORROWS),
    "AWS with empty auth": Case(_store(aws={**_AWS, "auth": {}}), BORROWS),
    "Google with own identity": Case(_store(gcpsm={"auth": {"workloadIdentity": _ACCOUNT}})),
    "Google without auth": Case(_store(gcpsm={"projectID": "acme"}), BORROWS),
    "Vault with own account": Case(_store(vault=_vault(kubernetes=_KUBERNETES | _ACCOUNT))),
    "Vault with own token": Case(_store(vault=_vault(tokenSecretRef=_KEY))),
    "Vault without account": Case(_store(vault=_vault(kubernetes=_KUBERNETES)), BORROWS),
    "Vault with two methods": Case(_store(vault=_vault(kubernetes=_KUBERNETES, cert={})), BORROWS),
    "Vault with IAM": Case(_store(vault=_vault(iam={"vaultRole": "novacron"})), BORROWS),
    "Vault with headers": Case(_store(vault=_vault(tokenSecretRef=_KEY) | {"headers": {"A": "b"}}), BORROWS),
    "Kubernetes with own account": Case(_store(kubernetes={"auth": {"serviceAccount": {"name": "web"}}})),
    "Kubernetes with a kubeconfig": Case(_store(kubernetes={"authRef": _KEY}), BORROWS),
    "unlisted provider": Case(_store(azurekv={"vaultUrl": "https://vault.example.com"}), BORROWS),
    "password": Case(_object("Password", length=20, noUpper=False, allowRepeat=True)),
    "registry token with own role": Case(
        _object("ECRAuthorizationToken", region="x", auth={"jwt": _ACCOUNT})
    ),
    "session token": Case(_object("STSSessionToken", region="x"), BORROWS),
    "Google token": Case(_object("GCRAccessToken", projectID="acme", auth={}), BORROWS),
    "Vault generator": Case(
        _object("VaultDynamicSecret", path="secret", provider=_vault(kubernetes=_KUBERNETES)), BORROWS
    ),
    "unlisted generator": Case(_object("Webhook", url="https://example.com", result={}), BORROWS),
}
