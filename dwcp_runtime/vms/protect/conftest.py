"""Makes the sender and receiver fixture of the transfer tests available to the replication tests."""

from dwcp_runtime.transport.conftest import ends

__all__ = ["ends"]
