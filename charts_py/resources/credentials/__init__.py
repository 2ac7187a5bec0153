"""Give a team its own credentials, with no password in Git.

`accounts.py` delivers a Secret from NovaCron's namespace to the team's. `postgresql.py` and `redis.py` create
the account that a password belongs to, and `store_entries.py` reads a team's entry of the secret store.
`injection.py` gives the team's Secret to a workload.
"""
