before:
  object.yaml: |
    apiVersion: postgresql.cnpg.io/v1
    kind: Cluster
    metadata: {name: orders}
    spec:
      instances: 5
      storage: {size: 1Gi}
      postgresql: {synchronous: {method: any, number: 2, dataDurability: required}}
after:
  object.yaml: |
    apiVersion: postgresql.cnpg.io/v1
    kind: Cluster
    metadata: {name: orders}
    spec:
      instances: 5
      storage: {size: 1Gi}
      postgresql: {synchronous: {method: any, number: 2, dataDurability: preferred}}
