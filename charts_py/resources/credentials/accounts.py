"""Generate an account's password with the External Secrets Operator, and copy it to the team's namespace."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.schema.patterns import DNS_LABEL
from charts_py.contract.schema.setting import matches
from charts_py.resources import rbac
from charts_py.resources.objects import add_on

API_VERSION: Final = "external-secrets.io/v1"
_GENERATOR_API_VERSION: Final = "generators.external-secrets.io/v1alpha1"
COMPONENT: Final = "credentials"
credential_object: Final = partial(add_on, component=COMPONENT)

_CA_KEY: Final = "ca.crt"
_REFRESH_INTERVAL: Final = "10m"
"""The longest time until a new password or a renewed CA reaches the team's Secret."""

_MAX_USERNAME_LENGTH: Final = 63
"""PostgreSQL truncates longer names, so two accounts could become one."""


@dataclass(frozen=True, kw_only=True)
class Account:
    """A team's account in one service. Raises ValueError for an invalid name."""

    service: str
    """`postgresql` or `redis`."""
    namespace: str
    name: str

    def __post_init__(self) -> None:
        if not matches(DNS_LABEL, self.name):
            raise ValueError(f"invalid name {self.name!r}: use lowercase letters, digits and hyphens")
        if len(self.username) > _MAX_USERNAME_LENGTH:
            raise ValueError(
                f"the user name {self.username} has more than {_MAX_USERNAME_LENGTH} characters; pass a "
                "shorter name"
            )

    @property
    def username(self) -> str:
        """Neither part can contain an underscore, so no two namespaces get the same account."""
        return f"{self.namespace}_{self.name}"

    @property
    def platform_name(self) -> str:
        """The name of the account's objects in NovaCron's namespace. Neither part can contain a dot."""
        return f"{self.service}.{self.namespace}.{self.name}"

    @property
    def secret_name(self) -> str:
        """The name of the account's objects in the team's namespace."""
        return f"{self.service}-{self.name}"


def credentials(
    account: Account, *, ca_secret: str, password_labels: Mapping[str, str], details: Mapping[str, str]
) -> list[Manifest]:
    """Return the objects that create the team's Secret.

    Args:
        ca_secret: The Secret in NovaCron's namespace that has the server's CA. It also has a private key, so
            the team reads a copy of the certificate instead.
        password_labels: Labels for the password's Secret in NovaCron's namespace.
        details: Further keys of the team's Secret, as templates that may use `{{ .password }}`.
    """
    name, ca_copy = account.platform_name, f"{account.platform_name}.ca"
    generator = {"apiVersion": _GENERATOR_API_VERSION, "kind": "Password", "name": name}
    generated = [{"sourceRef": {"generatorRef": generator}}]
    password = {"username": account.username, "password": "{{ .password }}"}
    ca_source = {"secret": {"name": ca_secret, "items": [{"key": _CA_KEY, "templateAs": "Values"}]}}
    return [
        password_generator(name),
        external_secret(
            name,
            names.NAMESPACE,
            {"refreshPolicy": "CreatedOnce", "dataFrom": generated},
            {"type": "kubernetes.io/basic-auth", "data": password},
            password_labels,
        ),
        # An ExternalSecret must have a source, although this template uses nothing from it.
        external_secret(
            ca_copy,
            names.NAMESPACE,
            {"refreshInterval": _REFRESH_INTERVAL, "dataFrom": generated},
            {"templateFrom": [ca_source]},
        ),
        *_reader(account),
        external_secret(
            account.secret_name,
            account.namespace,
            {
                "refreshInterval": _REFRESH_INTERVAL,
                "secretStoreRef": {"kind": "SecretStore", "name": account.secret_name},
                "data": [
                    {"secretKey": "password", "remoteRef": {"key": name, "property": "password"}},
                    {"secretKey": "ca", "remoteRef": {"key": ca_copy, "property": _CA_KEY}},
                ],
            },
            {"data": {**password, **details, _CA_KEY: "{{ .ca }}"}},
        ),
    ]


def _reader(account: Account) -> list[Manifest]:
    name = account.platform_name
    rule = rbac.rule("", ["secrets"], ["get"], name, f"{name}.ca")
    return secret_reader(account.secret_name, account.namespace, name, rule)


def is_account_rbac(manifest: Manifest) -> bool:
    """Return whether a Role or RoleBinding only lets an account's namespace read that account's password.

    This compares the permissions, because anyone can copy a name or a label.
    """
    identity = ObjectId.of(manifest)
    try:
        service, namespace, name = identity.name.split(".")
        account = Account(service=service, namespace=namespace, name=name)
    except ValueError:
        return False
    return service in ("postgresql", "redis") and any(
        ObjectId.of(generated) == identity
        and all(generated.get(key) == manifest.get(key) for key in ("rules", "roleRef", "subjects"))
        for generated in _reader(account)
    )


def password_generator(name: str) -> Manifest:
    # Without symbols, the password needs no escaping in a URI.
    spec = {"length": 40, "symbols": 0, "noUpper": False, "allowRepeat": True}
    return credential_object(_GENERATOR_API_VERSION, "Password", name, namespace=names.NAMESPACE, spec=spec)


def secret_reader(name: str, namespace: str, role_name: str, rule: rbac.Rule) -> list[Manifest]:
    """Return a SecretStore that reads Secrets in NovaCron's namespace, with the permissions of `rule`."""
    provider = {
        "remoteNamespace": names.NAMESPACE,
        "server": {"caProvider": {"type": "ConfigMap", "name": "kube-root-ca.crt", "key": _CA_KEY}},
        "auth": {"serviceAccount": {"name": name}},
    }
    subject = rbac.account(name, namespace)
    spec = {"provider": {"kubernetes": provider}}
    return [
        rbac.service_account(name, namespace, component=COMPONENT),
        *rbac.role_and_binding(role_name, [rule], subject, namespace=names.NAMESPACE, component=COMPONENT),
        credential_object(API_VERSION, "SecretStore", name, namespace=namespace, spec=spec),
    ]


def external_secret(
    name: str,
    namespace: str,
    source: Mapping[str, Any],
    template: Mapping[str, Any],
    secret_labels: Mapping[str, str] | None = None,
) -> Manifest:
    """Return an ExternalSecret whose Secret is not backed up, because the cluster can generate it again."""
    metadata = {"labels": {labels.NO_BACKUP: "true", **(secret_labels or {})}}
    spec = {**source, "target": {"template": {"metadata": metadata, **template}}}
    return credential_object(API_VERSION, "ExternalSecret", name, namespace=namespace, spec=spec)
