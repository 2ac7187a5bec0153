# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: novacron-dwcp-network
  namespace: novacron
  labels:
    app: novacron-dwcp-network
    app.kubernetes.io/name: novacron-dwcp-network
    app.kubernetes.io/component: network
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    app.kubernetes.io/version: 4.0.0
  annotations:
    argocd.argoproj.io/sync-wave: "0"
    novacron.io/make-token: novacron-dwcp-token
spec:
  revisionHistoryLimit: 5
  minReadySeconds: 10
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 10%
  selector:
    matchLabels:
      app: novacron-dwcp-network
  template:
    metadata:
      labels:
        app: novacron-dwcp-network
        app.kubernetes.io/name: novacron-dwcp-network
        app.kubernetes.io/component: network
        app.kubernetes.io/part-of: novacron
        app.kubernetes.io/managed-by: novacron-generator
        sidecar.istio.io/inject: "false"
    spec:
      serviceAccountName: novacron-dwcp-network
      automountServiceAccountToken: false
      enableServiceLinks: false
      priorityClassName: novacron-critical
      terminationGracePeriodSeconds: 120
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
      tolerations:
      - operator: Exists
      nodeSelector:
        kubernetes.io/os: linux
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: eks.amazonaws.com/compute-type
                operator: NotIn
                values:
                - fargate
      containers:
      - name: dwcp-network
        image: registry.example.com/platform/novacron/dwcp-network:4.0.0
        imagePullPolicy: IfNotPresent
        args:
        - network
        env:
        - name: NOVACRON_CONFIG
          value: /etc/novacron/dwcp.yaml
        - name: NOVACRON_STORE
          value: novacron-dwcp-store:8888
        - name: OTEL_EXPORTER_OTLP_ENDPOINT
          value: http://novacron-traces-collector.monitoring.svc:4318
        - name: OTEL_SERVICE_NAME
          value: novacron-dwcp-network
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: deployment.environment.name=production,cloud.region=eu-west-1
        ports:
        - name: dwcp
          containerPort: 8888
          protocol: TCP
        - name: http-admin
          containerPort: 9101
          protocol: TCP
        resources:
          requests:
            cpu: "1"
            memory: 2Gi
            ephemeral-storage: 5Gi
          limits:
            memory: 2Gi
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
        lifecycle:
          preStop:
            sleep:
              seconds: 35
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
      volumes:
      - name: config
        configMap:
          name: novacron-dwcp-config
      - name: tls
        secret:
          secretName: novacron-dwcp-network-tls
          defaultMode: 288
      - name: data
        emptyDir:
          sizeLimit: 5Gi
      - name: tmp
        emptyDir:
          sizeLimit: 64Mi
