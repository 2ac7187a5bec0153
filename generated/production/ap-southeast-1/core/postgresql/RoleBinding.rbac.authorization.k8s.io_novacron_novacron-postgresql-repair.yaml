# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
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
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: novacron-postgresql-repair
subjects:
- kind: ServiceAccount
  name: novacron-operator
  namespace: novacron-system
