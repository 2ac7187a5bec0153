"""The layout of a fleet repository. All paths are relative to its root.

Synth deletes two obsolete kinds of file. `CHART+ID.helm` has a header line, then the arguments of a
`cdk8s.Helm` as JSON, so synth also warns that the Git history may hold credentials. `app.sources` has only
line numbers, which NovaCron derives from the app.
"""

from __future__ import annotations

import re
from typing import Final

from charts_py.contract.names import APP_PART

GENERATED: Final = "generated"
"""The generated manifests of all regions, in `ENVIRONMENT/REGION/LAYER`."""

REVIEW_SETTINGS: Final = ".novacron-review.yaml"
"""The settings for hand-written Applications, in the root of the Git repository."""

WAIVERS: Final = ".novacron-waivers"
"""The directory in the root of the Git repository that has one file for each change with accepted risks."""

ARGOCD: Final = "argocd"
"""The generated Argo CD objects that deploy `GENERATED`."""

INSTALL: Final = "install"
"""The subdirectory of `ARGOCD` with the manifests that an administrator applies to each Argo CD instance."""

APP: Final = "fleet/app/main.py"
"""The user's cdk8s app. Its directory also holds the modules, Helm charts and YAML that the app reads."""

ALL_ENVIRONMENTS: Final = "_all"
"""Stands for every environment in `fleet/` and `fleet/manifests/`. No environment can have this name."""

OVERRIDES: Final = "fleet/overrides"
"""The files that `novacron override` writes, in `LAYER/ENVIRONMENT.yaml`."""

APP_VALUES: Final = "values"
"""The key of a region in the fleet file that holds the settings of the user's app."""

SCHEMAS: Final = "schemas"
"""Schemas of third-party kinds. They take precedence over the schemas that NovaCron bundles."""

STATE: Final = ".novacron"
"""State that persists between runs, and locally built tools. Git ignores all of it except `EDITOR_SCHEMA`."""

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
"""Preserves the directory of an Application that has no objects left. Argo CD prunes nothing if a path is
missing.
"""

GRANTS_FILE: Final = "grants.txt"
"""In `core/app/CHART/`: the access that the chart no longer declares, marked `kept` or `revoked`."""

# Synth no longer writes the next two kinds of file, but an upgraded repository and its history contain them.

SOURCE_MAP_FILE: Final = "app.sources"
"""Releases 3.1 to 3.3 wrote the lines of the user's app to such files in the directory of each region."""

HELM_RECORD_SUFFIX: Final = ".helm"
"""Only 3.5.0 wrote these files. They can contain credentials, so no report shows them."""

_NAME: Final = "[^/]+"
"""Matches one segment of a path."""

_MOVED: Final = "moved"
_MOVED_COPY: Final = re.compile(rf"(?P<directory>{GENERATED}/.+)/{_MOVED}/{_NAME}/{_NAME}\.jsonnet")
"""Matches `DIRECTORY/moved/NEW_OWNER/OBJECT.jsonnet`, where the object's file used to be in `DIRECTORY`."""

_CHART_FILES: Final = (
    # Copies of the objects that have moved to a chart: generated/.../moved/CHART/FILE
    re.compile(rf"(?P<directory>{GENERATED}/.+/{_MOVED}/{_NAME})/{_NAME}"),
    # The chart's objects: generated/ENVIRONMENT/REGION/app/CHART/...
    re.compile(rf"(?P<directory>{GENERATED}/{_NAME}/{_NAME}/{APP_PART}/{_NAME})/.+"),
    # Its objects in a platform layer: generated/ENVIRONMENT/REGION/LAYER/app/CHART/...
    re.compile(rf"(?P<directory>{GENERATED}/{_NAME}/{_NAME}/{_NAME}/{APP_PART}/{_NAME})/.+"),
    # Its Argo CD objects on a hub: argocd/applicationsets/app/ENVIRONMENT/CHART/...
    re.compile(rf"(?P<directory>{ARGOCD}/applicationsets/{APP_PART}/{_NAME}/{_NAME})/.+"),
    # Its other Argo CD objects: argocd/ENVIRONMENT/REGION/app/CHART/... and
    # argocd/rollouts/ENVIRONMENT/app/CHART/...
    re.compile(rf"(?P<directory>{ARGOCD}/{_NAME}/{_NAME}/{APP_PART}/{_NAME})/.+"),
)
"""The files that belong to one chart. The first match counts, because a moved copy can be inside the
directory of the chart that the object has left.
"""


def layer_directory(environment: str, region: str, layer: str) -> str:
    """Return the directory of one layer of a region. One Argo CD Application syncs it."""
    return f"{GENERATED}/{environment}/{region}/{layer}"


def containing_layer_directory(path: str) -> str | None:
    """Return the `layer_directory` that contains the file `path`, or None if there is none."""
    match path.split("/"):
        case [root, environment, region, layer, _, *_] if root == GENERATED:
            return layer_directory(environment, region, layer)
    return None


def application_directories(path: str) -> list[str]:
    """Return the directories whose Application may sync the file `path`: its chart's, then its layer's."""
    layer = containing_layer_directory(path)
    if layer is None:
        return []
    chart, is_directory, _ = path.removeprefix(f"{layer}/").partition("/")
    return [f"{layer}/{chart}", layer] if is_directory and layer.endswith(f"/{APP_PART}") else [layer]


def chart_directory(path: str) -> str | None:
    """Return the directory around the file `path` that only one chart writes to, or None if there is none.

    Releases 3.2 and 3.3 also wrote an index and a source map to each of these directories.
    """
    for pattern in _CHART_FILES:
        if match := pattern.fullmatch(path):
            return match["directory"]
    return None


def moved_copy_path(old_path: str, new_path: str) -> str:
    """Return the file that stops the Application of `old_path` from pruning an object that has moved.

    `old_path` is the object's previous file, or its previous copy.
    """
    # If the object moves again, the new copy goes beside the previous one instead of below it.
    previous_copy = _MOVED_COPY.fullmatch(old_path)
    directory = previous_copy["directory"] if previous_copy else old_path.rpartition("/")[0]
    new_owner = application_directories(new_path)[0].rpartition("/")[2]
    object_name = new_path.rpartition("/")[2].removesuffix(".yaml")
    return f"{directory}/{_MOVED}/{new_owner}/{object_name}.jsonnet"


def is_moved_copy(path: str) -> bool:
    """Return whether a path is the result of `moved_copy_path`."""
    return _MOVED_COPY.fullmatch(path) is not None


def path_in_region(path: str) -> str:
    """Return the part of a path below `generated/ENVIRONMENT/REGION/`, such as `app/shop`."""
    _generated, _environment, _region, rest = path.split("/", 3)
    return rest
