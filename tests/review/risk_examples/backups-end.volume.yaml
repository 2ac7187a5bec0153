before:
  backup.yaml: |
    apiVersion: velero.io/v1
    kind: Schedule
    metadata: {name: daily}
    spec: {schedule: "@daily", template: {includedNamespaces: [shop]}}
  claim.yaml: |
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: data, namespace: shop}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
after:
  claim.yaml: |
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: data, namespace: shop, labels: {velero.io/exclude-from-backup: "true"}}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
