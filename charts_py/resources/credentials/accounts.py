"""Generate an account's password with the External Secrets Operator, and copy it to the team's namespace."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, NamedTuple

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.deletion_protection import with_annotation
from charts_py.contract.manifest import Manifest, ObjectId, object_id
from charts_py.contract.schema.patterns import DNS_LABEL
from charts_py.contract.schema.setting import matches
from charts_py.resources import rbac
from charts_py.resources.objects import add_on

API_VERSION: Final = "external-secrets.io/v1"
EXTERNAL_SECRET: Final = "ExternalSecret.external-secrets.io"
_GENERATOR_API_VERSION: Final = "generators.external-secrets.io/v1alpha1"
COMPONENT: Final = "credentials"
credential_object: Final = partial(add_on, component=COMPONENT)

CA_KEY: Final = "ca.crt"
REFRESH_INTERVAL: Final = "10m"
"""The longest time until a new password or a renewed CA reaches the team's Secret."""

_MAX_USERNAME_LENGTH: Final = 63
"""PostgreSQL truncates longer names, so two accounts could become one."""

STORE_SERVICE: Final = "secrets"
_SERVICES: Final = ("postgresql", "redis", STORE_SERVICE)


@dataclass(frozen=True, kw_only=True)
class Account:
    """A team's account in one service. Raises ValueError for an invalid name."""

    service: str
    """`postgresql`, `redis` or `secrets`."""
    namespace: str
    name: str

    def __post_init__(self) -> None:
        if not matches(DNS_LABEL, self.name):
            raise ValueError(f"invalid name {self.name!r}: use lowercase letters, digits and hyphens")
        if self.service != STORE_SERVICE and len(self.username) > _MAX_USERNAME_LENGTH:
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


class StoredPassword(NamedTuple):
    """A password that comes from the secret store, so that several clusters have the same one."""

    source: Mapping[str, Any]
    """The fields of an ExternalSecret that read the entry."""
    template: str
    """Computes the password from the entry's keys."""


def credentials(
    account: Account,
    *,
    ca_secret: str,
    password_labels: Mapping[str, str],
    details: Mapping[str, str],
    stored: StoredPassword | None = None,
    annotations: Mapping[str, str] | None = None,
) -> list[Manifest]:
    """Return the objects that create the team's Secret.

    Args:
        ca_secret: The Secret in NovaCron's namespace that has the server's CA. It also has a private key, so
            the team reads a copy of the certificate instead.
        password_labels: Labels for the password's Secret in NovaCron's namespace.
        details: Further keys of the team's Secret, as templates that may use `{{ .password }}`.
        stored: Replaces the password that the cluster would generate.
        annotations: Annotations for the team's ExternalSecret.
    """
    name, ca_copy = account.platform_name, f"{account.platform_name}.ca"
    login = {"username": account.username, "password": "{{ .password }}"}
    periodic = {"refreshInterval": REFRESH_INTERVAL}
    source: Mapping[str, Any]
    if stored is None:
        generator = {"apiVersion": _GENERATOR_API_VERSION, "kind": "Password", "name": name}
        source = {"dataFrom": [{"sourceRef": {"generatorRef": generator}}]}
        generators, refresh, original = [password_generator(name)], {"refreshPolicy": "CreatedOnce"}, login
    else:
        source = stored.source
        generators, refresh, original = [], periodic, {**login, "password": stored.template}

    ca_source = {"secret": {"name": ca_secret, "items": [{"key": CA_KEY, "templateAs": "Values"}]}}
    copied = [
        {"secretKey": "password", "remoteRef": {"key": name, "property": "password"}},
        {"secretKey": "ca", "remoteRef": {"key": ca_copy, "property": CA_KEY}},
    ]
    copy = team_secret(account, {"data": copied}, {"data": {**login, **details, CA_KEY: "{{ .ca }}"}})
    copy["metadata"]["annotations"].update(annotations or {})
    return [
        *generators,
        external_secret(
            name,
            names.NAMESPACE,
            {**refresh, **source},
            {"type": "kubernetes.io/basic-auth", "data": original},
            password_labels,
        ),
        # An ExternalSecret must have a source, although this template uses nothing from it.
        external_secret(ca_copy, names.NAMESPACE, {**periodic, **source}, {"templateFrom": [ca_source]}),
        *reader(account),
        copy,
    ]


def team_secret(account: Account, source: Mapping[str, Any], template: Mapping[str, Any]) -> Manifest:
    """Return the ExternalSecret in the team's namespace. It reads through the SecretStore of `reader`."""
    store = {"kind": "SecretStore", "name": account.secret_name}
    fields = {"refreshInterval": REFRESH_INTERVAL, "secretStoreRef": store, **source}
    return _pruned_last(external_secret(account.secret_name, account.namespace, fields, template))


def _pruned_last(manifest: Manifest) -> Manifest:
    """Keep an object of the team's Secret until the release that drops it is healthy.

    A release that renames the account may have to wait for `core`, and its old pods still need their Secret.
    """
    options = text(manifest, "metadata", "annotations", labels.SYNC_OPTIONS)
    return with_annotation(manifest, labels.SYNC_OPTIONS, ",".join(filter(None, (options, "PruneLast=true"))))


def secret_keys(account: Account, manifests: Sequence[Manifest]) -> list[str]:
    """Return the keys of the team's Secret, or none if the team chooses them."""
    identity = object_id(EXTERNAL_SECRET, account.namespace, account.secret_name)
    (external,) = (each for each in manifests if ObjectId.of(each) == identity)
    return sorted(mapping(external, "spec", "target", "template", "data"))


def reader(account: Account) -> list[Manifest]:
    """Return the objects that let the team's namespace read the account's Secrets, and no others."""
    name = account.platform_name
    secrets = [name] if account.service == STORE_SERVICE else [name, f"{name}.ca"]
    rule = rbac.rule("", ["secrets"], ["get"], *secrets)
    objects = secret_reader(account.secret_name, account.namespace, name, rule)
    return [_pruned_last(each) if ObjectId.of(each).name == account.secret_name else each for each in objects]


def account_named(platform_name: str) -> Account | None:
    """Return the account that has this `platform_name`, if any can."""
    try:
        service, namespace, name = platform_name.split(".")
        account = Account(service=service, namespace=namespace, name=name)
    except ValueError:
        return None
    return account if service in _SERVICES else None


def is_account_rbac(manifest: Manifest) -> bool:
    """Return whether a Role or RoleBinding only lets an account's namespace read that account's password.

    This compares the permissions, because anyone can copy a name or a label.
    """
    identity = ObjectId.of(manifest)
    account = account_named(identity.name)
    return account is not None and any(
        ObjectId.of(generated) == identity
        and all(generated.get(key) == manifest.get(key) for key in ("rules", "roleRef", "subjects"))
        for generated in reader(account)
    )


def password_generator(name: str) -> Manifest:
    # Without symbols, the password needs no escaping in a URI.
    spec = {"length": 40, "symbols": 0, "noUpper": False, "allowRepeat": True}
    return credential_object(_GENERATOR_API_VERSION, "Password", name, namespace=names.NAMESPACE, spec=spec)


def secret_reader(name: str, namespace: str, role_name: str, rule: rbac.Rule) -> list[Manifest]:
    """Return a SecretStore that reads Secrets in NovaCron's namespace, with the permissions of `rule`."""
    provider = {
        "remoteNamespace": names.NAMESPACE,
        "server": {"caProvider": {"type": "ConfigMap", "name": "kube-root-ca.crt", "key": CA_KEY}},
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
