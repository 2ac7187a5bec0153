# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-backup-password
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
      - velero.io
      apiVersions:
      - v1
      operations:
      - CREATE
      resources:
      - backups
      - deletebackuprequests
  matchConditions:
  - name: new
    expression: '!(object.?status.?phase.orValue('''') in [''Completed'', ''PartiallyFailed'', ''Failed''])'
  validations:
  - expression: '!(dyn(params).?data[?''repository-password''].orValue('''') in ["c3RhdGljLXBhc3N3MHJk", "c3RhdGljLXBhc3N3MHJkCg==", "c3RhdGljLXBhc3N3MHJkDQo="])'
    message: The Secret velero/velero-repo-credentials has Velero's public password, so no backup is created or deleted. Replace the password as docs/guides/backup-password.md describes
    reason: Forbidden
  paramKind:
    apiVersion: v1
    kind: Secret
