# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/applicationsets/monitoring/AppProject.argoproj.io_argocd_novacron-monitoring-rollout.yaml
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata:
  name: novacron-monitoring-rollout
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  description: Region-by-region rollout of NovaCron's monitoring layer
  sourceRepos:
  - https://github.com/novacron/novacron.git
  destinations:
  - server: https://kubernetes.default.svc
    namespace: argocd
  namespaceResourceWhitelist:
  - group: argoproj.io
    kind: Application
  - group: novacron.io
    kind: RolloutRecord
