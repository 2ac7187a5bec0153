# The upstream releases from which the schemas of third-party kinds are generated. To add a kind, add a line
# under `kinds` and run `novacron schemas update`.
# `sha256` is the checksum of a single file, or of several files joined into one YAML stream with a `---` line
# before each. A mirror stores that content as <project>-<release>.yaml.
upstreams:
  - project: argo-cd
    release: "3.6.7"
    url: https://raw.githubusercontent.com/argoproj/argo-cd/v{release}/manifests/crds
    files:
      - application-crd.yaml
      - applicationset-crd.yaml
      - appproject-crd.yaml
    sha256: "265e1c44e88f99592dddd317f02741fa48f27f445b1affc03063051aa0f2ac35"
    kinds:
      - argoproj.io/v1alpha1 AppProject
      - argoproj.io/v1alpha1 Application
      - argoproj.io/v1alpha1 ApplicationSet
  - project: argo-rollouts
    release: "1.9.1"
    url: https://raw.githubusercontent.com/argoproj/argo-rollouts/v{release}/manifests/crds
    files:
      - analysis-run-crd.yaml
      - analysis-template-crd.yaml
      - cluster-analysis-template-crd.yaml
      - experiment-crd.yaml
      - rollout-crd.yaml
    sha256: "a1eb7452d016286dd549acfb71435605b8b55b092373441ef4113147d3f1d6df"
    kinds:
      - argoproj.io/v1alpha1 AnalysisTemplate
      - argoproj.io/v1alpha1 Rollout
  - project: cert-manager
    release: "1.21.1"
    url: https://raw.githubusercontent.com/cert-manager/cert-manager/v{release}/deploy/crds
    files:
      - acme.cert-manager.io_challenges.yaml
      - acme.cert-manager.io_orders.yaml
      - cert-manager.io_certificaterequests.yaml
      - cert-manager.io_certificates.yaml
      - cert-manager.io_clusterissuers.yaml
      - cert-manager.io_issuers.yaml
    sha256: "af345ef74984c6d3fa8a17bc97ed3bb410d32f675e522f16def4fd1a8a0f8657"
    kinds:
      - cert-manager.io/v1 Certificate
      - cert-manager.io/v1 ClusterIssuer
      - cert-manager.io/v1 Issuer
  - project: cloudnative-pg
    release: "1.30.0"
    url: https://raw.githubusercontent.com/cloudnative-pg/cloudnative-pg/v{release}/config/crd/bases
    files:
      - postgresql.cnpg.io_backups.yaml
      - postgresql.cnpg.io_clusterimagecatalogs.yaml
      - postgresql.cnpg.io_clusters.yaml
      - postgresql.cnpg.io_databaseroles.yaml
      - postgresql.cnpg.io_databases.yaml
      - postgresql.cnpg.io_failoverquorums.yaml
      - postgresql.cnpg.io_imagecatalogs.yaml
      - postgresql.cnpg.io_poolers.yaml
      - postgresql.cnpg.io_publications.yaml
      - postgresql.cnpg.io_scheduledbackups.yaml
      - postgresql.cnpg.io_subscriptions.yaml
    sha256: "a9366311381fb78f0fcbfa7ae14217230014237f7469a815148e912907ef2511"
    kinds:
      - postgresql.cnpg.io/v1 Cluster
      - postgresql.cnpg.io/v1 Database
      - postgresql.cnpg.io/v1 DatabaseRole
      - postgresql.cnpg.io/v1 Pooler
      - postgresql.cnpg.io/v1 ScheduledBackup
  - project: external-dns
    release: "0.22.0"
    url: https://raw.githubusercontent.com/kubernetes-sigs/external-dns/v{release}/config/crd/standard
    files:
      - dnsendpoints.externaldns.k8s.io.yaml
      - dnsrecords.externaldns.k8s.io.yaml
    sha256: "42a9fa326cb99eab1372260ee72f9954815636ddc104e73ca289642d7195d0aa"
    kinds:
      - externaldns.k8s.io/v1alpha1 DNSEndpoint
  - project: external-secrets
    release: "2.9.0"
    url: https://raw.githubusercontent.com/external-secrets/external-secrets/v{release}/deploy/crds
    files:
      - bundle.yaml
    sha256: "08b08d88e9522436698d6c90510b530d491081fbf92015faa7a571bb8b50bc5b"
    kinds:
      - external-secrets.io/v1 ClusterSecretStore
      - external-secrets.io/v1 ExternalSecret
      - external-secrets.io/v1 SecretStore
      - generators.external-secrets.io/v1alpha1 Password
  - project: external-snapshotter
    release: "8.6.0"
    url: https://raw.githubusercontent.com/kubernetes-csi/external-snapshotter/v{release}/client/config/crd
    files:
      - snapshot.storage.k8s.io_volumesnapshotclasses.yaml
      - snapshot.storage.k8s.io_volumesnapshotcontents.yaml
      - snapshot.storage.k8s.io_volumesnapshots.yaml
    sha256: "08f4f0c189165f2b1edd2cda2c1853f8c1aecaa8372a16caae21153c0b96ebb5"
    kinds:
      - snapshot.storage.k8s.io/v1 VolumeSnapshotClass
  - project: istio
    release: "1.30.3"
    url: https://raw.githubusercontent.com/istio/istio/{release}/manifests/charts/base/files
    files:
      - crd-all.gen.yaml
    sha256: "dcb43ff6b9af2f629b80b6a82597f5a91db259c757e66cc5353ac007da28351a"
    kinds:
      - networking.istio.io/v1 DestinationRule
      - networking.istio.io/v1 Gateway
      - networking.istio.io/v1 ServiceEntry
      - networking.istio.io/v1 Sidecar
      - networking.istio.io/v1 VirtualService
      - networking.istio.io/v1alpha3 EnvoyFilter
      - security.istio.io/v1 AuthorizationPolicy
      - security.istio.io/v1 PeerAuthentication
      - telemetry.istio.io/v1 Telemetry
  - project: karmada
    release: "1.18.2"
    url: https://raw.githubusercontent.com/karmada-io/karmada/v{release}/charts/karmada/_crds/bases
    files:
      - apps/apps.karmada.io_workloadrebalancers.yaml
      - autoscaling/autoscaling.karmada.io_cronfederatedhpas.yaml
      - autoscaling/autoscaling.karmada.io_federatedhpas.yaml
      - config/config.karmada.io_resourceinterpretercustomizations.yaml
      - config/config.karmada.io_resourceinterpreterwebhookconfigurations.yaml
      - multicluster/multicluster.x-k8s.io_serviceexports.yaml
      - multicluster/multicluster.x-k8s.io_serviceimports.yaml
      - networking/networking.karmada.io_multiclusteringresses.yaml
      - networking/networking.karmada.io_multiclusterservices.yaml
      - policy/policy.karmada.io_clusteroverridepolicies.yaml
      - policy/policy.karmada.io_clusterpropagationpolicies.yaml
      - policy/policy.karmada.io_clustertaintpolicies.yaml
      - policy/policy.karmada.io_federatedresourcequotas.yaml
      - policy/policy.karmada.io_overridepolicies.yaml
      - policy/policy.karmada.io_propagationpolicies.yaml
      - remedy/remedy.karmada.io_remedies.yaml
      - work/work.karmada.io_clusterresourcebindings.yaml
      - work/work.karmada.io_resourcebindings.yaml
      - work/work.karmada.io_works.yaml
    sha256: "a5cf320ef34ecc3fc4d5cbabb945bd1383f4deff93008cebbfd4eee4b305972d"
    kinds:
      - autoscaling.karmada.io/v1alpha1 FederatedHPA
      - policy.karmada.io/v1alpha1 OverridePolicy
      - policy.karmada.io/v1alpha1 PropagationPolicy
  - project: karpenter
    release: "1.13.1"
    url: https://raw.githubusercontent.com/aws/karpenter-provider-aws/v{release}/pkg/apis/crds
    files:
      - karpenter.sh_nodepools.yaml
    sha256: "51bc9725d600402af870cdaf6359b86f27c8c6dc369a547e0fc7aa5daa7e7f7d"
    kinds:
      - karpenter.sh/v1 NodePool
  - project: opentelemetry-operator
    release: "0.158.0"
    url: https://raw.githubusercontent.com/open-telemetry/opentelemetry-operator/v{release}/config/crd/bases
    files:
      - opentelemetry.io_clusterobservabilities.yaml
      - opentelemetry.io_instrumentations.yaml
      - opentelemetry.io_opampbridges.yaml
      - opentelemetry.io_opentelemetrycollectors.yaml
      - opentelemetry.io_targetallocators.yaml
    sha256: "e1f1cade9e37b1ef2e00752ea75ab1dab388329584bd30343f3f9787e922e91e"
    kinds:
      - opentelemetry.io/v1beta1 OpenTelemetryCollector
  - project: plugin-barman-cloud
    release: "0.14.0"
    url: https://raw.githubusercontent.com/cloudnative-pg/plugin-barman-cloud/v{release}/config/crd/bases
    files:
      - barmancloud.cnpg.io_objectstores.yaml
    sha256: "7c98720494253421339acd03aa77487869326ea20d4768a0c3aef8ff076daaef"
    kinds:
      - barmancloud.cnpg.io/v1 ObjectStore
  - project: prometheus-operator
    release: "0.93.0"
    url: https://raw.githubusercontent.com/prometheus-operator/prometheus-operator/v{release}/example/prometheus-operator-crd
    files:
      - monitoring.coreos.com_alertmanagerconfigs.yaml
      - monitoring.coreos.com_alertmanagers.yaml
      - monitoring.coreos.com_podmonitors.yaml
      - monitoring.coreos.com_probes.yaml
      - monitoring.coreos.com_prometheusagents.yaml
      - monitoring.coreos.com_prometheuses.yaml
      - monitoring.coreos.com_prometheusrules.yaml
      - monitoring.coreos.com_scrapeconfigs.yaml
      - monitoring.coreos.com_servicemonitors.yaml
      - monitoring.coreos.com_thanosrulers.yaml
    sha256: "3331121ab046f65ba12377e1c35ca61993896b57a549be725440b19746cbcf68"
    kinds:
      - monitoring.coreos.com/v1 PodMonitor
      - monitoring.coreos.com/v1 PrometheusRule
      - monitoring.coreos.com/v1 ServiceMonitor
  - project: redis-operator
    release: "0.26.0"
    url: https://raw.githubusercontent.com/OT-CONTAINER-KIT/redis-operator/v{release}/config/crd/bases
    files:
      - redis.redis.opstreelabs.in_redis.yaml
      - redis.redis.opstreelabs.in_redisclusters.yaml
      - redis.redis.opstreelabs.in_redisreplications.yaml
      - redis.redis.opstreelabs.in_redissentinels.yaml
    sha256: "943ec7758e77e956b7452a7bf876b54d2735e21c517c3374e84ba44469c4eae9"
    kinds:
      - redis.redis.opstreelabs.in/v1beta2 RedisCluster
  - project: velero
    release: "1.18.2"
    url: https://raw.githubusercontent.com/vmware-tanzu/velero/v{release}/config/crd
    files:
      - v1/bases/velero.io_backuprepositories.yaml
      - v1/bases/velero.io_backups.yaml
      - v1/bases/velero.io_backupstoragelocations.yaml
      - v1/bases/velero.io_deletebackuprequests.yaml
      - v1/bases/velero.io_downloadrequests.yaml
      - v1/bases/velero.io_podvolumebackups.yaml
      - v1/bases/velero.io_podvolumerestores.yaml
      - v1/bases/velero.io_restores.yaml
      - v1/bases/velero.io_schedules.yaml
      - v1/bases/velero.io_serverstatusrequests.yaml
      - v1/bases/velero.io_volumesnapshotlocations.yaml
      - v2alpha1/bases/velero.io_datadownloads.yaml
      - v2alpha1/bases/velero.io_datauploads.yaml
    sha256: "4d00b8392a7295be92ebb5ac86fc6cd17a0770605f018ec1bb72444eb61733a1"
    kinds:
      - velero.io/v1 BackupStorageLocation
      - velero.io/v1 Restore
      - velero.io/v1 Schedule
      - velero.io/v1 VolumeSnapshotLocation
  - project: vertical-pod-autoscaler
    release: "1.7.1"
    url: https://raw.githubusercontent.com/kubernetes/autoscaler/vertical-pod-autoscaler-{release}/vertical-pod-autoscaler/deploy
    files:
      - vpa-v1-crd-gen.yaml
    sha256: "92240d0f43a78bc9d64ce70825e84e0cd32d2793b0b605df4772cdcfc36d3fca"
    kinds:
      - autoscaling.k8s.io/v1 VerticalPodAutoscaler
