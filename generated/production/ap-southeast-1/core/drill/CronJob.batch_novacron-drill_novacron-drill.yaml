# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: novacron-drill
  namespace: novacron-drill
  labels:
    app: novacron-drill
    app.kubernetes.io/name: novacron-drill
    app.kubernetes.io/component: drill
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    app.kubernetes.io/version: 4.0.0
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  schedule: 30 5 1 * *
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 21600
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 7200
      template:
        metadata:
          labels:
            app: novacron-drill
            app.kubernetes.io/name: novacron-drill
            app.kubernetes.io/component: drill
            app.kubernetes.io/part-of: novacron
            app.kubernetes.io/managed-by: novacron-generator
            sidecar.istio.io/inject: "false"
        spec:
          serviceAccountName: novacron-drill
          automountServiceAccountToken: true
          enableServiceLinks: false
          restartPolicy: Never
          terminationGracePeriodSeconds: 60
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile:
              type: RuntimeDefault
          containers:
          - name: drill
            image: registry.example.com/platform/novacron/operator:4.0.0
            imagePullPolicy: IfNotPresent
            args:
            - operator
            - drill
            resources:
              requests:
                cpu: 20m
                memory: 128Mi
              limits:
                memory: 128Mi
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities:
                drop:
                - ALL
            volumeMounts:
            - name: tmp
              mountPath: /tmp
          volumes:
          - name: tmp
            emptyDir:
              sizeLimit: 64Mi
