"""The agent's configuration: one YAML file in the shape of `charts_py.contract.settings.dwcp.AgentConfig`."""

from __future__ import annotations

import difflib
import os
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Any

from charts_py.contract.processes.commands import CONFIG_VARIABLE
from charts_py.contract.program.user_error import UserError
from charts_py.contract.schema.json_schema import json_schema
from charts_py.contract.schema.load import broken_rules, load
from charts_py.contract.schema.validator import deviations
from charts_py.contract.settings.dwcp import AgentConfig
from dwcp_runtime.node_agent.located_yaml import MOST_BYTES, Lines, MistakeError, read_lines

_NOUNS = {
    "object": "a mapping",
    "array": "a list",
    "string": "text",
    "boolean": "true or false",
    "integer": "an integer",
}


class ConfigError(UserError):
    """With every mistake in the file, a line each."""

    def __init__(self, file: object, *mistakes: MistakeError) -> None:
        super().__init__("\n".join(each.text(str(file)) for each in mistakes))


def config_path(argument: str | None, environment: Mapping[str, str] = os.environ) -> Path:
    """Where the configuration is: the argument, else NOVACRON_CONFIG; ConfigError without both."""
    found = argument or environment.get(CONFIG_VARIABLE)
    if not found:
        message = f"no configuration file specified; pass --config FILE or set {CONFIG_VARIABLE}"
        raise ConfigError("dwcp-runtime", MistakeError(message))
    return Path(found)


def load_config(path: Path) -> AgentConfig:
    try:
        with path.open("rb") as file:
            data = file.read(MOST_BYTES + 1)
    except OSError as error:
        why = (error.strerror or str(error)).lower()
        message = f"cannot be read: {why}; check --config or {CONFIG_VARIABLE}"
        raise ConfigError(path, MistakeError(message)) from None
    except ValueError:
        raise ConfigError(path, MistakeError("not a valid file name")) from None
    return parse_config(data, str(path))


def parse_config(data: bytes, file: str) -> AgentConfig:
    """Raises ConfigError with every mistake; `file` is its name in them."""
    try:
        lines = read_lines(data)
    except MistakeError as mistake:
        raise ConfigError(file, mistake) from None
    mistakes = sorted(_shape_mistakes(lines), key=lambda mistake: (mistake.line or 0, str(mistake.path)))
    if mistakes:
        raise ConfigError(file, *mistakes)
    config = load(AgentConfig, lines.value)
    mistakes = [lines.mistake(broken.message, broken.path) for broken in broken_rules(config)]
    mistakes += _peer_mistakes(config, lines)
    if mistakes:
        raise ConfigError(file, *mistakes)
    return config


def _peer_mistakes(config: AgentConfig, lines: Lines) -> Iterator[MistakeError]:
    """What no rule of the contract can say, because the generator derives peers and never gets them wrong."""
    seen: set[str] = set()
    for at, peer in enumerate(config.peers):
        region = ("peers", at, "region")
        if peer.region == config.region:
            words = f"{peer.region} is the agent's own region; list only other regions as peers"
            yield lines.mistake(words, region)
        if peer.region in seen:
            yield lines.mistake(f"{peer.region} is listed twice; list each region once", region)
        seen.add(peer.region)
        port = int(peer.endpoint.rpartition(":")[2])
        if not 1 <= port <= 65535:
            yield lines.mistake(f"invalid port {port}; allowed: 1 to 65535", ("peers", at, "endpoint"))


def _shape_mistakes(lines: Lines) -> Iterator[MistakeError]:
    for keyword, path, value, schema in deviations(_shape(), lines.value):
        if keyword == "required":
            for key in schema["required"]:
                if key not in value:
                    words = schema["properties"][key]["description"]
                    yield lines.mistake(f"missing: {words}", (*path, key))
        elif keyword == "additionalProperties":
            allowed = list(schema["properties"])
            for key in value:
                if key not in allowed:
                    close = difflib.get_close_matches(key, allowed, 1)
                    meant = f"; did you mean {close[0]}?" if close else ";"
                    words = f"unknown key{meant} allowed: {', '.join(allowed)}"
                    yield lines.mistake(words, (*path, key))
        else:
            yield lines.mistake(_wrong_value(keyword, value, schema), path)


@cache
def _shape() -> dict[str, Any]:
    return json_schema(AgentConfig, strict=True)


def _wrong_value(keyword: str, value: Any, schema: Mapping[str, Any]) -> str:
    found = f"; found {_shown(value)}"
    match keyword:
        case "type":
            return f"must be {_NOUNS[schema['type']]}{_range(schema)}{found}"
        case "enum":
            return f"unsupported value{found}; allowed: {', '.join(map(str, schema['enum']))}"
        case "minimum" | "maximum":
            return f"must be{_range(schema)}{found}"
        case "pattern":
            # Only a setting has a description, not an entry of its list.
            about = f": {schema['description']}" if "description" in schema else ""
            return f"invalid format{about}{found}; allowed: {schema['pattern']}"
    bound = f"{schema[keyword]} or more" if keyword.startswith("min") else f"at most {schema[keyword]}"
    return f"must have {bound} {'characters' if keyword == 'maxLength' else 'entries'}{found}"


def _range(schema: Mapping[str, Any]) -> str:
    low, high = schema.get("minimum"), schema.get("maximum")
    if low is not None and high is not None:
        return f" from {low} to {high}"
    if low is not None:
        return f" >= {low}"
    return f" <= {high}" if high is not None else ""


def _shown(value: Any) -> str:
    if isinstance(value, dict):
        return "a mapping"
    if isinstance(value, list):
        return "a list"
    if value is None:
        return "nothing"
    text = str(value).lower() if isinstance(value, bool) else repr(value)
    return text if len(text) <= 80 else text[:77] + "..."
