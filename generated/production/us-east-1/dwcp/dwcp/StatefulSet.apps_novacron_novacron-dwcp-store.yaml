# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: novacron-dwcp-store
  namespace: novacron
  labels:
    app: novacron-dwcp-store
    app.kubernetes.io/name: novacron-dwcp-store
    app.kubernetes.io/component: store
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    app.kubernetes.io/version: 4.0.0
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  serviceName: novacron-dwcp-store
  podManagementPolicy: Parallel
  revisionHistoryLimit: 5
  updateStrategy:
    type: RollingUpdate
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app: novacron-dwcp-store
  template:
    metadata:
      labels:
        app: novacron-dwcp-store
        app.kubernetes.io/name: novacron-dwcp-store
        app.kubernetes.io/component: store
        app.kubernetes.io/part-of: novacron
        app.kubernetes.io/managed-by: novacron-generator
        sidecar.istio.io/inject: "false"
    spec:
      serviceAccountName: novacron-dwcp-store
      automountServiceAccountToken: false
      enableServiceLinks: false
      priorityClassName: novacron-critical
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
        sysctls:
        - name: net.ipv4.tcp_rmem
          value: 4096 131072 16777216
        - name: net.ipv4.tcp_wmem
          value: 4096 65536 16777216
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: eks.amazonaws.com/capacityType
                operator: NotIn
                values:
                - SPOT
              - key: karpenter.sh/capacity-type
                operator: NotIn
                values:
                - spot
      containers:
      - name: dwcp-network
        image: registry.example.com/platform/novacron/dwcp-network:4.0.0
        imagePullPolicy: IfNotPresent
        args:
        - network
        - --token-file
        - /etc/novacron-dwcp-token/token
        - --grace
        - "20"
        env:
        - name: NOVACRON_CONFIG
          value: /etc/novacron/dwcp.yaml
        - name: OTEL_EXPORTER_OTLP_ENDPOINT
          value: http://novacron-traces-collector.monitoring.svc:4318
        - name: OTEL_SERVICE_NAME
          value: novacron-dwcp-store
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: deployment.environment.name=production,cloud.region=us-east-1
        ports:
        - name: dwcp
          containerPort: 8888
          protocol: TCP
        - name: http-admin
          containerPort: 9101
          protocol: TCP
        resources:
          requests:
            cpu: 250m
            memory: 512Mi
          limits:
            memory: 2304Mi
        startupProbe:
          httpGet:
            path: /healthz
            port: http-admin
          periodSeconds: 2
          timeoutSeconds: 2
          failureThreshold: 30
        livenessProbe:
          httpGet:
            path: /healthz
            port: http-admin
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        readinessProbe:
          httpGet:
            path: /ready
            port: http-admin
          periodSeconds: 5
          timeoutSeconds: 3
          failureThreshold: 2
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - name: config
          mountPath: /etc/novacron
          readOnly: true
        - name: tls
          mountPath: /etc/novacron-tls
          readOnly: true
        - name: data
          mountPath: /var/lib/novacron
        - name: tmp
          mountPath: /tmp
        - name: agent-token
          mountPath: /etc/novacron-dwcp-token
          readOnly: true
      volumes:
      - name: config
        configMap:
          name: novacron-dwcp-config
      - name: tls
        secret:
          secretName: novacron-dwcp-network-tls
          defaultMode: 288
      - name: agent-token
        secret:
          secretName: novacron-dwcp-token
          optional: false
          defaultMode: 288
      - name: tmp
        emptyDir:
          sizeLimit: 64Mi
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      name: data
      labels:
        app: novacron-dwcp-store
        app.kubernetes.io/name: novacron-dwcp-store
        app.kubernetes.io/component: store
        app.kubernetes.io/part-of: novacron
        app.kubernetes.io/managed-by: novacron-generator
    spec:
      accessModes:
      - ReadWriteOnce
      storageClassName: novacron-consensus
      volumeMode: Filesystem
      resources:
        requests:
          storage: 20Gi
