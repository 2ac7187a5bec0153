before:
  region.yaml: |
    apiVersion: novacron.io/v1
    kind: NovaCronRegion
    metadata: {name: local, namespace: novacron}
    spec: {consensus: {storeLimit: 2Gi}}
after:
  region.yaml: |
    apiVersion: novacron.io/v1
    kind: NovaCronRegion
    metadata: {name: local, namespace: novacron}
    spec: {consensus: {storeLimit: 256Mi}}
