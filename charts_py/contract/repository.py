"""The layout of a fleet repository. All paths are relative to its root."""

from __future__ import annotations

import re
from typing import Final

from charts_py.contract.names import APP_PART

GENERATED: Final = "generated"
"""The generated manifests of all regions, in `ENVIRONMENT/REGION/LAYER`."""

REVIEW_SETTINGS: Final = ".novacron-review.yaml"
"""The settings for hand-written Applications, in the root of the Git repository."""
ARGOCD: Final = "argocd"

INSTALL: Final = "install"
"""The subdirectory of `ARGOCD` with the manifests that an administrator applies to each Argo CD instance."""

APP: Final = "fleet/app/main.py"
"""The user's cdk8s app. Its directory also holds the modules, Helm charts and YAML that the app reads."""

OVERRIDES: Final = "fleet/overrides"
"""The files that `novacron override` writes, in `LAYER/ENVIRONMENT.yaml`."""

APP_VALUES: Final = "values"
"""The key of a region in the fleet file that holds the settings of the user's app."""

SCHEMAS: Final = "schemas"
"""Schemas of third-party kinds. They take precedence over the schemas that NovaCron bundles."""

STATE: Final = ".novacron"
"""State that is kept between runs, and locally built tools. Git ignores all of it except `EDITOR_SCHEMA`."""

TOOLS: Final = f"{STATE}/bin"

EDITOR_SCHEMA: Final = f"{STATE}/fleet.schema.json"
"""The JSON Schema that editors use to complete and validate fleet files. Every run that reads the fleet
updates it.
"""


USER_COMPONENT: Final = "own"
"""The name of the component that holds the user's objects from `fleet/manifests/`."""

FORGOTTEN_FILE: Final = "forgotten.txt"
"""The file in `argocd/` that counts the runs of `--forget-removed`. It distinguishes records that a commit
has dropped on purpose from those that a revert or a merge conflict has lost.
"""

EMPTIED_FILE: Final = "emptied.txt"
"""Keeps the directory of an Application that has no objects left. Argo CD prunes nothing if a path is
missing.
"""

GRANTS_FILE: Final = "grants.txt"
"""In `core/app/CHART/`: the access that the chart no longer declares, and whether it is kept or revoked."""

HELM_RECORD_SUFFIX: Final = ".helm"
"""Only 3.5.0 wrote these files. They can contain credentials, so no report shows them."""

SOURCE_MAP_FILE: Final = "app.sources"
"""Releases 3.1 to 3.3 wrote the lines of the user's app to such files in the directory of each region."""

_MOVED: Final = "moved"
_MOVED_COPY: Final = re.compile(rf"({GENERATED}/.+)/{_MOVED}/[^/]+/([^/]+)\.jsonnet")
_CHART_DIRECTORY: Final = re.compile(
    rf"({GENERATED}/.+/{_MOVED}/[^/]+)/[^/]+"
    rf"|({GENERATED}/[^/]+/[^/]+/(?:[^/]+/)??{APP_PART}/[^/]+)/.+"
    rf"|({ARGOCD}/(?:applicationsets/{APP_PART}/[^/]+|[^/]+/[^/]+/{APP_PART})/[^/]+)/.+"
)


def layer_directory(environment: str, region: str, layer: str) -> str:
    """Return the directory of one layer of a region. One Argo CD Application syncs it."""
    return f"{GENERATED}/{environment}/{region}/{layer}"


def containing_layer_directory(path: str) -> str | None:
    """Return the `layer_directory` that contains the file `path`, or None if there is none."""
    segments = path.split("/")
    return "/".join(segments[:4]) if segments[0] == GENERATED and len(segments) > 4 else None


def application_directories(path: str) -> list[str]:
    """Return the directories whose Application may sync the file `path`: its chart's, then its layer's."""
    layer = containing_layer_directory(path)
    if layer is None:
        return []
    chart, is_directory, _ = path.removeprefix(f"{layer}/").partition("/")
    return [f"{layer}/{chart}", layer] if is_directory and layer.endswith(f"/{APP_PART}") else [layer]


def chart_directory(path: str) -> str | None:
    """Return the directory around the file `path` that only one chart writes to, or None if there is none.

    Releases 3.2 and 3.3 gave such a directory its own index and source map.
    """
    match = _CHART_DIRECTORY.fullmatch(path)
    return None if match is None else match[1] or match[2] or match[3]


def moved_copy_path(old_path: str, new_path: str) -> str:
    """Return the file that keeps the Application of `old_path` from pruning an object that has moved.

    `old_path` is the object's previous file, or its previous copy.
    """
    copy = _MOVED_COPY.fullmatch(old_path)
    directory = copy[1] if copy else old_path.rpartition("/")[0]
    owner = application_directories(new_path)[0].rpartition("/")[2]
    file = new_path.rpartition("/")[2].removesuffix(".yaml")
    return f"{directory}/{_MOVED}/{owner}/{file}.jsonnet"


def is_moved_copy(path: str) -> bool:
    """Return whether a path is the result of `moved_copy_path`."""
    return _MOVED_COPY.fullmatch(path) is not None


def path_in_region(path: str) -> str:
    """Return the part of a path below `generated/ENVIRONMENT/REGION/`, such as `app/shop`."""
    _generated, _environment, _region, rest = path.split("/", 3)
    return rest
