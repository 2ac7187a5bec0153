"""Who may ask what at the agent's ports: by `Host`, by having a certificate, and by the names in it. Pure."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any, Final, assert_never

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.access.certificates import Holder
from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus.decisions import callers
from dwcp_runtime.consensus.decisions.callers import Kind
from dwcp_runtime.consensus.decisions.key_permissions import Right
from dwcp_runtime.consensus.decisions.member_names import EVERYBODYS
from dwcp_runtime.consensus.etcd import lease_ids
from dwcp_runtime.process import certificate_names, host_header
from dwcp_runtime.process.http_error import HttpError

_, _LIVE, _READY = ports.HEALTH_PATHS[names.CONSENSUS]

OPEN: Final = frozenset(
    {_LIVE, _READY, http_paths.CONSENSUS_HEALTH, http_paths.CONSENSUS_STATUS, http_paths.METRICS}
)
"""How the member and its group are. Probes and everybody who asks for it have no certificate."""

OURS: Final = Right(name=names.API, writes=True, prefix=b"api/")
"""What the region's API needs, whatever else is given."""


@dataclass(frozen=True, kw_only=True)
class Caller:
    """Whose request it is. Every method raises HttpError where it may not."""

    rights: Collection[Right] | None = None
    """None: it may everything."""
    names: frozenset[str] = frozenset()
    """In its certificate."""

    @property
    def maker(self) -> str | None:
        """The name by which its leases are its own: a short one, as others come and go with renewals."""
        own = self.names - EVERYBODYS or self.names
        return min(own, key=lambda name: (len(name), name), default=None)

    def check_lease(self, lease: int) -> None:
        """For a lease that it names."""
        if self.rights is None:
            return
        made = lease_ids.made_by(lease, self.names)
        if made is None:
            self.check_writes_some()
        elif not made:
            raise self._refused("this lease was created with a different certificate")

    def check_reads(self, key: bytes) -> None:
        """For a key, or for all that begin with it."""
        self._check("read", key, writes=False)

    def check_writes(self, key: bytes) -> None:
        self._check("change", key, writes=True)

    def check_writes_some(self) -> None:
        """For what only those need who change keys."""
        if self.rights is not None and not any(right.writes for right in self.rights):
            raise self._refused("this certificate has no write permission")

    def check_everything(self) -> None:
        """For what concerns the whole group."""
        if self.rights is not None:
            raise self._refused("changing the membership or taking a snapshot requires full access")

    def _check(self, what: str, key: bytes, *, writes: bool) -> None:
        if self.rights is None:
            return
        if not any(key.startswith(right.prefix) and right.writes >= writes for right in self.rights):
            raise self._refused(
                f"this certificate is not permitted to {what} {key_encoding.encode(key) or 'all keys'!r}"
            )

    def _refused(self, error: str) -> HttpError:
        told = (
            ", ".join(map(str, self.rights or ())) or "no keys; grant access with the member's --right option"
        )
        return HttpError(HTTPStatus.FORBIDDEN, error, allowed=told, outcome="not done")


@dataclass(frozen=True, kw_only=True)
class Rights:
    """Of all certificates."""

    given: Collection[Right] | None = None
    """By name, beside that of `OURS`. None: programs of users may everything."""
    members: Callable[[], frozenset[str]]
    """Who has one of these names may everything, as the operator does."""
    me: Holder | None = None
    hosts: Callable[[], frozenset[str]] = frozenset
    """See `callers.kind_of`."""

    def caller(self, certified: frozenset[str]) -> Caller:
        """Who shows a certificate with these names."""
        kind = callers.kind_of(certified, members=self.members(), me=self.me, hosts=self.hosts())
        rights: list[Right] | None
        given = [right for right in self.given or () if right.name in certified]
        match kind:
            case Kind.MEMBER:
                rights = None
            case Kind.API:
                rights = [OURS, *given]
            case Kind.PLATFORM:
                rights = given
            case Kind.ELSEWHERE:
                rights = []
            case Kind.PROGRAM:
                rights = None if self.given is None else given
            case _:
                assert_never(kind)
        return Caller(rights=rights, names=certified)


@dataclass(frozen=True, kw_only=True)
class Guard:
    """What a request must bring along. By default no certificate, and none but a private name."""

    certificates: bool = False
    """Whether all that isn't `OPEN` needs a connection with a certificate."""
    rights: Rights | None = None
    """What each certificate may do; None: there are none."""
    names: Collection[str] = ()
    """What the member is called; see `host_header.is_own`. More may come."""

    def caller(self, certificate: Mapping[str, Any] | None) -> Caller:
        """Whose request it is that was let in. `certificate`: as `SSLObject.getpeercert` gives it."""
        if self.rights is None or certificate is None:
            return Caller()
        return self.rights.caller(certificate_names.of_peer(certificate))

    def check(self, *, host: str | None, path: str | None) -> None:
        """For a request without a certificate. `path`: as the route has it; None where there is no such path.
        Raises HttpError."""
        if host is not None and not host_header.is_own(host, self.names):
            raise HttpError(
                host_header.REFUSED,
                host_header.refusal(host),
                allowed=host_header.allowed(self.names, "--allow-host"),
            )
        if self.certificates and path is not None and path not in OPEN:
            raise HttpError(
                HTTPStatus.FORBIDDEN,
                "access to keys, members and snapshots requires a client certificate",
                allowed="use https:// on this port with a certificate signed by the region's CA; these "
                f"paths need no certificate: {', '.join(sorted(OPEN - {http_paths.METRICS}))}",
            )
