# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-postgresql-rebuilds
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
      - UPDATE
      resources:
      - clusters
      resourceNames:
      - novacron-postgresql
  matchConditions:
  - name: not-a-dry-run
    expression: '!request.dryRun'
  variables:
  - name: before
    expression: oldObject.spec.?plugins.orValue([]).filter(p, p.name == 'barman-cloud.cloudnative-pg.io').map(p, p.?parameters.?serverName.orValue(''))
  - name: after
    expression: object.spec.?plugins.orValue([]).filter(p, p.name == 'barman-cloud.cloudnative-pg.io').map(p, p.?parameters.?serverName.orValue(''))
  validations:
  - expression: variables.before.all(old, variables.after.all(new, new == old))
    message: postgresql.rebuilds applies only to a new Cluster. To replace this one, see docs/guides/postgresql.md#restore-from-the-archive
    reason: Forbidden
