"""Decide which of a region's bound PVCs are in no recent backup. No I/O.

Start reading at `decision.classify`. `scope` lists the namespaces, `inventory` collects the `records` of a
cluster, and `causes` explains a missing volume. `novacron doctor`, `novacron restore`, the restore test and
the operator only differ in how they read the cluster.
"""
