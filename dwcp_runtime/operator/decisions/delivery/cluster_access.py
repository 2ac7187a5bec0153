"""Read the address and credentials of a region's Kubernetes cluster from the Secret that registers it.

Three formats are accepted: a kubeconfig; the keys `server`, `token` and `ca.crt`; and an Argo CD cluster
Secret.
"""

from __future__ import annotations

import base64
import binascii
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

import yaml

from charts_py.contract import labels
from charts_py.contract.manifest import Manifest
from charts_py.contract.text_encoding import decode
from dwcp_runtime.operator.decisions.conditions import ReconcileBlockedError

KUBECONFIG: Final = "kubeconfig"

_EXPECTED_FORMATS: Final = (
    "expected the key kubeconfig, the keys server, token and ca.crt, or an Argo CD cluster Secret"
)


@dataclass(frozen=True, kw_only=True)
class ClusterAccess:
    """The URL of an API server and the credentials for it."""

    server: str
    token: str | None = field(default=None, repr=False)
    ca_certificate: str | None = None
    """The CA of the server's certificate, in PEM format. None means the system trust store."""
    certificate: str | None = None
    """The client certificate, in PEM format, as an alternative to the token."""
    key: str | None = field(default=None, repr=False)


def registered_region(secret: Manifest) -> str | None:
    """Return the name of the region whose cluster the Secret registers, or None.

    In an Argo CD cluster Secret, the name of the cluster is the name of the region.
    """
    secret_labels = secret["metadata"].get("labels") or {}
    if region := secret_labels.get(labels.REGION):
        return str(region)
    if secret_labels.get(labels.ARGOCD_SECRET) != "cluster":
        return None
    try:
        return _required_text(secret, "name")
    except ReconcileBlockedError:
        return None


def access_from_secret(secret: Manifest) -> ClusterAccess:
    """Parse a Secret in any of the three formats.

    Raises:
        ReconcileBlockedError: The Secret is unusable. The message never contains credentials.
    """
    data = secret.get("data") or {}
    if KUBECONFIG in data:
        access = _from_kubeconfig(_required_text(secret, KUBECONFIG), secret)
    elif "config" in data:
        access = _from_argocd_secret(secret)
    elif "server" in data:
        access = ClusterAccess(
            server=_required_text(secret, "server"),
            token=_required_text(secret, "token") if "token" in data else None,
            ca_certificate=_required_text(secret, "ca.crt") if "ca.crt" in data else None,
        )
    else:
        raise _unusable_secret_error(secret, f"contains no cluster credentials; {_EXPECTED_FORMATS}")
    if not access.server.startswith("https://"):
        raise _unusable_secret_error(secret, "has a server URL that does not start with https://")
    if access.token is None and (access.certificate is None or access.key is None):
        raise _unusable_secret_error(secret, "has neither a token nor a client certificate and key")
    return ClusterAccess(**{**vars(access), "server": access.server.rstrip("/")})


def _from_argocd_secret(secret: Manifest) -> ClusterAccess:
    try:
        config = json.loads(_required_text(secret, "config"))
    except ValueError as error:
        raise _unusable_secret_error(secret, f"has a config that is not valid JSON: {error}") from None
    if not isinstance(config, Mapping):
        raise _unusable_secret_error(secret, "has a config that is not a JSON object")
    for key in ("awsAuthConfig", "execProviderConfig", "username"):
        if config.get(key):
            raise _unusable_secret_error(
                secret, f"authenticates with {key}, which only Argo CD supports; use a bearerToken instead"
            )
    tls = config.get("tlsClientConfig") or {}
    _reject_unsafe_tls(secret, tls.get("insecure"), tls.get("serverName"))
    return ClusterAccess(
        server=_required_text(secret, "server"),
        token=config.get("bearerToken") or None,
        ca_certificate=_decode(secret, "config", tls.get("caData")),
        certificate=_decode(secret, "config", tls.get("certData")),
        key=_decode(secret, "config", tls.get("keyData")),
    )


def _from_kubeconfig(text: str, secret: Manifest) -> ClusterAccess:
    try:
        config = yaml.safe_load(text)
    except yaml.YAMLError:
        raise _unusable_secret_error(secret, "has a kubeconfig that is not valid YAML") from None
    if not isinstance(config, Mapping):
        raise _unusable_secret_error(secret, "has an empty kubeconfig")
    contexts = config.get("contexts") or []
    context = _kubeconfig_entry(
        secret, config, "contexts", config.get("current-context") or _sole_entry_name(contexts), "context"
    )
    cluster = _kubeconfig_entry(secret, config, "clusters", context.get("cluster"), "cluster")
    user = _kubeconfig_entry(secret, config, "users", context.get("user"), "user")
    _reject_unsafe_tls(secret, cluster.get("insecure-skip-tls-verify"), cluster.get("tls-server-name"))
    for entry, keys in (
        (cluster, ("certificate-authority", "proxy-url")),
        (user, ("client-certificate", "client-key", "tokenFile", "exec", "auth-provider", "username")),
    ):
        for key in keys:
            if entry.get(key):
                raise _unusable_secret_error(
                    secret,
                    f"has a kubeconfig that uses {key}, which depends on something outside the Secret. "
                    "Create a self-contained kubeconfig that has a token or a client certificate with "
                    "`kubectl config view --raw --minify --flatten`",
                )
    return ClusterAccess(
        server=str(cluster.get("server") or ""),
        token=user.get("token") or None,
        ca_certificate=_decode(secret, KUBECONFIG, cluster.get("certificate-authority-data")),
        certificate=_decode(secret, KUBECONFIG, user.get("client-certificate-data")),
        key=_decode(secret, KUBECONFIG, user.get("client-key-data")),
    )


def _reject_unsafe_tls(secret: Manifest, insecure: Any, server_name: Any) -> None:
    if insecure:
        raise _unusable_secret_error(
            secret, "disables TLS verification; provide the cluster's CA certificate instead"
        )
    if server_name:
        raise _unusable_secret_error(
            secret,
            "overrides the TLS server name, which is not supported; use an address that matches the "
            "server's certificate",
        )


def _sole_entry_name(entries: Any) -> Any:
    return entries[0].get("name") if isinstance(entries, list) and len(entries) == 1 else None


def _kubeconfig_entry(
    secret: Manifest, config: Mapping[str, Any], key: str, name: Any, entry_type: str
) -> dict[str, Any]:
    for entry in config.get(key) or ():
        if (
            isinstance(entry, Mapping)
            and entry.get("name") == name
            and isinstance(entry.get(entry_type), Mapping)
        ):
            return dict(entry[entry_type])
    raise _unusable_secret_error(secret, f"has a kubeconfig without the {entry_type} {name!r}")


def _required_text(secret: Manifest, key: str) -> str:
    text = _decode(secret, key, (secret.get("data") or {}).get(key))
    if not text or not text.strip():
        raise _unusable_secret_error(secret, f"has no value for {key}")
    return text.strip() if key != KUBECONFIG else text


def _decode(secret: Manifest, key: str, value: Any) -> str | None:
    if not value:
        return None
    try:
        return decode(base64.b64decode(value, validate=True))
    except (binascii.Error, ValueError, TypeError):
        raise _unusable_secret_error(
            secret, f"has a value for {key} that is not base64-encoded text"
        ) from None


def _unusable_secret_error(secret: Manifest, problem: str) -> ReconcileBlockedError:
    metadata = secret["metadata"]
    return ReconcileBlockedError(
        f"Secret {metadata.get('namespace', '')}/{metadata['name']} {problem}", reason="ClusterNotUsable"
    )
