// Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/rollouts/production/dwcp/applications.jsonnet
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
      "novacron.io/part": "dwcp",
      "novacron.io/order-shard": "15"
    },
    "annotations": {
      "argocd.argoproj.io/compare-options": "ServerSideDiff=true",
      "novacron.io/prunes-removed": "true",
      "argocd.argoproj.io/manifest-generate-paths": ".",
      "novacron.io/waves": "us-east-1 eu-west-1 ap-southeast-1"
    }
  },
  "spec": {
    "project": "novacron-dwcp",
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
    },
    "ignoreDifferences": [
      {
        "group": "apps",
        "kind": "StatefulSet",
        "name": "novacron-dwcp-store",
        "namespace": "novacron",
        "jsonPointers": [
          "/spec/replicas"
        ]
      }
    ]
  }
};
local regions = [
  {
    "metadata": {
      "name": "novacron-production-us-east-1-dwcp",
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
        "path": "generated/production/us-east-1/dwcp"
      },
      "destination": {
        "name": "us-east-1"
      }
    }
  },
  {
    "metadata": {
      "name": "novacron-production-eu-west-1-dwcp",
      "labels": {
        "novacron.io/region": "eu-west-1"
      },
      "annotations": {
        "argocd.argoproj.io/sync-wave": "1"
      }
    },
    "spec": {
      "source": {
        "path": "generated/production/eu-west-1/dwcp"
      },
      "destination": {
        "name": "eu-west-1"
      }
    }
  },
  {
    "metadata": {
      "name": "novacron-production-ap-southeast-1-dwcp",
      "labels": {
        "novacron.io/region": "ap-southeast-1"
      },
      "annotations": {
        "argocd.argoproj.io/sync-wave": "2"
      }
    },
    "spec": {
      "source": {
        "path": "generated/production/ap-southeast-1/dwcp"
      },
      "destination": {
        "name": "ap-southeast-1"
      }
    }
  }
];
local releases = {
  "release of production": import "../../production/dwcp/release.libsonnet",
  "release of staging": import "../../staging/dwcp/release.libsonnet",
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
