"""The controller that deploys the regions of a NovaCronCluster to their clusters without Git and Argo CD.

Start with `run`, the process. It has one `PlatformReconciler` (`platform`) for each NovaCronCluster, which
has one `RegionDelivery` (`region_delivery`) for each region. `remote_cluster` reads and writes the objects in
a region's cluster. `ignored_namespaces` reports custom resources that were applied in the wrong namespace.
The pure functions behind all of them are in `dwcp_runtime.operator.decisions.delivery`.
"""
