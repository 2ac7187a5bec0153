"""Run etcd, send requests to it and read its files.

Start reading at `client.py` for requests, or at `process.py` for the child process. `tools.py` locates the
binaries, `files.py` inspects a data directory, and `formats` parses etcd's messages and files.
"""
