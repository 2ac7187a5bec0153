"""Who may ask what at the agent's ports: by `Host`, by having a certificate, and by the names in it. Pure."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any, Final, assert_never

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.access.certificates import Identity
from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus.decisions import callers
from dwcp_runtime.consensus.decisions.callers import CallerKind
from dwcp_runtime.consensus.decisions.key_permissions import KeyPermission
from dwcp_runtime.consensus.decisions.member_names import LOOPBACK_NAMES
from dwcp_runtime.consensus.etcd import lease_ids
from dwcp_runtime.process import certificate_names, host_header
from dwcp_runtime.process.http_error import HttpError

_, _LIVE, _READY = ports.HEALTH_PATHS[names.CONSENSUS]

PUBLIC_PATHS: Final = frozenset(
    {_LIVE, _READY, http_paths.CONSENSUS_HEALTH, http_paths.CONSENSUS_STATUS, http_paths.METRICS}
)
"""How the member and its group are. Probes and everybody who asks for it have no certificate."""

API_PERMISSION: Final = KeyPermission(name=names.API, writes=True, prefix=b"api/")
"""What the region's API needs, whatever else is given."""


@dataclass(frozen=True, kw_only=True)
class Caller:
    """Whose request it is. Every method raises HttpError where it may not."""

    permissions: Collection[KeyPermission] | None = None
    """None: it may everything."""
    names: frozenset[str] = frozenset()
    """In its certificate."""

    @property
    def lease_owner(self) -> str | None:
        """The name by which its leases are its own: a short one, as others come and go with renewals."""
        candidates = self.names - LOOPBACK_NAMES or self.names
        return min(candidates, key=lambda name: (len(name), name), default=None)

    def require_lease_access(self, lease: int) -> None:
        """For a lease that it names."""
        if self.permissions is None:
            return
        owned = lease_ids.is_owned_by(lease, self.names)
        if owned is None:
            self.require_any_write()
        elif not owned:
            raise self._forbidden("this lease was created with a different certificate")

    def require_read(self, key: bytes) -> None:
        """For a key, or for all that begin with it."""
        self._require("read", key, writes=False)

    def require_write(self, key: bytes) -> None:
        self._require("change", key, writes=True)

    def require_any_write(self) -> None:
        """For what only those need who change keys."""
        if self.permissions is not None and not any(permission.writes for permission in self.permissions):
            raise self._forbidden("this certificate has no write permission")

    def require_full_access(self) -> None:
        """For what concerns the whole group."""
        if self.permissions is not None:
            raise self._forbidden("changing the membership or taking a snapshot requires full access")

    def _require(self, action: str, key: bytes, *, writes: bool) -> None:
        if self.permissions is None:
            return
        if not any(
            key.startswith(permission.prefix) and permission.writes >= writes
            for permission in self.permissions
        ):
            raise self._forbidden(
                f"this certificate is not permitted to {action} {key_encoding.encode(key) or 'all keys'!r}"
            )

    def _forbidden(self, error: str) -> HttpError:
        allowed = (
            ", ".join(map(str, self.permissions or ()))
            or "no keys; grant access with the member's --right option"
        )
        return HttpError(HTTPStatus.FORBIDDEN, error, allowed=allowed, outcome="not done")


@dataclass(frozen=True, kw_only=True)
class PermissionPolicy:
    """Of all certificates."""

    configured: Collection[KeyPermission] | None = None
    """By name, beside that of `API_PERMISSION`. None: programs of users may everything."""
    members: Callable[[], frozenset[str]]
    """Who has one of these names may everything, as the operator does."""
    me: Identity | None = None
    hosts: Callable[[], frozenset[str]] = frozenset
    """See `callers.kind_of`."""

    def caller(self, cert_names: frozenset[str]) -> Caller:
        """Who shows a certificate with these names."""
        kind = callers.classify_caller(cert_names, members=self.members(), me=self.me, hosts=self.hosts())
        permissions: list[KeyPermission] | None
        configured = [permission for permission in self.configured or () if permission.name in cert_names]
        match kind:
            case CallerKind.MEMBER:
                permissions = None
            case CallerKind.API:
                permissions = [API_PERMISSION, *configured]
            case CallerKind.PLATFORM:
                permissions = configured
            case CallerKind.ELSEWHERE:
                permissions = []
            case CallerKind.PROGRAM:
                permissions = None if self.configured is None else configured
            case _:
                assert_never(kind)
        return Caller(permissions=permissions, names=cert_names)


@dataclass(frozen=True, kw_only=True)
class AccessControl:
    """What a request must bring along. By default no certificate, and none but a private name."""

    require_certificates: bool = False
    """Whether all that isn't `PUBLIC_PATHS` needs a connection with a certificate."""
    permissions: PermissionPolicy | None = None
    """What each certificate may do; None: there are none."""
    names: Collection[str] = ()
    """What the member is called; see `host_header.is_own`. More may come."""

    def caller(self, certificate: Mapping[str, Any] | None) -> Caller:
        """Whose request it is that was let in. `certificate`: as `SSLObject.getpeercert` gives it."""
        if self.permissions is None or certificate is None:
            return Caller()
        return self.permissions.caller(certificate_names.peer_certificate_names(certificate))

    def check(self, *, host: str | None, path: str | None) -> None:
        """For a request without a certificate. `path`: as the route has it; None where there is no such path.
        Raises HttpError."""
        if host is not None and not host_header.is_allowed(host, self.names):
            raise HttpError(
                host_header.REJECTED_STATUS,
                host_header.rejection_message(host),
                allowed=host_header.describe_allowed(self.names, "--allow-host"),
            )
        if self.require_certificates and path is not None and path not in PUBLIC_PATHS:
            raise HttpError(
                HTTPStatus.FORBIDDEN,
                "access to keys, members and snapshots requires a client certificate",
                allowed="use https:// on this port with a certificate signed by the region's CA; these "
                f"paths need no certificate: {', '.join(sorted(PUBLIC_PATHS - {http_paths.METRICS}))}",
            )
