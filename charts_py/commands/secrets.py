"""`novacron secrets`: list the Secrets that the user must provide, and where to store them."""

from __future__ import annotations

import argparse
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Final

from charts_py.commands import ROOT_OPTION, exit_codes
from charts_py.contract import names
from charts_py.contract.external import ExternalObject, SecretContent
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.program.wording import align_columns
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Secrets
from charts_py.contract.workload_kinds import WORKLOAD_KINDS
from charts_py.fleet.read import read_regions
from charts_py.generated_files.region_files import read_region_kinds
from charts_py.generated_files.team_entries import keys_in_use, team_entries
from charts_py.resources import external_secrets
from charts_py.resources.argocd.add_ons import helm_releases
from charts_py.resources.credentials.accounts import EXTERNAL_SECRET, STORE_SERVICE
from charts_py.resources.credentials.postgresql import required_keys
from charts_py.resources.prerequisites.add_on_credentials import add_on_secrets, required_identities
from charts_py.resources.prerequisites.externals import required_issuers, user_provided_secrets
from charts_py.resources.secret_store import remote_key
from charts_py.synth.streams import print_json, print_output

HELP = "list the passwords and keys that you must provide, and where to store them"
EXAMPLE = "novacron secrets production/us-east-1"

_MANUAL_INSTRUCTION: Final = "create these Secrets with kubectl create secret"


@dataclass(frozen=True, kw_only=True)
class RequiredSecret:
    """A Secret that a region needs. The field names are the keys of the `--json` output."""

    region: str
    namespace: str
    name: str
    type: str
    keys: tuple[str, ...]
    """Empty if the user chooses the keys."""
    owner: str
    """Who provides the values."""
    store: str | None
    """The external secret store. None if the user creates the Secret directly."""
    entry: str | None
    """The name of the entry in that store."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "region", nargs="?", metavar="REGION", help="a region, or ENVIRONMENT/REGION (default: all)"
    )
    parser.add_argument("--json", action="store_true", help="print the list as JSON")
    parser.add_argument("--root", **ROOT_OPTION)


def run(arguments: argparse.Namespace) -> int:
    regions = read_regions(arguments.root / "fleet")
    selected = [each for each in regions if arguments.region in (None, each.name, each.path)]
    if not selected:
        available = ", ".join(each.path for each in regions)
        raise UserError(f"region {arguments.region} does not exist; available regions: {available}")
    if arguments.json:
        print_json([asdict(each) for region in selected for each in required_secrets(arguments.root, region)])
    else:
        print_output("\n\n".join(_format_region(arguments.root, region) for region in selected))
    return exit_codes.OK


def required_secrets(root: Path, region: Region) -> Iterator[RequiredSecret]:
    of_runtime = {secret.identity: secret for secret in user_provided_secrets(region)}
    for secret in of_runtime.values():
        yield _required_secret(region, secret, region.secrets)
    yield from _app_secrets(root, region)

    installed = {release.chart.release_name: release.values for release in helm_releases(region)}
    of_add_ons = {secret.identity: secret for secret in add_on_secrets(region, installed)}
    for identity, secret in of_add_ons.items():
        if identity not in of_runtime:
            yield _required_secret(region, secret, store=None)


def _app_secrets(root: Path, region: Region) -> Iterator[RequiredSecret]:
    """Yield the entries that the user's app needed in the last `novacron synth`."""
    if region.secrets is None:
        return
    entries = list(team_entries(read_region_kinds(root, region.path, [EXTERNAL_SECRET])))
    workloads = read_region_kinds(root, region.path, WORKLOAD_KINDS) if entries else []
    by_namespace = group_by(workloads, lambda workload: ObjectId.of(workload).namespace)

    for account, entry, external in entries:
        if account.service == STORE_SERVICE:
            namespace, name = account.namespace, account.secret_name
            keys = keys_in_use(account, by_namespace.get(namespace, []))
            owner = f"the team of the namespace {namespace}"
        else:
            namespace, name, keys = names.NAMESPACE, account.platform_name, required_keys(external)
            owner = "you, with the same contents for a PostgreSQL standby and its source"
        yield RequiredSecret(
            region=region.path,
            namespace=namespace,
            name=name,
            type=SecretContent.type,
            keys=keys,
            owner=owner,
            store=external_secrets.describe_store(region, region.secrets),
            entry=entry,
        )


def _required_secret(region: Region, secret: ExternalObject, store: Secrets | None) -> RequiredSecret:
    content = secret.content or SecretContent()
    return RequiredSecret(
        region=region.path,
        namespace=secret.namespace,
        name=secret.name,
        type=content.type,
        keys=content.keys,
        owner=secret.owner,
        store=None if store is None else external_secrets.describe_store(region, store),
        entry=None if store is None else remote_key(region, secret.name),
    )


def _format_region(root: Path, region: Region) -> str:
    by_store = group_by(required_secrets(root, region), lambda secret: secret.store)
    sections = [_format_table(store, secrets) for store, secrets in by_store.items()]
    if not sections:
        sections.append("you do not need to provide any Secrets")
    if identities := required_identities(region):
        table = _align_columns([("PROGRAM", "MUST BE ABLE TO"), *identities.items()])
        sections.append(f"give each of these programs an identity, such as an IAM role\n{table}")
    if issuers := [(str(each.identity), each.owner) for each in required_issuers(region)]:
        table = _align_columns([("ISSUER", "PROVIDED BY"), *issuers])
        sections.append(f"give each of these issuers its credential, such as a CA key or DNS token\n{table}")
    return "\n".join(f"{region.path}: {section}" for section in sections)


def _format_table(store: str | None, secrets: Sequence[RequiredSecret]) -> str:
    rows = [("SECRET", "ENTRY", "CONTENTS", "PROVIDED BY")]
    rows += [
        (f"{secret.namespace}/{secret.name}", secret.entry or "", _describe_content(secret), secret.owner)
        for secret in secrets
    ]
    shown = rows if store is not None else [(row[0], *row[2:]) for row in rows]
    return f"{store or _MANUAL_INSTRUCTION}\n{_align_columns(shown)}"


def _describe_content(secret: RequiredSecret) -> str:
    if secret.type == external_secrets.REGISTRY_SECRET_TYPE:
        return "Docker's config.json"
    return ", ".join(secret.keys) or "keys of your choice"


def _align_columns(rows: Sequence[Sequence[str]]) -> str:
    return "\n".join(f"  {line}" for line in align_columns(rows))
