# A small region that needs cert-manager, Istio, the Prometheus Operator and Velero.
environment: lab
version: 3.7.0
images: {registry: registry.example.com/team}
argocd: {mode: hub}
regions:
  - name: east
    provider: azure  # AKS changes the selectors of the charts' webhooks.
    api: {minReplicas: 1, maxReplicas: 3}
    dwcp:
      acp: {nodes: 1}
    security:
      certificates: cert-manager
      issuer: {name: novacron-ca}
    serviceMesh: {enabled: true}
    monitoring: {prometheus: true}
    backup:
      enabled: true
      bucket: {name: backups, region: east, account: novacron}
