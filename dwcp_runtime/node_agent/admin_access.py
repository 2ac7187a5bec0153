"""Who may start and cancel transfers over the admin port.

The port has to answer the kubelet's probes and Prometheus, so it listens on the pod's address. Whoever the
network policies let through may read everything: the API and Prometheus. But a started transfer moves data
out of the region, which is for one of them only; and in host mode no network policy holds.
Hence:

- without a token file only the loopback addresses 127.0.0.1 and ::1 may. That is `kubectl exec` and
  `kubectl port-forward`, both held by the cluster's RBAC, or a shell on the machine. A sidecar hands on what
  comes from outside as 127.0.0.6, which is therefore no loopback here;
- in host mode loopback belongs to every process of the node, so that without a token file nobody may;
- with a token file, whoever presents its content as `Authorization: Bearer`, from wherever, and nobody else.

A browser on the machine is kept out in every case: it says on behalf of which page it asks.
"""

from __future__ import annotations

import hmac
from dataclasses import dataclass, field
from http import HTTPStatus
from pathlib import Path
from typing import Final

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.process.http_error import HttpError

_MIN_TOKEN_LENGTH: Final = 16
"""Characters below which a token can be guessed."""

_MAX_TOKEN_LENGTH: Final = 4096
_LOOPBACK: Final = frozenset({"127.0.0.1", "::1", "::ffff:127.0.0.1"})


@dataclass(frozen=True, kw_only=True)
class AccessPolicy:
    token: str | None = field(default=None, repr=False)
    """What a request must present; None without a token file."""
    host_network: bool = False

    def check(self, *, remote: str | None, authorization: str | None, origin: str | None) -> None:
        """Raise HttpError for a request that may change nothing. `remote` is the address it comes from,
        the others are its headers of those names."""
        if origin is not None:
            raise HttpError(
                HTTPStatus.FORBIDDEN,
                "this request is not allowed from a web page",
                "requests without an Origin header",
            )
        if self.token is not None:
            scheme, _, presented = (authorization or "").partition(" ")
            # A comparison that ends at the first difference would tell how much of a guess was right.
            matches = hmac.compare_digest(presented.strip().encode(errors="replace"), self.token.encode())
            if scheme.lower() != "bearer" or not matches:
                raise HttpError(
                    HTTPStatus.UNAUTHORIZED,
                    "this request requires the agent's token",
                    "Authorization: Bearer TOKEN, where TOKEN is the content of the agent's token file",
                    headers={"WWW-Authenticate": "Bearer"},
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
    """Raises UserError for a file that can't be used. The text never holds what is in it."""
    try:
        with path.open("rb") as file:
            data = file.read(_MAX_TOKEN_LENGTH + 1)
    except OSError as error:
        raise UserError(f"{path}: cannot be read: {(error.strerror or str(error)).lower()}") from None
    token = data.decode("ascii", errors="replace").strip()
    if not _MIN_TOKEN_LENGTH <= len(token) <= _MAX_TOKEN_LENGTH or not all(
        "!" <= each <= "~" for each in token
    ):
        raise UserError(
            f"{path}: invalid token; expected one line of {_MIN_TOKEN_LENGTH} to {_MAX_TOKEN_LENGTH} ASCII "
            "characters without spaces, such as the output of `openssl rand -hex 32`"
        )
    return token
