before:
  database.yaml: |
    apiVersion: postgresql.cnpg.io/v1
    kind: Cluster
    metadata: {name: db, namespace: shop}
    spec: {instances: 3, replica: {enabled: true, source: origin}}
after:
  database.yaml: |
    apiVersion: postgresql.cnpg.io/v1
    kind: Cluster
    metadata: {name: db, namespace: shop}
    spec: {instances: 3, replica: {enabled: false, source: origin}}
