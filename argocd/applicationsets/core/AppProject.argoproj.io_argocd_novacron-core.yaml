# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/applicationsets/core/AppProject.argoproj.io_argocd_novacron-core.yaml
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata:
  name: novacron-core
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  description: Generated objects of NovaCron's core layer
  sourceRepos:
  - https://github.com/novacron/novacron.git
  destinations:
  - name: ap-southeast-1
    namespace: istio-system
  - name: ap-southeast-1
    namespace: kube-system
  - name: ap-southeast-1
    namespace: monitoring
  - name: ap-southeast-1
    namespace: novacron
  - name: ap-southeast-1
    namespace: novacron-drill
  - name: ap-southeast-1
    namespace: novacron-system
  - name: ap-southeast-1
    namespace: velero
  - name: eu-west-1
    namespace: istio-system
  - name: eu-west-1
    namespace: kube-system
  - name: eu-west-1
    namespace: monitoring
  - name: eu-west-1
    namespace: novacron
  - name: eu-west-1
    namespace: novacron-drill
  - name: eu-west-1
    namespace: novacron-system
  - name: eu-west-1
    namespace: velero
  - name: staging
    namespace: istio-system
  - name: staging
    namespace: novacron
  - name: staging
    namespace: novacron-system
  - name: staging
    namespace: velero
  - name: us-east-1
    namespace: istio-system
  - name: us-east-1
    namespace: kube-system
  - name: us-east-1
    namespace: monitoring
  - name: us-east-1
    namespace: novacron
  - name: us-east-1
    namespace: novacron-drill
  - name: us-east-1
    namespace: novacron-system
  - name: us-east-1
    namespace: shop
  - name: us-east-1
    namespace: velero
  clusterResourceWhitelist:
  - group: ""
    kind: Namespace
    name: monitoring
  - group: ""
    kind: Namespace
    name: novacron
  - group: ""
    kind: Namespace
    name: novacron-drill
  - group: ""
    kind: Namespace
    name: novacron-system
  - group: admissionregistration.k8s.io
    kind: MutatingAdmissionPolicy
    name: novacron-api-size
  - group: admissionregistration.k8s.io
    kind: MutatingAdmissionPolicy
    name: novacron-consensus-volumes
  - group: admissionregistration.k8s.io
    kind: MutatingAdmissionPolicyBinding
    name: novacron-api-size
  - group: admissionregistration.k8s.io
    kind: MutatingAdmissionPolicyBinding
    name: novacron-consensus-volumes
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-access-backups
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-access-refresh
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-access-rollout
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-backup-claims
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-backup-excluded-files
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-backup-excluded-snapshots
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-backup-password
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-consensus-scale
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-drill
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-issuer
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-postgresql-archive
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-postgresql-rebuilds
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-postgresql-repair
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-public-hosts
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-secret-store
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicy
    name: novacron-vms
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-access-backups
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-access-refresh
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-access-rollout
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-backup-claims
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-backup-excluded-files
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-backup-excluded-snapshots
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-backup-password
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-consensus-scale
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-drill
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-issuer
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-postgresql-archive
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-postgresql-rebuilds
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-postgresql-repair
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-public-hosts
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-public-hosts-api
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-secret-store
  - group: admissionregistration.k8s.io
    kind: ValidatingAdmissionPolicyBinding
    name: novacron-vms
  - group: apiextensions.k8s.io
    kind: CustomResourceDefinition
    name: dwcpfederations.novacron.io
  - group: apiextensions.k8s.io
    kind: CustomResourceDefinition
    name: novacronclusters.novacron.io
  - group: apiextensions.k8s.io
    kind: CustomResourceDefinition
    name: novacronregions.novacron.io
  - group: apiextensions.k8s.io
    kind: CustomResourceDefinition
    name: protectedvms.novacron.io
  - group: external-secrets.io
    kind: ClusterSecretStore
    name: novacron
  - group: rbac.authorization.k8s.io
    kind: ClusterRole
    name: cluster-autoscaler
  - group: rbac.authorization.k8s.io
    kind: ClusterRole
    name: novacron-access-cluster
  - group: rbac.authorization.k8s.io
    kind: ClusterRole
    name: novacron-access-operator
  - group: rbac.authorization.k8s.io
    kind: ClusterRole
    name: novacron-access-viewer
  - group: rbac.authorization.k8s.io
    kind: ClusterRole
    name: novacron-drill
  - group: rbac.authorization.k8s.io
    kind: ClusterRole
    name: novacron-operator
  - group: rbac.authorization.k8s.io
    kind: ClusterRoleBinding
    name: cluster-autoscaler
  - group: rbac.authorization.k8s.io
    kind: ClusterRoleBinding
    name: novacron-access-break-glass
  - group: rbac.authorization.k8s.io
    kind: ClusterRoleBinding
    name: novacron-access-cluster
  - group: rbac.authorization.k8s.io
    kind: ClusterRoleBinding
    name: novacron-drill
  - group: rbac.authorization.k8s.io
    kind: ClusterRoleBinding
    name: novacron-operator
  - group: scheduling.k8s.io
    kind: PriorityClass
    name: novacron-critical
  - group: scheduling.k8s.io
    kind: PriorityClass
    name: novacron-serving
  - group: snapshot.storage.k8s.io
    kind: VolumeSnapshotClass
    name: novacron-snapshots
  - group: storage.k8s.io
    kind: StorageClass
    name: novacron-consensus
  - group: storage.k8s.io
    kind: StorageClass
    name: novacron-postgresql
  namespaceResourceWhitelist:
  - group: ""
    kind: ConfigMap
  - group: ""
    kind: LimitRange
  - group: ""
    kind: PodTemplate
  - group: ""
    kind: ResourceQuota
  - group: ""
    kind: Service
  - group: ""
    kind: ServiceAccount
  - group: apps
    kind: Deployment
  - group: apps
    kind: StatefulSet
  - group: argoproj.io
    kind: AnalysisTemplate
  - group: argoproj.io
    kind: Rollout
  - group: autoscaling
    kind: HorizontalPodAutoscaler
  - group: autoscaling.k8s.io
    kind: VerticalPodAutoscaler
  - group: barmancloud.cnpg.io
    kind: ObjectStore
  - group: batch
    kind: CronJob
  - group: cert-manager.io
    kind: Certificate
  - group: external-secrets.io
    kind: ExternalSecret
  - group: externaldns.k8s.io
    kind: DNSEndpoint
  - group: networking.istio.io
    kind: DestinationRule
  - group: networking.istio.io
    kind: EnvoyFilter
  - group: networking.istio.io
    kind: Gateway
  - group: networking.istio.io
    kind: VirtualService
  - group: networking.k8s.io
    kind: NetworkPolicy
  - group: novacron.io
    kind: NovaCronCluster
  - group: novacron.io
    kind: NovaCronRegion
  - group: policy
    kind: PodDisruptionBudget
  - group: postgresql.cnpg.io
    kind: Cluster
  - group: postgresql.cnpg.io
    kind: Pooler
  - group: postgresql.cnpg.io
    kind: ScheduledBackup
  - group: rbac.authorization.k8s.io
    kind: Role
  - group: rbac.authorization.k8s.io
    kind: RoleBinding
  - group: redis.redis.opstreelabs.in
    kind: RedisCluster
  - group: security.istio.io
    kind: AuthorizationPolicy
  - group: security.istio.io
    kind: PeerAuthentication
  - group: telemetry.istio.io
    kind: Telemetry
  - group: velero.io
    kind: BackupStorageLocation
  - group: velero.io
    kind: Schedule
  - group: velero.io
    kind: VolumeSnapshotLocation
