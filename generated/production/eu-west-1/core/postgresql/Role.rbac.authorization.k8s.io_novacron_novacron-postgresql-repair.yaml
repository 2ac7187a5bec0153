# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: novacron-postgresql-repair
  namespace: novacron
  labels:
    app: novacron-postgresql
    app.kubernetes.io/name: novacron-postgresql
    app.kubernetes.io/component: database
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
rules:
- apiGroups:
  - postgresql.cnpg.io
  resources:
  - clusters
  verbs:
  - get
  resourceNames:
  - novacron-postgresql
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - get
  - patch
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
- apiGroups:
  - ""
  resources:
  - pods/log
  verbs:
  - get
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
