"""Adaptive multi-stream transport (AMST): transfers files over several TCP connections at once.

- `wire` defines the frames of the protocol, and `connection` carries them over TCP and TLS.
- `send` and `receive` are the two sides of a transfer.
- `get` implements downloads, in which the receiver opens the connections.
- `query` lists and removes files on a receiver.

The modules at this level are shared by both sides. Start reading at `send/__init__.py`, which follows one
block through a transfer.
"""
