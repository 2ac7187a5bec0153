# How the suite's region differs from us-east-1 of fleet/production.yaml. Each key is a reason, and its value is merged
# over the region's settings. The summary of a run lists them all.
reduced in size:
  api:
    minReplicas: 3
    maxReplicas: 3
    resources:
      requests: {cpu: 100m, memory: 256Mi}
  consensus:
    resources:
      requests: {cpu: 400m, memory: 512Mi}
    volume: {size: 5Gi}
  agent:
    resources:
      requests: {cpu: 50m, memory: 128Mi}
  store:
    resources:
      requests: {cpu: 100m, memory: 128Mi}
    volume: {size: 5Gi}
  dwcp:
    acp: {nodes: 3}
    amst: {minStreams: 2, maxStreams: 4}
  addOns:
    istio:
      values:
        istiod:
          autoscaleMax: 2
          resources:
            requests: {cpu: 50m, memory: 256Mi}
        gateway:
          autoscaling: {maxReplicas: 2}
    metricsServer:
      values:
        metrics-server:
          replicas: 1
          resources:
            requests: {cpu: 20m}
    prometheus:
      values:
        kube-prometheus-stack:
          prometheus:
            prometheusSpec:
              retentionSize: 4GiB
              resources:
                requests: {cpu: 50m, memory: 256Mi}
              storageSpec:
                volumeClaimTemplate:
                  spec:
                    resources:
                      requests: {storage: 5Gi}

left out to fit on two cores:
  postgresql: null
  backup: null
  drill: null
  traces: null
  api: {recommender: null}

their controllers are unavailable:
  redis: null
  nodes: null
  vms: null
  api: {requestsPerSecond: null}

the region is not on AWS:
  secrets: {aws: null, vault: {server: "http://10.77.0.1:8200"}}
  network: {dwcpEndpoint: "novacron-dwcp-gateway.novacron.svc.cluster.local:8888"}
  dwcp:
    networking: {mtu: 1500}
  addOns:
    metricsServer:
      values:
        metrics-server: {args: [--kubelet-insecure-tls]}

upstream Envoy lacks Istio's filters for metrics, metadata exchange and ALPN:
  patches:
    Telemetry/novacron:
      spec: {metrics: null}
  addOns:
    istio:
      values:
        istiod:
          telemetry: {enabled: false}
          env: {PILOT_ENABLE_METADATA_EXCHANGE: "false", PILOT_ENABLE_ALPN_FILTER: "false"}
