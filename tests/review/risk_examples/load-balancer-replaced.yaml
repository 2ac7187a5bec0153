before:
  object.yaml: |
    apiVersion: v1
    kind: Service
    metadata: {name: web, annotations: {service.beta.kubernetes.io/aws-load-balancer-scheme: internet-facing}}
    spec: {type: LoadBalancer, ports: [{port: 80}]}
after:
  object.yaml: |
    apiVersion: v1
    kind: Service
    metadata: {name: web, annotations: {service.beta.kubernetes.io/aws-load-balancer-scheme: internal}}
    spec: {type: LoadBalancer, ports: [{port: 80}]}
