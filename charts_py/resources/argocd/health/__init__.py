"""The Lua health checks in `argocd-cm`, for kinds whose health Argo CD does not assess by itself."""

from __future__ import annotations

from importlib.resources import files
from typing import Final

from charts_py.contract import names

_PREFIX: Final = "resource.customizations.health"
APPLICATION_KEY: Final = f"{_PREFIX}.argoproj.io_Application"
REDIS_KEY: Final = f"{_PREFIX}.redis.redis.opstreelabs.in_RedisCluster"
RUNTIME_KINDS: Final = ("DWCPFederation", "NovaCronCluster", "NovaCronRegion")
RUNTIME_KEYS: Final = tuple(f"{_PREFIX}.{names.API_GROUP}_{kind}" for kind in RUNTIME_KINDS)


def script(name: str) -> str:
    return files(__name__).joinpath(f"{name}.lua").read_text(encoding="utf-8")


def application_script(custom_check: str | None = None, *, has_mutating_policies: bool = True) -> str:
    """Return the check for Applications. Argo CD has one check per kind, so it includes the user's own."""
    # The body is not indented, because that would change its multi-line strings.
    body = (custom_check or script("other_application")).rstrip()
    setting = f"local HAS_MUTATING_POLICIES = {str(has_mutating_policies).lower()}"
    return f"local function check_other_application()\n{body}\nend\n\n{setting}\n\n{script('application')}"
