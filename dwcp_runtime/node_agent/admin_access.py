"""Authorize the requests to the admin port that change something, such as starting or cancelling a transfer.

The port must serve the kubelet's probes and Prometheus, so it listens on the pod's address. Any client that
the network policies allow (the API and Prometheus) may read its status. But a transfer moves data out of the
region, which only the API should do, and network policies do not apply on the host network. The rules are:

- Without a token file, only 127.0.0.1 and ::1 are allowed. That covers `kubectl exec` and `kubectl
  port-forward`, which the cluster's RBAC controls, and a shell on the same host. A sidecar forwards external
  traffic from 127.0.0.6, so that address does not count as loopback.
- On the host network, every process on the node can use loopback, so without a token file all such requests
  are denied.
- Recovery points hold the disks of other computers, so being a local user is never enough. Without a token
  file, requests that read or change them are denied.
- With a token file, a request is allowed if and only if it presents the token as `Authorization: Bearer`,
  from any address.

Requests from web pages are always denied. Browsers identify them with an `Origin` header.
"""

from __future__ import annotations

import hmac
from dataclasses import dataclass, field
from http import HTTPStatus
from pathlib import Path
from typing import Final

from charts_py.contract.program.user_error import UserError
from charts_py.contract.text_encoding import decode
from dwcp_runtime.process.http_error import HttpError

_MIN_TOKEN_LENGTH: Final = 16
"""A shorter token could be guessed."""

_MAX_TOKEN_LENGTH: Final = 4096
_MAX_TOKEN_FILE_BYTES: Final = 8 * _MAX_TOKEN_LENGTH
"""Enough to see that a token is too long, in any encoding."""
_LOOPBACK: Final = frozenset({"127.0.0.1", "::1", "::ffff:127.0.0.1"})


@dataclass(frozen=True, kw_only=True)
class AccessPolicy:
    token: str | None = field(default=None, repr=False)
    """The bearer token that a request must present, or None without a token file."""
    host_network: bool = False

    def check(
        self, *, remote: str | None, authorization: str | None, origin: str | None, needs_token: bool = False
    ) -> None:
        """Raise HttpError unless the request may make changes.

        `remote` is the client's address. `authorization` and `origin` are the request's headers. With
        `needs_token`, a local client is not trusted.
        """
        if origin is not None:
            raise HttpError(
                HTTPStatus.FORBIDDEN,
                "this request is not allowed from a web page",
                "requests without an Origin header",
            )
        if self.token is not None:
            scheme, _, presented = (authorization or "").partition(" ")
            # Compare in constant time, so that timing does not reveal how much of a guess was correct.
            matches = hmac.compare_digest(presented.strip().encode(errors="replace"), self.token.encode())
            if scheme.lower() != "bearer" or not matches:
                raise HttpError(
                    HTTPStatus.UNAUTHORIZED,
                    "this request requires the agent's token",
                    "Authorization: Bearer TOKEN, where TOKEN is the content of the agent's token file",
                    headers={"WWW-Authenticate": "Bearer"},
                )
        elif needs_token:
            raise HttpError(
                HTTPStatus.FORBIDDEN,
                "recovery points require a token, but this replica store has none",
                "start the replica store with --token-file FILE, and the API with --store-token FILE",
            )
        elif self.host_network:
            raise HttpError(
                HTTPStatus.FORBIDDEN,
                "this request is disabled on the host network, where every process on the node can reach "
                "this port",
                "start the agent with --token-file",
            )
        elif remote not in _LOOPBACK:
            raise HttpError(
                HTTPStatus.FORBIDDEN,
                "this request is allowed only from localhost",
                "connect from 127.0.0.1, for example with kubectl port-forward, or start the agent with "
                "--token-file",
            )


def read_token(path: Path) -> str:
    """Read a token file.

    Raises UserError if it is unusable; the message never includes the file's content.
    """
    try:
        with path.open("rb") as file:
            data = file.read(_MAX_TOKEN_FILE_BYTES)
    except OSError as error:
        raise UserError(f"{path}: cannot be read: {(error.strerror or str(error)).lower()}") from None
    token = decode(data, "replace").strip()
    if not _MIN_TOKEN_LENGTH <= len(token) <= _MAX_TOKEN_LENGTH or not all(
        "!" <= each <= "~" for each in token
    ):
        raise UserError(
            f"{path}: invalid token; expected one line of {_MIN_TOKEN_LENGTH} to {_MAX_TOKEN_LENGTH} ASCII "
            "characters without spaces, such as the output of `openssl rand -hex 32`"
        )
    return token
