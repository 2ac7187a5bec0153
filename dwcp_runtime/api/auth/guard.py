"""Authenticate each request by its token and authorize it against `http_paths.API_ROUTES`.

The check runs before routing, so no route can be left unprotected. A path without an entry in that table is
not served.

Users can also come through a single sign-on (SSO) proxy, whose identity headers are mapped to a role. The
proxy authenticates with its own token. A request that identifies a user but carries any other token is
refused, because it would otherwise give that token's role to every user of some proxy. For an example of such
a proxy, see https://oauth2-proxy.github.io/oauth2-proxy/configuration/alpha-config.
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
"""The response header with the last valid day (UTC) of the request's token, if the token expires."""

ROLE_HEADER: Final = "Novacron-Role"
"""The response header with the role of the request's token."""

CALLER: Final = web.RequestKey("caller", Caller)
"""The request key for the authenticated caller."""

ISSUE_SCOPED_TOKEN: Final[web.RequestKey[Callable[[str, str], RecoveryPointToken]]] = web.RequestKey(
    "copy_right"
)
"""The request key for a function that issues a scoped token for a VM and a recovery point. The scoped token
is valid only as long as the request's token is.
"""

USER_HEADERS: Final = ("X-Forwarded-Email", "X-Forwarded-User")
GROUPS_HEADER: Final = "X-Forwarded-Groups"
"""The headers in which the SSO proxy identifies a user."""

_IDENTITY_HEADERS: Final = (
    *USER_HEADERS,
    GROUPS_HEADER,
    "X-Forwarded-Preferred-Username",
    *(f"X-Auth-Request-{claim}" for claim in ("User", "Email", "Groups", "Preferred-Username")),
    "X-User",
    "X-Email",
)
"""The headers that show that a request comes from a proxy's user. oauth2-proxy sends the `X-Forwarded-` ones
as a reverse proxy. Ingress controllers copy the `X-Auth-Request-` ones from its response, and its example for
nginx renames them to the last two.
"""

_permissions: Final = lru_cache(maxsize=64)(http_paths.required_roles)
"""Cached, because most requests go to a few paths."""

_SAFE_METHODS: Final = frozenset({"GET", "HEAD", "OPTIONS"})
_MAX_LOGGED_CHARACTERS: Final = 200
"""The length limit for client-supplied text in the log."""


class AccessDeniedError(HttpError):
    """The request is refused: with 403 if the role is insufficient, and otherwise with 401."""

    def __init__(self, reason: RefusalReason, error: str, allowed: str) -> None:
        if reason is RefusalReason.ROLE:
            super().__init__(HTTPStatus.FORBIDDEN, error, allowed)
        else:
            super().__init__(HTTPStatus.UNAUTHORIZED, error, allowed, headers={"WWW-Authenticate": "Bearer"})
        self.reason = reason


class Guard:
    """Authenticates and authorizes requests.

    Args:
        token_records: Returns the current token records by name.
        on_refused: Called for each refused request.
        now: Returns the region's time. A scoped token may have been issued by another server.
        store_token: The file with the replica store's token, which signs scoped tokens.
        sign_on: Names the SSO proxy's token and maps groups to roles.
    """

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
        """Return the caller, or None if the path is public.

        Raises:
            AccessDeniedError: The token is missing or invalid, or its role is insufficient.
        """
        permissions = _permissions(request.path)
        if "nobody" in permissions:
            return None
        try:
            authorization = request.headers.get("Authorization", "")
            token_caller = self._authenticate(authorization, request.method, request.path)
            # The caller of a scoped token has the user's name, but the token itself names the proxy.
            self._refuse_unlisted_proxy(tokens.claimed_name(authorization), token_caller.record, request)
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
        """Return the owner of the token, or raise AccessDeniedError if there is no valid token."""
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

    def _refuse_unlisted_proxy(self, name: str, record: TokenRecord, request: web.BaseRequest) -> None:
        """Raise AccessDeniedError if the token `name` acts for a proxy that no setting names."""
        if self._sign_on is not None and self._sign_on.proxy == name:
            return
        if record.is_proxy:
            raise AccessDeniedError(
                RefusalReason.ROLE,
                f"the token {name} belongs to a single sign-on proxy that this region does not use",
                f"an ordinary API token, or this token after you set `api.signOn.proxy` to {name}",
            )
        for header in _IDENTITY_HEADERS:
            if header in request.headers:
                raise AccessDeniedError(
                    RefusalReason.ROLE,
                    f"the request identifies a proxy's user in {header}, but `api.signOn.proxy` does not "
                    f"name its token, {name}",
                    f"a request that bypasses the proxy, or `api.signOn.proxy: {name}` in the fleet file",
                )

    def _resolve_sso_user(self, token_caller: Caller, request: web.BaseRequest) -> Caller:
        """Return the SSO user if the token is the proxy's, and otherwise `token_caller` itself.

        Raises:
            AccessDeniedError: The user has no access, or the request is a cross-site change.
        """
        if (
            self._sign_on is None
            or token_caller.name != self._sign_on.proxy
            or token_caller.point is not None
        ):
            return token_caller
        user = _sso_caller(token_caller, request, self._sign_on)
        # Prevent CSRF. Unlike a token, the browser's session at the proxy is sent automatically, so another
        # site could have triggered this request.
        if request.method not in _SAFE_METHODS and request.headers.get("Sec-Fetch-Site") != "same-origin":
            message = "cross-site requests cannot make changes"
            raise AccessDeniedError(
                RefusalReason.ROLE,
                message,
                "a request from the region's web UI, or a request with an API token",
            )
        return user

    def _authenticate_scoped(self, authorization: str, method: str, path: str) -> Caller:
        """Return the issuer of a scoped token, or raise AccessDeniedError if it excludes this request."""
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
    """Return the user in the proxy's headers, or raise AccessDeniedError if there is none with access."""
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
    """Raise AccessDeniedError if the request needs the admin role and the caller lacks it.

    `admin_only` is True for paths where even a GET exposes the data of a VM.
    """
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
