// Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/rollouts/production/core/applications.jsonnet
// One Application per region, in rollout order.
local common = {
  "apiVersion": "argoproj.io/v1alpha1",
  "kind": "Application",
  "metadata": {
    "namespace": "argocd",
    "labels": {
      "app": "novacron",
      "app.kubernetes.io/name": "novacron",
      "app.kubernetes.io/component": "delivery",
      "app.kubernetes.io/part-of": "novacron",
      "app.kubernetes.io/managed-by": "novacron-generator",
      "novacron.io/environment": "production",
      "novacron.io/part": "core",
      "novacron.io/order-shard": "5"
    },
    "annotations": {
      "argocd.argoproj.io/compare-options": "ServerSideDiff=true",
      "novacron.io/prunes-removed": "true",
      "argocd.argoproj.io/manifest-generate-paths": ".",
      "novacron.io/waves": "us-east-1 eu-west-1 ap-southeast-1"
    }
  },
  "spec": {
    "project": "novacron-core",
    "source": {
      "repoURL": "https://github.com/novacron/novacron.git",
      "directory": {
        "recurse": true
      },
      "name": "release of production"
    },
    "destination": {
      "namespace": "novacron"
    },
    "syncPolicy": {
      "automated": {
        "prune": true,
        "selfHeal": true
      },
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
  {
    "metadata": {
      "name": "novacron-production-us-east-1-core",
      "labels": {
        "novacron.io/region": "us-east-1",
        "novacron.io/after": "staging"
      },
      "annotations": {
        "argocd.argoproj.io/sync-wave": "0",
        "novacron.io/after-release": "release of staging"
      }
    },
    "spec": {
      "source": {
        "path": "generated/production/us-east-1/core"
      },
      "destination": {
        "name": "us-east-1"
      },
      "syncPolicy": {
        "syncOptions": [
          "ServerSideApply=true",
          "ApplyOutOfSyncOnly=true"
        ]
      },
      "ignoreDifferences": [
        {
          "group": "apps",
          "kind": "Deployment",
          "name": "novacron-api",
          "namespace": "novacron",
          "jsonPointers": [
            "/spec/replicas"
          ]
        },
        {
          "group": "apps",
          "kind": "StatefulSet",
          "name": "novacron-consensus",
          "namespace": "novacron",
          "jsonPointers": [
            "/spec/replicas"
          ]
        },
        {
          "group": "",
          "kind": "Service",
          "name": "novacron-api",
          "namespace": "novacron",
          "jsonPointers": [
            "/spec/selector/rollouts-pod-template-hash"
          ]
        },
        {
          "group": "networking.istio.io",
          "kind": "VirtualService",
          "name": "novacron-api",
          "namespace": "novacron",
          "jqPathExpressions": [
            ".spec.http[].route[].weight"
          ]
        }
      ]
    }
  },
  {
    "metadata": {
      "name": "novacron-production-eu-west-1-core",
      "labels": {
        "novacron.io/region": "eu-west-1"
      },
      "annotations": {
        "argocd.argoproj.io/sync-wave": "1"
      }
    },
    "spec": {
      "source": {
        "path": "generated/production/eu-west-1/core"
      },
      "destination": {
        "name": "eu-west-1"
      },
      "syncPolicy": {
        "syncOptions": [
          "ServerSideApply=true"
        ]
      },
      "ignoreDifferences": [
        {
          "group": "apps",
          "kind": "StatefulSet",
          "name": "novacron-consensus",
          "namespace": "novacron",
          "jsonPointers": [
            "/spec/replicas"
          ]
        }
      ]
    }
  },
  {
    "metadata": {
      "name": "novacron-production-ap-southeast-1-core",
      "labels": {
        "novacron.io/region": "ap-southeast-1"
      },
      "annotations": {
        "argocd.argoproj.io/sync-wave": "2"
      }
    },
    "spec": {
      "source": {
        "path": "generated/production/ap-southeast-1/core"
      },
      "destination": {
        "name": "ap-southeast-1"
      },
      "syncPolicy": {
        "syncOptions": [
          "ServerSideApply=true"
        ]
      },
      "ignoreDifferences": [
        {
          "group": "apps",
          "kind": "StatefulSet",
          "name": "novacron-consensus",
          "namespace": "novacron",
          "jsonPointers": [
            "/spec/replicas"
          ]
        }
      ]
    }
  }
];
local releases = {
  "release of production": import "../../production/core/release.libsonnet",
  "release of staging": import "../../staging/core/release.libsonnet",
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
