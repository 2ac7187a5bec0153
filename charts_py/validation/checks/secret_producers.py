"""Find the Secrets that the objects of a cluster define, or ask a controller to create. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple

from charts_py.contract.accessors import mapping, mappings, text, value_at, walk
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.names import TLS_FILES

_KEYSTORE_FILES: Final[Mapping[str, tuple[str, ...]]] = {
    "jks": ("keystore.jks", "truststore.jks"),
    "pkcs12": ("keystore.p12", "truststore.p12"),
}
_OPERATOR_SECRET_FIELDS: Final[Mapping[str, str]] = {
    "OnePasswordItem.onepassword.com": "metadata.name",
    "VaultSecret.ricoberger.de": "metadata.name",
    "KafkaUser.kafka.strimzi.io": "metadata.name",
    "ObjectBucketClaim.objectbucket.io": "metadata.name",
    "BitwardenSecret.k8s.bitwarden.com": "spec.secretName",
    "SopsSecret.isindir.github.com": "spec.secretTemplates[].name",
    "SecretProviderClass.secrets-store.csi.x-k8s.io": "spec.secretObjects[].secretName",
    "VaultStaticSecret.secrets.hashicorp.com": "spec.destination.name",
    "VaultDynamicSecret.secrets.hashicorp.com": "spec.destination.name",
    "VaultPKISecret.secrets.hashicorp.com": "spec.destination.name",
}
"""The field that names the Secrets which an operator creates in the namespace of its custom resource."""


class SecretName(NamedTuple):
    namespace: str
    name: str


@dataclass(frozen=True, kw_only=True)
class SecretProducer:
    """An object that writes a Secret."""

    secret: SecretName
    creator: ObjectId
    field: str
    """The field of the creator that names the Secret."""
    keys: frozenset[str] | None = None
    """None if the manifest does not list them."""
    is_owner: bool = True
    """False if it can share the Secret with another object."""
    outlives_creator: bool = False
    """Whether the Secret stays in the cluster when its creator is deleted."""


def secret_producers(objects: Iterable[tuple[ObjectId, Manifest]]) -> Iterator[SecretProducer]:
    for identity, manifest in objects:
        producer = declared_secret(identity, manifest)
        if producer is not None:
            yield producer

        for field, name in _operator_secrets(identity, manifest):
            secret = SecretName(identity.namespace, name)
            yield SecretProducer(secret=secret, creator=identity, field=field, is_owner=False)


def secret_keys(producers: Iterable[SecretProducer]) -> dict[SecretName, frozenset[str] | None]:
    """Return the keys that all producers of each Secret write together, or None if they are unknown."""
    keys: dict[SecretName, frozenset[str] | None] = {}
    for producer in producers:
        earlier = keys.get(producer.secret, frozenset())
        if earlier is None or producer.keys is None:
            keys[producer.secret] = None
        else:
            keys[producer.secret] = earlier | producer.keys
    return keys


def declared_secret(identity: ObjectId, manifest: Manifest) -> SecretProducer | None:
    """Return the producer if the object describes the content of one Secret."""
    match qualified_kind(identity):
        case "Secret":
            return _plain_secret(identity, manifest)
        case "Certificate.cert-manager.io" if text(manifest, "spec", "secretName"):
            return _certificate(identity, manifest)
        case "ExternalSecret.external-secrets.io":
            return _external_secret(identity, manifest)
        case "SealedSecret.bitnami.com":
            return _sealed_secret(identity, manifest)
    return None


def _plain_secret(identity: ObjectId, manifest: Manifest) -> SecretProducer:
    keys = frozenset([*mapping(manifest, "data"), *mapping(manifest, "stringData")])
    secret = SecretName(identity.namespace, identity.name)
    # A Secret without keys is there for a controller to fill.
    return SecretProducer(
        secret=secret, creator=identity, field="metadata.name", keys=keys, is_owner=bool(keys)
    )


def _sealed_secret(identity: ObjectId, manifest: Manifest) -> SecretProducer:
    template = mapping(manifest, "spec", "template")
    keys = frozenset([*mapping(manifest, "spec", "encryptedData"), *mapping(template, "data")])
    secret = SecretName(identity.namespace, text(template, "metadata", "name") or identity.name)
    return SecretProducer(secret=secret, creator=identity, field="metadata.name", keys=keys)


def _certificate(identity: ObjectId, manifest: Manifest) -> SecretProducer:
    keys = set(TLS_FILES)
    for store, files in _KEYSTORE_FILES.items():
        if value_at(manifest, "spec", "keystores", store, "create") is True:
            keys.update(files)
    for output in mappings(manifest, "spec", "additionalOutputFormats"):
        keys.add("key.der" if output.get("type") == "DER" else "tls-combined.pem")

    return SecretProducer(
        secret=SecretName(identity.namespace, text(manifest, "spec", "secretName")),
        creator=identity,
        field="spec.secretName",
        keys=frozenset(keys),
        outlives_creator=True,
    )


def _external_secret(identity: ObjectId, manifest: Manifest) -> SecretProducer:
    target = mapping(manifest, "spec", "target")
    policy = text(target, "creationPolicy") or "Owner"
    is_owner = policy in ("Owner", "Orphan")

    template = mapping(target, "template")
    is_templated = "data" in template or "templateFrom" in template
    keys = None
    if is_owner and not is_templated and not value_at(manifest, "spec", "dataFrom"):
        keys = frozenset(text(entry, "secretKey") for entry in mappings(manifest, "spec", "data"))

    return SecretProducer(
        secret=SecretName(identity.namespace, text(target, "name") or identity.name),
        creator=identity,
        field="spec.target.name",
        keys=keys,
        is_owner=is_owner,
        outlives_creator=policy != "Owner",
    )


def _operator_secrets(identity: ObjectId, manifest: Manifest) -> Iterator[tuple[str, str]]:
    """Yield the field and the name of each Secret that an operator creates for the object."""
    kind = qualified_kind(identity)
    if kind in _OPERATOR_SECRET_FIELDS:
        for field, name in walk(manifest, _OPERATOR_SECRET_FIELDS[kind]):
            if text(name):
                yield field, name

    if kind == "Cluster.postgresql.cnpg.io":
        suffixes = ["ca", "server", "replication"]
        if not any(name for _, name in walk(manifest, "spec.bootstrap*.secret.name")):
            suffixes.append("app")
        if value_at(manifest, "spec", "enableSuperuserAccess") is True:
            suffixes.append("superuser")
        for suffix in suffixes:
            yield "metadata.name", f"{identity.name}-{suffix}"
