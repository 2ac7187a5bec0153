before:
  object.yaml: |
    apiVersion: postgresql.cnpg.io/v1
    kind: Cluster
    metadata: {name: orders}
    spec:
      instances: 4
      storage: {size: 1Gi}
      postgresql: {synchronous: {method: any, number: 2, dataDurability: preferred}}
after:
  object.yaml: |
    apiVersion: postgresql.cnpg.io/v1
    kind: Cluster
    metadata: {name: orders}
    spec:
      instances: 4
      storage: {size: 1Gi}
      postgresql: {synchronous: {method: any, number: 2, dataDurability: required}}
