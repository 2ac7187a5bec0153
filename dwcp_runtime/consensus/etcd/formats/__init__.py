"""Parsers and encoders for etcd's data formats. No I/O.

Start reading at `messages.py`, the JSON of etcd's gateway. `cluster_keys.py` defines the keys that the agents
share. `write_ahead_log.py`, `bolt.py` and `database.py` parse etcd's files, and `version.py` lists the
supported etcd versions.

`etcdutl` has no command that reads the bolt file or the write-ahead log.
"""
