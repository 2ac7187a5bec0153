# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-issuer
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: security
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - cert-manager.io
      apiVersions:
      - v1
      operations:
      - CREATE
      - UPDATE
      resources:
      - certificates
      - certificaterequests
  matchConditions:
  - name: uses-the-issuer
    expression: dyn(object).spec.issuerRef.name == 'novacron-ca' && dyn(object).spec.issuerRef.?kind.orValue('') == 'ClusterIssuer' && dyn(object).spec.issuerRef.?group.orValue('') in ['', 'cert-manager.io']
  - name: is-not-deleted
    expression: '!has(object.metadata.deletionTimestamp)'
  variables:
  - name: names
    expression: dyn(object).spec.?dnsNames.orValue([])
  validations:
  - expression: '!variables.names.exists(name, name.lowerAscii().matches(''([.](api|consensus|dwcp|host)[.]novacron[.]io|(^|[.])(novacron-api|novacron-consensus|novacron-consensus-headless|novacron-dwcp-network|novacron-dwcp-gateway|novacron-redis-leader|novacron-redis-follower|novacron-redis-master|novacron-redis-leader-headless|novacron-redis-follower-headless|novacron-redis-master-headless)([.]novacron([.]svc([.]cluster[.]local)?)?)?|^[*][.]novacron([.]svc([.]cluster[.]local)?)?)$'')) || (request.namespace in [] && variables.names == [request.namespace + ''.us-east-1.staging.host.novacron.io'', ''us-east-1.staging.host.novacron.io''])'
    message: a DNS name of this Certificate identifies a component of NovaCron; use another name
    reason: Forbidden
  - expression: '!dyn(object).spec.?isCA.orValue(false)'
    message: a CA below NovaCron's issuer could sign NovaCron's identities; use another issuer
    reason: Forbidden
  - expression: request.resource.resource == 'certificates' || authorizer.group('cert-manager.io').resource('certificaterequests').namespace('novacron').check('create').allowed()
    message: NovaCron's issuer takes requests only from cert-manager; create a Certificate instead
    reason: Forbidden
