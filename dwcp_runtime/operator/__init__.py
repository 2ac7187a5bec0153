"""The operator: what a region's cluster needs and Git can't say. Certificates, members, volumes, status.

    API server ══ watches ══> Caches ── changed ──> WorkQueue ──> a work ──> decisions ──> writes
                                 ^                                                       │
                                 └──────────────── answers to the own writes ────────────┘

1. `Manager` serves health and metrics. Of several, the one that has the Lease works (`lease`).
2. `Caches` has a copy of each kind that matters, kept by the watches of `Informer`.
3. A change puts the works into `WorkQueue` that look at that kind (`run.WORK_AFTER`). Each runs once at a
   time.
4. A work compares everything that is wanted with everything that is there, and writes the difference. It
   never relies on what it did before, so it may be killed anywhere. What to do is decided by pure functions
   (`decisions`).
5. `StatusReconciler` writes last what a person or an alert should know of all that.

The works: `certificates` makes and renews those of all members and agents, `consensus` brings the group to
the number of members that is wanted, one at a time, `volumes` lets volumes grow, `StoreTokenReconciler` makes the
Secret by which the API gives orders to the store, `links` asks how the store reaches other regions, and `vms`
has KubeVirt's machines copied to those.

To try again: a work simply fails. `WorkQueue` repeats it whole, with longer pauses, and logs each error once.
So no work repeats a request, and `KubeClient` only waits where the API server asks for that (`Retry-After`).
`backup_drill` is a process of its own without a queue: there `kubernetes.answered` repeats the calls that are
wrapped in it, and any other one that fails ends the drill. Whether an error is worth another try says
`KubeError.passes`, and nothing else.

Where no Git and no Argo CD applies the regions, `delivery` does: a process of its own, built of the same
parts.
"""
