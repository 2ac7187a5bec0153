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

_SHORT_UUID: Final = 8

_SHORT_NAME: Final = 20
"""Signs of a name that are left where the whole one leaves no room for what tells two apart."""


@dataclass(frozen=True, kw_only=True)
class Owner:
    """Who brings machines, by the certificate that let him in."""

    name: str
    names: frozenset[str]
    """His, and those of all between whom and him machines move: they count as one."""
    others: frozenset[str]
    """Everybody else who may bring machines."""


def owner_of(name: str, allowed: Iterable[str], together: Iterable[Collection[str]]) -> Owner:
    """The owner whose certificate has `name`. `allowed` are the names of all who may bring machines,
    `together` those between which machines move."""
    own = frozenset(chain([name], *(each for each in together if name in each)))
    return Owner(names=own, name=name, others=frozenset(allowed) - own)


@dataclass(frozen=True, kw_only=True)
class Mark:
    """What a store knows of a machine since its first part arrived."""

    name: str
    """What people call it."""
    uuid: str | None
    """None: its sender told none."""
    owner: str | None
    """Who brought it last; None: nobody had to prove who he is."""


@dataclass(frozen=True, kw_only=True)
class Brought:
    """A machine of which a part arrives."""

    name: str
    uuid: str | None
    owner: Owner | None
    """None: nobody has to prove here who he is, so all count as one."""

    def mark(self, before: Mark | None) -> Mark:
        """The machine's from now on. What was known stays so where less is known now."""
        known = before or Mark(name=self.name, uuid=None, owner=None)
        owner = known.owner if self.owner is None else self.owner.name
        return Mark(name=self.name, uuid=self.uuid or known.uuid, owner=owner)


@dataclass(frozen=True, kw_only=True)
class Traces:
    """What the copies of a machine say of it."""

    hosts: frozenset[str]
    uuids: frozenset[str | None]
    """None is among them where a copy tells none."""


Marks = Mapping[str, Mark | None]
"""By handle; None: a released version has stored it, and marked nothing."""


def is_known(brought: Brought, mark: Mark | None) -> bool:
    """Whether it is this machine beyond doubt."""
    if mark is None or not _is_owned(brought, mark):
        return False
    return mark.uuid == brought.uuid and (brought.uuid is not None or mark.name == brought.name)


def find(brought: Brought, marks: Marks, traces: Callable[[str], Traces]) -> str | None:
    """The handle of the machine that it is; None where it is a new one, or could be each of two."""
    known = [handle for handle, mark in marks.items() if is_known(brought, mark)]
    if known:
        return chosen(known, brought.name)
    fitting = [handle for handle, mark in marks.items() if _fits(brought, handle, mark, traces)]
    return fitting[0] if len(fitting) == 1 else None


def chosen(known: Iterable[str], name: str) -> str:
    """Where the copies of a machine go that has several handles: its hosts were named together after each had
    brought it."""
    return min(known, key=lambda handle: (handle != name, handle))


def _is_owned(brought: Brought, mark: Mark) -> bool:
    return brought.owner is None or mark.owner in brought.owner.names


def _fits(brought: Brought, handle: str, mark: Mark | None, traces: Callable[[str], Traces]) -> bool:
    """Whether less is known of one of both, and nothing speaks against it."""
    before = mark or Mark(name=handle, uuid=None, owner=None)
    if before.name != brought.name or (before.uuid and brought.uuid and before.uuid != brought.uuid):
        return False
    is_owned = _is_owned(brought, before)
    if not is_owned and before.owner is not None:
        return False
    found = traces(handle)
    if not is_owned and not _is_from(brought.owner, found.hosts):
        return False
    if brought.uuid is not None:
        return found.uuids <= {brought.uuid}
    return mark is not None or len(found.uuids) <= 1


def _is_from(owner: Owner | None, hosts: Collection[str]) -> bool:
    """Whether hosts that called themselves so are the owner's, and can be nobody else's."""
    return owner is None or all(
        any(is_called(host, name) for name in owner.names)
        and not any(is_called(host, name) for name in owner.others)
        for host in hosts
    )


def is_called(host: str, name: str) -> bool:
    """A host may know its name without its domain."""
    short, long = sorted((host.lower(), name.lower()), key=len)
    return bool(short) and f"{long}.".startswith(f"{short}.")


def possible_handles(brought: Brought) -> Iterator[str]:
    """What a new machine may be called at the store, the best first. It never ends."""
    yield brought.name
    if brought.owner is not None:
        yield f"{brought.name}@{brought.owner.name}"
    if brought.uuid is not None:
        yield f"{brought.name}@{brought.uuid[:_SHORT_UUID]}"
    for number in count(2):
        yield f"{brought.name}@{number}"
        yield f"{brought.name[:_SHORT_NAME]}@{number}"
