# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: redis.redis.opstreelabs.in/v1beta2
kind: RedisCluster
metadata:
  name: novacron-redis
  namespace: novacron
  labels:
    app: novacron-redis
    app.kubernetes.io/name: novacron-redis
    app.kubernetes.io/component: cache
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    velero.io/exclude-from-backup: "true"
    sidecar.istio.io/inject: "false"
  annotations:
    argocd.argoproj.io/sync-wave: "0"
    argocd.argoproj.io/sync-options: SkipDryRunOnMissingResource=true,Prune=confirm,Delete=confirm,PruneLast=true
    novacron.io/configuration: 85c0419254dfa644
spec:
  clusterSize: 3
  clusterVersion: v7
  persistenceEnabled: false
  storage:
    nodeConfVolume: true
    nodeConfVolumeClaimTemplate:
      spec:
        accessModes:
        - ReadWriteOnce
        resources:
          requests:
            storage: 1Gi
    volumeMount:
      volume:
      - name: password
        secret:
          secretName: novacron-redis
      - name: password-history
        emptyDir:
          medium: Memory
          sizeLimit: 1Mi
      mountPath:
      - name: password-history
        mountPath: /password-history
  priorityClassName: novacron-serving
  podSecurityContext:
    runAsNonRoot: true
    runAsUser: 1000
    fsGroup: 1000
    seccompProfile:
      type: RuntimeDefault
  kubernetesConfig:
    image: quay.io/opstree/redis:v7.2.16
    resources:
      requests:
        cpu: "1"
        memory: 10Gi
      limits:
        memory: 10Gi
    redisSecret:
      name: novacron-redis
      key: password
  TLS:
    ca: ca.crt
    cert: tls.crt
    key: tls.key
    secret:
      secretName: novacron-redis-tls
  env:
  - name: REDIS_TLS_CA_KEY
    value: /tls/ca.crt
  redisLeader:
    redisConfig:
      additionalRedisConfig: novacron-redis
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: false
      capabilities:
        drop:
        - ALL
    affinity:
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: topology.kubernetes.io/zone
            labelSelector:
              matchLabels:
                app: novacron-redis
            matchLabelKeys:
            - apps.kubernetes.io/pod-index
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                app: novacron-redis
            matchLabelKeys:
            - apps.kubernetes.io/pod-index
    livenessProbe:
      exec:
        command:
        - sh
        - -c
        - printf %s "$REDIS_PASSWORD" >/password-history/.startup; REDISCLI_AUTH="$REDIS_PASSWORD" redis-cli -h localhost --tls --cacert /tls/ca.crt ping | grep -E '^(PONG|LOADING|MASTERDOWN)'
      periodSeconds: 5
      timeoutSeconds: 5
      failureThreshold: 24
    readinessProbe:
      initialDelaySeconds: 15
    topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: topology.kubernetes.io/zone
      whenUnsatisfiable: DoNotSchedule
      nodeTaintsPolicy: Honor
      labelSelector:
        matchLabels:
          app: novacron-redis
          role: leader
    - maxSkew: 1
      topologyKey: kubernetes.io/hostname
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels:
          app: novacron-redis
  redisFollower:
    redisConfig:
      additionalRedisConfig: novacron-redis
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: false
      capabilities:
        drop:
        - ALL
    affinity:
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: topology.kubernetes.io/zone
            labelSelector:
              matchLabels:
                app: novacron-redis
            matchLabelKeys:
            - apps.kubernetes.io/pod-index
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                app: novacron-redis
            matchLabelKeys:
            - apps.kubernetes.io/pod-index
    livenessProbe:
      exec:
        command:
        - sh
        - -c
        - printf %s "$REDIS_PASSWORD" >/password-history/.startup; REDISCLI_AUTH="$REDIS_PASSWORD" redis-cli -h localhost --tls --cacert /tls/ca.crt ping | grep -E '^(PONG|LOADING|MASTERDOWN)'
      periodSeconds: 5
      timeoutSeconds: 5
      failureThreshold: 24
    readinessProbe:
      initialDelaySeconds: 15
    topologySpreadConstraints:
    - maxSkew: 2
      topologyKey: topology.kubernetes.io/zone
      whenUnsatisfiable: DoNotSchedule
      nodeTaintsPolicy: Honor
      labelSelector:
        matchLabels:
          app: novacron-redis
    - maxSkew: 1
      topologyKey: kubernetes.io/hostname
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels:
          app: novacron-redis
  sidecars:
  - name: certificate-reloader
    image: quay.io/opstree/redis:v7.2.16
    command:
    - sh
    - -c
    - trap exit TERM; while sleep 3600; do redis-cli -h localhost --tls --cacert /tls/ca.crt config set tls-cert-file /tls/tls.crt tls-key-file /tls/tls.key tls-ca-cert-file /tls/ca.crt; done & while true; do current=$(cat /password/password); startup=$(cat /password-history/.startup 2>/dev/null); for password in "$current" "$startup" "$REDISCLI_AUTH"; do [ -z "$password" ] || touch /password-history/"$(printf %s "$password" | sha256sum | cut -c1-64)"; done; [ -n "$startup" ] || startup=$REDISCLI_AUTH; REDISCLI_AUTH="$startup" redis-cli -h localhost --tls --cacert /tls/ca.crt acl setuser default $(ls /password-history/ | sed 's/^/#/'); [ -z "$current" ] || printf %s "$current" | redis-cli -h localhost --tls --cacert /tls/ca.crt -x config set masterauth; redis-cli -h localhost --tls --cacert /tls/ca.crt config set cluster-announce-hostname $HOSTNAME.$(echo $HOSTNAME | sed 's/-[0-9]*$//')-headless.novacron.svc; sleep 5 & wait $!; done >/dev/null
    env:
    - name: REDISCLI_AUTH
      valueFrom:
        secretKeyRef:
          name: novacron-redis
          key: password
    mountPath:
    - name: tls-certs
      mountPath: /tls
      readOnly: true
    - name: password
      mountPath: /password
      readOnly: true
    - name: password-history
      mountPath: /password-history
    resources:
      requests:
        cpu: 20m
        memory: 64Mi
      limits:
        memory: 64Mi
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop:
        - ALL
  redisExporter:
    enabled: true
    image: quay.io/opstree/redis-exporter:v1.44.0
    resources:
      requests:
        cpu: 20m
        memory: 64Mi
      limits:
        memory: 64Mi
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop:
        - ALL
