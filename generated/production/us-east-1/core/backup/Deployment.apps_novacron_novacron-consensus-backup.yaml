# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: novacron-consensus-backup
  namespace: novacron
  labels:
    app: novacron-consensus-backup
    app.kubernetes.io/name: novacron-consensus-backup
    app.kubernetes.io/component: backup
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    app.kubernetes.io/version: 4.0.0
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  replicas: 1
  selector:
    matchLabels:
      app: novacron-consensus-backup
  strategy:
    type: Recreate
  template:
    metadata:
      labels:
        app: novacron-consensus-backup
        app.kubernetes.io/name: novacron-consensus-backup
        app.kubernetes.io/component: backup
        app.kubernetes.io/part-of: novacron
        app.kubernetes.io/managed-by: novacron-generator
        sidecar.istio.io/inject: "false"
      annotations:
        backup.velero.io/backup-volumes: snapshot
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 10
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
      containers:
      - name: backup
        image: registry.example.com/platform/novacron/consensus:4.0.0
        imagePullPolicy: IfNotPresent
        args:
        - consensus
        - save
        - --stay
        env:
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        resources:
          requests:
            cpu: 50m
            memory: 128Mi
            ephemeral-storage: 6Gi
          limits:
            memory: 1Gi
        livenessProbe:
          exec:
            command:
            - dwcp-runtime
            - --version
          periodSeconds: 60
          timeoutSeconds: 20
        readinessProbe:
          exec:
            command:
            - dwcp-runtime
            - --version
          periodSeconds: 60
          timeoutSeconds: 20
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - name: snapshot
          mountPath: /var/lib/novacron
        - name: tls
          mountPath: /etc/novacron-tls
          readOnly: true
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: snapshot
        emptyDir:
          sizeLimit: 6Gi
      - name: tls
        secret:
          secretName: novacron-consensus-tls
          defaultMode: 288
          optional: true
      - name: tmp
        emptyDir:
          sizeLimit: 64Mi
