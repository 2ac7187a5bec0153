# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata:
  name: novacron-consensus-internal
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
  hosts:
  - novacron-consensus.novacron.svc.cluster.local
  http:
  - name: read
    match:
    - method:
        regex: GET|HEAD|OPTIONS
      port: 9090
    - uri:
        regex: /v1/leases/[^/]+
      method:
        exact: PUT
      port: 9090
    route:
    - destination:
        host: novacron-consensus.novacron.svc.cluster.local
        port:
          number: 9090
    retries:
      attempts: 2
      retryOn: connect-failure,refused-stream,reset-before-request,503,reset
      retryRemoteLocalities: true
      backoff: 250ms
      perTryTimeout: 3s
  - name: snapshot
    match:
    - uri:
        exact: /v1/snapshots
      method:
        exact: POST
      port: 9090
    route:
    - destination:
        host: novacron-consensus.novacron.svc.cluster.local
        port:
          number: 9090
    retries:
      attempts: 2
      retryOn: connect-failure,refused-stream,reset-before-request
      retryRemoteLocalities: true
      backoff: 250ms
      perTryTimeout: 310s
  - name: write
    route:
    - destination:
        host: novacron-consensus.novacron.svc.cluster.local
        port:
          number: 9090
    retries:
      attempts: 2
      retryOn: connect-failure,refused-stream,reset-before-request
      retryRemoteLocalities: true
      backoff: 250ms
      perTryTimeout: 8s
    match:
    - port: 9090
