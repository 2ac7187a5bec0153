"""Test data for `novacron diff` and for its screenshot in the docs.

`shop/` is an example application, `mutations.py` edits manifests randomly, `pull_requests.py` creates example
pull requests, and `picture.py` renders their comments.
"""
