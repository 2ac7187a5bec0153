"""The DWCP wire protocol: encode frames, and decode bytes into frames or errors. No I/O and no clock.

Start with `frames.py`, which defines every frame, and with `transport/README.md`, which defines their order.
`preamble.py` and `handshake.py` begin a connection, and `capabilities.py` lists what the peers negotiate.
`frame_codec.py` encodes frames, `frame_decoder.py` decodes them, and `connection_role.py` specifies which
frames each kind of connection allows. `errors.py` and `limits.py` hold the error codes and all size limits.
"""
