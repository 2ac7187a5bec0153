# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-backup-excluded-snapshots
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: backup
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - snapshot.storage.k8s.io
      apiVersions:
      - v1
      operations:
      - CREATE
      resources:
      - volumesnapshots
    objectSelector:
      matchExpressions:
      - key: velero.io/backup-name
        operator: Exists
  variables:
  - name: claim
    expression: request.namespace + '/' + object.spec.source.?persistentVolumeClaimName.orValue('')
  - name: excluded
    expression: '[]'
  validations:
  - expression: '!variables.excluded.exists(pattern, string(variables.claim).matches(pattern))'
    message: The fleet excludes this volume from backups, but its PVC has no label yet. Sync the team's Application, or label the PVC velero.io/exclude-from-backup=true with kubectl
    reason: Forbidden
