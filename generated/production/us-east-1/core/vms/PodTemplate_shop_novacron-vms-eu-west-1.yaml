# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: v1
kind: PodTemplate
metadata:
  name: novacron-vms-eu-west-1
  namespace: shop
  labels:
    app: novacron-vms
    app.kubernetes.io/name: novacron-vms
    app.kubernetes.io/component: vms
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
template:
  metadata:
    labels:
      app: novacron-vms
      app.kubernetes.io/name: novacron-vms
      app.kubernetes.io/component: vms
      app.kubernetes.io/part-of: novacron
      app.kubernetes.io/managed-by: novacron-generator
      sidecar.istio.io/inject: "false"
  spec:
    serviceAccountName: novacron-vms
    automountServiceAccountToken: false
    enableServiceLinks: false
    restartPolicy: Never
    securityContext:
      runAsNonRoot: true
      runAsUser: 107
      runAsGroup: 107
      fsGroup: 107
      fsGroupChangePolicy: OnRootMismatch
      seccompProfile:
        type: RuntimeDefault
    containers:
    - name: copy
      image: registry.example.com/platform/novacron/operator:4.0.0
      imagePullPolicy: IfNotPresent
      args:
      - operator
      - send-vm
      - --to
      - dwcp.eu-west-1.novacron.example:8888
      - --peer
      - eu-west-1.production.dwcp.novacron.io
      - --tls
      - /etc/novacron-tls
      terminationMessagePolicy: FallbackToLogsOnError
      resources:
        requests:
          cpu: 100m
          memory: 256Mi
        limits:
          memory: 1Gi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop:
          - ALL
      volumeMounts:
      - name: tls
        mountPath: /etc/novacron-tls
        readOnly: true
      - name: tmp
        mountPath: /tmp
    volumes:
    - name: tls
      secret:
        secretName: novacron-vms-tls
        defaultMode: 288
    - name: tmp
      emptyDir:
        sizeLimit: 64Mi
