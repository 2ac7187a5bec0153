# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: novacron-redis
  namespace: novacron
  labels:
    app: novacron-redis
    app.kubernetes.io/name: novacron-redis
    app.kubernetes.io/component: cache
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
data:
  redis-additional.conf: |
    maxmemory 8192mb
    maxmemory-policy allkeys-lru
    save ""
    appendonly no
    repl-diskless-load on-empty-db
    rdb-del-sync-files yes
    client-output-buffer-limit replica 1024mb 0 0
