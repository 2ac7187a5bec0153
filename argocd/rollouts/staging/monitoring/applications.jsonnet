// Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/rollouts/staging/monitoring/applications.jsonnet
// One Application per region, in rollout order.
local common = {
  "apiVersion": "argoproj.io/v1alpha1",
  "kind": "Application",
  "metadata": {
    "name": "novacron-staging-us-east-1-monitoring",
    "namespace": "argocd",
    "labels": {
      "app": "novacron",
      "app.kubernetes.io/name": "novacron",
      "app.kubernetes.io/component": "delivery",
      "app.kubernetes.io/part-of": "novacron",
      "app.kubernetes.io/managed-by": "novacron-generator",
      "novacron.io/environment": "staging",
      "novacron.io/region": "us-east-1",
      "novacron.io/part": "monitoring",
      "novacron.io/order-shard": "14"
    },
    "annotations": {
      "argocd.argoproj.io/sync-wave": "0",
      "argocd.argoproj.io/compare-options": "ServerSideDiff=true",
      "novacron.io/prunes-removed": "true",
      "argocd.argoproj.io/manifest-generate-paths": ".",
      "novacron.io/waves": "us-east-1"
    }
  },
  "spec": {
    "project": "novacron-monitoring",
    "source": {
      "repoURL": "https://github.com/novacron/novacron.git",
      "path": "generated/staging/us-east-1/monitoring",
      "directory": {
        "recurse": true
      },
      "name": "release of staging"
    },
    "destination": {
      "name": "staging",
      "namespace": "monitoring"
    },
    "syncPolicy": {
      "automated": {
        "prune": true,
        "selfHeal": true
      },
      "syncOptions": [
        "ServerSideApply=true",
        "CreateNamespace=true"
      ],
      "retry": {
        "limit": 10,
        "backoff": {
          "duration": "10s",
          "factor": 2,
          "maxDuration": "1m"
        }
      }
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
