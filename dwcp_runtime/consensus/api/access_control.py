"""Authorize requests by their `Host` header and their client certificate or mesh identity. No I/O."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from http import HTTPStatus
from typing import Any, Final, assert_never

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.access.certificates import Identity, service_dns_names
from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus.decisions import callers, mesh_identity
from dwcp_runtime.consensus.decisions.callers import CallerKind
from dwcp_runtime.consensus.decisions.key_permissions import KeyPermission
from dwcp_runtime.consensus.decisions.member_names import LOOPBACK_NAMES
from dwcp_runtime.consensus.decisions.mesh_identity import ServiceAccount
from dwcp_runtime.consensus.etcd import lease_ids
from dwcp_runtime.process import certificate_names, host_header
from dwcp_runtime.process.http_error import HttpError

_, _LIVE, _READY = ports.HEALTH_PATHS[names.CONSENSUS]
_KEY: Final = http_paths.CONSENSUS_KEYS + "/{key}"
_LEASE: Final = http_paths.CONSENSUS_LEASES + "/{lease}"


class RoutePermission(Enum):
    """The clients that may use a route."""

    PUBLIC = auto()
    """Every client. Probes and other readers of health and status have no certificate."""
    ANY_CERTIFICATE = auto()
    """Every authenticated client, including one whose mesh certificate the sidecar verified."""
    PER_KEY_OR_LEASE = auto()
    """Access depends on the keys or the lease in the request, so the handler must check its `Caller`."""
    FULL_ACCESS = auto()


ROUTE_PERMISSIONS: Final[Mapping[tuple[str, str], RoutePermission]] = {
    ("GET", _LIVE): RoutePermission.PUBLIC,
    ("GET", _READY): RoutePermission.PUBLIC,
    ("GET", http_paths.CONSENSUS_HEALTH): RoutePermission.PUBLIC,
    ("GET", http_paths.CONSENSUS_STATUS): RoutePermission.PUBLIC,
    ("GET", http_paths.METRICS): RoutePermission.PUBLIC,
    ("GET", http_paths.CONSENSUS_MEMBERS): RoutePermission.ANY_CERTIFICATE,
    ("GET", http_paths.CONSENSUS_SNAPSHOTS): RoutePermission.ANY_CERTIFICATE,
    ("GET", _KEY): RoutePermission.PER_KEY_OR_LEASE,
    ("PUT", _KEY): RoutePermission.PER_KEY_OR_LEASE,
    ("DELETE", _KEY): RoutePermission.PER_KEY_OR_LEASE,
    ("GET", http_paths.CONSENSUS_KEYS): RoutePermission.PER_KEY_OR_LEASE,
    ("DELETE", http_paths.CONSENSUS_KEYS): RoutePermission.PER_KEY_OR_LEASE,
    ("POST", http_paths.CONSENSUS_TRANSACTIONS): RoutePermission.PER_KEY_OR_LEASE,
    ("GET", http_paths.CONSENSUS_WATCH): RoutePermission.PER_KEY_OR_LEASE,
    ("POST", http_paths.CONSENSUS_LEASES): RoutePermission.PER_KEY_OR_LEASE,
    ("GET", _LEASE): RoutePermission.PER_KEY_OR_LEASE,
    ("PUT", _LEASE): RoutePermission.PER_KEY_OR_LEASE,
    ("DELETE", _LEASE): RoutePermission.PER_KEY_OR_LEASE,
    ("POST", http_paths.CONSENSUS_MEMBERS): RoutePermission.FULL_ACCESS,
    ("POST", http_paths.CONSENSUS_SNAPSHOTS): RoutePermission.FULL_ACCESS,
}
"""By method and path pattern. A route that is not listed is denied to every client."""

PUBLIC_PATHS: Final = frozenset(
    path for (_, path), permission in ROUTE_PERMISSIONS.items() if permission is RoutePermission.PUBLIC
)

API_PERMISSION: Final = KeyPermission(name=names.API, writes=True, prefix=b"api/")
"""The permission that the regional API always has, in addition to any configured ones."""


def route_permission(method: str, path: str) -> RoutePermission:
    """Return the permission of the route with this path pattern. Raises HttpError if it declares none."""
    # aiohttp serves HEAD with the handler for GET.
    permission = ROUTE_PERMISSIONS.get(("GET" if method == "HEAD" else method, path))
    if permission is None:
        raise HttpError(
            HTTPStatus.FORBIDDEN,
            f"the route {method} {path} declares no permission",
            allowed=f"routes that are listed in {__name__}.ROUTE_PERMISSIONS",
        )
    return permission


@dataclass(frozen=True, kw_only=True)
class Caller:
    """The sender of a request. Each `require_*` method raises HttpError if access is denied."""

    permissions: Collection[KeyPermission] | None = None
    """None means full access."""
    names: frozenset[str] = frozenset()
    """The names that permissions and leases refer to, such as those in the caller's certificate."""
    account: ServiceAccount | None = None
    """The caller's identity, if the sidecar verified it."""

    @property
    def lease_owner(self) -> str | None:
        """The name that owns the caller's leases.

        It is the shortest, because renewals add and drop others.
        """
        candidates = self.names - LOOPBACK_NAMES or self.names
        return min(candidates, key=lambda name: (len(name), name), default=None)

    def require_lease_access(self, lease: int) -> None:
        """Require that the caller may use this lease."""
        if self.permissions is None:
            return
        owned = lease_ids.is_owned_by(lease, self.names)
        if owned is None:
            self.require_any_write()
        elif not owned:
            raise self._forbidden(
                "this lease was created with a different certificate"
                if self.account is None
                else f"this lease was not created by {self._subject}"
            )

    def shares_lease(self, lease: int) -> bool:
        """Return whether the lease may hold the keys of other clients, because it has no owner."""
        return self.permissions is not None and lease_ids.is_owned_by(lease, self.names) is None

    def require_lease_keys(self, lease: int, keys: Iterable[bytes]) -> None:
        """Require write access to the keys of a lease that has no owner. The denial names none of them."""
        if self.shares_lease(lease) and not all(self._may(key, writes=True) for key in keys):
            raise self._forbidden(f"this lease has keys that {self._subject} is not permitted to change")

    def require_read(self, key: bytes) -> None:
        """Require read access to a key, or to all keys with this prefix."""
        self._require("read", key, writes=False)

    def require_write(self, key: bytes) -> None:
        self._require("change", key, writes=True)

    def require_any_write(self) -> None:
        """Require write access to at least one prefix, for operations that only writers need."""
        if self.permissions is not None and not any(permission.writes for permission in self.permissions):
            raise self._forbidden(
                f"{self._subject} has no write permission", missing="prefix: PREFIX, may: write"
            )

    def require_full_access(self) -> None:
        """Require full access, for operations that affect the whole cluster."""
        if self.permissions is not None:
            error = "changing the membership or taking a snapshot requires full access"
            raise self._forbidden(error if self.account is None else f"{error}, which {self._subject} lacks")

    @property
    def _subject(self) -> str:
        return "this certificate" if self.account is None else f"the ServiceAccount {self.account}"

    def _may(self, key: bytes, *, writes: bool) -> bool:
        return self.permissions is None or any(
            key.startswith(permission.prefix) and permission.writes >= writes
            for permission in self.permissions
        )

    def _require(self, action: str, key: bytes, *, writes: bool) -> None:
        if not self._may(key, writes=writes):
            prefix = key_encoding.encode(key)
            raise self._forbidden(
                f"{self._subject} is not permitted to {action} {prefix or 'all keys'!r}",
                missing=f"prefix: '{prefix}', may: {'write' if writes else 'read'}",
            )

    def _forbidden(self, error: str, *, missing: str | None = None) -> HttpError:
        """Return a denial. `missing` has the fields of the `consensus.rights` entry that would prevent it."""
        allowed = ", ".join(map(str, self.permissions or ())) or "no keys"
        if missing is not None and self.account is not None:
            entry = f"{{name: {self.account.name}, namespace: {self.account.namespace}, {missing}}}"
            allowed += f"; to grant access, add {entry} to consensus.rights in the fleet file"
        elif missing is not None:
            allowed += (
                f"; to grant access, add {{name: {self.lease_owner or 'DNS_NAME'}, {missing}}} to "
                "consensus.rights in the fleet file, or pass --right to members outside Kubernetes"
            )
        return HttpError(HTTPStatus.FORBIDDEN, error, allowed=allowed, outcome="not done")


@dataclass(frozen=True, kw_only=True)
class PermissionPolicy:
    """Maps the names in a client certificate, or a ServiceAccount, to its permissions."""

    configured: Collection[KeyPermission] = ()
    """Permissions by name, in addition to `API_PERMISSION`."""
    members: Callable[[], frozenset[str]]
    """Returns the names that have full access, as the operator does."""
    me: Identity | None = None

    def caller(self, cert_names: frozenset[str]) -> Caller:
        """Return the caller whose certificate has these names."""
        kind = callers.classify_caller(cert_names, members=self.members(), me=self.me)
        permissions: list[KeyPermission] | None
        configured = [permission for permission in self.configured if permission.name in cert_names]
        match kind:
            case CallerKind.MEMBER:
                permissions = None
            case CallerKind.API:
                permissions = [API_PERMISSION, *configured]
            case CallerKind.ELSEWHERE:
                permissions = []
            case CallerKind.PROGRAM:
                permissions = configured
            case _:
                assert_never(kind)
        return Caller(permissions=permissions, names=cert_names)

    def mesh_caller(self, account: ServiceAccount) -> Caller:
        """Return the caller whose ServiceAccount the sidecar verified."""
        known_as = {str(account)}
        if account in mesh_identity.FULL_ACCESS:
            return Caller(names=frozenset(known_as), account=account)

        permissions = []
        if account == mesh_identity.API:
            # The API keeps the permissions and leases that its certificate has without a mesh.
            permissions.append(API_PERMISSION)
            known_as.update(service_dns_names(names.API, names.NAMESPACE))
            if self.me is not None:
                known_as.add(replace(self.me, role="api").name)
        permissions += (permission for permission in self.configured if permission.name in known_as)
        return Caller(permissions=permissions, names=frozenset(known_as), account=account)


@dataclass(frozen=True, kw_only=True)
class AccessControl:
    """The requirements for a request. By default it needs no certificate, but a private host name."""

    require_certificates: bool = False
    """Whether all routes except the public ones require a client certificate."""
    permissions: PermissionPolicy | None = None
    """The permissions of each certificate, or None if the member requires no certificate."""
    names: Collection[str] = ()
    """The member's host names; see `host_header.is_allowed`. Names may be added later."""
    trusts_sidecar: bool = False
    """Whether an identity that the pod's Istio sidecar verified replaces a client certificate."""

    def certificate_caller(self, certificate: Mapping[str, Any]) -> Caller:
        """Return the caller of a TLS request. `certificate` is from `SSLObject.getpeercert`."""
        if self.permissions is None:
            return Caller()
        return self.permissions.caller(certificate_names.peer_certificate_names(certificate))

    def plain_caller(self, source: str | None, identity_headers: Sequence[str]) -> Caller:
        """Return the caller of a request without a certificate. See `mesh_identity.verified_account`.

        Raises:
            HttpError: The member requires an identity, and the request has none.
        """
        if not self.require_certificates:
            return Caller()
        error = "access to keys, members and snapshots requires a client certificate"
        allowed = "use https:// on this port with a certificate signed by the region's CA"
        if self.trusts_sidecar and self.permissions is not None:
            try:
                return self.permissions.mesh_caller(mesh_identity.verified_account(source, identity_headers))
            except mesh_identity.UnverifiedError as reason:
                error += f" or a mesh identity, but {reason}"
                allowed = f"connect from a pod with a sidecar, or forward the member's port and {allowed}"
        public_paths = ", ".join(sorted(PUBLIC_PATHS - {http_paths.METRICS}))
        raise HttpError(
            HTTPStatus.FORBIDDEN, error, allowed=f"{allowed}; these paths need no certificate: {public_paths}"
        )

    def check_host(self, host: str) -> None:
        """Raise HttpError if the `Host` header of a request without a certificate is not allowed."""
        if not host_header.is_allowed(host, self.names):
            raise HttpError(
                host_header.REJECTED_STATUS,
                host_header.rejection_message(host),
                allowed=host_header.describe_allowed(self.names, "--allow-host"),
            )
