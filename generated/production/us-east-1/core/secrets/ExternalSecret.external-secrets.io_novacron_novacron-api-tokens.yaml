# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: novacron-api-tokens
  namespace: novacron
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: secrets
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
    argocd.argoproj.io/sync-options: SkipDryRunOnMissingResource=true
spec:
  refreshInterval: 1h
  secretStoreRef:
    kind: ClusterSecretStore
    name: novacron
  target:
    template:
      metadata:
        labels:
          velero.io/exclude-from-backup: "true"
    deletionPolicy: Merge
  dataFrom:
  - extract:
      key: novacron_production_us-east-1_novacron-api-tokens
