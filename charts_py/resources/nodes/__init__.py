"""Node autoscaling and pod placement.

Start with `nodes.py`, which generates Karpenter NodePools and includes `cluster_autoscaler.py` and
`spare_capacity.py`. `spot.py` places pods on or off spot nodes, and `lost_node.py` speeds up eviction from an
unreachable node. `affinity.py` adds the fleet file's affinity to a pod's own.
"""
