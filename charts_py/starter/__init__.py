"""The files that `novacron init` writes into a new fleet repository.

Start with `files.py`, which renders the templates in this directory. `from_cluster.py` builds the fleet file
for `--from-cluster`, and `requirement.py` builds the content of `requirements.txt`.
"""
