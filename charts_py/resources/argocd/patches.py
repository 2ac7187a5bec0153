"""Apply the patches of `argocd.layers` to Applications and AppProjects."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.schema.setting import to_plain_data
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd.layers import RegionLayer


def merged(generated: Mapping[str, Any], patch: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of `generated` with the patch. The entries of a list are appended."""
    result = dict(generated)
    for key, value in to_plain_data(patch).items():
        current = result.get(key)
        if isinstance(value, dict):
            result[key] = merged(current or {}, value)
        elif isinstance(value, list) and current:
            result[key] = [*current, *(entry for entry in value if entry not in current)]
        else:
            result[key] = value
    return result


def patched_project(project: Manifest, layers: Sequence[RegionLayer]) -> Manifest:
    """Return the project of these layers with their patch. Raise UserError if their patches differ."""
    first = layers[0]
    for other in layers:
        if other.settings.project != first.settings.project:
            raise UserError(
                f"argocd.layers.{first.name}.project differs between {first.region.environment} and "
                f"{other.region.environment}, which share the AppProject {project['metadata']['name']}; "
                "use the same patch in both. With `applications: separate`, each team has its own AppProject "
                "in each environment"
            )
    return merged(project, first.settings.project)


def refuse_unknown_layers(environment: Environment, layers: Sequence[RegionLayer]) -> None:
    """Raise UserError if `argocd.layers` has a key that is not among the environment's `layers`."""
    known = {layer.name for layer in layers}
    if unknown := sorted(environment.argocd.layers.keys() - known):
        raise UserError(
            f"fleet/{environment.name}.yaml: argocd.layers has {', '.join(unknown)}, for which there is no "
            f"Application; remove it, or use one of: {', '.join(sorted(known)) or 'none'}. A team is the "
            "layer app/NAME, and needs `applications: separate`"
        )
