"""Adaptive multi-stream transport (AMST): transfers files over several TCP connections at once.

- `wire` defines the frames of the protocol, and `connection` carries them over TCP and TLS.
- `send` and `receive` are the two sides of a transfer.
- `get` implements downloads, in which the receiver opens the connections.
- `query` lists and removes files on a receiver.

The modules at this level are shared by both sides. Start reading at `send/__init__.py`, which follows one
block through a transfer.

Specify each addition to the protocol in this package's `README.md`:

- A frame is a `@frame` class in `wire/frames.py`, with an unused number and a new capability (`needs=`).
  Allow it in `wire/connection_role.py`, and in `SINGLE_FILE` for `dwcp get`. Send it only if it was
  negotiated, and add an example to `tests/fakes/frame_examples.py`.
- A block codec gets its number in `dwcp_runtime/encoding/encoded.py`. Add its capability to `Capability`,
  `SINGLE_FILE` and `CODEC_CAPABILITIES`, allow it in `BlockHeader`, and enable it in `send/session.py`.
"""
