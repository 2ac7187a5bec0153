before:
  gateway.yaml: &gateway |
    apiVersion: networking.istio.io/v1
    kind: Gateway
    metadata: {name: web, namespace: shop}
    spec: {selector: {istio: ingressgateway}}
after:
  gateway.yaml: *gateway
  policy.yaml: |
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicy
    metadata: {name: novacron-public-hosts}
    spec: {failurePolicy: Fail}
