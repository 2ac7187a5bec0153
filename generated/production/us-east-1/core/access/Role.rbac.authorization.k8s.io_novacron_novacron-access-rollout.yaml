# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: novacron-access-rollout
  namespace: novacron
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: access
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
rules:
- apiGroups:
  - argoproj.io
  resources:
  - rollouts/status
  verbs:
  - get
  - patch
  - novacron-restricted
  resourceNames:
  - novacron-api
- apiGroups:
  - argoproj.io
  resources:
  - rollouts/scale
  verbs:
  - get
  - patch
  - update
  resourceNames:
  - novacron-api
