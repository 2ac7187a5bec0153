# yaml-language-server: $schema=../schemas/fleet.schema.json
environment: staging
version: 4.0.0
images:
  registry: registry.example.com/platform

argocd:
  mode: hub

regions:
  - name: us-east-1
    cluster: staging
    kubernetes: "1.36"
    provider: aws
    api:
      minReplicas: 3
      maxReplicas: 10
      recommender: true
      strategy: blueGreen
      host: api.staging.novacron.example
      resources:
        requests: {cpu: "1", memory: 2Gi}
    agent:
      volume: {nodeDisk: 5Gi}  # Common EKS nodes offer only 17Gi.
    dwcp:
      acp: {nodes: 3}
    security:
      certificates: cert-manager
      issuer: {name: novacron-ca}
    serviceMesh:
      enabled: true
    backup:
      enabled: true
      bucket: {name: novacron-backups-staging, region: us-east-1}
      crossRegion: {name: novacron-backups-staging-eu, region: eu-west-1}
    monitoring:
      prometheus: true

# The replica stores above keep the default, ext4, because a deployed volume cannot change its StorageClass.
# In a new region, set `store: {fileSystem: xfs}`, so that recovery points share unchanged blocks.
