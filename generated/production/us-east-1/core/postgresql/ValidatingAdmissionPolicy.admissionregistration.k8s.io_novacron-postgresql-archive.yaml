# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-postgresql-archive
  labels:
    app: novacron-postgresql
    app.kubernetes.io/name: novacron-postgresql
    app.kubernetes.io/component: database
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - postgresql.cnpg.io
      apiVersions:
      - v1
      operations:
      - CREATE
      - UPDATE
      resources:
      - backups
      - backups/status
  matchConditions:
  - name: of-this-database
    expression: object.spec.cluster.name == 'novacron-postgresql'
  - name: into-the-archive
    expression: object.spec.?method.orValue('') == 'plugin'
  - name: begins
    expression: request.operation == 'CREATE' || object.?status.?phase.orValue('') == 'started'
  validations:
  - expression: params.spec.?bootstrap.?recovery.hasValue() || params.?status.?conditions.orValue([]).exists(c, c.type == 'ContinuousArchiving' && c.status == 'True')
    message: the database does not archive its WAL, so the archive may belong to an earlier database; see docs/runbooks/novacron-postgresql-archive-late.md
    reason: Forbidden
  - expression: '!object.metadata.?labels[?''cnpg.io/scheduled-backup''].orValue('''').startsWith(''novacron-postgresql-cross-region-pg'') || object.metadata.?labels[?''cnpg.io/scheduled-backup''].orValue('''') == ''novacron-postgresql-cross-region-pg'' + string(params.?status.?pgDataImageInfo.?majorVersion.orValue(0))'
    message: the major upgrade has not finished; CloudNativePG retries this backup
    reason: Forbidden
  paramKind:
    apiVersion: postgresql.cnpg.io/v1
    kind: Cluster
