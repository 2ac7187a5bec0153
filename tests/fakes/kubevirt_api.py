"""The checks that KubeVirt applies to a freeze or unfreeze request before it reaches the guest.

They follow `pkg/virt-api/api.go` and `pkg/virt-handler/rest/lifecycle.go` of KubeVirt 1.9, and the routing
of go-restful 3.13.
"""

from __future__ import annotations

import json
import re
from email.message import Message
from http import HTTPStatus

_GO_DURATION = re.compile(r"(\d+(\.\d+)?(ns|us|ms|s|m|h))+")


def rejection(method: str, path: str, headers: Message, body: bytes) -> HTTPStatus | None:
    """Return the status with which KubeVirt rejects the request, or None if it accepts it."""
    if "/virtualmachineinstances/" not in path:
        return None
    action = path.partition("?")[0].rpartition("/")[2]
    if action not in ("freeze", "unfreeze"):
        return HTTPStatus.NOT_FOUND
    if method != "PUT":
        return HTTPStatus.METHOD_NOT_ALLOWED
    # The routes declare no response type, so only the wildcard matches.
    if "*/*" not in (each.partition(";")[0].strip() for each in headers.get("Accept", "*/*").split(",")):
        return HTTPStatus.NOT_ACCEPTABLE
    if action == "freeze" and not _GO_DURATION.fullmatch(json.loads(body or "{}").get("unfreezeTimeout", "")):
        return HTTPStatus.INTERNAL_SERVER_ERROR
    return None
