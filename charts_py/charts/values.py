"""Keep the values of a `JsonPatch` intact when they are passed to Node.js, and make `Helm` ignore kubeconfig.

jsii rounds large integers and drops `None` before NovaCron's JavaScript code sees them, so they are escaped
here. `_jsii/src/values.ts` restores them.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any, Final

from charts_py.charts._jsii import cdk8s

_ESCAPE: Final = "\0novacron:"
_RESERVED_KEYS: Final = ("constructor", "__proto__")
_MAX_SAFE_INTEGER: Final = 2**53 - 1


def escape_numbers(value: Any) -> Any:
    """Return JSON data with every number escaped that JavaScript might round."""
    if isinstance(value, dict):
        return {key: escape_numbers(item) for key, item in value.items()}
    if isinstance(value, list):
        return [escape_numbers(item) for item in value]
    if isinstance(value, int | float) and _MAX_SAFE_INTEGER < abs(value) < float("inf"):
        return f"{_ESCAPE}{value!r}"
    return value


def _escape(value: Any) -> Any:
    if isinstance(value, dict):
        return {_escape_key(key): _escape(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [_escape(item) for item in value]
    return f"{_ESCAPE}null" if value is None else escape_numbers(value)


def _escape_key(key: Any) -> Any:
    return f"{_ESCAPE}{key}" if key in _RESERVED_KEYS else key


def _escape_pointer(pointer: Any) -> Any:
    return "/".join(map(_escape_key, pointer.split("/"))) if isinstance(pointer, str) else pointer


def pointer_of(patch: cdk8s.JsonPatch) -> str:
    """Return the JSON pointer that an operation targets. cdk8s does not expose it."""
    return str(getattr(patch, "_pointer", ""))


def _escaping(create: Callable[..., cdk8s.JsonPatch]) -> Callable[..., cdk8s.JsonPatch]:
    """Wrap a factory of `JsonPatch`. Its parameters are JSON pointers, except for `value`."""
    names = create.__code__.co_varnames[1 : create.__code__.co_argcount]

    @functools.wraps(create)
    def escaped(*args: Any, **kwargs: Any) -> cdk8s.JsonPatch:
        if len(args) > len(names):
            return create(*args, **kwargs)  # raises the TypeError
        arguments = dict(zip(names, args, strict=False)) | kwargs
        patch = create(
            **{
                name: _escape(item) if name == "value" else _escape_pointer(item)
                for name, item in arguments.items()
            }
        )
        vars(patch)["_pointer"] = arguments["path"]
        return patch

    return escaped


def _in_chart_namespace(initialize: Callable[..., None]) -> Callable[..., None]:
    """Wrap `Helm.__init__` so that the namespace defaults to the chart's.

    Without `--namespace`, Helm uses the current kubeconfig context, which differs between computers.
    """

    @functools.wraps(initialize)
    def initialized(
        self: cdk8s.Helm, scope: Any, id: str, *, namespace: str | None = None, **options: Any
    ) -> None:
        namespace = namespace or cdk8s.Chart.of(scope).namespace or "default"
        initialize(self, scope, id, namespace=namespace, **options)

    return initialized


for _name in ("add", "copy", "move", "remove", "replace", "test"):
    setattr(cdk8s.JsonPatch, _name, staticmethod(_escaping(getattr(cdk8s.JsonPatch, _name))))
cdk8s.Helm.__init__ = _in_chart_namespace(cdk8s.Helm.__init__)  # type: ignore[method-assign]
