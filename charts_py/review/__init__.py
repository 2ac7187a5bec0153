"""Predict how a change to manifests affects the clusters, for `novacron diff`.

Start with `review.py`, which turns changed objects into one `Verdict` each, and `model.py`, which defines the
types. `effect.py` predicts what Argo CD and the API server do, and `risks.py` runs the rules in `rules/`.
`fleet/` provides the objects of a fleet repository, and `report/` renders the result.

A large change repeats itself in every region. Equal text is parsed once, and later steps reuse their results
for the objects that are shared in this way.
"""
