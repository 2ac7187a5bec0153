"""Read the notices of healthy regions. Argo CD does not store the message of a healthy object."""

from __future__ import annotations

import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.finding import Finding, command_warning
from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.hub.application import LiveApplication
from charts_py.hub.diagnosis.ownership import listed_resources, owned_objects
from charts_py.hub.diagnosis.signals import condition
from charts_py.kubectl import Proxy

_REGIONS: Final = f"/apis/{names.API_VERSION}/namespaces/{names.NAMESPACE}/novacronregions"

_MAX_CONNECTIONS: Final = 16
"""Each connection is a kubectl process."""


def can_have_notice(application: LiveApplication) -> bool:
    """Return whether the Application has a NovaCronRegion whose message Argo CD does not show."""
    has_region = any(each.kind == "NovaCronRegion" for each in listed_resources(application))
    return has_region and application.health == "Healthy" and not application.is_lost


def read_notices(program: str, contexts: Mapping[LiveApplication, str], deadline: float) -> list[Finding]:
    """Return the notices of the regions that respond before the `time.monotonic` value `deadline`."""
    notices: list[Finding] = []
    remaining = list(contexts)
    while remaining and time.monotonic() < deadline:
        batch, remaining = remaining[:_MAX_CONNECTIONS], remaining[_MAX_CONNECTIONS:]
        with ExitStack() as stack:
            connections = [stack.enter_context(closing(Proxy(program, contexts[each]))) for each in batch]
            pool = stack.enter_context(ThreadPoolExecutor(len(batch)))
            for connection in connections:
                stack.callback(connection.abort)
            tasks = [pool.submit(_read, *pair) for pair in zip(batch, connections, strict=True)]
            wait(tasks, timeout=max(0, deadline - time.monotonic()))
        for task in tasks:
            notices += task.result()
    return notices


def _read(application: LiveApplication, connection: Proxy) -> list[Finding]:
    try:
        regions = mappings(connection.send("GET", _REGIONS).body, "items")
    except UserError:
        return []  # Many users and pipelines can reach only the hub.
    notices = []
    for region in owned_objects(application, [dict(each) for each in regions]):
        ready = condition(region, "Ready", "True")
        if (reason := text(ready, "reason")) not in ("", names.ALL_READY):
            problem = f"{application.region} reports {reason}: {text(ready, 'message')}"
            notices.append(command_warning(problem, about=ObjectId.of(region)))
    return notices
