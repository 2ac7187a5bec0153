"""Lists the generated pages, and the generated tables inside handwritten pages."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from tools.docgen import (
    access,
    alerts,
    cli,
    crds,
    features,
    fleet_file,
    markdown,
    metrics,
    prerequisites_page,
    python_api,
    routes,
    validation_rules,
)

ROOT: Final = Path(__file__).parents[2]

_PAGES: Final = {
    "docs/reference/alerts.md": alerts.page,
    "docs/reference/cli.md": cli.page,
    "docs/reference/crds.md": crds.page,
    "docs/reference/fleet-file.md": fleet_file.page,
    "docs/reference/metrics.md": metrics.page,
    "docs/reference/python-api.md": python_api.page,
    "docs/reference/validation-rules.md": validation_rules.page,
}

_TABLES: Final = {
    "docs/concepts/security-model.md": (access.ports, access.clients),
    "docs/reference/features.md": (features.features,),
    "docs/reference/consensus-api.md": (routes.consensus_api,),
    "docs/reference/node-agent.md": (routes.node_agent, routes.transfer_request),
    "docs/reference/regional-api.md": (routes.regional_api,),
}
"""Each table replaces the table with the same header row."""


def pages(root: Path) -> dict[str, str]:
    """Return the expected content of every fully or partly generated page, by path.

    Raises:
        LookupError: A handwritten page lacks the header row of a generated table.
    """
    generated = {name: generate() for name, generate in _PAGES.items()}
    generated[prerequisites_page.FILE] = prerequisites_page.page(root / "schemas")
    for name, tables in _TABLES.items():
        generated[name] = (root / name).read_text("utf-8")
        for table in [generate() for generate in tables]:
            try:
                generated[name] = markdown.replace_table(generated[name], table)
            except LookupError as error:
                raise LookupError(f"{name}: {error}") from None
    return generated
