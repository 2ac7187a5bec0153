# The gateway that 3.5.0 generates on AWS for `dwcpBalancer: private`.
apiVersion: v1
kind: Service
metadata:
  name: novacron-dwcp-gateway
  namespace: novacron
  labels:
    app: novacron-dwcp-network
    app.kubernetes.io/name: novacron-dwcp-network
    app.kubernetes.io/component: network
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: '0'
    service.beta.kubernetes.io/aws-load-balancer-type: nlb
    service.beta.kubernetes.io/aws-load-balancer-cross-zone-load-balancing-enabled: 'true'
    service.beta.kubernetes.io/aws-load-balancer-target-group-attributes: stickiness.enabled=true,stickiness.type=source_ip
    service.beta.kubernetes.io/aws-load-balancer-scheme: internal
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector:
    app: novacron-dwcp-network
  ports:
  - name: dwcp
    protocol: TCP
    appProtocol: tcp
    port: 8888
    targetPort: dwcp
