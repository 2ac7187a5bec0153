# yaml-language-server: $schema=../schemas/fleet.schema.json
# Three regions with most optional features enabled. docs/reference/fleet-file.md describes every key.
environment: production
version: 4.0.0
images:
  registry: registry.example.com/platform

argocd:
  mode: hub
  after: staging

defaults:
  kubernetes: "1.36"
  provider: aws
  nodes:
    autoscaler: cluster-autoscaler
    role: arn:aws:iam::111122223333:role/novacron-cluster-autoscaler
    groups:  # Each group is in one availability zone, because a volume cannot move to another zone.
      - {name: novacron-a, minNodes: 4, maxNodes: 27}
      - {name: novacron-b, minNodes: 3, maxNodes: 27}
      - {name: novacron-c, minNodes: 3, maxNodes: 26}
      - {name: novacron-spot-a, maxNodes: 7, spot: true}
      - {name: novacron-spot-b, maxNodes: 7, spot: true}
      - {name: novacron-spot-c, maxNodes: 6, spot: true}
  addOns:
    prometheus:
      values:
        kube-prometheus-stack:
          # Two pods of each, on different nodes, so that the loss of a node cannot silence the alerts.
          alertmanager:
            podDisruptionBudget: {enabled: true}
            alertmanagerSpec:
              replicas: 2
              podAntiAffinity: hard
          prometheus:
            podDisruptionBudget: {enabled: true}
            prometheusSpec:
              replicas: 2  # Each pod has its own volume.
              podAntiAffinity: hard
              retention: 31d  # The error budgets cover 30 days.
              retentionSize: 85GiB
              resources:
                requests: {cpu: 500m, memory: 2Gi}
              storageSpec:
                volumeClaimTemplate:
                  spec:  # It uses the default StorageClass, which Redis needs too.
                    accessModes: [ReadWriteOnce]
                    resources:
                      requests: {storage: 100Gi}

  api:
    maxReplicas: 100
    requestsPerSecond: 1000
    recommender: true
    spot: true
  federation: {karmada: karmada}
  consensus:
    resources:
      requests: {cpu: "2", memory: 4Gi}
    volume:
      size: 100Gi
    rights:
      - {name: web, namespace: shop, prefix: shop/, may: write}
  agent:
    resources:
      requests: {cpu: "1", memory: 2Gi}
    volume: {nodeDisk: 5Gi}  # Common EKS nodes offer only 17Gi.
  dwcp:
    amst: {minStreams: 32, maxStreams: 512}
    hde: {compressionLevel: 9}
    acp: {nodes: 5}
    networking: {mtu: 9000}
  postgresql: {}
  redis: {}

  security:
    certificates: cert-manager
    issuer: {name: novacron-ca}
  secrets: {aws: {}}
  access:
    viewers: [novacron-viewers]
    operators: [novacron-operators]
    breakGlass: [novacron-emergency]
  serviceMesh:
    enabled: true
  dns:
    provider: route53
    issuer: {name: letsencrypt}

  monitoring:
    prometheus: true
  dashboards:
    prices: {cpu: "24.50", memory: "3.20", volumes: "0.08"}
  traces: {}

regions:
  - name: us-east-1
    api:
      minReplicas: 20
      host: api.us-east-1.novacron.example
      resources:
        requests: {cpu: "16", memory: 32Gi}
      strategy: canary
    federation: null  # A canary needs a region outside the federation.
    dwcp:
      acp: {nodes: 7}
    backup:
      enabled: true
      bucket: {name: novacron-backups-us-east-1, region: us-east-1}
      crossRegion: {name: novacron-backups-eu-west-1, region: eu-west-1}
    drill: {}
    vms:
      - select: {namespace: shop, labels: {tier: gold}}
        to: eu-west-1
    network:
      dwcpEndpoint: dwcp.us-east-1.novacron.example:8888
    dns:
      shared: {host: api.novacron.example, healthCheck: 0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01}

  - name: eu-west-1
    api:
      minReplicas: 15
      host: api.eu-west-1.novacron.example
      resources:
        requests: {cpu: "12", memory: 24Gi}
    postgresql: {replicaOf: us-east-1}
    store:
      history: {minAgeHours: 6}  # 24 recovery points of each VM that us-east-1 replicates here
    backup:
      enabled: true
      bucket: {name: novacron-backups-eu-west-1, region: eu-west-1}
      crossRegion: {name: novacron-backups-ap-southeast-1, region: ap-southeast-1}
    drill: {}
    network:
      dwcpEndpoint: dwcp.eu-west-1.novacron.example:8888
    dns:
      shared: {host: api.novacron.example, healthCheck: 0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c02}

  - name: ap-southeast-1
    api:
      minReplicas: 10
      host: api.ap-southeast-1.novacron.example
      resources:
        requests: {cpu: "8", memory: 16Gi}
    backup:
      enabled: true
      bucket: {name: novacron-backups-ap-southeast-1, region: ap-southeast-1}
      crossRegion: {name: novacron-backups-us-east-1, region: us-east-1}
    drill: {}
    network:
      dwcpEndpoint: dwcp.ap-southeast-1.novacron.example:8888
    dns:
      shared: {host: api.novacron.example, healthCheck: 0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c03}

# The replica stores above keep the default, ext4, because a deployed volume cannot change its StorageClass.
# In a new region, set `store: {fileSystem: xfs}`, so that recovery points share unchanged blocks.
