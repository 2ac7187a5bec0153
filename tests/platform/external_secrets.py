"""Create the Secrets that the External Secrets Operator would create, because the suite cannot run it.

The contents come from the templates of the generated ExternalSecrets. The operator's permissions, its refresh
intervals and its schemas are not tested.
"""

from __future__ import annotations

import base64
import json
import re
import secrets
from typing import Final

from charts_py.resources.credentials.postgresql import PASSWORDS_ENTRY, required_keys
from tests.fakes.schemaless_crd import schemaless_crd
from tests.harness.kubectl import Kubectl, Object, is_ready

SIMULATED: Final = {
    "External Secrets Operator": "the suite creates the Secrets that the generated ExternalSecrets describe"
}

_KINDS: Final = {
    "ExternalSecret": ("external-secrets.io", "v1"),
    "SecretStore": ("external-secrets.io", "v1"),
    "Password": ("generators.external-secrets.io", "v1alpha1"),
}
_READY: Final = json.dumps({"status": {"conditions": [{"type": "Ready", "status": "True", "message": ""}]}})

PASSWORDS: Final[dict[str, str]] = {}
"""The entry of the secret store that a standby shares with its source."""

_Secrets = dict[tuple[str, str], dict[str, str]]
"""The decoded data of Secrets, by namespace and name."""


def crds() -> list[Object]:
    return [schemaless_crd(kind, group, version) for kind, (group, version) in _KINDS.items()]


def decode(secret: Object) -> dict[str, str]:
    """Return the data of a Secret as text. Binary values become unreadable."""
    data = secret.get("data", {})
    return {key: base64.b64decode(value).decode(errors="replace") for key, value in data.items()}


def reconcile(kubectl: Kubectl) -> None:
    """Create or update each Secret whose sources exist, and mark its ExternalSecret as Ready."""
    objects = kubectl.items("externalsecrets,secretstores,secrets", "--all-namespaces")
    existing: _Secrets = {}
    for manifest in objects:
        if manifest["kind"] == "Secret":
            existing[_key(manifest)] = decode(manifest)
    for manifest in objects:
        if manifest["kind"] == "Secret":
            continue
        done = manifest["kind"] == "SecretStore" or _write_secret(kubectl, manifest, existing)
        if done and not is_ready(manifest):
            namespace, name = _key(manifest)
            patch = ("--subresource=status", "--type=merge", "-p", _READY)
            kubectl("patch", manifest["kind"], name, "-n", namespace, *patch)


def _key(manifest: Object) -> tuple[str, str]:
    return manifest["metadata"]["namespace"], manifest["metadata"]["name"]


def _write_secret(kubectl: Kubectl, external: Object, existing: _Secrets) -> bool:
    """Bring the Secret of an ExternalSecret up to date, and return whether it exists."""
    namespace, name = key = _key(external)
    spec = external["spec"]
    # There is no secret store, so the scenarios create these Secrets with the commands of the guides.
    if spec.get("secretStoreRef", {}).get("kind") == "ClusterSecretStore" and not _reads_passwords(spec):
        return key in existing
    if spec.get("refreshPolicy") == "CreatedOnce" and key in existing:
        return True
    try:
        data = _render(kubectl, external, existing)
    except KeyError:
        return False
    if data != existing.get(key):
        template = spec["target"]["template"]
        secret = {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": name, "namespace": namespace, **template["metadata"]},
            "type": template.get("type", "Opaque"),
            "stringData": data,
        }
        kubectl.apply([secret])
        existing[key] = data
    return True


def _render(kubectl: Kubectl, external: Object, existing: _Secrets) -> dict[str, str]:
    """Return the data of the Secret. Raise KeyError if one of its sources does not exist yet."""
    namespace, spec = external["metadata"]["namespace"], external["spec"]
    variables = {"password": secrets.token_hex(20)} if "dataFrom" in spec else {}
    if "data" in spec:
        store = kubectl.find("secretstore", spec["secretStoreRef"]["name"], "-n", namespace) or {}
        remote_namespace = store["spec"]["provider"]["kubernetes"]["remoteNamespace"]
        for entry in spec["data"]:
            remote = entry["remoteRef"]
            variables[entry["secretKey"]] = existing[remote_namespace, remote["key"]][remote["property"]]
    template = spec["target"]["template"]
    data = {}
    for source in template.get("templateFrom", []):
        for item in source["secret"]["items"]:
            data[item["key"]] = existing[namespace, source["secret"]["name"]][item["key"]]
    for key, text in template.get("data", {}).items():
        data[key] = re.sub(r"\{\{ \.(\w+) \}\}", lambda match: variables[match[1]], text)
    if _reads_passwords(spec) and "password" in data:
        # The team's role is older than the standby, so its password is not derived.
        _, role = required_keys(external)
        data["password"] = PASSWORDS[role]
    return data


def _reads_passwords(spec: Object) -> bool:
    keys = (each.get("extract", {}).get("key", "") for each in spec.get("dataFrom", []))
    return any(key.endswith(PASSWORDS_ENTRY) for key in keys)
