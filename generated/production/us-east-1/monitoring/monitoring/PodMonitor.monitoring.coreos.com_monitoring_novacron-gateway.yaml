# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: novacron-gateway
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
    - istio-system
  selector:
    matchLabels:
      istio: ingressgateway
  podMetricsEndpoints:
  - port: http-envoy-prom
    path: /stats/prometheus
    interval: 30s
    relabelings:
    - action: replace
      targetLabel: job
      replacement: novacron-gateway
    metricRelabelings:
    - action: replace
      sourceLabels:
      - __name__
      regex: (.+)
      targetLabel: source
      replacement: $1
    - action: replace
      sourceLabels:
      - cluster_name
      regex: outbound[|][0-9]+[|][|](novacron-api|novacron-api-canary)[.]novacron[.]svc[.][^;]+
      targetLabel: service
      replacement: $1
    - action: replace
      sourceLabels:
      - destination_service
      regex: (novacron-api|novacron-api-canary)[.]novacron[.]svc[.][^;]+
      targetLabel: service
      replacement: $1
    - action: replace
      sourceLabels:
      - __name__
      - service
      regex: (envoy_cluster_upstream_rq|istio_requests_total);.+
      targetLabel: __name__
      replacement: novacron_gateway_responses_total
    - action: replace
      sourceLabels:
      - __name__
      - service
      regex: envoy_cluster_membership_total;.+|istio_build;
      targetLabel: __name__
      replacement: novacron_gateway_reporting
    - action: replace
      sourceLabels:
      - __name__
      regex: envoy_listener_.*kubernetes_+novacron_api_public_tls_expiration_unix_time_seconds
      targetLabel: __name__
      replacement: novacron_gateway_certificate_end_timestamp_seconds
    - action: keep
      sourceLabels:
      - __name__
      regex: novacron_gateway_responses_total|novacron_gateway_reporting|novacron_gateway_certificate_end_timestamp_seconds
