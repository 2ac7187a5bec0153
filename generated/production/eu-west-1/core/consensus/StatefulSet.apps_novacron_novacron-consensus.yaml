# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: novacron-consensus
  namespace: novacron
  labels:
    app: novacron-consensus
    app.kubernetes.io/name: novacron-consensus
    app.kubernetes.io/component: consensus
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    app.kubernetes.io/version: 4.0.0
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  serviceName: novacron-consensus-headless
  podManagementPolicy: Parallel
  revisionHistoryLimit: 5
  minReadySeconds: 10
  updateStrategy:
    type: OnDelete
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app: novacron-consensus
  template:
    metadata:
      labels:
        app: novacron-consensus
        app.kubernetes.io/name: novacron-consensus
        app.kubernetes.io/component: consensus
        app.kubernetes.io/part-of: novacron
        app.kubernetes.io/managed-by: novacron-generator
        sidecar.istio.io/inject: "true"
      annotations:
        sidecar.istio.io/nativeSidecar: "true"
        sidecar.istio.io/proxyCPU: 100m
        sidecar.istio.io/proxyMemory: 128Mi
        sidecar.istio.io/proxyMemoryLimit: 1Gi
        traffic.sidecar.istio.io/excludeInboundPorts: 2379,2380,8081
        traffic.sidecar.istio.io/excludeOutboundPorts: 2379,2380,8081
    spec:
      serviceAccountName: novacron-consensus
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: novacron-critical
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app: novacron-consensus
            topologyKey: kubernetes.io/hostname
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
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector:
          matchLabels:
            app: novacron-consensus
      containers:
      - name: consensus
        image: registry.example.com/platform/novacron/consensus:4.0.0
        imagePullPolicy: IfNotPresent
        args:
        - consensus
        - --mesh-rights
        env:
        - name: NOVACRON_ENVIRONMENT
          value: production
        - name: NOVACRON_REGION
          value: eu-west-1
        - name: POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        - name: OTEL_EXPORTER_OTLP_ENDPOINT
          value: http://novacron-traces-collector.monitoring.svc:4318
        - name: OTEL_SERVICE_NAME
          value: novacron-consensus
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: deployment.environment.name=production,cloud.region=eu-west-1
        - name: NOVACRON_KEY_RIGHTS
          value: shop/web:write:shop/
        ports:
        - name: http
          containerPort: 9090
          protocol: TCP
        - name: metrics
          containerPort: 8081
          protocol: TCP
        - name: etcd-client
          containerPort: 2379
          protocol: TCP
        - name: etcd-peer
          containerPort: 2380
          protocol: TCP
        resources:
          requests:
            cpu: "2"
            memory: 4Gi
          limits:
            memory: 4Gi
        startupProbe:
          httpGet:
            path: /livez
            port: http
          periodSeconds: 2
          timeoutSeconds: 2
          failureThreshold: 300
        livenessProbe:
          httpGet:
            path: /livez
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        readinessProbe:
          httpGet:
            path: /ready
            port: http
          periodSeconds: 5
          timeoutSeconds: 3
          failureThreshold: 2
        lifecycle:
          preStop:
            sleep:
              seconds: 5
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - name: data
          mountPath: /var/lib/novacron
        - name: tls
          mountPath: /etc/novacron-tls
          readOnly: true
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: tls
        secret:
          secretName: novacron-consensus-tls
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
        app: novacron-consensus
        app.kubernetes.io/name: novacron-consensus
        app.kubernetes.io/component: consensus
        app.kubernetes.io/part-of: novacron
        app.kubernetes.io/managed-by: novacron-generator
    spec:
      accessModes:
      - ReadWriteOnce
      storageClassName: novacron-consensus
      volumeMode: Filesystem
      resources:
        requests:
          storage: 100Gi
