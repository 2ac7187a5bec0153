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
from charts_py.contract.program.terminal import escape_line
from charts_py.contract.settings.workloads import SignOn
from dwcp_runtime.api.auth import scoped_token, tokens
from dwcp_runtime.api.auth.refused_requests import RefusalReason, RefusedRequest
from dwcp_runtime.api.auth.scoped_token import RecoveryPointToken
from dwcp_runtime.api.auth.tokens import Caller, Role, TokenRecord
from dwcp_runtime.process.http_error import HttpError

UNTIL_HEADER: Final = "Novacron-Token-Until"
"""The header of each answer to a token that ends: its last day, in UTC."""

ROLE_HEADER: Final = "Novacron-Role"
"""The header of each answer to a token: its role."""

CALLER: Final = web.RequestKey("caller", Caller)
"""Of a request: who asks."""

ISSUE_SCOPED_TOKEN: Final[web.RequestKey[Callable[[str, str], RecoveryPointToken]]] = web.RequestKey(
    "copy_right"
)
"""Of a request: gives the right to a machine's copy, which ends with the token that was shown."""

USER_HEADERS: Final = ("X-Forwarded-Email", "X-Forwarded-User")
GROUPS_HEADER: Final = "X-Forwarded-Groups"
"""What the proxy says of people."""

_permissions: Final = lru_cache(maxsize=64)(http_paths.required_roles)
"""Most requests are for few paths."""

_SAFE_METHODS: Final = frozenset({"GET", "HEAD", "OPTIONS"})
_MAX_LOGGED_CHARACTERS: Final = 200
"""Of what a client writes, in the log."""


class AccessDeniedError(HttpError):
    def __init__(self, reason: RefusalReason, error: str, allowed: str) -> None:
        if reason is RefusalReason.ROLE:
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
        token_records: Callable[[], Mapping[str, TokenRecord]],
        on_refused: Callable[[RefusedRequest], None],
        *,
        now: Callable[[], datetime],
        store_token: Path | None = None,
        sign_on: SignOn | None = None,
    ) -> None:
        self._sign_on = sign_on
        self._now = now
        self._store_token = store_token
        self._token_records = token_records
        self._on_refused = on_refused

    def authorize(self, request: web.BaseRequest) -> Caller | None:
        """Who asks; None for what is open to everybody. Raises NotAdmittedError."""
        permissions = _permissions(request.path)
        if "nobody" in permissions:
            return None
        try:
            token_caller = self._authenticate(
                request.headers.get("Authorization", ""), request.method, request.path
            )
            caller = self._resolve_sso_user(token_caller, request)
            _check_role(
                caller, request.method, admin_only=bool(permissions) and Role.READER not in permissions
            )
        except AccessDeniedError as error:
            self._on_refused(_describe_refusal(error.reason, request))
            raise

        def issue_scoped_token(vm: str, point: str) -> RecoveryPointToken:
            user = None if caller is token_caller else caller.name
            return scoped_token.issue(
                scoped_token.load_signing_key(self._store_token),
                token_caller,
                vm,
                point,
                self._now(),
                user=user,
            )

        request[CALLER], request[ISSUE_SCOPED_TOKEN] = caller, issue_scoped_token
        return caller

    def _authenticate(self, authorization: str, method: str, path: str) -> Caller:
        """Who asks. Raises NotAdmittedError for somebody without a valid token."""
        caller = tokens.authenticate(authorization, self._token_records())
        if caller is None and scoped_token.is_scoped_token(authorization):
            return self._authenticate_scoped(authorization, method, path)
        if caller is None and (
            authorization.rstrip().lower().startswith("bearer ") or tokens.claimed_name(authorization)
        ):
            raise AccessDeniedError(
                RefusalReason.UNKNOWN,
                "this token is not known in this region",
                f"a token that is listed in the Secret {names.API_TOKENS}; new entries take effect within "
                "two minutes",
            )
        if caller is None:
            allowed = (
                f"the header Authorization: Bearer TOKEN; create a token with `{RUNTIME} api token NAME`"
            )
            raise AccessDeniedError(RefusalReason.NO_TOKEN, "this request requires a token", allowed)
        if caller.record.until is not None and caller.record.is_expired(self._now().date()):
            raise AccessDeniedError(
                RefusalReason.EXPIRED,
                f"the token {caller.name} has expired: its last valid day was {caller.record.until}",
                f"a new token from `{RUNTIME} api token {caller.name}`",
            )
        return caller

    def _resolve_sso_user(self, token_caller: Caller, request: web.BaseRequest) -> Caller:
        """Who asks by way of the proxy, if this is its token. Raises NotAdmittedError."""
        if (
            self._sign_on is None
            or token_caller.name != self._sign_on.proxy
            or token_caller.point is not None
        ):
            return token_caller
        user = _sso_caller(token_caller, request, self._sign_on)
        # The browser's session at the proxy goes along, which a token never does: another site could have had
        # the browser ask this.
        if request.method not in _SAFE_METHODS and request.headers.get("Sec-Fetch-Site") != "same-origin":
            message = "cross-site requests cannot make changes"
            raise AccessDeniedError(
                RefusalReason.ROLE,
                message,
                "a request from the region's web UI, or a request with an API token",
            )
        return user

    def _authenticate_scoped(self, authorization: str, method: str, path: str) -> Caller:
        """Who gave the right to do this. Raises NotAdmittedError."""
        key, now = scoped_token.load_signing_key(self._store_token), self._now()
        allowed = f"a new failover script from GET {http_paths.API_VMS}/NAME/start"
        try:
            caller = scoped_token.verify(key, authorization, self._token_records(), method, path, now)
        except scoped_token.TokenExpiredError:
            raise AccessDeniedError(
                RefusalReason.EXPIRED, "the scoped token for this recovery point has expired", allowed
            ) from None
        if caller is None:
            message = (
                "this scoped token is for another recovery point, or the token that issued it is no longer "
                "valid"
            )
            raise AccessDeniedError(RefusalReason.UNKNOWN, message, allowed)
        return caller


def _sso_caller(proxy: Caller, request: web.BaseRequest, sign_on: SignOn) -> Caller:
    """Who asks by way of the proxy. Raises NotAdmittedError."""
    headers, allowed = request.headers, "a group that is listed under `api.signOn` in the fleet file"
    name = next(
        (
            header_value
            for each in USER_HEADERS
            if (header_value := escape_line(headers.get(each, "")).strip())
        ),
        "",
    )
    if not name:
        message = f"the proxy {proxy.name} did not identify the user in {' or '.join(USER_HEADERS)}"
        raise AccessDeniedError(RefusalReason.ROLE, message, allowed)
    groups = {each.strip() for value in headers.getall(GROUPS_HEADER, ()) for each in value.split(",")}
    if groups.isdisjoint({*sign_on.readers, *sign_on.admins}):
        message = f"{name[:_MAX_LOGGED_CHARACTERS]} is not in any group that has access to this region"
        raise AccessDeniedError(RefusalReason.ROLE, message, allowed)
    is_admin = proxy.record.role is Role.ADMIN and not groups.isdisjoint(sign_on.admins)
    role = Role.ADMIN if is_admin else Role.READER
    return Caller(name=name[:_MAX_LOGGED_CHARACTERS], record=replace(proxy.record, role=role))


def _check_role(caller: Caller, method: str, *, admin_only: bool) -> None:
    """inside: whether GET shows what is in a machine. Raises NotAdmittedError."""
    if (method not in _SAFE_METHODS or admin_only) and caller.record.role is not Role.ADMIN:
        action = "access VM data" if method in _SAFE_METHODS else "make changes"
        raise AccessDeniedError(
            RefusalReason.ROLE,
            f"{caller.name} has the reader role, which cannot {action}",
            f"a token with the {Role.ADMIN} role",
        )


def _describe_refusal(reason: RefusalReason, request: web.BaseRequest) -> RefusedRequest:
    def sanitize(text: str) -> str:
        return tokens.redact_tokens(text)[:_MAX_LOGGED_CHARACTERS]

    return RefusedRequest(
        reason=reason,
        source=request.remote or "",
        forwarded_for=sanitize(request.headers.get("X-Forwarded-For", "")),
        name=tokens.claimed_name(request.headers.get("Authorization")),
        agent=sanitize(request.headers.get("User-Agent", "")),
        method=request.method[:20],
        path=sanitize(request.path),
    )
