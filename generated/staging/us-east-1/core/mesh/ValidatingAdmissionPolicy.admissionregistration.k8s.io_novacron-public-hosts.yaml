# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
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
      - virtualservices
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
  - expression: '!(dyn(object).?spec.?servers.orValue([]).exists(server, server.?hosts.orValue([]).exists(entry, params.spec.servers.exists(own, ''./'' + entry.substring(entry.indexOf(''/'') + 1).lowerAscii() in own.hosts))))'
    message: a host of this object belongs to NovaCron's API or to a call of expose; use another host, or share an exposed one by calling app.core.mesh.expose with a path of your own
    reason: Forbidden
  - expression: '!(dyn(object).?spec.?gateways.orValue([]).exists(name, name != ''mesh'') && (dyn(object).?spec.?hosts.orValue([]).exists(entry, params.spec.servers.exists(own, ''./'' + entry.substring(entry.indexOf(''/'') + 1).lowerAscii() in own.hosts)) || dyn(object).?spec.?tls.orValue([]).exists(route, route.?match.orValue([]).exists(condition, condition.?sniHosts.orValue([]).exists(entry, params.spec.servers.exists(own, ''./'' + entry.substring(entry.indexOf(''/'') + 1).lowerAscii() in own.hosts))))))'
    message: a host of this object belongs to NovaCron's API or to a call of expose; use another host, or share an exposed one by calling app.core.mesh.expose with a path of your own
    reason: Forbidden
  - expression: '!(dyn(object).?spec.?servers.orValue([]).exists(server, server.?port.?number.orValue(0) == 80 && (server.?bind.orValue('''') != '''' || !(server.port.?protocol.orValue('''').upperAscii() in ["HTTP", "HTTP2", "GRPC", "GRPC-WEB"])) || server.?port.?number.orValue(0) == 443 && (server.?bind.orValue('''') != '''' || !(server.port.?protocol.orValue('''').upperAscii() in ["HTTPS", "TLS"]))) && {"app": "istio-ingressgateway", "app.kubernetes.io/name": "istio-ingressgateway", "istio": "ingressgateway"}.all(key, dyn(object).?spec.?selector[?key].orValue({"app": "istio-ingressgateway", "app.kubernetes.io/name": "istio-ingressgateway", "istio": "ingressgateway"}[key]) == {"app": "istio-ingressgateway", "app.kubernetes.io/name": "istio-ingressgateway", "istio": "ingressgateway"}[key]))'
    message: this Gateway would take port 80 or 443 from the ingress gateway's other hosts; use HTTP on port 80 and HTTPS or TLS on port 443, without bind, or select gateway pods of your own by the label istio
    reason: Forbidden
