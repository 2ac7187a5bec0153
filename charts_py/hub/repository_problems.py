"""Explain why Argo CD could not read the source of a root Application. No I/O."""

from __future__ import annotations

import re
import shlex
from dataclasses import dataclass
from typing import Final

from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.hub.commits import COMMIT

SOURCE_ERROR: Final = "Failed to load target state: "

_CLUSTER_ERRORS: Final = (
    "Failed to load live state",
    "Failed to check if live resource",
    "Failed to compare desired state",
    "Failed to normalize target state",
    "error setting app health",
)
"""The comparison errors that do not concern the source. Any other error may mean that it was not read."""

_ADVICE: Final = {
    "app path does not exist": (
        "{revision} has no directory {path}. Push or merge the generated manifests to {revision}, or correct "
        "argocd.revision or argocd.folder in the fleet file"
    ),
    "remote repository is empty": "The repository is empty. Run: git push --set-upstream origin {refspec}",
    "unable to resolve .* to a commit|not our ref": (
        "The repository has no branch, tag or commit {revision}. Push it, or set argocd.revision in the "
        "fleet file to your branch, run `novacron synth`, commit and push"
    ),
    # gRPC reports this code if it cannot reach the server. The errors of Git have other codes.
    "code = Unavailable": (
        "Argo CD's repo server is unavailable. Check argocd-repo-server: {kubectl} get pods"
    ),
    "knownhosts|known_hosts|host key": (
        "Argo CD does not trust the Git server's SSH host key. Add it with `argocd cert add-ssh --batch`"
    ),
    "x509|SSL certificate|certificate verification": (
        "Argo CD does not trust the Git server's certificate. Add its CA with `argocd cert add-tls`"
    ),
    # Git hosts report a private repository as missing.
    "repository not found|does not appear to be a git repository": (
        "Check argocd.repoURL in the fleet file. If it is correct, {add_credentials}"
    ),
    "authenticat|authorization failed|SSH agent|could not read Username|publickey": (
        "Argo CD has no valid credentials for the repository. To restore access, {add_credentials}"
    ),
    "dial tcp|deadline ?exceeded|timeout": (
        "Check argocd.repoURL in the fleet file, and that argocd-repo-server is running and can reach the "
        "Git server: {kubectl} get pods"
    ),
}
"""Advice by a pattern in Argo CD's error. The first match applies."""

_GENERAL_ADVICE: Final = "For details, run: {kubectl} describe applications.argoproj.io {name}"


@dataclass(frozen=True, kw_only=True)
class RepositoryProblem:
    description: str
    advice: str


def comparison_problem(application: Manifest, context: str) -> RepositoryProblem | None:
    """Return why the last comparison did not read the Application's source, or None if it did."""
    error = _comparison_error(application)
    if not error:
        return None

    values = _advice_values(application, context)
    # A repository can have a name such as `authentication`.
    cause = re.sub(r"\w+://\S+", "", error)
    matching = (advice for pattern, advice in _ADVICE.items() if re.search(pattern, cause, re.IGNORECASE))
    return RepositoryProblem(
        description=f"Argo CD cannot read {values['url']} for {values['name']}: {_without_password(error)}",
        advice=next(matching, _GENERAL_ADVICE).format_map(values),
    )


def timeout_problem(application: Manifest, context: str, seconds: int) -> RepositoryProblem:
    values = _advice_values(application, context)
    return RepositoryProblem(
        description=f"Argo CD did not compare {values['name']} with {values['url']} within {seconds} s.",
        advice="Check that argocd-application-controller and argocd-repo-server are running, and that the "
        f"Git server responds: {values['kubectl']} get pods",
    )


def _comparison_error(application: Manifest) -> str:
    conditions = mappings(application, "status", "conditions")
    # With one of these errors, Argo CD skips the comparison, and keeps the conditions of the previous one.
    for condition in conditions:
        if condition.get("type") in ("InvalidSpecError", "UnknownError"):
            return text(condition, "message")
    for condition in conditions:
        message = text(condition, "message")
        if condition.get("type") == "ComparisonError" and not message.startswith(_CLUSTER_ERRORS):
            return " ".join(message.removeprefix(SOURCE_ERROR).split()).removesuffix(":")

    source = mapping(application, "spec", "source")
    compared = mapping(application, "status", "sync", "comparedTo", "source")
    if any(source.get(key) != compared.get(key) for key in ("repoURL", "targetRevision", "path")):
        return "the last comparison used another source"
    if not COMMIT.fullmatch(text(application, "status", "sync", "revision")):
        return "the last comparison found no commit"
    return ""


def _advice_values(application: Manifest, context: str) -> dict[str, str]:
    source = mapping(application, "spec", "source")
    url = _without_password(text(source, "repoURL"))
    revision = text(source, "targetRevision")
    namespace = text(application, "metadata", "namespace")
    keys = "username and password" if url.startswith("http") else "sshPrivateKey"
    kubectl = shlex.join(["kubectl", "--context", context, "-n", namespace])
    return {
        "name": text(application, "metadata", "name"),
        "url": url,
        "revision": revision,
        "refspec": shlex.quote(revision),
        "path": text(source, "path"),
        "kubectl": kubectl,
        "add_credentials": (
            f"create or replace the repository Secret with a valid {keys}, as described under "
            '"If your repository is private" in docs/getting-started/first-deployment.md. To find an '
            f"existing Secret, run: {kubectl} get secrets -L argocd.argoproj.io/secret-type"
        ),
    }


def _without_password(message: str) -> str:
    return re.sub(r"https://[^/\s]*@", "https://", message)
