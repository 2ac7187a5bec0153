"""Which of the machines of a store somebody brings. A machine is its UUID and its owner, whatever people
call it.

An owner is a name in a certificate. Nothing that a sender says of itself makes it the owner of what others
brought.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import chain, count
from typing import Final

_SHORT_UUID_LENGTH: Final = 8

_SHORT_NAME_LENGTH: Final = 20
"""Signs of a name that are left where the whole one leaves no room for what tells two apart."""


@dataclass(frozen=True, kw_only=True)
class Owner:
    """Who brings machines, by the certificate that let him in."""

    name: str
    names: frozenset[str]
    """His, and those of all between whom and him machines move: they count as one."""
    others: frozenset[str]
    """Everybody else who may bring machines."""


def owner_of(name: str, allowed: Iterable[str], groups: Iterable[Collection[str]]) -> Owner:
    """The owner whose certificate has `name`. `allowed` are the names of all who may bring machines,
    `together` those between which machines move."""
    group_names = frozenset(chain([name], *(each for each in groups if name in each)))
    return Owner(names=group_names, name=name, others=frozenset(allowed) - group_names)


@dataclass(frozen=True, kw_only=True)
class VmMetadata:
    """What a store knows of a machine since its first part arrived."""

    name: str
    """What people call it."""
    uuid: str | None
    """None: its sender told none."""
    owner: str | None
    """Who brought it last; None: nobody had to prove who he is."""


@dataclass(frozen=True, kw_only=True)
class IncomingVm:
    """A machine of which a part arrives."""

    name: str
    uuid: str | None
    owner: Owner | None
    """None: nobody has to prove here who he is, so all count as one."""

    def updated_metadata(self, previous: VmMetadata | None) -> VmMetadata:
        """The machine's from now on. What was known stays so where less is known now."""
        known = previous or VmMetadata(name=self.name, uuid=None, owner=None)
        owner = known.owner if self.owner is None else self.owner.name
        return VmMetadata(name=self.name, uuid=self.uuid or known.uuid, owner=owner)


@dataclass(frozen=True, kw_only=True)
class RecordEvidence:
    """What the copies of a machine say of it."""

    hosts: frozenset[str]
    uuids: frozenset[str | None]
    """None is among them where a copy tells none."""


MetadataByHandle = Mapping[str, VmMetadata | None]
"""By handle; None: a released version has stored it, and marked nothing."""


def is_exact_match(incoming: IncomingVm, metadata: VmMetadata | None) -> bool:
    """Whether it is this machine beyond doubt."""
    if metadata is None or not _is_owned(incoming, metadata):
        return False
    return metadata.uuid == incoming.uuid and (incoming.uuid is not None or metadata.name == incoming.name)


def match_handle(
    incoming: IncomingVm, all_metadata: MetadataByHandle, load_evidence: Callable[[str], RecordEvidence]
) -> str | None:
    """The handle of the machine that it is; None where it is a new one, or could be each of two."""
    exact = [handle for handle, metadata in all_metadata.items() if is_exact_match(incoming, metadata)]
    if exact:
        return preferred_handle(exact, incoming.name)
    compatible = [
        handle
        for handle, metadata in all_metadata.items()
        if _is_compatible(incoming, handle, metadata, load_evidence)
    ]
    return compatible[0] if len(compatible) == 1 else None


def preferred_handle(handles: Iterable[str], name: str) -> str:
    """Where the copies of a machine go that has several handles: its hosts were named together after each had
    brought it."""
    return min(handles, key=lambda handle: (handle != name, handle))


def _is_owned(incoming: IncomingVm, metadata: VmMetadata) -> bool:
    return incoming.owner is None or metadata.owner in incoming.owner.names


def _is_compatible(
    incoming: IncomingVm,
    handle: str,
    metadata: VmMetadata | None,
    load_evidence: Callable[[str], RecordEvidence],
) -> bool:
    """Whether less is known of one of both, and nothing speaks against it."""
    stored = metadata or VmMetadata(name=handle, uuid=None, owner=None)
    if stored.name != incoming.name or (stored.uuid and incoming.uuid and stored.uuid != incoming.uuid):
        return False
    is_owned = _is_owned(incoming, stored)
    if not is_owned and stored.owner is not None:
        return False
    evidence = load_evidence(handle)
    if not is_owned and not _hosts_belong_to(incoming.owner, evidence.hosts):
        return False
    if incoming.uuid is not None:
        return evidence.uuids <= {incoming.uuid}
    return metadata is not None or len(evidence.uuids) <= 1


def _hosts_belong_to(owner: Owner | None, hosts: Collection[str]) -> bool:
    """Whether hosts that called themselves so are the owner's, and can be nobody else's."""
    return owner is None or all(
        any(host_matches_name(host, name) for name in owner.names)
        and not any(host_matches_name(host, name) for name in owner.others)
        for host in hosts
    )


def host_matches_name(host: str, name: str) -> bool:
    """A host may know its name without its domain."""
    short, long = sorted((host.lower(), name.lower()), key=len)
    return bool(short) and f"{long}.".startswith(f"{short}.")


def possible_handles(incoming: IncomingVm) -> Iterator[str]:
    """What a new machine may be called at the store, the best first. It never ends."""
    yield incoming.name
    if incoming.owner is not None:
        yield f"{incoming.name}@{incoming.owner.name}"
    if incoming.uuid is not None:
        yield f"{incoming.name}@{incoming.uuid[:_SHORT_UUID_LENGTH]}"
    for number in count(2):
        yield f"{incoming.name}@{number}"
        yield f"{incoming.name[:_SHORT_NAME_LENGTH]}@{number}"
