# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: argoproj.io/v1alpha1
kind: Rollout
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
    argocd.argoproj.io/sync-options: SkipDryRunOnMissingResource=true,Prune=false
spec:
  revisionHistoryLimit: 5
  progressDeadlineSeconds: 600
  minReadySeconds: 10
  progressDeadlineAbort: true
  workloadRef:
    apiVersion: apps/v1
    kind: Deployment
    name: novacron-api
    scaleDown: progressively
  strategy:
    blueGreen:
      activeService: novacron-api
      previewService: novacron-api-preview
      postPromotionAnalysis:
        templates:
        - templateName: novacron-api
        args:
        - name: hash
          valueFrom:
            podTemplateHashValue: Latest
      scaleDownDelayRevisionLimit: 0
