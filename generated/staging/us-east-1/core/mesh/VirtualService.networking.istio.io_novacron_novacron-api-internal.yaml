# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata:
  name: novacron-api-internal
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
  - novacron-api.novacron.svc.cluster.local
  http:
  - name: download
    match:
    - uri:
        regex: /v1/vms/[^/]+/points/.+
      method:
        regex: GET|HEAD
      port: 80
    - uri:
        regex: /v1/images/.+/content
      method:
        regex: GET|HEAD|PUT
      port: 80
    route:
    - destination:
        host: novacron-api.novacron.svc.cluster.local
        port:
          number: 80
    retries:
      attempts: 2
      retryOn: connect-failure,refused-stream,reset-before-request
      retryRemoteLocalities: true
      backoff: 250ms
  - name: read
    match:
    - method:
        regex: GET|HEAD|OPTIONS
      port: 80
    route:
    - destination:
        host: novacron-api.novacron.svc.cluster.local
        port:
          number: 80
    timeout: 30s
    retries:
      attempts: 2
      retryOn: connect-failure,refused-stream,reset-before-request,503,reset
      retryRemoteLocalities: true
      backoff: 250ms
      perTryTimeout: 10s
  - name: write
    route:
    - destination:
        host: novacron-api.novacron.svc.cluster.local
        port:
          number: 80
    timeout: 30s
    retries:
      attempts: 2
      retryOn: connect-failure,refused-stream,reset-before-request
      retryRemoteLocalities: true
      backoff: 250ms
      perTryTimeout: 10s
    match:
    - port: 80
