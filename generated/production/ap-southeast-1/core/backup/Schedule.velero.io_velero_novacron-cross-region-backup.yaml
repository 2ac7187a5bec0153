# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: velero.io/v1
kind: Schedule
metadata:
  name: novacron-cross-region-backup
  namespace: velero
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: backup
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
    argocd.argoproj.io/sync-options: SkipDryRunOnMissingResource=true
spec:
  schedule: 54 3 * * *
  useOwnerReferencesInBackup: false
  template:
    includedNamespaces:
    - novacron
    - novacron-system
    excludedResources:
    - events
    - events.events.k8s.io
    - endpoints
    - endpointslices.discovery.k8s.io
    labelSelector:
      matchExpressions:
      - key: app
        operator: NotIn
        values:
        - novacron-consensus
      - key: app.kubernetes.io/managed-by
        operator: NotIn
        values:
        - novacron-operator
    snapshotVolumes: true
    snapshotMoveData: true
    defaultVolumesToFsBackup: false
    resourcePolicy:
      kind: configmap
      name: novacron-volume-policy
    storageLocation: novacron-cross-region
    volumeSnapshotLocations:
    - novacron
    ttl: 2160h0m0s
    hooks:
      resources:
      - name: consensus-snapshot
        includedNamespaces:
        - novacron
        includedResources:
        - pods
        labelSelector:
          matchLabels:
            app: novacron-consensus-backup
        pre:
        - exec:
            container: backup
            command:
            - dwcp-runtime
            - consensus
            - save
            onError: Fail
            timeout: 10m
