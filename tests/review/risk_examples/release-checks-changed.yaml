before:
  object.yaml: |
    apiVersion: argoproj.io/v1alpha1
    kind: AnalysisTemplate
    metadata: {name: novacron-api, namespace: novacron}
    spec:
      metrics: [{name: error-rate, provider: {prometheus: {query: 'vector(0)'}}}]
after:
  object.yaml: |
    apiVersion: argoproj.io/v1alpha1
    kind: AnalysisTemplate
    metadata: {name: novacron-api, namespace: novacron}
    spec:
      metrics: [{name: error-rate, provider: {prometheus: {query: 'count(http_requests_total{job="novacron-api"})'}}}]
