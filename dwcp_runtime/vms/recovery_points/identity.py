"""Decide which stored VM an incoming file belongs to. No I/O.

A VM is identified by its UUID and its owner. The owner is the name in the sender's certificate, so nothing
that a sender claims about itself gives it access to the VMs of other hosts.

A known UUID under a new name is the same VM only if it cannot be a clone that kept the UUID.

These cases create a second entry:

- A VM that was deleted and rebuilt under its name, on the same host. The old entry is marked as superseded. A
  failover starts only the new VM, or neither if that has no recovery point yet. A script for the old VM needs
  `&point=`.
- A VM that has the name of a VM on another host. A failover starts the one with the newer recovery point, and
  reports the other as failed.
- A clone with a new name and the old UUID, or a VM that was renamed under plain QEMU. A failover starts
  neither until the user chooses with `--only`.

A VM that is renamed on its libvirt host keeps its entry under the old name, and fails over under the new one.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import chain, count
from typing import Final

CLONES_KEEP_UUID: Final = ("libvirt", "qemu")
"""The hypervisors whose UUID is part of a configuration that users copy."""

_SHORT_UUID_LENGTH: Final = 8

_SHORT_NAME_LENGTH: Final = 20
"""Characters of a VM name to keep if the full name leaves no space for a distinguishing suffix."""


@dataclass(frozen=True, kw_only=True)
class Owner:
    """A host that sends VMs, as identified by its client certificate."""

    name: str
    names: frozenset[str]
    """Its own name and those of the hosts in its groups. VMs migrate between them, so they count as one
    owner.
    """
    others: frozenset[str]
    """The names of all other hosts that may send VMs."""


def owner_of(name: str, allowed: Iterable[str], groups: Iterable[Collection[str]]) -> Owner:
    """Return the owner whose certificate has `name`.

    Args:
        allowed: The names of all hosts that may send VMs.
        groups: The sets of hosts between which VMs migrate.
    """
    group_names = frozenset(chain([name], *(each for each in groups if name in each)))
    return Owner(names=group_names, name=name, others=frozenset(allowed) - group_names)


@dataclass(frozen=True, kw_only=True)
class VmMetadata:
    """The identity of a stored VM, which is recorded when its first file arrives."""

    name: str
    """The VM's name on its host."""
    uuid: str | None
    """None if the sender did not provide one."""
    owner: str | None
    """The host that last sent the VM, or None if senders were not authenticated."""


@dataclass(frozen=True, kw_only=True)
class IncomingVm:
    """The VM that an incoming file belongs to, as its sender describes it."""

    name: str
    uuid: str | None
    owner: Owner | None
    """None if this receiver does not authenticate senders, in which case they all count as one owner."""

    def updated_metadata(self, previous: VmMetadata | None) -> VmMetadata:
        """Return the VM's new metadata. A UUID or owner that the sender does not provide keeps its value."""
        known = previous or VmMetadata(name=self.name, uuid=None, owner=None)
        owner = known.owner if self.owner is None else self.owner.name
        return VmMetadata(name=self.name, uuid=self.uuid or known.uuid, owner=owner)


@dataclass(frozen=True, kw_only=True)
class RecordEvidence:
    """What the records of a VM's recovery points say about its identity."""

    hosts: frozenset[str]
    uuids: frozenset[str | None]
    """Includes None if a record has no UUID."""
    name: str | None
    hypervisor: str | None
    """`name` and `hypervisor` come from the last recovery point that is not diverged, if there is one."""


MetadataByHandle = Mapping[str, VmMetadata | None]
"""The value is None for a VM that an earlier release stored without metadata."""


def is_exact_match(incoming: IncomingVm, metadata: VmMetadata | None) -> bool:
    """Return whether the metadata identifies the incoming VM beyond doubt."""
    if metadata is None or not _is_owned(incoming, metadata):
        return False
    return (metadata.uuid, metadata.name) == (incoming.uuid, incoming.name)


def match_handle(
    incoming: IncomingVm, all_metadata: MetadataByHandle, load_evidence: Callable[[str], RecordEvidence]
) -> str | None:
    """Return the handle of the stored VM that matches, or None if the VM is new or the match is ambiguous."""
    exact = [handle for handle, metadata in all_metadata.items() if is_exact_match(incoming, metadata)]
    if exact:
        return preferred_handle(exact, incoming.name)
    renamed = [
        handle
        for handle, metadata in all_metadata.items()
        if _is_renamed(incoming, handle, metadata, load_evidence)
    ]
    if renamed:
        return preferred_handle(renamed, incoming.name)
    compatible = [
        handle
        for handle, metadata in all_metadata.items()
        if _is_compatible(incoming, handle, metadata, load_evidence)
    ]
    return compatible[0] if len(compatible) == 1 else None


def preferred_handle(handles: Iterable[str], name: str) -> str:
    """Choose the handle that receives new recovery points if a VM has several.

    That happens when hosts are put into one group after each of them has sent the VM.
    """
    return min(handles, key=lambda handle: (handle != name, handle))


def _is_owned(incoming: IncomingVm, metadata: VmMetadata) -> bool:
    return incoming.owner is None or metadata.owner in incoming.owner.names


def _is_renamed(
    incoming: IncomingVm,
    handle: str,
    metadata: VmMetadata | None,
    load_evidence: Callable[[str], RecordEvidence],
) -> bool:
    """Return whether the incoming VM is the stored one under another name, as opposed to a clone of it."""
    if metadata is None or incoming.uuid is None or metadata.uuid != incoming.uuid:
        return False
    if not _is_owned(incoming, metadata):
        return False
    evidence = load_evidence(handle)
    if evidence.hypervisor not in CLONES_KEEP_UUID or evidence.name == incoming.name:
        return True
    # A failover to Proxmox VE names the VM after its new ID.
    if incoming.name.isdecimal():
        return True
    # One libvirt host cannot have two domains with the same UUID.
    is_same_host = incoming.owner is None or incoming.owner.name == metadata.owner
    return evidence.hypervisor == "libvirt" and is_same_host


def _is_compatible(
    incoming: IncomingVm,
    handle: str,
    metadata: VmMetadata | None,
    load_evidence: Callable[[str], RecordEvidence],
) -> bool:
    """Return whether the two VMs can be the same, given that one lacks a UUID or an owner."""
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
    """Return whether each of these self-reported host names matches the owner and no other sender."""
    return owner is None or all(
        any(host_matches_name(host, name) for name in owner.names)
        and not any(host_matches_name(host, name) for name in owner.others)
        for host in hosts
    )


def host_matches_name(host: str, name: str) -> bool:
    """Return whether two host names match. A host may know its name without the domain."""
    short, long = sorted((host.lower(), name.lower()), key=len)
    return bool(short) and f"{long}.".startswith(f"{short}.")


def possible_handles(incoming: IncomingVm) -> Iterator[str]:
    """Yield an endless sequence of handles for a new VM, in order of preference."""
    yield incoming.name
    if incoming.owner is not None:
        yield f"{incoming.name}@{incoming.owner.name}"
    if incoming.uuid is not None:
        yield f"{incoming.name}@{incoming.uuid[:_SHORT_UUID_LENGTH]}"
    for number in count(2):
        yield f"{incoming.name}@{number}"
        yield f"{incoming.name[:_SHORT_NAME_LENGTH]}@{number}"
