"""Read the settings of the DWCP agents from the text of their ConfigMap, which a patch may have changed."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final

from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import load_value

_PEERS: Final = re.compile(r"^peers:\n(?:[- ] [\w .:/\[\]-]*\n)*(?=\w|\Z)", re.MULTILINE)
"""The peers as NovaCron writes them. Each region lists all others, so parsing them takes quadratic time."""


@lru_cache(maxsize=8)
def agent_settings(content: str) -> object:
    """Return the parsed configuration, which may lack `peers`, or None if it is not valid YAML."""
    try:
        return load_value(_PEERS.sub("", content))
    except YamlError:
        return None


def why_unreadable(content: str) -> str:
    """Return why `agent_settings` has none of the settings in `content`, or an empty string."""
    is_readable = not content or isinstance(agent_settings(content), dict)
    return "" if is_readable else "the file is not a valid YAML mapping"
