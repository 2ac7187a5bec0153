# For each rule without a row in rules_test.py, the objects of a cluster that triggers it.
# An object is [KIND.GROUP NAMESPACE/NAME, FIELDS], and needs only the fields that the rule reads.
admission-policy-missing:
  - [ValidatingAdmissionPolicyBinding.admissionregistration.k8s.io web, {spec: {policyName: gone}}]
analysis-prometheus-missing:
  - - AnalysisTemplate.argoproj.io shop/web
    - spec: {metrics: [{provider: {prometheus: {address: "http://gone.shop.svc"}}}]}
secret-store-denied:
  - - ValidatingAdmissionPolicy.admissionregistration.k8s.io novacron-secret-store
    - spec:
        variables:
          - {name: store, expression: '"novacron"'}
          - {name: prefix, expression: '"team__"'}
          - {name: others, expression: "{}"}
  - [ValidatingAdmissionPolicyBinding.admissionregistration.k8s.io novacron-secret-store, {spec: {}}]
  - [SecretStore.external-secrets.io shop/own, {spec: {provider: {aws: {}}}}]
agent-memory-too-low:
  - [ConfigMap novacron/agent, {data: {config.yaml: "amst: {maxStreams: 256}"}}]
  - - DaemonSet.apps novacron/novacron-dwcp-network
    - &small
      spec:
        template:
          spec:
            containers: [{volumeMounts: [{name: data}], resources: {limits: {memory: 16Mi}}}]
            volumes: [{name: data, emptyDir: {sizeLimit: 1Gi}}, {configMap: {name: agent}}]
annotation-issuer-missing:
  - - Ingress.networking.k8s.io shop/web
    - metadata: {name: web, namespace: shop, annotations: {cert-manager.io/cluster-issuer: gone}}
api-clients-blocked:
  - [Service novacron/public, {spec: {type: NodePort, selector: {app: novacron-api}}}]
  - &deny [NetworkPolicy.networking.k8s.io novacron/default-deny, {spec: {podSelector: {}, policyTypes: [Ingress]}}]
backup-alert-mismatch:
  - &weekly
    - Schedule.velero.io velero/novacron-hourly-backup
    - spec: {schedule: "@weekly", template: {ttl: 24h}}
  - - PrometheusRule.monitoring.coreos.com monitoring/novacron
    - spec:
        groups:
          - rules:
              - alert: NovaCronBackupLate
                expr: time() - velero_backup_last_successful_timestamp{schedule="novacron-hourly-backup"} > 7200
backup-retention-too-short: [*weekly]
command-gives-more-rights:
  - &web
    - Deployment.apps shop/web
    - &workload
      spec:
        selector: {matchLabels: {app: web}}
        template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web}]}}
  - [Role.rbac.authorization.k8s.io shop/exec, {rules: [{apiGroups: [""], resources: [pods/exec], verbs: [create]}]}]
  - - RoleBinding.rbac.authorization.k8s.io shop/exec
    - {roleRef: {kind: Role, name: exec}, subjects: [{kind: Group, name: support}]}
  - - RoleBinding.rbac.authorization.k8s.io shop/web
    - {roleRef: {kind: ClusterRole, name: cluster-admin}, subjects: [{kind: ServiceAccount, name: default, namespace: shop}]}
consensus-member-too-small:
  - &consensus [StatefulSet.apps novacron/novacron-consensus, *small]
consensus-on-spot-nodes:
  - *consensus
  - &pool
    - NodePool.karpenter.sh spot
    - spec:
        limits: {nodes: 9}
        template:
          spec:
            nodeClassRef: {group: karpenter.k8s.aws, kind: EC2NodeClass, name: gone}
            requirements: [{key: karpenter.sh/capacity-type, operator: In, values: [spot]}]
credential-in-config-map:
  - [ConfigMap shop/web, {data: &password {password: k8Zp2vQx91LmTw}}]
credential-in-container:
  - [Pod shop/web, {spec: {containers: [{env: [{name: PASSWORD, value: k8Zp2vQx91LmTw}]}]}}]
credential-in-helm-values:
  - [Application.argoproj.io argocd/web, {spec: {source: {helm: {valuesObject: *password}}}}]
duplicate-object: [*web, *web]
external-unused: []
field-invalid:
  - [ConfigMap shop/web, {data: {a/b: c}}]
image-not-allowed:
  - *consensus
  - - ValidatingAdmissionPolicy.admissionregistration.k8s.io novacron-images
    - spec: {variables: [{name: registries, expression: '["example.com"]'}]}
more-nodes-than-planned: [*pool, [NovaCronRegion.novacron.io novacron/east, {spec: {agent: {maxNodes: 3}}}]]
namespace-missing: [*web]
namespace-not-given: [[ConfigMap web, {}]]
network-policy-missing: [*deny, *consensus]
node-autoscalers-fight: [*pool, [Pod shop/scaler, {spec: {containers: [{image: cluster-autoscaler}]}}]]
node-class-missing: [*pool]
object-name-invalid: [[ConfigMap shop/Web, {}]]
pdb-overlap: [*web, [PodDisruptionBudget.policy shop/a, *workload], [PodDisruptionBudget.policy shop/b, *workload]]
postgresql-parameter-invalid:
  - [Cluster.postgresql.cnpg.io shop/db, {spec: {postgresql: {parameters: {port: "1"}}}}]
redis-directive-reserved:
  - [ConfigMap novacron/novacron-redis, {data: {redis.conf: port 1}}]
rollout-reference-missing:
  - &rollout
    - Rollout.argoproj.io shop/web
    - spec: {strategy: {canary: {trafficRouting: {istio: {virtualService: {name: web, routes: [gone]}}}}}}
rollout-route-missing: [*rollout, [VirtualService.networking.istio.io shop/web, {}]]
gateway-host-repeated:
  - - Gateway.networking.istio.io shop/web
    - &https {spec: {servers: [{port: {number: 443, protocol: HTTPS}, hosts: [a.example.com]}]}}
  - [Gateway.networking.istio.io blog/web, *https]
host-taken:
  - [Gateway.networking.istio.io novacron/novacron-api, *https]
  - [Gateway.networking.istio.io shop/web, *https]
route-backend-missing:
  - [IngressRoute.traefik.io shop/web, {spec: {routes: [{services: [{name: gone}]}]}}]
route-listener-missing:
  - [Gateway.gateway.networking.k8s.io shop/main, {spec: {listeners: [{name: http}]}}]
  - [HTTPRoute.gateway.networking.k8s.io shop/web, {spec: {parentRefs: [{name: main, sectionName: gone}]}}]
scale-target-shared:
  - - HorizontalPodAutoscaler.autoscaling shop/a
    - &scaler {spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}
  - [HorizontalPodAutoscaler.autoscaling shop/b, *scaler]
runtime-image-unowned:
  - - Deployment.apps shop/web
    - spec: {template: {spec: {containers: [{name: web, image: "novacron/api:4.0.0"}]}}}
runtime-image-unsupported:
  - - Deployment.apps shop/web
    - spec: {template: {spec: {containers: [{name: web, image: "novacron/api:3.6.0"}]}}}
secret-in-plain-text: [[Secret shop/web, {stringData: *password}]]
self-deleting-object: [[Job.batch shop/once, {spec: {ttlSecondsAfterFinished: 60}}]]
toleration-invalid: [[Pod shop/web, {spec: {tolerations: [{operator: Exists, value: a}]}}]]
backup-skips-volume:
  - [Schedule.velero.io velero/novacron-hourly-backup, {spec: {template: {excludedResources: [pvc]}}}]
  - [PersistentVolumeClaim shop/data, {}]
backup-lists-excluded-namespace:
  - [Schedule.velero.io velero/novacron-hourly-backup, {spec: {template: {includedNamespaces: [scratch]}}}]
  - [Namespace scratch, {metadata: {name: scratch, labels: {velero.io/exclude-from-backup: "true"}}}]
backup-exclusion-ignored:
  - [Schedule.velero.io velero/novacron-hourly-backup, {spec: {template: {includedNamespaces: [shop]}}}]
  - - Deployment.apps shop/cache
    - spec:
        template:
          metadata: {annotations: {backup.velero.io/backup-volumes-excludes: data}}
          spec: {containers: [], volumes: [{name: data, persistentVolumeClaim: {claimName: made-by-hand}}]}
workload-selectors-overlap: [*web, [Deployment.apps shop/other, *workload]]
certificate-name-taken:
  - - StatefulSet.apps novacron/novacron-consensus
    - spec: {template: {spec: {containers: [], volumes: [{name: tls, secret: {secretName: member}}]}}}
  - [Certificate.cert-manager.io novacron/member, {spec: {secretName: member, issuerRef: &ca {kind: ClusterIssuer, name: ca}}}]
  - [Certificate.cert-manager.io shop/web, {spec: {dnsNames: [novacron-api], issuerRef: *ca}}]
consensus-client-unlisted:
  - - StatefulSet.apps novacron/novacron-consensus
    - spec: {template: {metadata: {labels: {app: etcd}}, spec: {containers: [{args: [--mesh-rights], env: [{name: NOVACRON_KEY_RIGHTS}]}]}}}
  - - AuthorizationPolicy.security.istio.io novacron/web
    - spec:
        selector: {matchLabels: {app: etcd}}
        rules: [{from: [{source: {principals: [cluster.local/ns/shop/sa/web]}}]}]
virtual-service-host-shared:
  - [VirtualService.networking.istio.io shop/a, &routes {spec: {hosts: [web], http: [{}]}}]
  - [VirtualService.networking.istio.io shop/b, *routes]
