before:
  schedule.yaml: &schedule |
    apiVersion: velero.io/v1
    kind: Schedule
    metadata: {name: novacron-hourly-backup, namespace: velero}
    spec: {schedule: "0 * * * *", template: {includedNamespaces: [shop]}}
  namespace.yaml: |
    apiVersion: v1
    kind: Namespace
    metadata: {name: shop}
after:
  schedule.yaml: *schedule
  namespace.yaml: |
    apiVersion: v1
    kind: Namespace
    metadata: {name: shop, labels: {velero.io/exclude-from-backup: "true"}}
