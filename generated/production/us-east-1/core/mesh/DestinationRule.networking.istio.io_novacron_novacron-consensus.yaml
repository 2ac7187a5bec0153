# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata:
  name: novacron-consensus
  namespace: novacron
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: mesh
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
    argocd.argoproj.io/sync-options: SkipDryRunOnMissingResource=true
spec:
  host: novacron-consensus.novacron.svc.cluster.local
  trafficPolicy:
    tls:
      mode: ISTIO_MUTUAL
    loadBalancer:
      simple: LEAST_REQUEST
      localityLbSetting:
        enabled: true
        failoverPriority:
        - topology.istio.io/cluster
        - topology.kubernetes.io/zone
    connectionPool:
      tcp:
        maxConnections: 1024
        connectTimeout: 2s
        tcpKeepalive:
          time: 5s
          interval: 2s
          probes: 3
      http:
        http2MaxRequests: 1024
        idleTimeout: 60s
    outlierDetection:
      splitExternalLocalOriginErrors: true
      consecutiveLocalOriginFailures: 1
      consecutive5xxErrors: 0
      consecutiveGatewayErrors: 0
      interval: 5s
      baseEjectionTime: 15s
      maxEjectionPercent: 43
