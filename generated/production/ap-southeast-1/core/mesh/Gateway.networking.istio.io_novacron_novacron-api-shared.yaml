# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: networking.istio.io/v1
kind: Gateway
metadata:
  name: novacron-api-shared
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
    external-dns.kubernetes.io/controller: none
    external-dns.alpha.kubernetes.io/controller: none
spec:
  selector:
    istio: ingressgateway
  servers:
  - port:
      number: 443
      name: https
      protocol: HTTPS
    tls:
      mode: SIMPLE
      credentialName: novacron-api-public-tls
      minProtocolVersion: TLSV1_2
    hosts:
    - ./api.ap-southeast-1.novacron.example
    - ./api.novacron.example
  - port:
      number: 80
      name: http
      protocol: HTTP
    tls:
      httpsRedirect: true
    hosts:
    - ./api.novacron.example
