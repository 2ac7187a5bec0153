"""Queries to a receiver: list its files, remove files and renew a host certificate.

A query is a JSON object in an ASK frame, and its response is one or more JSON objects in REPLY frames. Start
with `client`, then read `server` and `remote_listing`, which does the file system work. `differences`
compares a local listing with a remote one, and `renewal` fetches a host's next certificate.
"""
