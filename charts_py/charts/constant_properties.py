"""Read each constant property of a construct from Node.js only once.

jsii makes a round trip for every access, so `workload.node.path` takes two. In an app that gives its
workloads credentials, such reads are most of the round trips.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping
from typing import Any, Final, cast

from charts_py.charts._jsii import cdk8s, constructs, jsii

_DECLARED_BY: Final[Mapping[str, type]] = {
    "node": constructs.Construct,
    **dict.fromkeys(("path", "root"), constructs.Node),
    **dict.fromkeys(("apiVersion", "chart", "kind", "name"), cdk8s.ApiObject),
}
"""The read-only properties that a constructor sets. Other classes have variable ones with the same names."""


@contextlib.contextmanager
def caching_constant_properties() -> Iterator[None]:
    """Wrap `jsii.get`, through which every construct library reads properties, inside the block."""
    get = jsii.get
    values: dict[tuple[str, str], Any] = {}

    def cached_get(target: Any, name: str) -> Any:
        if not isinstance(target, _DECLARED_BY.get(name, ())):
            return get(target, name)
        key = cast("Any", target).__jsii_ref__.ref, name
        if key not in values:
            values[key] = get(target, name)
        return values[key]

    vars(jsii).update(get=cached_get)
    try:
        yield
    finally:
        vars(jsii).update(get=get)
