"""Generate ExternalSecrets that fetch user-provided Secrets from the organization's secret store.

The External Secrets Operator reads one entry for each Secret, using its own cloud identity, and writes the
Secret. An entry is a JSON object with the keys of its Secret. The entry for an image registry is a Docker
`config.json`.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.external import ExternalObject, SecretContent
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Secrets
from charts_py.resources import secret_store_policy
from charts_py.resources.credentials.accounts import API_VERSION
from charts_py.resources.objects import add_on
from charts_py.resources.prerequisites.externals import user_provided_secrets
from charts_py.resources.secret_store import remote_key, store_reference

REFRESH_INTERVAL: Final = "1h"
"""The longest time until a changed entry reaches its Secret."""

REGISTRY_SECRET_TYPE: Final = "kubernetes.io/dockerconfigjson"
"""The type of image pull Secrets. The cloud providers cannot look up their key in a JSON object, because it
begins with a dot.
"""


def manifests(region: Region) -> list[Manifest]:
    settings = region.secrets
    if settings is None:
        return []
    secrets = user_provided_secrets(region)
    stores = [] if settings.store is not None else [_store(region, settings, secrets)]
    policies = secret_store_policy.manifests(region, secrets)
    return [*stores, *(_external_secret(region, each) for each in secrets), *policies]


def describe_store(region: Region, settings: Secrets) -> str:
    if settings.aws is not None:
        return f"AWS Secrets Manager in {settings.aws.region or region.name}"
    if settings.gcp is not None:
        return f"Google Secret Manager, project {settings.gcp.project}"
    if settings.vault is not None:
        return f"{settings.vault.server}, {settings.vault.path}"
    return f"ClusterSecretStore {settings.store}"


def _store(region: Region, settings: Secrets, secrets: tuple[ExternalObject, ...]) -> Manifest:
    """Return the ClusterSecretStore, restricted to the namespaces that need it."""
    spec = {
        "conditions": [{"namespaces": sorted({each.namespace for each in secrets})}],
        "provider": _provider(region, settings),
    }
    return add_on(API_VERSION, "ClusterSecretStore", names.SECRET_STORE, component="secrets", spec=spec)


def _provider(region: Region, settings: Secrets) -> dict[str, Any]:
    """Return the provider configuration. It has no credentials: the operator uses its own identity."""
    if settings.aws is not None:
        return {"aws": {"service": "SecretsManager", "region": settings.aws.region or region.name}}
    if settings.gcp is not None:
        return {"gcpsm": {"projectID": settings.gcp.project}}
    vault = settings.vault
    if vault is None:
        raise ValueError("an existing ClusterSecretStore needs no manifest")
    login = {"mountPath": vault.auth, "role": vault.role}
    return {
        "vault": {
            "server": vault.server,
            "path": vault.path,
            "version": "v2",
            "auth": {"kubernetes": login},
        }
    }


def _external_secret(region: Region, secret: ExternalObject) -> Manifest:
    content = secret.content or SecretContent()
    key = remote_key(region, secret.name)
    spec: dict[str, Any] = {
        "refreshInterval": REFRESH_INTERVAL,
        "secretStoreRef": store_reference(region),
    }
    # The secret store has the values, and a backup would expose them to readers of the bucket.
    template: dict[str, Any] = {"metadata": {"labels": {labels.NO_BACKUP: "true"}}}
    if content.type != SecretContent.type:
        template["type"] = content.type
    spec["target"] = {"template": template}
    if content.type == REGISTRY_SECRET_TYPE:
        spec["data"] = [{"secretKey": each, "remoteRef": {"key": key}} for each in content.keys]
    elif content.keys:
        spec["data"] = [
            {"secretKey": each, "remoteRef": {"key": key, "property": each}} for each in content.keys
        ]
    else:
        spec["dataFrom"] = [{"extract": {"key": key}}]
        # The entry is a list, such as that of the API's tokens. If it is empty or deleted, this policy
        # empties the Secret. The default would keep the last items.
        spec["target"]["deletionPolicy"] = "Merge"
    return add_on(
        API_VERSION, "ExternalSecret", secret.name, namespace=secret.namespace, component="secrets", spec=spec
    )
