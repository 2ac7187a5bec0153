"""Read one version of `generated/` and `argocd/`: its files, its Applications and their clusters.

`git_tree.py` finds the changed files, `argocd_files.py` reads the Applications, and `destinations.py` decides
which cluster an object belongs to.
"""
