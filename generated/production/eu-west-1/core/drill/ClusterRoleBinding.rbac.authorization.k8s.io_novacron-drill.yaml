# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: novacron-drill
  labels:
    app: novacron-drill
    app.kubernetes.io/name: novacron-drill
    app.kubernetes.io/component: drill
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: novacron-drill
subjects:
- kind: ServiceAccount
  name: novacron-drill
  namespace: novacron-drill
