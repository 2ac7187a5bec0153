# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/applicationsets/dwcp/AppProject.argoproj.io_argocd_novacron-dwcp.yaml
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata:
  name: novacron-dwcp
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
  description: Generated objects of NovaCron's dwcp layer
  sourceRepos:
  - https://github.com/novacron/novacron.git
  destinations:
  - name: ap-southeast-1
    namespace: novacron
  - name: eu-west-1
    namespace: novacron
  - name: staging
    namespace: novacron
  - name: us-east-1
    namespace: novacron
  clusterResourceWhitelist:
  - group: ""
    kind: Namespace
    name: novacron
  namespaceResourceWhitelist:
  - group: ""
    kind: ConfigMap
  - group: ""
    kind: Service
  - group: ""
    kind: ServiceAccount
  - group: apps
    kind: DaemonSet
  - group: apps
    kind: StatefulSet
  - group: cert-manager.io
    kind: Certificate
