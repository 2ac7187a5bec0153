"""The Argo CD objects that deploy a fleet.

Start with `argocd.py`, which lays out the files under `argocd/`. It uses `layers.py` to decide which
Applications exist, `deployed.py` for what earlier commits deployed, `projects.py` for AppProjects,
`applications.py` for Applications and ApplicationSets, `rollout.py` for the region-by-region rollout,
`handover.py` for changes of ownership, `patches.py` for the user's changes, `add_ons.py` for the Helm charts
of add-ons, and `install.py` for the settings of Argo CD itself. Those include `health/`, `order_policy.py`
and `sync_policies.py`, which this package's `README.md` explains.

To support a new Argo CD version, update `tools/go/argocd`, `tests/harness/crds.json` and
`TESTED_ARGOCD_VERSION`. Run the scenarios `rollout-order`, `environments`, `freezes`,
`environment-histories`, `existing-hubs`, `failed-releases` and `override-layouts`, and check that:

- `status` is still not a subresource, and a server-side diff is still a dry run.
- Jsonnet can still import files from the whole repository, and `comparedTo` still has the source's `name`.
- `useDiffCache` still bypasses the cache after a refresh, a new revision or a changed spec.
- An unknown kind still fails a sync before its first wave.
- The messages in `sync_policies.py` still match. A mismatch only delays recovery.
- A running sync that has `finishedAt` is still retried, and `status.resources` still has the sync waves from
  Git.
- Argo CD still removes the refresh annotation in or after the write that reports the comparison, and sets
  `reconciledAt` to the time at which that comparison started.
- `charts_py/hub/events.py` still reads the events. Otherwise `override --previous` cannot decide.
- `tests/manifests/bundled_health_test.py` passes. It fails if a generated kind has a new health check.
"""
