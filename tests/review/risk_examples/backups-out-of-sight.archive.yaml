before:
  database.yaml: |
    apiVersion: postgresql.cnpg.io/v1
    kind: Cluster
    metadata: {name: database}
    spec:
      instances: 1
      plugins: [{name: barman-cloud.cloudnative-pg.io, parameters: {barmanObjectName: novacron-postgresql-archive}}]
after:
  database.yaml: |
    apiVersion: postgresql.cnpg.io/v1
    kind: Cluster
    metadata: {name: database}
    spec:
      instances: 1
      plugins: [{name: barman-cloud.cloudnative-pg.io, parameters: {barmanObjectName: novacron-postgresql-cross-region}}]
