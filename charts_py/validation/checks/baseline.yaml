# Test fixture: a minimal set of manifests that exercises every validation rule and produces no findings.
apiVersion: v1
kind: Namespace
metadata:
  name: novacron
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: Namespace
metadata:
  name: legacy
  labels: {pod-security.kubernetes.io/enforce: baseline}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: novacron-api, namespace: novacron}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: novacron-consensus, namespace: novacron}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: novacron}
data:
  dwcp.yaml: |
    mtu: 1500
    tokenTTL: 30s
---
apiVersion: v1
kind: Namespace
metadata:
  name: monitoring
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: novacron-dashboard-api
  namespace: monitoring
  labels: {app.kubernetes.io/managed-by: novacron-generator}
data:
  novacron-api.json: |
    {"panels": [{"title": "Is anybody there?", "targets": [{"expr": "sum(rate(http_requests_total[5m]))"}]}]}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: important}
value: 1000
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: novacron-api, namespace: novacron}
spec:
  strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}
  selector: {matchLabels: {app: novacron-api}}
  template:
    metadata:
      labels: {app: novacron-api, version: stable}
    spec:
      serviceAccountName: novacron-api
      priorityClassName: important
      terminationGracePeriodSeconds: 60
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      imagePullSecrets: [{name: registry}]
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 1
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app: novacron-api}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: novacron-api}}
      containers:
        - name: api
          image: registry.example:5000/novacron/api:3.7.0
          ports:
            - {name: http, containerPort: 8080}
            - {name: metrics, containerPort: 8081}
          env:
            - {name: LOG_LEVEL, value: info}
            - {name: TOKEN_FILE, value: /run/token}
            - name: DB_PASSWORD
              valueFrom: {secretKeyRef: {name: database, key: password}}
          envFrom:
            - configMapRef: {name: absent, optional: true}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 256Mi}
          livenessProbe: {httpGet: {path: /healthz, port: http}}
          readinessProbe: {httpGet: {path: /ready, port: http}}
          lifecycle: {preStop: {sleep: {seconds: 10}}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: settings, mountPath: /etc/novacron}
            - {name: tls, mountPath: /tls}
      volumes:
        - name: settings
          configMap: {name: settings, items: [{key: dwcp.yaml, path: dwcp.yaml}]}
        - name: tls
          projected:
            sources:
              - secret: {name: novacron-api-tls, items: [{key: tls.crt, path: tls.crt}]}
---
apiVersion: v1
kind: Service
metadata: {name: novacron-api, namespace: novacron, labels: {app: novacron-api}}
spec:
  selector: {app: novacron-api}
  ports:
    - {name: http, port: 80, targetPort: http}
    - {name: metrics, port: 8081, targetPort: 8081}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: novacron-api-hpa, namespace: novacron}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: novacron-api}
  minReplicas: 3
  maxReplicas: 100
  metrics:
    - type: ContainerResource
      containerResource: {name: cpu, container: api, target: {type: Utilization, averageUtilization: 70}}
---
apiVersion: autoscaling.k8s.io/v1
kind: VerticalPodAutoscaler
metadata: {name: novacron-api-vpa, namespace: novacron}
spec:
  targetRef: {apiVersion: apps/v1, kind: Deployment, name: novacron-api}
  updatePolicy: {updateMode: "Off"}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: novacron-api, namespace: novacron}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: novacron-api}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: novacron-consensus, namespace: novacron}
spec:
  serviceName: novacron-consensus-headless
  selector: {matchLabels: {app: novacron-consensus}}
  template:
    metadata:
      labels: {app: novacron-consensus}
    spec:
      serviceAccountName: novacron-consensus
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: consensus
          image: registry.example:5000/novacron/consensus:3.7.0@sha256:0000000000000000000000000000000000000000000000000000000000000000
          ports:
            - {name: http, containerPort: 9090}
            - {name: metrics, containerPort: 8081}
            - {name: etcd-client, containerPort: 2379}
            - {name: etcd-peer, containerPort: 2380}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          livenessProbe: {httpGet: {path: /livez, port: http}}
          readinessProbe: {httpGet: {path: /ready, port: http}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: scratch, mountPath: /scratch}
      volumes:
        - name: scratch
          persistentVolumeClaim: {claimName: scratch}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        storageClassName: fast
        volumeAttributesClassName: gold
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: scratch, namespace: novacron}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: fast}
provisioner: ebs.csi.aws.com
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata: {name: before, namespace: novacron}
spec:
  volumeSnapshotClassName: snapshots
  source: {persistentVolumeClaimName: scratch}
---
apiVersion: v1
kind: Service
metadata: {name: novacron-consensus-headless, namespace: novacron}
spec:
  clusterIP: None
  selector: {app: novacron-consensus}
  ports:
    - {name: etcd-peer, port: 2380, targetPort: etcd-peer}
---
apiVersion: v1
kind: Service
metadata: {name: novacron-consensus-0, namespace: novacron}
spec:
  selector: {app: novacron-consensus, statefulset.kubernetes.io/pod-name: novacron-consensus-0}
  ports:
    - {name: etcd-client, port: 2379, targetPort: etcd-client}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: novacron-consensus, namespace: novacron}
spec:
  maxUnavailable: 2
  selector: {matchLabels: {app: novacron-consensus}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: tidy, namespace: legacy}
spec:
  jobTemplate:
    spec:
      template:
        metadata: {labels: {app: tidy}}
        spec:
          runtimeClassName: sandboxed
          restartPolicy: Never
          containers:
            - name: tidy
              image: novacron/tidy:1.0.0
              resources:
                requests: {cpu: 10m, memory: 16Mi}
                limits: {memory: 16Mi}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: deny-all, namespace: novacron}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: novacron-api, namespace: novacron}
spec:
  podSelector: {matchLabels: {app: novacron-api}}
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: istio-system}}
          podSelector: {matchLabels: {istio: ingressgateway}}
      ports: [{port: http}]
  egress:
    - to: [{podSelector: {matchLabels: {app: novacron-consensus}}}]
      ports: [{port: 9090}]
    - to: [{ipBlock: {cidr: 10.0.0.0/8}}]
      ports: [{port: 443}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: later
  namespace: novacron
  annotations: {novacron.io/selects-nothing: the pods come with the next release}
spec:
  podSelector: {matchLabels: {app: later}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: public, namespace: novacron}
spec:
  tls: [{hosts: [api.example.com], secretName: novacron-api-tls}]
  rules:
    - host: api.example.com
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: novacron-api, port: {name: http}}}}
---
apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata: {name: house}
spec:
  ca: {secretName: house-ca}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: novacron-api, namespace: novacron}
spec:
  secretName: novacron-api-tls
  issuerRef: {kind: ClusterIssuer, name: house}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: database, namespace: novacron}
spec:
  secretStoreRef: {kind: ClusterSecretStore, name: vault}
  data: [{secretKey: password, remoteRef: {key: db}}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader, namespace: novacron}
rules: []
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: reader, namespace: novacron}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}
subjects:
  - {kind: ServiceAccount, name: novacron-api, namespace: novacron}
  - {kind: Group, name: "system:serviceaccounts:legacy"}
---
apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata: {name: novacron-consensus, namespace: novacron}
spec:
  selector: {matchLabels: {app: novacron-consensus}}
  mtls: {mode: STRICT}
  portLevelMtls: {"2380": {mode: DISABLE}}
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata: {name: novacron-api, namespace: novacron}
spec:
  selector: {matchLabels: {app: novacron-api}}
  rules:
    - from:
        - source:
            principals: [cluster.local/ns/novacron/sa/novacron-consensus]
            namespaces: [legacy]
      to:
        - operation: {ports: ["8080"]}
---
apiVersion: telemetry.istio.io/v1
kind: Telemetry
metadata: {name: novacron, namespace: novacron}
spec:
  targetRefs: [{group: "", kind: Service, name: novacron-api}]
---
apiVersion: networking.istio.io/v1
kind: Gateway
metadata: {name: public, namespace: novacron}
spec:
  selector: {istio: ingressgateway}
  servers:
    - port: {number: 443, name: https, protocol: HTTPS}
      hosts: ["*.example.com"]
      tls: {mode: SIMPLE, credentialName: public-tls}
---
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: novacron-api, namespace: novacron}
spec:
  hosts: [api.example.com]
  gateways: [public]
  http:
    - route:
        - destination: {host: novacron-api, subset: stable, port: {number: 80}}
---
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata: {name: novacron-api, namespace: novacron}
spec:
  host: novacron-api.novacron.svc.cluster.local
  trafficPolicy:
    loadBalancer: {localityLbSetting: {enabled: true}}
    outlierDetection: {consecutive5xxErrors: 5}
  subsets: [{name: stable, labels: {version: stable}}]
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {name: novacron-api, namespace: novacron}
spec:
  selector: {matchLabels: {app: novacron-api}}
  podMetricsEndpoints: [{port: metrics}]
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: novacron-api, namespace: novacron}
spec:
  selector: {matchLabels: {app: novacron-api}}
  endpoints:
    - port: metrics
      tlsConfig: {ca: {secret: {name: novacron-api-tls, key: ca.crt}}}
---
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: database, namespace: novacron}
spec:
  storage: {size: 1Gi, storageClass: fast}
  plugins: [{name: barman-cloud.cloudnative-pg.io, parameters: {barmanObjectName: archive}}]
---
apiVersion: postgresql.cnpg.io/v1
kind: Pooler
metadata: {name: database-pooler, namespace: novacron}
spec: {cluster: {name: database}}
---
apiVersion: postgresql.cnpg.io/v1
kind: ScheduledBackup
metadata: {name: database-scheduledbackup, namespace: novacron}
spec: {cluster: {name: database}}
---
apiVersion: barmancloud.cnpg.io/v1
kind: ObjectStore
metadata: {name: archive, namespace: novacron}
spec:
  configuration:
    s3Credentials: {accessKeyId: {name: database, key: id}, inheritFromIAMRole: false}
---
apiVersion: redis.redis.opstreelabs.in/v1beta2
kind: RedisCluster
metadata: {name: cache, namespace: novacron}
spec:
  kubernetesConfig: {redisSecret: {name: database, key: password}}
  TLS: {secret: {secretName: novacron-api-tls}}
  redisLeader: {redisConfig: {additionalRedisConfig: settings}}
---
apiVersion: velero.io/v1
kind: BackupStorageLocation
metadata: {name: default, namespace: velero}
spec:
  credential: {name: cloud, key: cloud}
---
apiVersion: velero.io/v1
kind: VolumeSnapshotLocation
metadata: {name: default, namespace: velero}
spec: {provider: aws}
---
apiVersion: velero.io/v1
kind: Schedule
metadata: {name: novacron-hourly-backup, namespace: velero}
spec:
  schedule: "5 * * * *"
  template:
    includedNamespaces: [novacron]
    storageLocation: default
    volumeSnapshotLocations: [default]
    labelSelector: {matchLabels: {app: novacron-api}}
    hooks:
      resources:
        - name: snapshot
          includedNamespaces: [novacron]
          labelSelector: {matchLabels: {app: novacron-consensus}}
          pre: [{exec: {container: consensus, command: [snapshot]}}]
---
apiVersion: velero.io/v1
kind: Schedule
metadata: {name: novacron-daily-full-backup, namespace: velero}
spec:
  schedule: "20 2 * * *"
  template:
    storageLocation: default
    labelSelector: {matchExpressions: [{key: app, operator: NotIn, values: [novacron-consensus]}]}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: novacronregions.novacron.io
  annotations: {cert-manager.io/inject-ca-from: novacron/novacron-api}
spec:
  group: novacron.io
  scope: Namespaced
  names: {kind: NovaCronRegion, plural: novacronregions}
  versions: [{name: v1, served: true, storage: true}]
  conversion:
    strategy: Webhook
    webhook: {clientConfig: {service: {name: novacron-api, namespace: novacron, port: 80}}}
---
apiVersion: novacron.io/v1
kind: NovaCronRegion
metadata: {name: us-east-1, namespace: novacron}
spec:
  dwcp: {acp: {nodes: 5, quorumSize: 3}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: odd-consensus}
spec: {}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: odd-consensus}
spec: {policyName: odd-consensus}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: novacron, namespace: novacron}
spec:
  hard: {requests.cpu: "11", requests.memory: 14Gi, limits.memory: 30Gi, pods: "106"}
