"""Lets in whoever has a token, by the rights of `http_paths.API_ROUTES`. It stands before the routes, so that
none can be forgotten: what has no row there isn't served.

People may come by way of a company's own sign-on: what its proxy says of them becomes a role. The proxy
proves itself by a token of its own. Whoever comes without that may write the same headers, and they count for
nothing. https://oauth2-proxy.github.io/oauth2-proxy/configuration/alpha-config has such a proxy.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from datetime import datetime
from functools import lru_cache
from http import HTTPStatus
from pathlib import Path
from typing import Final

from aiohttp import web

from charts_py.contract import names
from charts_py.contract.access import http_paths
from charts_py.contract.processes.commands import RUNTIME
from charts_py.contract.program.terminal import line
from charts_py.contract.settings.workloads import SignOn
from dwcp_runtime.api.auth import scoped_token, tokens
from dwcp_runtime.api.auth.refused_requests import Reason, Refused
from dwcp_runtime.api.auth.scoped_token import CopyRight
from dwcp_runtime.api.auth.tokens import Caller, Kept, Role
from dwcp_runtime.process.http_error import HttpError

UNTIL: Final = "Novacron-Token-Until"
"""The header of each answer to a token that ends: its last day, in UTC."""

ROLE: Final = "Novacron-Role"
"""The header of each answer to a token: its role."""

CALLER: Final = web.RequestKey("caller", Caller)
"""Of a request: who asks."""

COPY_RIGHT: Final[web.RequestKey[Callable[[str, str], CopyRight]]] = web.RequestKey("copy_right")
"""Of a request: gives the right to a machine's copy, which ends with the token that was shown."""

NAMES: Final = ("X-Forwarded-Email", "X-Forwarded-User")
GROUPS: Final = "X-Forwarded-Groups"
"""What the proxy says of people."""

_rights: Final = lru_cache(maxsize=64)(http_paths.api_rights)
"""Most requests are for few paths."""

_LOOKS: Final = frozenset({"GET", "HEAD", "OPTIONS"})
_MOST_CHARACTERS: Final = 200
"""Of what a client writes, in the log."""


class NotAdmittedError(HttpError):
    def __init__(self, reason: Reason, error: str, allowed: str) -> None:
        if reason is Reason.ROLE:
            super().__init__(HTTPStatus.FORBIDDEN, error, allowed)
        else:
            super().__init__(HTTPStatus.UNAUTHORIZED, error, allowed, headers={"WWW-Authenticate": "Bearer"})
        self.reason = reason


class Guard:
    """`refused` is told of each request that isn't let in. `store_token` signs the rights to copies. `now`
    tells the time: another server may have given a right. `sign_on` says whose token is that of a proxy for
    people."""

    def __init__(
        self,
        known: Callable[[], Mapping[str, Kept]],
        refused: Callable[[Refused], None],
        *,
        now: Callable[[], datetime],
        store_token: Path | None = None,
        sign_on: SignOn | None = None,
    ) -> None:
        self._sign_on = sign_on
        self._now = now
        self._store_token = store_token
        self._known = known
        self._refused = refused

    def admit(self, request: web.BaseRequest) -> Caller | None:
        """Who asks; None for what is open to everybody. Raises NotAdmittedError."""
        rights = _rights(request.path)
        if "nobody" in rights:
            return None
        try:
            shown = self._caller(request.headers.get("Authorization", ""), request.method, request.path)
            caller = self._person(shown, request)
            _check_role(caller, request.method, inside=bool(rights) and Role.READER not in rights)
        except NotAdmittedError as refused:
            self._refused(_described(refused.reason, request))
            raise

        def give(vm: str, point: str) -> CopyRight:
            user = None if caller is shown else caller.name
            return scoped_token.give(
                scoped_token.key(self._store_token), shown, vm, point, self._now(), user=user
            )

        request[CALLER], request[COPY_RIGHT] = caller, give
        return caller

    def _caller(self, authorization: str, method: str, path: str) -> Caller:
        """Who asks. Raises NotAdmittedError for somebody without a valid token."""
        caller = tokens.caller(authorization, self._known())
        if caller is None and scoped_token.is_one(authorization):
            return self._holder(authorization, method, path)
        if caller is None and (
            authorization.rstrip().lower().startswith("bearer ") or tokens.claimed_name(authorization)
        ):
            raise NotAdmittedError(
                Reason.UNKNOWN,
                "this token is not known in this region",
                f"a token that is listed in the Secret {names.API_TOKENS}; new entries take effect within "
                "two minutes",
            )
        if caller is None:
            allowed = (
                f"the header Authorization: Bearer TOKEN; create a token with `{RUNTIME} api token NAME`"
            )
            raise NotAdmittedError(Reason.NO_TOKEN, "this request requires a token", allowed)
        if caller.kept.until is not None and caller.kept.ended(self._now().date()):
            raise NotAdmittedError(
                Reason.ENDED,
                f"the token {caller.name} has expired: its last valid day was {caller.kept.until}",
                f"a new token from `{RUNTIME} api token {caller.name}`",
            )
        return caller

    def _person(self, shown: Caller, request: web.BaseRequest) -> Caller:
        """Who asks by way of the proxy, if this is its token. Raises NotAdmittedError."""
        if self._sign_on is None or shown.name != self._sign_on.proxy or shown.point is not None:
            return shown
        found = _signed_on(shown, request, self._sign_on)
        # The browser's session at the proxy goes along, which a token never does: another site could have had
        # the browser ask this.
        if request.method not in _LOOKS and request.headers.get("Sec-Fetch-Site") != "same-origin":
            words = "cross-site requests cannot make changes"
            raise NotAdmittedError(
                Reason.ROLE, words, "a request from the region's web UI, or a request with an API token"
            )
        return found

    def _holder(self, authorization: str, method: str, path: str) -> Caller:
        """Who gave the right to do this. Raises NotAdmittedError."""
        key, now = scoped_token.key(self._store_token), self._now()
        again = f"a new failover script from GET {http_paths.API_VMS}/NAME/start"
        try:
            found = scoped_token.holder(key, authorization, self._known(), method, path, now)
        except scoped_token.EndedError:
            raise NotAdmittedError(
                Reason.ENDED, "the scoped token for this recovery point has expired", again
            ) from None
        if found is None:
            words = (
                "this scoped token is for another recovery point, or the token that issued it is no longer "
                "valid"
            )
            raise NotAdmittedError(Reason.UNKNOWN, words, again)
        return found


def _signed_on(proxy: Caller, request: web.BaseRequest, known: SignOn) -> Caller:
    """Who asks by way of the proxy. Raises NotAdmittedError."""
    headers, allowed = request.headers, "a group that is listed under `api.signOn` in the fleet file"
    name = next((found for each in NAMES if (found := line(headers.get(each, "")).strip())), "")
    if not name:
        words = f"the proxy {proxy.name} did not identify the user in {' or '.join(NAMES)}"
        raise NotAdmittedError(Reason.ROLE, words, allowed)
    groups = {each.strip() for value in headers.getall(GROUPS, ()) for each in value.split(",")}
    if groups.isdisjoint({*known.readers, *known.admins}):
        words = f"{name[:_MOST_CHARACTERS]} is not in any group that has access to this region"
        raise NotAdmittedError(Reason.ROLE, words, allowed)
    is_admin = proxy.kept.role is Role.ADMIN and not groups.isdisjoint(known.admins)
    role = Role.ADMIN if is_admin else Role.READER
    return Caller(name=name[:_MOST_CHARACTERS], kept=replace(proxy.kept, role=role))


def _check_role(caller: Caller, method: str, *, inside: bool) -> None:
    """inside: whether GET shows what is in a machine. Raises NotAdmittedError."""
    if (method not in _LOOKS or inside) and caller.kept.role is not Role.ADMIN:
        more = "access VM data" if method in _LOOKS else "make changes"
        raise NotAdmittedError(
            Reason.ROLE,
            f"{caller.name} has the reader role, which cannot {more}",
            f"a token with the {Role.ADMIN} role",
        )


def _described(reason: Reason, request: web.BaseRequest) -> Refused:
    def told(text: str) -> str:
        return tokens.without_tokens(text)[:_MOST_CHARACTERS]

    return Refused(
        reason=reason,
        source=request.remote or "",
        forwarded_for=told(request.headers.get("X-Forwarded-For", "")),
        name=tokens.claimed_name(request.headers.get("Authorization")),
        agent=told(request.headers.get("User-Agent", "")),
        method=request.method[:20],
        path=told(request.path),
    )
