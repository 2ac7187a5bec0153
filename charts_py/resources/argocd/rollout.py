"""Rolling a change out to one region after the other.

One Application, the rollout, makes the Applications of all regions, each in a sync wave of its own. Argo CD
begins a wave when everything in the wave before is Healthy, and all regions get the same commit.

Why not the RollingSync of an ApplicationSet: there each Application finds a new commit by itself, so that a
region can start before the regions ahead of it. It also switches off automated sync, and with it self-heal.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any, Final

from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.delivery import ArgoCd

DIRECTORY: Final = "rollouts"
"""Below `argocd/`, with a folder for each rollout: Argo CD reads every Jsonnet file of a folder."""

FILE: Final = "applications.jsonnet"

COMMIT_LENGTH: Final = 40
"""Characters of a full commit hash (SHA-1), which is what Argo CD puts in."""

REGION_WAIT_SECONDS: Final = 300
"""Seconds for which a rollout waits for a region before it looks for a newer commit. A region that takes
longer goes on, and the next ones wait for it all the same."""

HEALTH_KEY: Final = "resource.customizations.health.argoproj.io_Application"
HEALTH_SCRIPT: Final = f"""\
-- An Application that is pinned to a commit is Healthy only when that commit is synced and healthy.
local os = require("os")
local hs = {{status = "Progressing", message = "Waiting for the comparison with Git"}}
local status = obj.status or {{}}
if status.health == nil or status.health.status == nil then
  return hs
end
local source = obj.spec.source or {{}}
if #(source.targetRevision or "") ~= {COMMIT_LENGTH} then
  hs.status = status.health.status
  hs.message = status.health.message or ""
  return hs
end

-- Report a slow sync as Degraded, so that the rollout waiting for it checks for a newer commit.
-- Status timestamps are UTC strings, but os.date formats in the local time zone.
local ahead = os.time() - os.time(os.date("!*t"))
local long_ago = os.date("%Y-%m-%dT%H:%M:%SZ", os.time() - {REGION_WAIT_SECONDS} - ahead)
local function waiting(since)
  if since ~= nil and since < long_ago then
    hs.status = "Degraded"
    hs.message = hs.message .. ". Over {REGION_WAIT_SECONDS // 60} minutes so far; a newer commit would supersede it"
  end
  return hs
end

local sync = status.sync or {{}}
local operation = status.operationState or {{}}
if sync.revision ~= source.targetRevision or operation.phase == "Running" then
  hs.message = operation.message or hs.message
  return waiting(operation.phase == "Running" and operation.startedAt or nil)
end
if sync.status ~= "Synced" then
  if operation.phase == "Failed" or operation.phase == "Error" then
    hs.status = "Degraded"
  end
  hs.message = operation.message or "OutOfSync"
  return hs
end
hs.status = status.health.status
hs.message = status.health.message or hs.status
if hs.status == "Progressing" then
  return waiting(status.health.lastTransitionTime)
end
return hs
"""
"""Without this script Argo CD doesn't judge an Application's health, and no wave waits for the one before."""


def directory(environment: str, layer: str) -> str:
    return f"{DIRECTORY}/{environment}/{layer}"


def source(argocd: ArgoCd, path: str) -> dict[str, Any]:
    return {
        "repoURL": argocd.repo_url,
        "targetRevision": argocd.revision,
        "path": path,
        # Argo CD puts the commit in that it rolls out.
        "directory": {"jsonnet": {"tlas": [{"name": "commit", "value": "$ARGOCD_APP_REVISION"}]}},
    }


def to_jsonnet(applications: Sequence[Manifest]) -> str:
    """What makes these Applications, all at the commit that it is given.

    In Jsonnet, because Argo CD evaluates that itself. What all have in common stands once, so that one
    changed setting of many regions is one changed line.
    """
    common = _common(applications)
    differences = [_without(application, common) for application in applications]
    return (
        "// One Application per region, each in its own sync wave, in rollout order.\n"
        f"local common = {_json(common)};\n"
        f"local regions = {_json(differences)};\n"
        "function(commit) [\n"
        "  std.mergePatch(common, region) + {spec+: {source+: {targetRevision: commit}}}\n"
        "  for region in regions\n"
        "]\n"
    )


def from_jsonnet(text: str) -> list[Manifest]:
    """The Applications that a program of `program` makes, without their commit; none for another text."""
    try:
        common, regions = (
            json.JSONDecoder().raw_decode(text.partition(f"local {name} = ")[2])[0]
            for name in ("common", "regions")
        )
    except ValueError:
        return []
    return [_merged(common, region) for region in regions]


def _merged(common: Any, override: Any) -> Any:
    """As `std.mergePatch` does it."""
    if not isinstance(common, dict) or not isinstance(override, dict):
        return override
    return {**common, **{key: _merged(common.get(key), value) for key, value in override.items()}}


def _json(value: Any) -> str:
    return json.dumps(value, indent=2, ensure_ascii=False)


def _common(values: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """The fields that are equal in all, at any depth. A list counts as one value."""
    first, *others = values
    shared: dict[str, Any] = {}
    for key, value in first.items():
        other_values = [other.get(key) for other in others]
        if all(each == value for each in other_values):
            shared[key] = value
        elif isinstance(value, dict) and all(isinstance(each, dict) for each in other_values):
            shared[key] = _common([value, *(each for each in other_values if isinstance(each, dict))])
    return {key: value for key, value in shared.items() if value != {}}


def _without(value: dict[str, Any], common: dict[str, Any]) -> dict[str, Any]:
    return {
        key: _without(entry, common[key]) if key in common and isinstance(entry, dict) else entry
        for key, entry in value.items()
        if key not in common or common[key] != entry
    }
