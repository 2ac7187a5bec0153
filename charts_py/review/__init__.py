"""Predict how a change to manifests affects the clusters, for `novacron diff`.

Every diff is one pipeline. A front end only says which objects each revision deploys, each as a
`ClusterObject` with its cluster and its Application. There are three: `fleet/files.py` for a fleet's
generated files, `fleet/add_on_charts.py` for its Helm charts, and `charts_py.argocd_repository` for any
other repository.

1. `pairing.py` pairs the two versions of each object. An object is identified by its cluster, so a move to
   another file or Application is an update, and a move to another cluster is a removal and an addition.
2. `sync.py` applies the Application's settings to each pair: whether Argo CD prunes a removed object,
   whether a previous Application can delete a moved one, and whether it ignores the changed fields. For an
   object that leaves its Application, the front end supplies that Application's `Fate`. The result is an
   `ObjectReview`, to which the front end adds what only it knows, such as the cluster's other objects.
3. `effect.py` predicts what Argo CD and the API server do with the object.
4. `risks.py` runs the rules in `rules/`. They run last, because many ask about the effect on other objects.
5. `review.py` runs steps 3 and 4, and merges equal results of several clusters into one `Verdict`.
   It also hides secrets: the rules see the real objects, and the printers in `report/` see only verdicts.

Knowledge of Argo CD therefore belongs in steps 1 to 4, where all front ends get it. A source that cannot be
rendered never enters the pipeline, because its objects would seem to be removed. The front end reports it as
broken, repaired or not evaluated.

A large change repeats itself in every region. Equal text is parsed once, and later steps reuse their results
for the objects that are shared in this way. `model.py` defines the records.
"""
