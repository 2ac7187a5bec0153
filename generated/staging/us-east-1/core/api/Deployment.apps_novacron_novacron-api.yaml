# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: novacron-api
  namespace: novacron
  labels:
    app: novacron-api
    app.kubernetes.io/name: novacron-api
    app.kubernetes.io/component: api
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    app.kubernetes.io/version: 4.0.0
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  revisionHistoryLimit: 5
  progressDeadlineSeconds: 600
  minReadySeconds: 10
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app: novacron-api
  template:
    metadata:
      labels:
        app: novacron-api
        app.kubernetes.io/name: novacron-api
        app.kubernetes.io/component: api
        app.kubernetes.io/part-of: novacron
        app.kubernetes.io/managed-by: novacron-generator
        sidecar.istio.io/inject: "true"
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
        sidecar.istio.io/nativeSidecar: "true"
        sidecar.istio.io/proxyCPU: 100m
        sidecar.istio.io/proxyMemory: 128Mi
        sidecar.istio.io/proxyMemoryLimit: 1Gi
        traffic.sidecar.istio.io/excludeInboundPorts: "8081"
    spec:
      serviceAccountName: novacron-api
      automountServiceAccountToken: false
      enableServiceLinks: false
      priorityClassName: novacron-serving
      terminationGracePeriodSeconds: 300
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      tolerations:
      - key: node.kubernetes.io/not-ready
        operator: Exists
        effect: NoExecute
        tolerationSeconds: 15
      - key: node.kubernetes.io/unreachable
        operator: Exists
        effect: NoExecute
        tolerationSeconds: 15
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app: novacron-api
        matchLabelKeys:
        - pod-template-hash
        - rollouts-pod-template-hash
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app: novacron-api
        matchLabelKeys:
        - pod-template-hash
        - rollouts-pod-template-hash
      containers:
      - name: api
        image: registry.example.com/platform/novacron/api:4.0.0
        imagePullPolicy: IfNotPresent
        args:
        - api
        env:
        - name: NOVACRON_ENVIRONMENT
          value: staging
        - name: NOVACRON_REGION
          value: us-east-1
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
        - name: NOVACRON_CORES
          valueFrom:
            resourceFieldRef:
              resource: requests.cpu
              divisor: "1"
        ports:
        - name: http
          containerPort: 8080
          protocol: TCP
        - name: metrics
          containerPort: 8081
          protocol: TCP
        resources:
          requests:
            cpu: "1"
            memory: 2Gi
          limits:
            memory: 2Gi
        startupProbe:
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 2
          timeoutSeconds: 2
          failureThreshold: 30
        livenessProbe:
          httpGet:
            path: /healthz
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
              seconds: 15
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - name: tokens
          mountPath: /etc/novacron-tokens
          readOnly: true
        - name: agent-token
          mountPath: /etc/novacron-dwcp-token
          readOnly: true
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: tokens
        secret:
          secretName: novacron-api-tokens
          optional: true
          defaultMode: 288
      - name: agent-token
        secret:
          secretName: novacron-dwcp-token
          optional: true
          defaultMode: 288
      - name: tmp
        emptyDir:
          sizeLimit: 64Mi
