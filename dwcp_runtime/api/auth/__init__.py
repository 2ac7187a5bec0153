"""Authentication and authorization of API requests.

Start with `guard.py`, which checks every request. `tokens.py` defines API tokens, and `token_directory.py`
loads their hashes from a mounted Secret. `scoped_token.py` signs tokens that are valid for one recovery
point. `refused_requests.py` logs refusals at a limited rate.
"""
