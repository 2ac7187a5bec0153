# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/applicationsets/core/staging.yaml
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata:
  name: novacron-staging-core
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: staging
    novacron.io/part: core
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  goTemplate: true
  goTemplateOptions:
  - missingkey=error
  generators:
  - list:
      elements:
      - path: argocd/rollouts/staging/core
  template:
    metadata:
      name: novacron-staging-core-rollout
      labels:
        novacron.io/environment: staging
        novacron.io/part: core
      annotations:
        argocd.argoproj.io/compare-options: ServerSideDiff=true
        argocd.argoproj.io/client-side-apply-migration-manager: argocd-applicationset-controller
      finalizers:
      - resources-finalizer.argocd.argoproj.io
    spec:
      project: novacron-core-rollout
      source:
        repoURL: https://github.com/novacron/novacron.git
        targetRevision: main
        path: '{{.path}}'
        directory:
          jsonnet:
            tlas:
            - name: commit
              value: $ARGOCD_APP_REVISION
      destination:
        server: https://kubernetes.default.svc
        namespace: argocd
      syncPolicy:
        automated:
          prune: true
          selfHeal: true
        syncOptions:
        - ServerSideApply=true
        retry:
          limit: -1
          refresh: true
          backoff:
            duration: 10s
            factor: 2
            maxDuration: 1m
