"""The facts about a cluster that validation needs besides its objects."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from charts_py.contract.external import ExternalObject
    from charts_py.contract.finding import Finding
    from charts_py.contract.manifest import ObjectId


@dataclass(frozen=True, kw_only=True)
class ValidationContext:
    external: Sequence[ExternalObject] = ()
    """The objects that exist although no manifest defines them."""
    schema_version: str = ""
    """The Kubernetes version for the schema check. Without it, schemas are not checked."""
    synth_checks_schemas: bool = False
    """Whether these are a fleet's generated objects, which synth writes only if they match their schemas."""
    is_accepted: Callable[[Finding], bool] = lambda finding: False
    """Returns whether the user has waived or ignored a finding."""
    unread_namespaces: Collection[str] = ()
    """The namespaces that may have further objects, from sources that were not rendered."""
    over_limit_namespaces: Collection[str] = ()
    """The unread namespaces whose sources were omitted only to save time."""
    encrypted_namespaces: Collection[str] = ()
    """The namespaces that may have further Secrets, from files that were not decrypted."""
    was_in_use: Callable[[ObjectId], bool] = lambda target: False
    """Returns whether a deployed file already had the name of an object as a value before the change."""
    unsynced: Collection[ObjectId] = ()
    """The objects that are only assumed to be deployed."""
    is_whole_change_known: bool = True
    """False if a removed object may have moved to a source that could not be evaluated."""
