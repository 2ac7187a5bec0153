"""TCP and TLS connections between DWCP peers, and the exchange of frames over them.

Start with `channel.py`, the byte stream that everything else builds on; `tls_channel.py` adds mutual TLS to
it. `dial.py` opens outgoing connections and `listen.py` accepts incoming ones. `frame_connection.py` runs the
DWCP handshake and then sends and receives frames. `proxy.py` forwards a connection to another agent without
decrypting it.
"""
