"""Advise on the obstacles between Argo CD and a repository or cluster. No I/O."""

from __future__ import annotations

import shlex

from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.hub.application import LiveApplication
from charts_py.hub.reachability import connection_error
from charts_py.hub.repository_problems import SOURCE_ERROR, comparison_problem


def find_remedy(
    application: LiveApplication, reason: str, *, hub_context: str, context: str | None
) -> str | None:
    """Return the next step. `context` belongs to the Application's destination, and None means unknown."""
    if connection_error(reason) or application.unanswered_since:
        if context is None:
            namespace = text(application.manifest, "metadata", "namespace")
            arguments = [
                hub_context,
                "-n",
                namespace,
                "describe",
                "applications.argoproj.io",
                application.name,
            ]
            return f"Run: kubectl --context {shlex.join(arguments)}"
        return (
            "If the cluster responds to you, check Argo CD's address for it and the network between them. "
            f"Run: kubectl --context {shlex.quote(context)} get --raw /readyz --request-timeout=10s"
        )

    is_external_chart = application.is_add_on and application.region
    if SOURCE_ERROR not in reason or is_external_chart or outdated_branch(application):
        return None
    problem = comparison_problem(application.manifest, hub_context)
    return problem.advice if problem else None


def outdated_branch(application: LiveApplication) -> str | None:
    """Describe a root Application that tracks another branch than in Git. Only `connect` updates it."""
    desired = text(application.generated, "spec", "source", "targetRevision")
    if application.label(labels.ENVIRONMENT) or desired in ("", application.target):
        return None
    return f"the root Application {application.name} tracks {application.target}, but the fleet has {desired}"
