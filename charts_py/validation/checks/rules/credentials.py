"""Rules that report plain-text credentials, which stay visible in Git once they are committed."""

from __future__ import annotations

import base64
from collections.abc import Iterable, Iterator
from typing import Final

from charts_py.contract.accessors import entries, mapping, string_map, text, walk
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.kinds import is_sops_ciphertext
from charts_py.contract.labels import ARGOCD_SECRET
from charts_py.contract.manifest import Manifest
from charts_py.inputs.credential_patterns import (
    CREDENTIAL_NAME,
    CREDENTIAL_VALUE,
    HARMLESS_VALUE,
    credential_fields,
    is_credential,
    reveals_credential,
)
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rule import RuleSeverity, rule, violation

ADVICE: Final = (
    "Remove the credential from Git and revoke it. Read it from a Secret that an ExternalSecret or a "
    "Certificate creates, with valueFrom.secretKeyRef or a volume."
)
SERVICE_ACCOUNT_TOKEN: Final = "kubernetes.io/service-account-token"
_ARGOCD_SETTINGS: Final = frozenset(
    """
    name url type project enableOCI enableLfs insecure proxy noProxy githubAppID githubAppInstallationID
    server namespaces clusterResources shard config
    """.split()  # noqa: SIM905 - a list would need a line for each name
)


@rule("secret-in-plain-text", RuleSeverity.ERROR, per_object=True)
def secret_in_plain_text(view: ClusterView) -> Iterator[Finding]:
    """No Secret contains unencrypted values. Base64 is not encryption, but SOPS ciphertext is accepted.

    So are the public settings in Argo CD's repository and cluster Secrets.
    """
    for identity, manifest in view.of_kinds("Secret"):
        for field in ("data", "stringData"):
            if plain := sorted(plain_values(manifest, field)):
                message = f"the Secret contains unencrypted values for {', '.join(plain)}. {ADVICE}"
                yield violation(identity, field, message)


def plain_values(secret: Manifest, field: str) -> dict[str, str]:
    """Return the decoded values in `data` or `stringData` that are neither encrypted nor public."""
    if secret.get("type") == SERVICE_ACCOUNT_TOKEN:
        return {}
    configures_argocd = ARGOCD_SECRET in mapping(secret, "metadata", "labels")
    values = {}
    for key, value in mapping(secret, field).items():
        if not value or is_sops_ciphertext(value):
            continue
        decoded = _decoded(str(value)) if field == "data" else str(value)
        if not (configures_argocd and key in _ARGOCD_SETTINGS) or is_credential(key, decoded):
            values[key] = decoded
    return values


def level_of_values(values: Iterable[tuple[str, str]]) -> Severity:
    """Rate a Secret's keys and values in Git. Secrets also hold scripts, user names and placeholders."""
    credentials = [is_credential(key, value) for key, value in values]
    if any(credentials):
        return Severity.ERROR
    return Severity.WARNING if credentials else Severity.IGNORE


def _decoded(value: str) -> str:
    try:
        return base64.b64decode(value).decode(errors="replace")
    except ValueError:
        return value


@rule("credential-in-container", RuleSeverity.DEFAULT_ERROR, per_object=True)
def credential_in_container(view: ClusterView) -> Iterator[Finding]:
    """No environment variable, argument or command of a container looks like a credential."""
    for pod, container in view.containers():
        for field, entry in entries(container.spec, "env[]", container.field):
            name, value = text(entry, "name"), text(entry, "value")
            if CREDENTIAL_VALUE.search(value) or (
                CREDENTIAL_NAME.fullmatch(name) and not HARMLESS_VALUE.fullmatch(value)
            ):
                message = f"{name} looks like a credential in plain text. {ADVICE}"
                yield violation(pod.owner, f"{field}.value", message)
        for field, argument in walk(container.spec, "args|command[]", container.field):
            if reveals_credential(text(argument)):
                message = f"the argument looks like a credential in plain text. {ADVICE}"
                yield violation(pod.owner, field, message)


@rule("credential-in-config-map", RuleSeverity.DEFAULT_ERROR, per_object=True)
def credential_in_config_map(view: ClusterView) -> Iterator[Finding]:
    """No value of a ConfigMap looks like a credential."""
    for identity, manifest in view.of_kinds("ConfigMap"):
        for key, value in string_map(manifest, "data").items():
            named_like_credential = (
                CREDENTIAL_NAME.fullmatch(key) and "\n" not in value and not HARMLESS_VALUE.fullmatch(value)
            )
            if named_like_credential or reveals_credential(value):
                yield violation(
                    identity, f"data[{key}]", f"the value looks like a credential in plain text. {ADVICE}"
                )


@rule("credential-in-helm-values", RuleSeverity.DEFAULT_ERROR, per_object=True)
def credential_in_helm_values(view: ClusterView) -> Iterator[Finding]:
    """No repository URL or Helm value in one of your Argo CD or Flux objects looks like a credential."""
    for identity, manifest in view.of_kinds(_GITOPS_KINDS):
        for field in credential_fields(manifest):
            yield violation(identity, field, source_credential_message(field))


_GITOPS_KINDS: Final = (
    "Application.argoproj.io ApplicationSet.argoproj.io AppProject.argoproj.io "
    "HelmRelease.helm.toolkit.fluxcd.io GitRepository.source.toolkit.fluxcd.io "
    "HelmRepository.source.toolkit.fluxcd.io"
)


def source_credential_message(field: str) -> str:
    """Return the message for a credential in a repository URL or Helm value. It never includes the value."""
    if field.endswith(("repoURL", "spec.url")) or field.startswith("spec.sourceRepos"):
        return (
            "the repository URL contains a credential, which would be committed to Git. Remove it from the "
            "URL, store it in a repository Secret, and revoke it if it was ever committed."
        )
    return (
        "the value looks like a credential, which would be committed to Git. Store it in a Secret, use the "
        "chart's value for an existing Secret, and revoke the credential if it was ever committed."
    )
