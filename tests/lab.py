"""The default region for tests."""

from typing import Any

from charts_py.contract.region import Region


def lab(**settings: Any) -> Region:
    """Return a small region that has default values for everything except `settings`."""
    return Region(
        **{"environment": "lab", "name": "lab-1", "cluster": "lab-1", "version": "3.7.0", **settings}
    )
