"""Recognize the denials with which the hub's policies make a rollout wait. No I/O."""

from __future__ import annotations

import re
from typing import Final

from charts_py.contract import names

ORDER_POLICY: Final = f"{names.PRODUCT}-region-order"
FREEZE_POLICY: Final = f"{names.PRODUCT}-freezes"
"""The prefixes of the policies' names."""

POLICY_PATTERN: Final = f"{ORDER_POLICY}|{FREEZE_POLICY}"

# A policy that fails to evaluate also denies the request, but its message does not describe a wait.
_DENIAL: Final = re.compile(
    rf"ValidatingAdmissionPolicy '(?:{POLICY_PATTERN})[^']*' with binding '[^']*' denied request: "
    r"(?P<reason>(?:waiting for|the environment is frozen) .*)",
    re.DOTALL,
)


def wait_reason(message: str) -> str:
    """Return the policy's own words from an error of the API server, or "" if it is no such denial."""
    match = _DENIAL.search(message)
    return match["reason"] if match else ""
