# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: barmancloud.cnpg.io/v1
kind: ObjectStore
metadata:
  name: novacron-postgresql-cross-region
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
    argocd.argoproj.io/sync-options: SkipDryRunOnMissingResource=true
spec:
  configuration:
    destinationPath: s3://novacron-backups-us-east-1/postgresql/production/ap-southeast-1
    s3Credentials:
      accessKeyId:
        name: novacron-postgresql-archive
        key: ACCESS_KEY_ID
      secretAccessKey:
        name: novacron-postgresql-archive
        key: ACCESS_SECRET_KEY
    wal:
      compression: zstd
      maxParallel: 4
    data:
      compression: lz4
  retentionPolicy: 30d
  instanceSidecarConfiguration:
    resources:
      requests:
        cpu: 100m
        memory: 512Mi
      limits:
        memory: 512Mi
    env:
    - name: AWS_DEFAULT_REGION
      value: us-east-1
