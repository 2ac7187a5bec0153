# Made by novacron from fleet/example.yaml. Do not edit: change it there, then run `novacron synth`.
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
    novacron.io/issue-certificate: novacron-consensus-tls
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
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
        nodeTaintsPolicy: Honor
        labelSelector:
          matchLabels:
            app: novacron-consensus
      containers:
      - name: consensus
        image: novacron/consensus:4.0.0
        imagePullPolicy: Never
        args:
        - consensus
        env:
        - name: NOVACRON_ENVIRONMENT
          value: example
        - name: NOVACRON_REGION
          value: local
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
        - name: NOVACRON_KEY_RIGHTS
          value: ""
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
            cpu: 50m
            memory: 256Mi
          limits:
            memory: 512Mi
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
      volumeMode: Filesystem
      resources:
        requests:
          storage: 5Gi
