# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: novacron-external-secrets
  namespace: monitoring
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  namespaceSelector:
    matchNames:
    - external-secrets
  selector:
    matchLabels:
      app.kubernetes.io/name: external-secrets
  podMetricsEndpoints:
  - port: metrics
    path: /metrics
    interval: 30s
    relabelings:
    - action: replace
      targetLabel: job
      replacement: novacron-external-secrets
    metricRelabelings:
    - action: keep
      sourceLabels:
      - __name__
      regex: externalsecret_status_condition
