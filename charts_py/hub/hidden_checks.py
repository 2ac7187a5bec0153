"""Find the user's health checks that NovaCron's keys in `argocd-cm` would hide. No I/O.

Argo CD runs one check per kind. The key of a kind overrides wildcards and the older, combined key.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Final

from charts_py.contract.accessors import text
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import load_value
from charts_py.resources.argocd import health

_COMBINED_KEY: Final = "resource.customizations"
_ALL_KINDS_KEY: Final = "resource.customizations.health.all"
_EARLIER_REDIS_CHECKS: Final = ("f823e1a884658664", "d2b762d9da682636")
"""The `_digest` of NovaCron's check for Redis in 3.2.0 to 3.4.0, and in 3.5.0 and 3.6.0."""


@dataclass(frozen=True, kw_only=True)
class HiddenCheck:
    location: str
    advice: str


def find_hidden_check(generated: Mapping[str, str], live: Mapping[str, str]) -> HiddenCheck | None:
    """Compare the generated and the live `data` of `argocd-cm`."""
    patterns = _combined_patterns(live)
    lacks_custom_check = health.script("other_application").strip() in generated.get(
        health.APPLICATION_KEY, ""
    )
    if lacks_custom_check and (location := _fallback_check(health.APPLICATION_KEY, live, patterns)):
        advice = "copy that Lua script to argocd.customHealthCheck, and run `novacron synth`"
        return HiddenCheck(location=location, advice=advice)

    redis = _group_and_kind(health.REDIS_KEY)
    if _is_generated_redis_check(live.get(health.REDIS_KEY, "")) and redis in patterns:
        advice = f"move that script to the key {health.REDIS_KEY}, in place of NovaCron's, or remove it"
        return HiddenCheck(location=f"{_COMBINED_KEY} ({redis})", advice=advice)
    return None


def own_redis_check(live: Mapping[str, str]) -> str | None:
    """Return the location of the user's check that Argo CD runs for RedisClusters, if any."""
    if script := live.get(health.REDIS_KEY):
        return None if _is_generated_redis_check(script) else health.REDIS_KEY
    return _fallback_check(health.REDIS_KEY, live, _combined_patterns(live))


def _is_generated_redis_check(script: str) -> bool:
    """Return False for an edited copy too, because it belongs to the user."""
    return _digest(script) in (_digest(health.script("redis")), *_EARLIER_REDIS_CHECKS)


def _digest(script: str) -> str:
    return hashlib.sha256(script.strip().encode()).hexdigest()[:16]


def _fallback_check(key: str, live: Mapping[str, str], patterns: list[str]) -> str | None:
    """Return the location of the user's check that Argo CD runs for a kind unless `key` is set."""
    kind = _group_and_kind(key)
    for pattern in [kind] if kind in patterns else patterns:
        if fnmatchcase(kind, pattern):
            return f"{_COMBINED_KEY} ({pattern})"
    return _ALL_KINDS_KEY if live.get(_ALL_KINDS_KEY) else None


def _combined_patterns(live: Mapping[str, str]) -> list[str]:
    """Return the `GROUP/KIND` patterns that have a health check under the combined key."""
    try:
        entries = load_value(live.get(_COMBINED_KEY, ""))
    except YamlError:
        return []  # Argo CD cannot run these checks either, and reports the error on every Application.
    if not isinstance(entries, dict):
        return []
    return [str(pattern) for pattern, entry in entries.items() if text(entry, "health.lua")]


def _group_and_kind(key: str) -> str:
    return key.removeprefix(f"{_COMBINED_KEY}.health.").replace("_", "/")
