"""Recognize the teams' access grants among the generated files.

A *grant* is an account of `add_user`, `add_database` or `add_secret`, one policy of `allow_from`, or the
claim of `expose`. If the chart has its own Application, `core` syncs the grant, independently of the workload
that needs it.

Each chart that has or had access has a `grants.txt`, with the kept manifests beside it. The file has
comments, then lines of `kept` or `revoked`, a space and `KIND/NAMESPACE/NAME`. Other lines are ignored. A
policy's name ends with a dot and 8 hex digits of the SHA-256 of its `from` lists, and the policy itself takes
that longer name only if its own is in use. Since 4.0.0, the kind `VirtualService` stands for a claim of
`expose`, with its host's Gateway, Certificate and Secret. Access is restored from a commit before the last
one only if that commit has this file and the current count in `forgotten.txt`.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import Final, NamedTuple

from charts_py.contract import exposure, names, path_checks
from charts_py.contract.accessors import mappings
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.repository import GENERATED, GRANTS_FILE
from charts_py.inputs.documents import parse_objects
from charts_py.inputs.git import read_file
from charts_py.output.canonical import provenance_header

ACCOUNT_KIND: Final = "ExternalSecret"
"""The kind that generates an account's password, and so stands for all objects of the account."""
MESH_KIND: Final = "AuthorizationPolicy"
POLICY_KINDS: Final = (MESH_KIND, "NetworkPolicy")
CLAIM_KIND: Final = "VirtualService"
GROUP_BY_KIND: Final = {
    ACCOUNT_KIND: "external-secrets.io",
    MESH_KIND: "security.istio.io",
    "NetworkPolicy": "networking.k8s.io",
    CLAIM_KIND: exposure.ISTIO_GROUP,
}

MISSING_ACCESS: Final = "the override of {layer} runs a release that needs access that core does not have"
RESTORE_ADVICE: Final = (
    "unless the access was revoked on purpose, restore the call that grants it, such as add_database, in "
    "the app, and remove any patch or override of core that withholds it"
)

_ACCOUNT_NAME: Final = re.compile(r"((?:postgresql|redis|secrets)\.[^.]+\.[^.]+)(?:\.ca)?")
_POLICY_NAME: Final = re.compile(r"novacron-[a-z-]+-from-.+\.[^.]+\.[^.]+")
_FILE: Final = re.compile(rf"{GENERATED}/([^/]+/[^/]+)/core/({names.APP_PART}/[^/]+)/[^/]+")
_RECORD_LINE: Final = re.compile(rf"(kept|revoked) ({'|'.join(GROUP_BY_KIND)})/([a-z0-9-]+)/([a-z0-9.-]+)")
_DIGEST_LENGTH: Final = 8


class State(StrEnum):
    DECLARED = "declared"
    """The user's app creates the grant."""
    KEPT = "kept"
    REVOKED = "revoked"
    """This is recorded so that an earlier commit does not bring the grant back."""


@dataclass(frozen=True, order=True)
class Grant:
    """The identity of a grant. `str()` gives the key of the patch that revokes it."""

    kind: str
    namespace: str
    name: str
    """For a policy, this ends with a digest of its clients, because a release can replace them in place."""

    def __str__(self) -> str:
        return f"{self.kind}/{self.namespace}/{self.name}"

    @property
    def patch_targets(self) -> list[ObjectId]:
        """The identities under which a patch can delete the grant."""
        aliases = [self.name, self.name.rpartition(".")[0]] if self.kind in POLICY_KINDS else [self.name]
        group = GROUP_BY_KIND[self.kind]
        return [
            ObjectId(group=group, kind=self.kind, namespace=self.namespace, name=name) for name in aliases
        ]


class Owner(NamedTuple):
    """The chart that has a grant in one region."""

    region: str
    """`ENVIRONMENT/REGION`."""
    layer: str
    """`app/CHART`."""

    @classmethod
    def of_application(cls, directory: str) -> Owner:
        _, environment, region, layer = directory.split("/", 3)
        return cls(f"{environment}/{region}", layer)

    @property
    def environment(self) -> str:
        return self.region.partition("/")[0]

    @property
    def directory(self) -> str:
        """The directory of the chart's grants."""
        return f"{GENERATED}/{self.region}/core/{self.layer}"

    @property
    def record_path(self) -> str:
        return f"{self.directory}/{GRANTS_FILE}"


def owner_of(path: str) -> Owner | None:
    """Return the owner of a file in a directory of grants, or None for any other file."""
    match = _FILE.fullmatch(path)
    return Owner(match[1], match[2]) if match else None


def grant_of(manifest: Manifest) -> Grant | None:
    """Return the grant that an object is a part of, if any."""
    identity = ObjectId.of(manifest)
    if account := _ACCOUNT_NAME.fullmatch(identity.name):
        return Grant(ACCOUNT_KIND, identity.namespace, account[1])

    if exposure.is_claim_part(identity):
        return Grant(CLAIM_KIND, identity.namespace, identity.name)

    if identity.kind not in POLICY_KINDS or not _POLICY_NAME.fullmatch(identity.name):
        return None
    rules = mappings(manifest, "spec", "rules" if identity.kind == MESH_KIND else "ingress")
    clients = json.dumps([rule.get("from") for rule in rules], sort_keys=True, default=str)
    suffix = f".{hashlib.sha256(clients.encode()).hexdigest()[:_DIGEST_LENGTH]}"
    return Grant(identity.kind, identity.namespace, identity.name.removesuffix(suffix) + suffix)


def grants_in(manifests: Iterable[Manifest]) -> set[Grant]:
    """Return the grants that these objects put in force. An account without its password is not."""
    grants = set()
    for manifest in manifests:
        grant = grant_of(manifest) if manifest["kind"] in GROUP_BY_KIND else None
        if grant is not None and ObjectId.of(manifest) in grant.patch_targets:
            grants.add(grant)
    return grants


def grants_in_file(path: str, content: bytes | None) -> set[Grant]:
    objects = parse_objects(content) if path.endswith(".yaml") else None
    return grants_in(objects.values()) if objects else set()


def declared_grants(owner: Owner, files: Mapping[str, bytes | None]) -> set[Grant]:
    """Return the grants that a release needs, given the files of `owner.directory` in its commit."""
    grants: set[Grant] = set()
    for path, content in files.items():
        grants |= grants_in_file(path, content)
    return grants.difference(parse_record(files.get(owner.record_path)))


def parse_record(content: bytes | None) -> dict[Grant, State]:
    """Parse `GRANTS_FILE`. After a merge conflict, it has the lines of both sides, and a revocation wins."""
    states: dict[Grant, State] = {}
    for line in (content or b"").decode(errors="replace").splitlines():
        if match := _RECORD_LINE.fullmatch(line.strip()):
            grant = Grant(match[2], match[3], match[4])
            if states.get(grant) is not State.REVOKED:
                states[grant] = State(match[1])
    return states


def recorded_grants(root: Path, region: str) -> Iterator[Grant]:
    """Yield the kept and the revoked grants of a region in the working tree."""
    for file in path_checks.glob(root, Owner(region, f"{names.APP_PART}/*").record_path):
        yield from parse_record(read_file(file))


def record_text(states: Mapping[Grant, State]) -> bytes:
    lines = [
        f"# {provenance_header('fleet/')}",
        "# The access that this chart no longer declares, until `novacron synth --forget-removed`:",
        *(f"{states[grant]} {grant}" for grant in sorted(states)),
    ]
    return "".join(f"{line}\n" for line in lines).encode()


def listed(grants: Iterable[Grant]) -> str:
    return ", ".join(map(str, sorted(grants)))
