"""Check the list of Redis users with the real External Secrets controller, in a region without Redis."""

from __future__ import annotations

import base64
import hashlib
from typing import Final

from charts_py.contract import names
from charts_py.resources.credentials import redis
from charts_py.resources.credentials.accounts import Account
from tests.harness.kubectl import Kubectl, Object, as_list
from tests.harness.wait import wait_until

_FIRST: Final = Account(service="redis", namespace="redis-shop", name="app")
_LAST: Final = Account(service="redis", namespace="redis-billing", name="app")

_TIMEOUT_SECONDS: Final = 180
"""The guide promises that a user is created or deleted within about three minutes."""


def check_last_user_is_revoked(kubectl: Kubectl) -> None:
    """Add two teams' users, disable one, and delete the other. The list is refreshed once a minute.

    Raises:
        WaitTimeoutError: A team got no password, or the list does not have exactly the remaining users.
    """
    prerequisites = _prerequisites()
    users = [*redis.manifests(_FIRST), *redis.manifests(_LAST)]
    user_list = redis.user_list_manifests()
    # Unlike `apply`, this fails instead of overwriting the certificate of a real Redis.
    kubectl("create", "-f", "-", stdin=as_list(prerequisites))
    try:
        kubectl.apply(users)
        first, last = _expected_line(kubectl, _FIRST), _expected_line(kubectl, _LAST)
        kubectl.apply(user_list)
        _wait_for_list(kubectl, "the list has both Redis users", {first, last})

        # A region without Argo CD gets these objects instead of a deletion.
        (password,) = filter(redis.is_enabled, redis.manifests(_FIRST))
        kubectl.apply(redis.disabled_user(password))
        _wait_for_list(kubectl, "the list keeps only the other team's Redis user", {last})

        _prune(kubectl, redis.manifests(_LAST))
        _wait_for_list(kubectl, "the list of Redis users exists and is empty", set())
    finally:
        _prune(kubectl, [*user_list, *users, *prerequisites])


def _prerequisites() -> list[Object]:
    """Return a stand-in for the Secret of Redis's certificate, and the teams' namespaces."""
    metadata = {"name": names.tls_secret(names.REDIS), "namespace": names.NAMESPACE}
    objects: list[Object] = [
        {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"ca.crt": "CA"}}
    ]
    for account in (_FIRST, _LAST):
        objects.append({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": account.namespace}})
    return objects


def _prune(kubectl: Kubectl, objects: list[Object]) -> None:
    """Delete objects with the propagation policy that Argo CD uses by default."""
    options = ("--cascade=foreground", "--wait=false", "--ignore-not-found")
    kubectl("delete", *options, "-f", "-", stdin=as_list(objects))


def _expected_line(kubectl: Kubectl, account: Account) -> str:
    password = wait_until(
        f"{account.namespace} gets its Redis password",
        lambda: _secret_value(kubectl, account.namespace, account.secret_name, "password"),
        seconds=_TIMEOUT_SECONDS,
        details=lambda: _status(kubectl),
        interval=2,
    )
    return f"{account.username} {hashlib.sha256(password.encode()).hexdigest()}"


def _wait_for_list(kubectl: Kubectl, description: str, expected: set[str]) -> None:
    def lines() -> set[str] | None:
        # A missing list differs from an empty list, because the sidecar then deletes no user.
        text = _secret_value(kubectl, names.NAMESPACE, redis.VOLUME["secret"]["secretName"], "list")
        return None if text is None else set(text.splitlines())

    wait_until(
        description,
        lambda: lines() == expected,
        seconds=_TIMEOUT_SECONDS,
        details=lambda: f"list: {lines()}\n{_status(kubectl)}",
        interval=3,
    )


def _secret_value(kubectl: Kubectl, namespace: str, name: str, key: str) -> str | None:
    secret = kubectl.find("secret", name, "-n", namespace) or {}
    data = secret.get("data", {})
    return base64.b64decode(data[key] or "").decode() if key in data else None


def _status(kubectl: Kubectl) -> str:
    return kubectl("get", "externalsecrets,secretstores", "--all-namespaces")
