"""Argo CD sync waves: the annotation that sets the order in which a region's objects are applied."""

from __future__ import annotations

from enum import IntEnum
from typing import Final

_FIRST: Final = -10
_LAST: Final = 0


class Wave(IntEnum):
    """The sync wave of an object. Lower waves are applied first.

    There are only two waves: the objects that must exist before pods start, and everything else. Argo CD
    waits for a wave to become healthy before it starts the next one, and it syncs no newer commit in the
    meantime. It does not wait for the last wave. An object that may be slow to become healthy, or may never
    do so, therefore belongs in the last wave. Otherwise a stuck commit would block the commit that fixes it.
    Within a wave, Argo CD applies namespaces, CRDs and roles before the objects that need them.

    Each member names a category of objects, so choose the one that describes your object.
    """

    NAMESPACES = _FIRST
    DEFINITIONS = _FIRST
    CLASSES = _FIRST
    POLICIES = _FIRST
    IDENTITIES = _FIRST
    CONFIGURATION = _FIRST
    PROPAGATION = -5
    """The only exception: Karmada's PropagationPolicy goes between the two. It has no health to wait for."""
    CERTIFICATES = _LAST
    OPERATOR = _LAST
    CONSENSUS = _LAST
    NETWORK = _LAST
    API = _LAST
    TRAFFIC = _LAST
    SCALING = _LAST
    OPERATIONS = _LAST
    CLUSTERS = _LAST
    ADD_ONS = _LAST
    """Objects whose CRDs a cluster may lack. The sync then fails, but only after applying all others."""
