"""Render one source of an Argo CD Application as the repo-server does, with the real helm and kustomize.

Start with `repository.py`. The tools never see the checkout: they read copies of the files that a source
refers to. Only `cache.py` uses the network.
"""
