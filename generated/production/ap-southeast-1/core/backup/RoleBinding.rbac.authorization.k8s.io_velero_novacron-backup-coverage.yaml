# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: novacron-backup-coverage
  namespace: velero
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: backup
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: novacron-backup-coverage
subjects:
- kind: ServiceAccount
  name: novacron-operator
  namespace: novacron-system
- kind: ServiceAccount
  name: novacron-drill
  namespace: novacron-drill
