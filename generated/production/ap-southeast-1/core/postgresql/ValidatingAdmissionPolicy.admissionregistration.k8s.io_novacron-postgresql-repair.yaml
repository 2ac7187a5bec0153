# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-postgresql-repair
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
      - ""
      apiVersions:
      - v1
      operations:
      - UPDATE
      resources:
      - pods
      resourceNames:
      - novacron-postgresql-1
      - novacron-postgresql-2
      - novacron-postgresql-3
      - novacron-postgresql-4
      - novacron-postgresql-5
      - novacron-postgresql-6
      - novacron-postgresql-7
      - novacron-postgresql-8
      - novacron-postgresql-9
      - novacron-postgresql-10
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:novacron-system:novacron-operator'
  validations:
  - expression: object.spec == oldObject.spec && object.metadata.?labels == oldObject.metadata.?labels
    message: NovaCron's operator may only annotate a PostgreSQL pod
    reason: Forbidden
