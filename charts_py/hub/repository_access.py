"""Make Argo CD read the repository now, and wait for the result.

An Application's status does not show whether Argo CD can still read its source: Argo CD caches commits and
manifests, and ignores Git errors for three minutes. A hard refresh bypasses both. The controller removes the
refresh annotation when it has recorded the result, so no clocks are compared. Only the update that removes it
counts, because the next comparison uses the caches again, and can erase the error within milliseconds.
"""

from __future__ import annotations

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Final

from charts_py.contract import labels
from charts_py.contract.accessors import mapping
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.poller import Poller
from charts_py.contract.program.user_error import UserError
from charts_py.hub.client import HubClient
from charts_py.hub.repository_problems import RepositoryProblem, comparison_problem, timeout_problem
from charts_py.kubectl import MAX_CONCURRENT_REQUESTS, Kubectl, RequestFailedError
from charts_py.resources.argocd.projects import applications_path

MIN_WAIT_SECONDS: Final = 20
"""`connect --timeout 0` skips the wait for the add-ons, and must still succeed on a healthy hub."""
MAX_WAIT_SECONDS: Final = 120
"""By default, the controller gives up on the repo server after 60 seconds."""

_POLL_SECONDS: Final = 0.5
_ATTEMPTS: Final = 2
"""The first comparison can start before the controller has seen a new AppProject or Secret."""


@dataclass
class _Check:
    """The progress of one Application."""

    requests: int = 0
    version: str = ""
    """The resource version that the last request created."""
    problem: RepositoryProblem | None = None


def wait_seconds(timeout_seconds: int) -> int:
    """Return how long to wait for Argo CD itself, as opposed to the workloads that it syncs."""
    return min(max(timeout_seconds, MIN_WAIT_SECONDS), MAX_WAIT_SECONDS)


def find_repository_problem(
    names: Sequence[str], hub: HubClient, kubectl: Kubectl, timeout_seconds: int
) -> RepositoryProblem | None:
    """Refresh the Applications, and return the first problem, or None if Argo CD has read every source."""
    seconds = wait_seconds(timeout_seconds)
    pending = {name: _Check() for name in names}
    for _ in Poller(seconds, _POLL_SECONDS):
        live = _read_applications(names, hub)
        # This also waits for an earlier refresh, whose end would otherwise remove the new request.
        idle = {name: check for name, check in pending.items() if not _is_refreshing(live[name])}
        answers = {}
        with ThreadPoolExecutor(MAX_CONCURRENT_REQUESTS) as pool:
            for name, check in idle.items():
                if check.requests:
                    answers[name] = pool.submit(_read_answer, live[name], check.version, kubectl)

        for name, check in idle.items():
            if check.requests:
                check.problem = comparison_problem(answers[name].result(), hub.context)
                if check.problem is None:
                    del pending[name]
                    continue
            if check.requests == _ATTEMPTS:
                return check.problem
            check.version = _request_refresh(name, hub.namespace, kubectl)
            check.requests += 1

        if not pending:
            return None

    name, check = next(iter(pending.items()))
    return check.problem or timeout_problem(live[name], hub.context, seconds)


def _read_applications(names: Sequence[str], hub: HubClient) -> dict[str, Manifest]:
    live = {}
    for name in names:
        application = hub.get(f"{applications_path(hub.namespace)}/{name}")
        if not isinstance(application, dict):
            raise UserError(f"the Application {name} was deleted or is not readable; run the command again")
        live[name] = application
    return live


def _is_refreshing(application: Manifest) -> bool:
    return labels.REFRESH in mapping(application, "metadata", "annotations")


def _read_answer(latest: Manifest, request_version: str, kubectl: Kubectl) -> Manifest:
    """Return the Application as the refresh left it, or `latest` if its updates cannot be read."""
    metadata = latest["metadata"]
    path = applications_path(metadata["namespace"])
    for update in kubectl.updates_since(path, metadata["name"], request_version):
        if not _is_refreshing(update):
            return update
    return latest


def _request_refresh(name: str, namespace: str, kubectl: Kubectl) -> str:
    path = "/metadata/annotations/" + labels.REFRESH.replace("/", "~1")
    operation = {"op": "add", "path": path, "value": "hard"}
    try:
        return kubectl.patch(f"{applications_path(namespace)}/{name}", [operation])
    except RequestFailedError as error:
        raise UserError(
            f"context {kubectl.context} cannot refresh the Application {name}: {error}\nCorrect this, and "
            "run the command again"
        ) from error
