"""How a region's cluster is reached, from the Secret that registers it.

Three forms are taken: a kubeconfig, the keys `server`, `token` and `ca.crt`, and the Secret by which Argo CD
knows a cluster.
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
from dwcp_runtime.operator.decisions.conditions import HinderedError

KUBECONFIG: Final = "kubeconfig"

_ALLOWED: Final = (
    "expected the key kubeconfig, the keys server, token and ca.crt, or an Argo CD cluster Secret"
)


@dataclass(frozen=True, kw_only=True)
class Access:
    """An API server and by what we are known there."""

    server: str
    token: str | None = field(default=None, repr=False)
    authority: str | None = None
    """Who signs the server's certificate, in PEM; None: any authority of the machine."""
    certificate: str | None = None
    """Our own, in PEM, where there is no token."""
    key: str | None = field(default=None, repr=False)


def region_of(secret: Manifest) -> str | None:
    """The region whose cluster a Secret registers; None if it registers none. Argo CD's names its cluster,
    which is called as the region."""
    marks = secret["metadata"].get("labels") or {}
    if region := marks.get(labels.REGION):
        return str(region)
    if marks.get(labels.ARGOCD_SECRET) != "cluster":
        return None
    try:
        return _text(secret, "name")
    except HinderedError:
        return None


def access_of(secret: Manifest) -> Access:
    """Raises HinderedError. Its message never holds a value of the Secret."""
    data = secret.get("data") or {}
    if KUBECONFIG in data:
        found = _kubeconfig(_text(secret, KUBECONFIG), secret)
    elif "config" in data:
        found = _argocd(secret)
    elif "server" in data:
        found = Access(
            server=_text(secret, "server"),
            token=_text(secret, "token") if "token" in data else None,
            authority=_text(secret, "ca.crt") if "ca.crt" in data else None,
        )
    else:
        raise _error(secret, f"contains no cluster credentials; {_ALLOWED}")
    if not found.server.startswith("https://"):
        raise _error(secret, "has a server URL that does not start with https://")
    if found.token is None and (found.certificate is None or found.key is None):
        raise _error(secret, "has neither a token nor a client certificate and key")
    return Access(**{**vars(found), "server": found.server.rstrip("/")})


def _argocd(secret: Manifest) -> Access:
    try:
        config = json.loads(_text(secret, "config"))
    except ValueError as error:
        raise _error(secret, f"has a config that is not valid JSON: {error}") from None
    if not isinstance(config, Mapping):
        raise _error(secret, "has a config that is not a JSON object")
    for key in ("awsAuthConfig", "execProviderConfig", "username"):
        if config.get(key):
            raise _error(
                secret, f"authenticates with {key}, which only Argo CD supports; use a bearerToken instead"
            )
    tls = config.get("tlsClientConfig") or {}
    _refuse_unsafe(secret, tls.get("insecure"), tls.get("serverName"))
    return Access(
        server=_text(secret, "server"),
        token=config.get("bearerToken") or None,
        authority=_decoded(secret, "config", tls.get("caData")),
        certificate=_decoded(secret, "config", tls.get("certData")),
        key=_decoded(secret, "config", tls.get("keyData")),
    )


def _kubeconfig(text: str, secret: Manifest) -> Access:
    try:
        config = yaml.safe_load(text)
    except yaml.YAMLError:
        raise _error(secret, "has a kubeconfig that is not valid YAML") from None
    if not isinstance(config, Mapping):
        raise _error(secret, "has an empty kubeconfig")
    contexts = config.get("contexts") or []
    context = _entry(secret, config, "contexts", config.get("current-context") or _only(contexts), "context")
    cluster = _entry(secret, config, "clusters", context.get("cluster"), "cluster")
    user = _entry(secret, config, "users", context.get("user"), "user")
    _refuse_unsafe(secret, cluster.get("insecure-skip-tls-verify"), cluster.get("tls-server-name"))
    for entry, keys in (
        (cluster, ("certificate-authority", "proxy-url")),
        (user, ("client-certificate", "client-key", "tokenFile", "exec", "auth-provider", "username")),
    ):
        for key in keys:
            if entry.get(key):
                raise _error(
                    secret,
                    f"has a kubeconfig that uses {key}, which depends on something outside the Secret. "
                    "Create a self-contained kubeconfig that has a token or a client certificate with "
                    "`kubectl config view --raw --minify --flatten`",
                )
    return Access(
        server=str(cluster.get("server") or ""),
        token=user.get("token") or None,
        authority=_decoded(secret, KUBECONFIG, cluster.get("certificate-authority-data")),
        certificate=_decoded(secret, KUBECONFIG, user.get("client-certificate-data")),
        key=_decoded(secret, KUBECONFIG, user.get("client-key-data")),
    )


def _refuse_unsafe(secret: Manifest, insecure: Any, server_name: Any) -> None:
    if insecure:
        raise _error(secret, "disables TLS verification; provide the cluster's CA certificate instead")
    if server_name:
        raise _error(
            secret,
            "overrides the TLS server name, which is not supported; use an address that matches the "
            "server's certificate",
        )


def _only(entries: Any) -> Any:
    return entries[0].get("name") if isinstance(entries, list) and len(entries) == 1 else None


def _entry(secret: Manifest, config: Mapping[str, Any], key: str, name: Any, inside: str) -> dict[str, Any]:
    for each in config.get(key) or ():
        if isinstance(each, Mapping) and each.get("name") == name and isinstance(each.get(inside), Mapping):
            return dict(each[inside])
    raise _error(secret, f"has a kubeconfig without the {inside} {name!r}")


def _text(secret: Manifest, key: str) -> str:
    found = _decoded(secret, key, (secret.get("data") or {}).get(key))
    if not found or not found.strip():
        raise _error(secret, f"has no value for {key}")
    return found.strip() if key != KUBECONFIG else found


def _decoded(secret: Manifest, key: str, value: Any) -> str | None:
    if not value:
        return None
    try:
        return base64.b64decode(value, validate=True).decode("utf-8-sig")
    except (binascii.Error, ValueError, TypeError):
        raise _error(secret, f"has a value for {key} that is not base64-encoded text") from None


def _error(secret: Manifest, what: str) -> HinderedError:
    metadata = secret["metadata"]
    return HinderedError(
        f"Secret {metadata.get('namespace', '')}/{metadata['name']} {what}", reason="ClusterNotUsable"
    )
