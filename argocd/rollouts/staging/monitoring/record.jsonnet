// Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/rollouts/staging/monitoring/record.jsonnet
// The record of the rollout.
local common = {
  "apiVersion": "novacron.io/v1alpha1",
  "kind": "RolloutRecord",
  "metadata": {
    "name": "novacron-staging-monitoring-rollout",
    "namespace": "argocd",
    "labels": {
      "app": "novacron",
      "app.kubernetes.io/name": "novacron",
      "app.kubernetes.io/component": "delivery",
      "app.kubernetes.io/part-of": "novacron",
      "app.kubernetes.io/managed-by": "novacron-generator",
      "novacron.io/environment": "staging",
      "novacron.io/part": "monitoring",
      "novacron.io/order-shard": "14"
    },
    "annotations": {
      "argocd.argoproj.io/sync-wave": "1",
      "argocd.argoproj.io/sync-options": "SkipDryRunOnMissingResource=true",
      "novacron.io/waves": "us-east-1"
    }
  },
  "spec": {
    "source": {
      "repoURL": "https://github.com/novacron/novacron.git",
      "name": "release of staging"
    }
  }
};
local regions = [
  {}
];
local releases = {
  "release of staging": import "../../staging/monitoring/release.libsonnet",
};
local resolve(fields, key) =
  if std.get(fields, key, "") in releases then {[key]: releases[fields[key]]} else {};
local withReleases(application) = application + {
  metadata+: {annotations+: resolve(application.metadata.annotations, "novacron.io/after-release")},
  spec+: {source+: resolve(application.spec.source, "name")},
};
function(commit) [
  withReleases(std.mergePatch(common, region) + {spec+: {source+: {targetRevision: commit}}})
  for region in regions
]
