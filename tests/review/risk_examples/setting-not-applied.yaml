before:
  object.yaml: |
    apiVersion: postgresql.cnpg.io/v1
    kind: Cluster
    metadata: {name: orders}
    spec: {instances: 3, storage: {size: 1Gi, storageClass: slow}}
after:
  object.yaml: |
    apiVersion: postgresql.cnpg.io/v1
    kind: Cluster
    metadata: {name: orders}
    spec: {instances: 3, storage: {size: 1Gi, storageClass: fast}}
