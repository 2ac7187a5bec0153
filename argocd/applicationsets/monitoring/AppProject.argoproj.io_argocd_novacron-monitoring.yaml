# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/applicationsets/monitoring/AppProject.argoproj.io_argocd_novacron-monitoring.yaml
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata:
  name: novacron-monitoring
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
  description: Generated objects of NovaCron's monitoring layer
  sourceRepos:
  - https://github.com/novacron/novacron.git
  destinations:
  - name: ap-southeast-1
    namespace: monitoring
  - name: eu-west-1
    namespace: monitoring
  - name: staging
    namespace: monitoring
  - name: us-east-1
    namespace: monitoring
  clusterResourceWhitelist:
  - group: ""
    kind: Namespace
    name: monitoring
  namespaceResourceWhitelist:
  - group: ""
    kind: ConfigMap
  - group: monitoring.coreos.com
    kind: PodMonitor
  - group: monitoring.coreos.com
    kind: PrometheusRule
  - group: opentelemetry.io
    kind: OpenTelemetryCollector
