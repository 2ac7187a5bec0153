# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: novacron-operator
  namespace: novacron
  labels:
    app: novacron-operator
    app.kubernetes.io/name: novacron-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
rules:
- apiGroups:
  - novacron.io
  resources:
  - novacronclusters
  - novacronregions
  verbs:
  - list
  - watch
- apiGroups:
  - novacron.io
  resources:
  - novacronclusters/status
  - novacronregions/status
  verbs:
  - patch
- apiGroups:
  - apps
  resources:
  - deployments
  verbs:
  - list
  - watch
  resourceNames:
  - novacron-api
- apiGroups:
  - apps
  resources:
  - daemonsets
  verbs:
  - list
  - watch
  resourceNames:
  - novacron-dwcp-network
- apiGroups:
  - apps
  resources:
  - statefulsets
  verbs:
  - list
  - watch
  resourceNames:
  - novacron-consensus
  - novacron-dwcp-store
- apiGroups:
  - apps
  resources:
  - statefulsets/scale
  verbs:
  - patch
  resourceNames:
  - novacron-consensus
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - pods/eviction
  verbs:
  - create
  resourceNames:
  - novacron-consensus-0
  - novacron-consensus-1
  - novacron-consensus-2
  - novacron-consensus-3
  - novacron-consensus-4
  - novacron-consensus-5
  - novacron-consensus-6
  - novacron-consensus-7
  - novacron-consensus-8
  - novacron-consensus-9
  - novacron-consensus-10
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - delete
  resourceNames:
  - novacron-consensus-0
  - novacron-consensus-1
  - novacron-consensus-2
  - novacron-consensus-3
  - novacron-consensus-4
  - novacron-consensus-5
  - novacron-consensus-6
  - novacron-consensus-7
  - novacron-consensus-8
  - novacron-consensus-9
  - novacron-consensus-10
- apiGroups:
  - apps
  resources:
  - statefulsets/status
  verbs:
  - patch
  resourceNames:
  - novacron-consensus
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
- apiGroups:
  - ""
  resources:
  - persistentvolumeclaims
  verbs:
  - list
  - watch
  - patch
- apiGroups:
  - ""
  resources:
  - events
  verbs:
  - create
  - list
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - create
