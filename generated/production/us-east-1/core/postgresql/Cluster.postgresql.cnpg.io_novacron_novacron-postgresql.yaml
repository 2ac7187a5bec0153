# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: novacron-postgresql
  namespace: novacron
  labels:
    app: novacron-postgresql
    app.kubernetes.io/name: novacron-postgresql
    app.kubernetes.io/component: database
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    velero.io/exclude-from-backup: "true"
  annotations:
    argocd.argoproj.io/sync-wave: "0"
    argocd.argoproj.io/sync-options: SkipDryRunOnMissingResource=true,Prune=confirm,Delete=confirm,PruneLast=true
spec:
  instances: 5
  imageName: ghcr.io/cloudnative-pg/postgresql:18.6-202608170814-minimal-trixie@sha256:eb7979e4bd7fccaec0369b550b9649eec1f014de04621fac6e653244e75cca46
  inheritedMetadata:
    labels:
      app: novacron-postgresql
      sidecar.istio.io/inject: "false"
      velero.io/exclude-from-backup: "true"
  priorityClassName: novacron-serving
  resources:
    requests:
      cpu: "8"
      memory: 16Gi
    limits:
      memory: 16Gi
  storage:
    size: 100Gi
    storageClass: novacron-postgresql
  affinity:
    topologyKey: kubernetes.io/hostname
    podAntiAffinityType: preferred
  topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: DoNotSchedule
    nodeTaintsPolicy: Honor
    labelSelector:
      matchLabels:
        app: novacron-postgresql
  certificates:
    serverAltDNSNames:
    - novacron-postgresql-pooler
    - novacron-postgresql-pooler.novacron
    - novacron-postgresql-pooler.novacron.svc
  primaryUpdateMethod: switchover
  smartShutdownTimeout: 10
  postgresql:
    parameters:
      max_connections: "200"
      shared_buffers: 4GB
      effective_cache_size: 12GB
      work_mem: 16MB
      maintenance_work_mem: 2GB
    synchronous:
      method: any
      number: 2
      dataDurability: required
      failoverQuorum: true
  bootstrap:
    initdb:
      database: app
      owner: app
      dataChecksums: true
  plugins:
  - name: barman-cloud.cloudnative-pg.io
    parameters:
      barmanObjectName: novacron-postgresql-cross-region
      serverName: novacron-postgresql-0
    isWALArchiver: true
