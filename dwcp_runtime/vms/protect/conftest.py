"""Tests of copies run as those of transfers do."""

from dwcp_runtime.transport.conftest import ends

__all__ = ["ends"]
