# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-secret-store
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: secrets
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - external-secrets.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      scope: Namespaced
      resources:
      - externalsecrets
      - pushsecrets
      - secretstores
    - apiGroups:
      - generators.external-secrets.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      scope: Namespaced
      resources:
      - '*'
  matchConditions:
  - name: not-only-deleting
    expression: oldObject == null || !has(oldObject.metadata.deletionTimestamp) || object.?spec != oldObject.?spec
  variables:
  - name: store
    expression: '"novacron"'
  - name: prefix
    expression: '"novacron_production_ap-southeast-1_team__"'
  - name: others
    expression: '{}'
  validations:
  - expression: request.kind.kind != 'ExternalSecret' || !((object.?spec.?secretStoreRef.?kind.orValue('') == 'ClusterSecretStore' && object.?spec.?secretStoreRef.?name.orValue('') == variables.store) || (object.?spec.?data.orValue([]) + object.?spec.?dataFrom.orValue([])).exists(item, (item.?sourceRef.?storeRef.?kind.orValue('') == 'ClusterSecretStore' && item.?sourceRef.?storeRef.?name.orValue('') == variables.store))) || (!object.?spec.?dataFrom.orValue([]).exists(item, has(item.find)) && (object.?spec.?data.orValue([]).map(item, item.remoteRef) + object.?spec.?dataFrom.orValue([]).map(item, has(item.extract), item.extract)).all(remote, remote.?version.orValue('').matches('^[-_/A-Za-z0-9]*$') && (remote.key.matches('^' + variables.prefix + request.namespace + '_[a-z0-9-]+$') || remote.key in variables.others[?request.namespace].orValue([]))))
    message: an ExternalSecret that uses the region's secret store can read only its namespace's entries, by name; see docs/guides/secrets.md#how-teams-are-separated
    reason: Forbidden
  - expression: request.kind.kind != 'PushSecret' || !object.?spec.?secretStoreRefs.orValue([]).exists(store, (store.?kind.orValue('') == 'ClusterSecretStore' && store.?name.orValue('') == variables.store) || (store.?kind.orValue('') == 'ClusterSecretStore' && has(store.labelSelector)))
    message: a PushSecret cannot write to the region's secret store, or select ClusterSecretStores by label; see docs/guides/secrets.md#how-teams-are-separated
    reason: Forbidden
  - expression: request.kind.kind in ["ExternalSecret", "PushSecret", "GeneratorState", "Fake", "MFA", "Password", "SSHKey", "UUID", "CloudsmithAccessToken", "GithubAccessToken", "GitlabDeployToken", "Grafana", "QuayAccessToken"] || (request.kind.kind == 'SecretStore' && ((object.?spec.?provider.?kubernetes.?auth.hasValue()) && !object.?spec.?provider.?kubernetes.?authRef.hasValue() || (object.?spec.?provider.?fake.hasValue() || object.?spec.?provider.?aws.?auth.?jwt.?serviceAccountRef.hasValue() || object.?spec.?provider.?aws.?auth.?secretRef.hasValue() || object.?spec.?provider.?gcpsm.?auth.?workloadIdentity.hasValue() || object.?spec.?provider.?gcpsm.?auth.?secretRef.hasValue()) || (object.?spec.?provider.?vault.?auth.?kubernetes.?serviceAccountRef.hasValue() || object.?spec.?provider.?vault.?auth.?kubernetes.?secretRef.hasValue()) && !object.?spec.?provider.?vault.?headers.hasValue() && !object.?spec.?provider.?vault.?auth.?iam.hasValue() && !object.?spec.?provider.?vault.?auth.?gcp.hasValue() || (object.?spec.?provider.?vault.?auth.?tokenSecretRef.hasValue() || object.?spec.?provider.?vault.?auth.?appRole.hasValue() || object.?spec.?provider.?vault.?auth.?jwt.hasValue() || object.?spec.?provider.?vault.?auth.?cert.hasValue() || object.?spec.?provider.?vault.?auth.?ldap.hasValue() || object.?spec.?provider.?vault.?auth.?userPass.hasValue()) && !object.?spec.?provider.?vault.?headers.hasValue() && !object.?spec.?provider.?vault.?auth.?iam.hasValue() && !object.?spec.?provider.?vault.?auth.?gcp.hasValue() && !object.?spec.?provider.?vault.?auth.?kubernetes.hasValue())) || (request.kind.kind == 'ECRAuthorizationToken' && ((object.?spec.?auth.?jwt.?serviceAccountRef.hasValue() || object.?spec.?auth.?secretRef.hasValue()))) || (request.kind.kind == 'STSSessionToken' && ((object.?spec.?auth.?jwt.?serviceAccountRef.hasValue() || object.?spec.?auth.?secretRef.hasValue()))) || (request.kind.kind == 'GCRAccessToken' && ((object.?spec.?auth.?workloadIdentity.hasValue() || object.?spec.?auth.?secretRef.hasValue()))) || (request.kind.kind == 'VaultDynamicSecret' && ((object.?spec.?provider.?auth.?kubernetes.?serviceAccountRef.hasValue() || object.?spec.?provider.?auth.?kubernetes.?secretRef.hasValue()) && !object.?spec.?provider.?headers.hasValue() && !object.?spec.?provider.?auth.?iam.hasValue() && !object.?spec.?provider.?auth.?gcp.hasValue() || (object.?spec.?provider.?auth.?tokenSecretRef.hasValue() || object.?spec.?provider.?auth.?appRole.hasValue() || object.?spec.?provider.?auth.?jwt.hasValue() || object.?spec.?provider.?auth.?cert.hasValue() || object.?spec.?provider.?auth.?ldap.hasValue() || object.?spec.?provider.?auth.?userPass.hasValue()) && !object.?spec.?provider.?headers.hasValue() && !object.?spec.?provider.?auth.?iam.hasValue() && !object.?spec.?provider.?auth.?gcp.hasValue() && !object.?spec.?provider.?auth.?kubernetes.hasValue()))
    message: without supported credentials of its own, this object could use the identity of the External Secrets Operator, which can read every team's entries; see docs/guides/secrets.md#how-teams-are-separated
    reason: Forbidden
