"""Keep the values of a `JsonPatch` intact when they are passed to Node.js.

jsii rounds large integers and drops `None` before NovaCron's JavaScript code sees them, so they are escaped
here. `_jsii/src/values.ts` restores them.

NovaCron patches cdk8s so that `JsonPatch`, `Include`, `Helm` and `Manifests` preserve large integers, empty
lists and `null`. In a plain `cdk8s.App`, create a NovaCron construct before the first `Include` or `Helm` to
get this behavior.
"""

from __future__ import annotations

import contextlib
import functools
import inspect
from collections.abc import Callable
from typing import Any, Final

from charts_py.charts._jsii import ASSEMBLY, cdk8s, jsii

ESCAPE: Final = "\0novacron:"
_RESERVED_KEYS: Final = ("constructor", "__proto__")
_MAX_SAFE_INTEGER: Final = 2**53 - 1


class _Assembly:
    """Names the JavaScript class of `Manifests`, whose Python class imports this module."""

    __jsii_type__ = f"{ASSEMBLY.name}.Manifests"


def escape_numbers(value: Any) -> Any:
    """Return JSON data with every number escaped that JavaScript might round."""
    if isinstance(value, dict):
        return {key: escape_numbers(item) for key, item in value.items()}
    if isinstance(value, list):
        return [escape_numbers(item) for item in value]
    if isinstance(value, int | float) and _MAX_SAFE_INTEGER < abs(value) < float("inf"):
        return f"{ESCAPE}{value!r}"
    return value


def _escape(value: Any) -> Any:
    if isinstance(value, dict):
        return {_escape_key(key): _escape(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [_escape(item) for item in value]
    return f"{ESCAPE}null" if value is None else escape_numbers(value)


def _escape_key(key: Any) -> Any:
    return f"{ESCAPE}{key}" if key in _RESERVED_KEYS else key


def _escape_pointer(pointer: Any) -> Any:
    return "/".join(map(_escape_key, pointer.split("/"))) if isinstance(pointer, str) else pointer


def pointer_of(patch: cdk8s.JsonPatch) -> str:
    """Return the JSON pointer that an operation targets. cdk8s does not expose it."""
    return str(getattr(patch, "_pointer", ""))


def _escaping(create: Callable[..., cdk8s.JsonPatch]) -> Callable[..., cdk8s.JsonPatch]:
    """Wrap a factory of `JsonPatch`. Its parameters are JSON pointers, except for `value`.

    The caller gets cdk8s's own patch, because a factory cannot know which app the patch is for. An app with
    NovaCron's constructs applies an escaped copy instead.
    """
    signature = inspect.signature(create)

    @functools.wraps(create)
    def create_with_escaped_copy(*args: Any, **kwargs: Any) -> cdk8s.JsonPatch:
        arguments = signature.bind(*args, **kwargs).arguments
        escaped = {
            name: _escape(item) if name == "value" else _escape_pointer(item)
            for name, item in arguments.items()
        }
        patch = escaped_patch = create(**escaped)
        if escaped != arguments:
            # jsii rejects tuples and the key `__proto__`. Other apps then fail when they apply the patch.
            with contextlib.suppress(AttributeError, RuntimeError):
                patch = create(**arguments)
            jsii.sinvoke(_Assembly, "escapePatch", [patch, escaped_patch])
        vars(patch)["_pointer"] = arguments["path"]
        return patch

    return create_with_escaped_copy


for _name in ("add", "copy", "move", "remove", "replace", "test"):
    setattr(cdk8s.JsonPatch, _name, staticmethod(_escaping(getattr(cdk8s.JsonPatch, _name))))
