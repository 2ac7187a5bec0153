"""The Kubernetes operator, which manages what Git cannot: certificates, etcd members, volumes and status.

    API server ══ watches ══> Caches ── changed ──> WorkQueue ──> reconciler ──> decisions ──> writes
                                 ^                                                               │
                                 └──────────────── responses to its own writes ──────────────────┘

Start reading at `run`, which connects these pieces:

1. `Manager` serves health checks and metrics. Only the replica that holds the Lease reconciles.
2. `Caches` holds one `Informer` for each kind of object that the operator reads.
3. A change adds the reconcilers that depend on that kind to the `WorkQueue` (see `run.RECONCILERS_BY_KIND`).
   A reconciler never runs concurrently with itself.
4. A reconciler compares the desired state with the observed state and writes the difference. It never relies
   on an earlier run, so it can be killed at any point. The pure functions in `decisions` determine what it
   does.
5. `StatusReconciler` runs last and writes the status that users and alerts read.

The reconcilers:

- `certificates` issues and renews the workloads' certificates. It also creates the token with which the API
  authenticates to the replica store.
- `consensus` scales the etcd cluster to the desired number of members, one member at a time. It also
  replaces outdated pods through `member_updates`.
- `volumes` expands PVCs.
- `backup_coverage` reports the PVCs that are in no recent backup.
- `postgresql_replicas` has CloudNativePG replace a replica that cannot follow the primary.
- `links` polls the replica store for the state of its links to other regions.
- `vm_replication` replicates KubeVirt VMs to other regions.

Reconcilers do not retry requests. They raise, and `WorkQueue` reruns the whole reconciler with exponential
backoff and logs each error once. `KubeClient` waits only if the API server sends `Retry-After`.
`backup_drill` is a separate process without a queue: it retries the calls that are wrapped in
`retry_transient`, and any other failed call fails the drill. `KubeError.is_transient` alone decides whether
an error is worth a retry.

`kube` contains the Kubernetes client, the informer, the work queue and leader election. `delivery` is a
separate process, built from the same pieces, that deploys regions without Git and Argo CD.

A new Kubernetes API call needs its permission in `operator/`, `vms/`, `backup/` or `postgresql/` of
`charts_py/resources/`, and a test in `tests/operator/`.
"""
