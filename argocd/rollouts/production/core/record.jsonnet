// Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/rollouts/production/core/record.jsonnet
// The record of the rollout.
local common = {
  "apiVersion": "novacron.io/v1alpha1",
  "kind": "RolloutRecord",
  "metadata": {
    "name": "novacron-production-core-rollout",
    "namespace": "argocd",
    "labels": {
      "app": "novacron",
      "app.kubernetes.io/name": "novacron",
      "app.kubernetes.io/component": "delivery",
      "app.kubernetes.io/part-of": "novacron",
      "app.kubernetes.io/managed-by": "novacron-generator",
      "novacron.io/environment": "production",
      "novacron.io/part": "core"
    },
    "annotations": {
      "argocd.argoproj.io/sync-wave": "0"
    }
  },
  "spec": {
    "source": {
      "repoURL": "https://github.com/novacron/novacron.git"
    }
  }
};
local regions = [
  {}
];
function(commit) [
  std.mergePatch(common, region) + {spec+: {source+: {targetRevision: commit}}}
  for region in regions
]
