"""Validate a parsed fleet file against its JSON Schema, and turn each violation into a readable problem."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Final

from charts_py.contract.finding import Cause, Finding
from charts_py.contract.schema import patterns
from charts_py.contract.schema.json_schema import key_schema
from charts_py.contract.schema.setting import matches
from charts_py.contract.schema.validator import Violation, iter_violations
from charts_py.contract.settings import backup_schedules, rates
from charts_py.contract.third_party import KUBERNETES_VERSIONS
from charts_py.fleet.fleet_schema import fleet_file_schema
from charts_py.fleet.problem import SourceFile, quoted
from charts_py.fleet.suggestions import closest_match, spelling_hint
from charts_py.inputs.positions import KeyPath, Mark, Node

_TYPE_NAMES: Final = {
    "object": "a mapping",
    "array": "a list",
    "string": "text",
    "boolean": "true or false",
    "integer": "a whole number",
    "number": "a number",
}
_MAX_MISSPELLED_KEYS: Final = 20
"""Suggestions are computed only for mappings with at most this many unknown keys. A mapping with more is not
misspelled, but something else entirely.
"""


def find_schema_problems(
    root: Node, source: SourceFile, other_schema: dict[str, Any] | None = None
) -> tuple[Finding, ...]:
    """Return one problem for each key or value that violates the schema, by default that of a fleet file."""
    schema = other_schema or fleet_file_schema()
    value = root.value if other_schema else _without_unset(root.value, schema)
    problems: dict[tuple[KeyPath, Cause], Finding] = {}
    for violation in iter_violations(schema, value):
        for problem in _violation_problems(violation, root, source, schema):
            problems.setdefault((problem.keys, problem.location), problem)
    return tuple(problems.values())


def _without_unset(value: Any, schema: dict[str, Any]) -> Any:
    """Drop required keys that are null, and the nulls in regions, which remove a default of any type."""
    if not isinstance(value, dict):
        return value
    remaining = {
        key: entry for key, entry in value.items() if entry is not None or key not in schema["required"]
    }
    if isinstance(remaining.get("regions"), list):
        region = schema["properties"]["regions"]["items"]
        remaining["regions"] = [_without_null(each, region) for each in remaining["regions"]]
    return remaining


def _without_null(value: Any, schema: dict[str, Any]) -> Any:
    """Drop the nulls of known keys. An unknown key is kept, so that it is reported."""
    if not isinstance(value, dict):
        return value
    known = schema["properties"] if schema.get("additionalProperties") is False else value
    return {
        key: _without_null(entry, key_schema(schema, key))
        for key, entry in value.items()
        if entry is not None or key not in known
    }


def describe_node(node: Node) -> str:
    """Describe a value for an error message: a scalar as it was written, and anything else by its type."""
    if isinstance(node.value, dict):
        return "a mapping"
    if isinstance(node.value, list):
        return "a list"
    if node.value is None:
        return "nothing"
    if isinstance(node.value, str):
        return quoted(node.value)
    return f"{'' if isinstance(node.value, bool) else 'the number '}{node.raw or node.value}"


def _violation_problems(
    violation: Violation, root: Node, source: SourceFile, root_schema: dict[str, Any]
) -> Iterator[Finding]:
    path, schema = violation.path, violation.schema
    entry = root.find(path)
    node = root if entry is None else entry.node
    match violation.keyword:
        case "additionalProperties":
            allowed = tuple(schema["properties"])
            unknown = [key for key in node.entries if key not in schema["properties"]]
            for key in unknown:
                if hint := spelling_hint((*path, key)):
                    yield source.problem(
                        node.entries[key].mark, (*path, key), f"unknown key; {hint}", found=str(key)
                    )
                    continue
                yield source.problem(
                    node.entries[key].mark,
                    (*path, key),
                    "unknown key",
                    found=str(key),
                    allowed=allowed,
                    nearest=_suggest_key(str(key), schema) if len(unknown) <= _MAX_MISSPELLED_KEYS else None,
                )
        case "required":
            for key in schema["required"]:
                if key not in violation.value:
                    description = schema["properties"][key].get("description", "")
                    located = node.entries.get(key, entry)
                    mark = Mark(1, 1) if located is None else located.mark
                    yield source.problem(
                        mark, (*path, key), f"required key is missing: {description}".rstrip(": ")
                    )
        case "type":
            yield _wrong_type_problem(node, path, schema, source, is_required=_is_required(root_schema, path))
        case "enum":
            allowed = tuple(str(choice) for choice in schema["enum"])
            suggestion = closest_match(str(node.value), allowed)
            yield source.problem(
                node.mark,
                path,
                "unsupported value",
                found=describe_node(node),
                allowed=allowed,
                nearest=suggestion,
            )
        case _:
            message = _limit_message(violation.keyword, schema)
            if path == ("regions",) and schema.get("maxItems", 0) < len(node.entries):
                message += (
                    ", because the API server cannot validate a longer list; move the other regions to "
                    "another environment"
                )
            is_quantity = schema.get("pattern") == patterns.QUANTITY
            yield source.problem(
                node.mark,
                path,
                message,
                found=_actual_value(violation.keyword, node),
                nearest=_suggest_quantity(str(node.value)) if is_quantity else None,
            )


def _is_required(schema: dict[str, Any], path: KeyPath) -> bool:
    for step in path[:-1]:
        schema = key_schema(schema, step)
    return bool(path) and path[-1] in schema.get("required", ())


def _wrong_type_problem(
    node: Node, path: KeyPath, schema: dict[str, Any], source: SourceFile, *, is_required: bool
) -> Finding:
    expected_type = schema["type"]
    allowed = tuple(str(choice) for choice in schema.get("enum", ()))
    message = f"must be {_TYPE_NAMES[expected_type]}"
    if expected_type == "integer" and _range_text(schema):
        message += f" {_range_text(schema)}"
    if node.value is None and not is_required:
        message += "; omit the key to use its default"
    elif expected_type == "string" and node.value is not None and node.raw is not None:
        if (allowed and node.raw not in allowed) or not matches(schema.get("pattern", ""), node.raw):
            message += (
                f" in quotes: {describe_pattern(schema['pattern'])}" if "pattern" in schema else " in quotes"
            )
        else:
            message += f'; quote it: "{node.raw}"'
            allowed = ()
    elif expected_type == "object" and (hint := spelling_hint(path)):
        message += f"; {hint}"
    elif expected_type == "array" and not isinstance(node.value, dict):
        message += f", as in [{node.raw or quoted(str(node.value))}]"
    return source.problem(node.mark, path, message, found=describe_node(node), allowed=allowed)


def _limit_message(keyword: str, schema: dict[str, Any]) -> str:
    value = schema[keyword]
    match keyword:
        case "pattern":
            return f"must be {describe_pattern(value)}"
        case "minimum" | "maximum":
            return f"must be {_range_text(schema)}"
        case "maxLength":
            return f"must have at most {value} characters"
        case "minItems" | "maxItems":
            bound = "least" if keyword == "minItems" else "most"
            return f"must have at {bound} {value} {'entry' if value == 1 else 'entries'}"
    raise AssertionError("every keyword is above")


def _actual_value(keyword: str, node: Node) -> str:
    if keyword in ("maxLength", "minItems", "maxItems"):
        return str(len(node.value))
    return describe_node(node).removeprefix("the number ")


def _range_text(schema: dict[str, Any]) -> str:
    low, high = schema.get("minimum"), schema.get("maximum")
    if low is None:
        return "" if high is None else f"of at most {high}"
    return f"of {low} or more" if high is None else f"from {low} to {high}"


def _suggest_key(key: str, schema: dict[str, Any]) -> str | None:
    """Return the key that `key` is a misspelling of, or else the path to a nested key with that meaning."""
    # A setting with a range, such as `minReplicas`, takes the place of a fixed value, such as `replicas`.
    names = (key, f"min{key[:1].upper()}{key[1:]}")
    return closest_match(key, schema["properties"]) or _find_nested_key(names, schema)


def _find_nested_key(names: tuple[str, ...], schema: dict[str, Any]) -> str | None:
    for section, entry in schema["properties"].items():
        properties = entry.get("properties", {})
        path = next((name for name in names if name in properties), None)
        if path is None and properties:
            path = _find_nested_key(names, entry)
        if path is not None:
            return f"{section}.{path}"
    return None


_BYTES: Final = re.compile(r"(\d{1,12}(?:\.\d{1,9})?) *([kmgtp])(?:i|b|ib|)", re.IGNORECASE)
_CPU: Final = re.compile(
    r"(\d{1,12}(?:\.\d{1,9})?) *(?:(m|milli)?(?:cores?|v?cpus?)|(?<= )(?-i:(m)))", re.IGNORECASE
)


def _suggest_quantity(text: str) -> str | None:
    """Return the Kubernetes notation for an amount such as `100GB`, `512 MiB` or `2 cores`."""
    cpu, size = _CPU.fullmatch(text), _BYTES.fullmatch(text)
    if cpu is not None:
        return f"{cpu[1]}{'m' if cpu[2] or cpu[3] else ''}"
    return None if size is None else f"{size[1]}{size[2].upper()}i"


_PATTERN_DESCRIPTIONS: Final[dict[str, str]] = {
    patterns.DNS_LABEL: "at most 63 lower-case letters, digits and hyphens, as in us-east-1",
    patterns.DNS_NAME: "a DNS name in lower case, as in api.example.com",
    patterns.REGION_NAME: "at most 31 lower-case letters, digits and hyphens, as in us-east-1",
    patterns.LABEL_VALUE: "a label value: at most 63 letters, digits, `-`, `_` and `.`, as in platform",
    patterns.QUANTITY: "a Kubernetes quantity, as in 500m or 2 for CPU, 512Mi or 32Gi for memory or storage",
    patterns.SEMVER: "a semantic version, as in 4.0.0",
    patterns.CHART_VERSION: "an exact version instead of a range, as in 2.20.2",
    patterns.CHART_NAME: "the name of a chart without its repository, as in keda",
    patterns.HELM_RELEASE: "at most 53 lower-case letters, digits and hyphens, as in sealed-secrets",
    patterns.KUBERNETES: f"a Kubernetes minor version, {KUBERNETES_VERSIONS[0]} or later",
    patterns.IMAGE: "a container image with a tag, as in registry.example.com/postgresql:18.6",
    patterns.IMAGE_TAG: "an image tag: at most 128 letters, digits, `_`, `.` and `-`, as in 3.7.1",
    patterns.IMAGE_DIGEST: "sha256: and 64 hexadecimal digits in lower case",
    patterns.IMAGE_REGISTRY: "a registry and path without a scheme, as in registry.example.com/platform",
    patterns.CIDR: "a network in CIDR notation, as in 10.0.0.0/8",
    patterns.ENDPOINT: "host:port, as in dwcp.example.com:8888",
    patterns.GIT_URL: "a Git URL that begins with https://, ssh://, git@ or file:///",
    patterns.HTTP_URL: "a URL, as in https://s3.example.com",
    patterns.GIT_DIRECTORY: (
        "a directory relative to the repository root, as in infra/platform, or `.` for the root"
    ),
    patterns.DURATION: "a whole number with the unit s, m, h or d, as in 10m or 0s",
    patterns.WALL_CLOCK_TIME: "a date or a weekday, and a time, as in `2030-12-20 18:00` or `Fri 16:00`",
    patterns.TIME_ZONE: "a time zone, as in Europe/Berlin or UTC",
    patterns.CLUSTER_ADDRESS: "a URL or an ARN, as in https://hub.example.com",
    patterns.KUBE_CONTEXT: "letters, digits and _@%+=:,./-, starting with a letter, a digit or _. For any "
    "other name, record an alias that you create with `kubectl config set-context`",
    patterns.GIT_REVISION: "a branch, tag or commit, as in main",
    patterns.AZURE_ACCOUNT: "3 to 24 lower-case letters and digits, as in acmebackups",
    patterns.AWS_ROLE: "the ARN of an IAM role, as in arn:aws:iam::111122223333:role/node-scaler",
    patterns.NODE_GROUP: "letters, digits, hyphens, dots and underscores, as in eks-workers-a1b2",
    patterns.BUCKET: "3 to 63 lower-case letters, digits, hyphens and dots, as in acme-backups",
    patterns.RULE_ID: "a rule ID in kebab case, as in pdb-below-quorum",
    patterns.GOOGLE_PROJECT: "a Google Cloud project ID, as in acme-production",
    patterns.SECRET_PREFIX: "letters, digits, `-` and `_`, as in acme_production_",
    patterns.UUID: "an ID assigned by AWS, as in 0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01",
    patterns.CONTINENT: "a continent: AF, AN, AS, EU, NA, OC or SA",
    patterns.UTC_TIME: "a time in UTC, as in 2030-01-31T09:30:00Z",
    patterns.DATE: "a date, as in 2030-01-31",
    patterns.PERIOD: "a number of minutes, hours or days, as in 15m, 4h or 1d",
    patterns.PRICE: "an amount of money, as in 24.50",
    patterns.KEY_PREFIX: "a percent-encoded key prefix, as in orders/",
    patterns.VM_NAME_GLOB: "a VM name or a glob pattern, as in db-*",
    backup_schedules.SCHEDULE_PATTERN: "a numeric cron expression with * for the day of the month and the "
    "month, as in `0 */6 * * *`",
    rates.RATE_SCHEDULE_PATTERN: "a bandwidth schedule, as in 08:00-18:00=50M",
    patterns.CHART_REPOSITORY: "an https://, http:// or oci:// URL without credentials, for example "
    "https://charts.example.com/istio",
    patterns.SINGLE_LINE: "a single line of text",
    patterns.CURRENCY: "a three-letter currency code, as in EUR",
}


def describe_pattern(pattern: str) -> str:
    """Describe the strings that match `pattern`. If there is no description, quote the pattern itself."""
    return _PATTERN_DESCRIPTIONS.get(pattern, f"text that matches {pattern}")
