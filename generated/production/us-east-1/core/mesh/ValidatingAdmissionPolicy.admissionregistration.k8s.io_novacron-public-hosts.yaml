# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-public-hosts
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: mesh
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: networking.istio.io/v1
    kind: Gateway
  matchConstraints:
    resourceRules:
    - apiGroups:
      - networking.istio.io
      apiVersions:
      - v1
      operations:
      - CREATE
      - UPDATE
      resources:
      - gateways
    namespaceSelector:
      matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: NotIn
        values:
        - istio-system
        - novacron
  matchConditions:
  - name: changes-the-spec
    expression: oldObject == null || object.?spec != oldObject.?spec
  validations:
  - expression: '!object.?spec.?servers.orValue([]).exists(server, server.?hosts.orValue([]).exists(entry, ''./'' + entry.substring(entry.indexOf(''/'') + 1).lowerAscii() in params.spec.servers[0].hosts))'
    message: a host of this Gateway belongs to a call of expose; use another host, or share it by calling app.core.mesh.expose with a path of your own
    reason: Forbidden
