# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/applicationsets/add-ons/production/eu-west-1.yaml
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-metrics-server
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "0"
  annotations:
    argocd.argoproj.io/sync-wave: "17"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://kubernetes-sigs.github.io/metrics-server/
    chart: metrics-server
    targetRevision: 3.13.1
    helm:
      releaseName: metrics-server
      valuesObject:
        replicas: 2
        podDisruptionBudget:
          enabled: true
          maxUnavailable: 1
        affinity:
          podAntiAffinity:
            preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector: {}
                matchLabelKeys:
                - pod-template-hash
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {}
                matchLabelKeys:
                - pod-template-hash
  destination:
    name: eu-west-1
    namespace: kube-system
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-cert-manager
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "4"
  annotations:
    argocd.argoproj.io/sync-wave: "18"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://charts.jetstack.io
    chart: cert-manager
    targetRevision: v1.21.1
    helm:
      releaseName: cert-manager
      valuesObject:
        resources:
          requests:
            cpu: 100m
            memory: 128Mi
        replicaCount: 2
        affinity:
          podAntiAffinity:
            preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector: {}
                matchLabelKeys:
                - pod-template-hash
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {}
                matchLabelKeys:
                - pod-template-hash
        podDisruptionBudget:
          enabled: true
          maxUnavailable: 1
        webhook:
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
          replicaCount: 2
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
              - weight: 100
                podAffinityTerm:
                  topologyKey: topology.kubernetes.io/zone
                  labelSelector: {}
                  matchLabelKeys:
                  - pod-template-hash
              - weight: 100
                podAffinityTerm:
                  topologyKey: kubernetes.io/hostname
                  labelSelector: {}
                  matchLabelKeys:
                  - pod-template-hash
          podDisruptionBudget:
            enabled: true
            maxUnavailable: 1
        cainjector:
          resources:
            requests:
              cpu: 50m
              memory: 128Mi
          replicaCount: 2
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
              - weight: 100
                podAffinityTerm:
                  topologyKey: topology.kubernetes.io/zone
                  labelSelector: {}
                  matchLabelKeys:
                  - pod-template-hash
              - weight: 100
                podAffinityTerm:
                  topologyKey: kubernetes.io/hostname
                  labelSelector: {}
                  matchLabelKeys:
                  - pod-template-hash
          podDisruptionBudget:
            enabled: true
            maxUnavailable: 1
        crds:
          enabled: true
  destination:
    name: eu-west-1
    namespace: cert-manager
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-external-secrets
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "13"
  annotations:
    argocd.argoproj.io/sync-wave: "19"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://charts.external-secrets.io
    chart: external-secrets
    targetRevision: 2.9.0
    helm:
      releaseName: external-secrets
      valuesObject:
        resources:
          requests:
            cpu: 100m
            memory: 128Mi
        webhook:
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
          replicaCount: 2
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
              - weight: 100
                podAffinityTerm:
                  topologyKey: topology.kubernetes.io/zone
                  labelSelector: {}
                  matchLabelKeys:
                  - pod-template-hash
              - weight: 100
                podAffinityTerm:
                  topologyKey: kubernetes.io/hostname
                  labelSelector: {}
                  matchLabelKeys:
                  - pod-template-hash
          podDisruptionBudget:
            enabled: true
            maxUnavailable: 1
        certController:
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
  destination:
    name: eu-west-1
    namespace: external-secrets
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-kube-prometheus-stack
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "15"
  annotations:
    argocd.argoproj.io/sync-wave: "18"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://prometheus-community.github.io/helm-charts
    chart: kube-prometheus-stack
    targetRevision: 88.5.3
    helm:
      releaseName: kube-prometheus-stack
      valuesObject:
        prometheusOperator:
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
        kube-state-metrics:
          resources:
            requests:
              cpu: 50m
              memory: 128Mi
          tolerations:
          - key: node.kubernetes.io/not-ready
            operator: Exists
            effect: NoExecute
            tolerationSeconds: 15
          - key: node.kubernetes.io/unreachable
            operator: Exists
            effect: NoExecute
            tolerationSeconds: 15
        prometheus-node-exporter:
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
        prometheus:
          prometheusSpec:
            podMonitorSelectorNilUsesHelmValues: false
            probeSelectorNilUsesHelmValues: false
            ruleSelectorNilUsesHelmValues: false
            scrapeConfigSelectorNilUsesHelmValues: false
            serviceMonitorSelectorNilUsesHelmValues: false
            replicas: 2
            podAntiAffinity: hard
            retention: 31d
            retentionSize: 85GiB
            resources:
              requests:
                cpu: 500m
                memory: 2Gi
            storageSpec:
              volumeClaimTemplate:
                spec:
                  accessModes:
                  - ReadWriteOnce
                  resources:
                    requests:
                      storage: 100Gi
          podDisruptionBudget:
            enabled: true
        extraManifests:
        - apiVersion: v1
          kind: Service
          metadata:
            name: prometheus
            namespace: monitoring
          spec:
            selector:
              app.kubernetes.io/name: prometheus
            ports:
            - name: http-web
              port: 9090
              targetPort: http-web
        kubeControllerManager:
          enabled: false
        kubeEtcd:
          enabled: false
        kubeProxy:
          enabled: false
        kubeScheduler:
          enabled: false
        alertmanager:
          podDisruptionBudget:
            enabled: true
          alertmanagerSpec:
            replicas: 2
            podAntiAffinity: hard
  destination:
    name: eu-west-1
    namespace: monitoring
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    - RespectIgnoreDifferences=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
  ignoreDifferences:
  - group: ""
    kind: Secret
    name: kube-prometheus-stack-grafana
    jsonPointers:
    - /data/admin-password
  - group: apps
    kind: Deployment
    name: kube-prometheus-stack-grafana
    jsonPointers:
    - /spec/template/metadata/annotations/checksum~1secret
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-istio-base
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "10"
  annotations:
    argocd.argoproj.io/sync-wave: "16"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://blob.istio.io/istio-release/charts
    chart: base
    targetRevision: 1.30.8
    helm:
      releaseName: istio-base
      valuesObject:
        base:
          validationFailurePolicy: Fail
  destination:
    name: eu-west-1
    namespace: istio-system
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-istio-cni
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "8"
  annotations:
    argocd.argoproj.io/sync-wave: "17"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://blob.istio.io/istio-release/charts
    chart: cni
    targetRevision: 1.30.8
    helm:
      releaseName: istio-cni
      valuesObject:
        global:
          hub: docker.io/istio
        affinity:
          nodeAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
              nodeSelectorTerms:
              - matchExpressions:
                - key: eks.amazonaws.com/compute-type
                  operator: NotIn
                  values:
                  - fargate
  destination:
    name: eu-west-1
    namespace: istio-system
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
    managedNamespaceMetadata:
      labels:
        pod-security.kubernetes.io/enforce: privileged
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-istiod
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "5"
  annotations:
    argocd.argoproj.io/sync-wave: "18"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://blob.istio.io/istio-release/charts
    chart: istiod
    targetRevision: 1.30.8
    helm:
      releaseName: istiod
      valuesObject:
        autoscaleMin: 2
        affinity:
          podAntiAffinity:
            preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector: {}
                matchLabelKeys:
                - pod-template-hash
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {}
                matchLabelKeys:
                - pod-template-hash
        global:
          hub: docker.io/istio
        base:
          validationFailurePolicy: Fail
        pilot:
          cni:
            enabled: true
  destination:
    name: eu-west-1
    namespace: istio-system
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-istio-gateway
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "2"
  annotations:
    argocd.argoproj.io/sync-wave: "19"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://blob.istio.io/istio-release/charts
    chart: gateway
    targetRevision: 1.30.8
    helm:
      releaseName: istio-gateway
      valuesObject:
        autoscaling:
          minReplicas: 2
        podDisruptionBudget:
          maxUnavailable: 1
        affinity:
          podAntiAffinity:
            preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector: {}
                matchLabelKeys:
                - pod-template-hash
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {}
                matchLabelKeys:
                - pod-template-hash
        name: istio-ingressgateway
        service:
          annotations:
            service.beta.kubernetes.io/aws-load-balancer-scheme: internet-facing
        podAnnotations:
          proxy.istio.io/config: '{"proxyStatsMatcher": {"inclusionRegexps": ["cluster[.]outbound[|][0-9]+[|][|](novacron-api|novacron-api-canary)[.]novacron[.]svc[.][^;]+;[.](upstream_rq_[0-9]+|membership_total)", "listener[.].+[.]expiration_unix_time_seconds"]}}'
        env:
          EXIT_ON_ZERO_ACTIVE_CONNECTIONS: "true"
          MINIMUM_DRAIN_DURATION: 35s
        terminationGracePeriodSeconds: 300
  destination:
    name: eu-west-1
    namespace: istio-system
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-external-dns
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "11"
  annotations:
    argocd.argoproj.io/sync-wave: "19"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://kubernetes-sigs.github.io/external-dns/
    chart: external-dns
    targetRevision: 1.21.1
    helm:
      releaseName: external-dns
      valuesObject:
        resources:
          requests:
            cpu: 50m
            memory: 64Mi
        sources:
        - service
        - istio-gateway
        - crd
        policy: sync
        txtOwnerId: novacron-production-eu-west-1
        provider:
          name: aws
  destination:
    name: eu-west-1
    namespace: external-dns
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-opentelemetry-operator
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "7"
  annotations:
    argocd.argoproj.io/sync-wave: "19"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://open-telemetry.github.io/opentelemetry-helm-charts
    chart: opentelemetry-operator
    targetRevision: 0.122.0
    helm:
      releaseName: opentelemetry-operator
      valuesObject:
        manager:
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
  destination:
    name: eu-west-1
    namespace: opentelemetry-operator-system
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-prometheus-adapter
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "10"
  annotations:
    argocd.argoproj.io/sync-wave: "19"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://prometheus-community.github.io/helm-charts
    chart: prometheus-adapter
    targetRevision: 5.3.0
    helm:
      releaseName: prometheus-adapter
      valuesObject:
        resources:
          requests:
            cpu: 100m
            memory: 128Mi
        replicas: 2
        podDisruptionBudget:
          enabled: true
          maxUnavailable: 1
        affinity:
          podAntiAffinity:
            preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector: {}
                matchLabelKeys:
                - pod-template-hash
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {}
                matchLabelKeys:
                - pod-template-hash
        prometheus:
          url: http://prometheus.monitoring.svc
          port: 9090
        rules:
          default: false
          custom:
          - seriesQuery: http_requests_total{namespace="novacron",pod!=""}
            resources:
              overrides:
                namespace:
                  resource: namespace
                pod:
                  resource: pod
            name:
              as: http_requests_per_second
            metricsQuery: sum(rate(<<.Series>>{<<.LabelMatchers>>}[2m])) by (<<.GroupBy>>)
  destination:
    name: eu-west-1
    namespace: monitoring
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-snapshot-controller
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "11"
  annotations:
    argocd.argoproj.io/sync-wave: "18"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://piraeus.io/helm-charts/
    chart: snapshot-controller
    targetRevision: 5.2.0
    helm:
      releaseName: snapshot-controller
      valuesObject:
        controller:
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
          replicaCount: 2
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
              - weight: 100
                podAffinityTerm:
                  topologyKey: topology.kubernetes.io/zone
                  labelSelector: {}
                  matchLabelKeys:
                  - pod-template-hash
              - weight: 100
                podAffinityTerm:
                  topologyKey: kubernetes.io/hostname
                  labelSelector: {}
                  matchLabelKeys:
                  - pod-template-hash
          pdb:
            maxUnavailable: 1
  destination:
    name: eu-west-1
    namespace: kube-system
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-velero
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "9"
  annotations:
    argocd.argoproj.io/sync-wave: "19"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://vmware-tanzu.github.io/helm-charts
    chart: velero
    targetRevision: 12.1.0
    helm:
      releaseName: velero
      valuesObject:
        resources:
          requests:
            cpu: 100m
            memory: 256Mi
        nodeAgent:
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
          podLabels:
            component: velero
        image:
          tag: v1.18.3
        initContainers:
        - name: velero-plugin-for-aws
          image: velero/velero-plugin-for-aws:v1.14.3
          volumeMounts:
          - mountPath: /target
            name: plugins
          env:
          - name: REPOSITORY_PASSWORD
            valueFrom:
              secretKeyRef:
                name: velero-repo-credentials
                key: repository-password
        configuration:
          features: EnableCSI
        backupsEnabled: false
        snapshotsEnabled: false
        deployNodeAgent: true
        credentials:
          existingSecret: cloud-credentials
        metrics:
          serviceMonitor:
            enabled: true
          nodeAgentPodMonitor:
            enabled: true
        podLabels:
          component: velero
  destination:
    name: eu-west-1
    namespace: velero
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
    managedNamespaceMetadata:
      labels:
        pod-security.kubernetes.io/enforce: privileged
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-vertical-pod-autoscaler
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "9"
  annotations:
    argocd.argoproj.io/sync-wave: "19"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://kubernetes.github.io/autoscaler
    chart: vertical-pod-autoscaler
    targetRevision: 0.11.0
    helm:
      releaseName: vertical-pod-autoscaler
      valuesObject:
        recommender:
          resources:
            requests:
              cpu: 50m
              memory: 256Mi
        admissionController:
          enabled: false
        updater:
          enabled: false
  destination:
    name: eu-west-1
    namespace: kube-system
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-cloudnative-pg
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "11"
  annotations:
    argocd.argoproj.io/sync-wave: "18"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://cloudnative-pg.github.io/charts
    chart: cloudnative-pg
    targetRevision: 0.29.0
    helm:
      releaseName: cloudnative-pg
      valuesObject:
        resources:
          requests:
            cpu: 200m
            memory: 256Mi
        replicaCount: 2
        affinity:
          podAntiAffinity:
            preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector: {}
                matchLabelKeys:
                - pod-template-hash
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {}
                matchLabelKeys:
                - pod-template-hash
  destination:
    name: eu-west-1
    namespace: cnpg-system
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-plugin-barman-cloud
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "5"
  annotations:
    argocd.argoproj.io/sync-wave: "19"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://cloudnative-pg.github.io/charts
    chart: plugin-barman-cloud
    targetRevision: 0.7.0
    helm:
      releaseName: plugin-barman-cloud
      valuesObject:
        resources:
          requests:
            cpu: 100m
            memory: 128Mi
        tolerations:
        - key: node.kubernetes.io/not-ready
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 15
        - key: node.kubernetes.io/unreachable
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 15
        image:
          tag: v0.14.0
        sidecarImage:
          tag: v0.14.0
  destination:
    name: eu-west-1
    namespace: cnpg-system
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: novacron-production-eu-west-1-redis-operator
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    novacron.io/environment: production
    novacron.io/region: eu-west-1
    novacron.io/part: add-ons
    novacron.io/order-shard: "15"
  annotations:
    argocd.argoproj.io/sync-wave: "19"
    argocd.argoproj.io/compare-options: ServerSideDiff=true
    novacron.io/waves: us-east-1
spec:
  project: novacron-add-ons
  source:
    repoURL: https://ot-container-kit.github.io/helm-charts
    chart: redis-operator
    targetRevision: 0.26.1
    helm:
      releaseName: redis-operator
  destination:
    name: eu-west-1
    namespace: ot-operators
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
    - ServerSideApply=true
    - CreateNamespace=true
    retry:
      limit: -1
      refresh: true
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 1m
