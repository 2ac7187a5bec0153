"""Network access and DNS.

`policies.py` generates NovaCron's NetworkPolicies, `clients.py` the policies that let a user's pods connect
to a component, and `dns.py` the public DNS records.
"""
