# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: novacron-cert-manager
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
    - cert-manager
  selector:
    matchLabels:
      app.kubernetes.io/name: cert-manager
      app.kubernetes.io/component: controller
  podMetricsEndpoints:
  - port: http-metrics
    path: /metrics
    interval: 30s
    relabelings:
    - action: replace
      targetLabel: job
      replacement: novacron-cert-manager
    metricRelabelings:
    - action: keep
      sourceLabels:
      - __name__
      - exported_namespace
      - name
      regex: certmanager_certificate_expiration_timestamp_seconds;istio-system;novacron-api-public-tls
