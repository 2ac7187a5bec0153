# yaml-language-server: $schema=../schemas/fleet.schema.json
# A minimal fleet: one region on a local development cluster, with no optional add-ons.
environment: example
version: 4.0.0

regions:
  - name: local
    api:
      minReplicas: 1
      maxReplicas: 3
      resources:
        requests: {cpu: 50m, memory: 128Mi}
    consensus:
      resources:
        requests: {cpu: 50m, memory: 256Mi}
        limits: {memory: 512Mi}
      volume:
        size: 5Gi
    agent:
      resources:
        requests: {cpu: 50m, memory: 128Mi}
        limits: {memory: 2Gi}
    store:
      fileSystem: xfs
      resources:
        requests: {cpu: 50m, memory: 128Mi}
        limits: {memory: 2Gi}
      volume:
        size: 1Gi
    dwcp:
      acp: {nodes: 1}
    security:
      certificates: self-signed
