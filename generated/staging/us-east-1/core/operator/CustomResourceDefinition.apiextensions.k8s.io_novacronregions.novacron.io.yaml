# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: novacronregions.novacron.io
  labels:
    app: novacron-operator
    app.kubernetes.io/name: novacron-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
    argocd.argoproj.io/sync-options: Prune=confirm,Delete=confirm,PruneLast=true
spec:
  group: novacron.io
  names:
    kind: NovaCronRegion
    listKind: NovaCronRegionList
    plural: novacronregions
    singular: novacronregion
    shortNames:
    - ncr
    categories:
    - novacron
  scope: Namespaced
  conversion:
    strategy: None
  versions:
  - name: v1
    served: true
    storage: true
    additionalPrinterColumns:
    - name: Cluster
      type: string
      jsonPath: .spec.cluster
    - name: Version
      type: string
      jsonPath: .spec.version
    - name: Voters
      type: integer
      jsonPath: .status.consensus.members
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
    - name: Reason
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
    - name: Message
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].message
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    subresources:
      status: {}
      scale:
        specReplicasPath: .spec.dwcp.acp.nodes
        statusReplicasPath: .status.consensus.members
        labelSelectorPath: .status.consensus.selector
    schema:
      openAPIV3Schema:
        type: object
        required:
        - spec
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            type: object
            description: Desired state of one region, with all defaults applied.
            required:
            - region
            - cluster
            - version
            properties:
              kubernetes:
                type: string
                pattern: ^1\.(3[3-9]|[4-9][0-9])$
                description: Kubernetes minor version of the region's cluster. The manifests are validated against this version, or against NovaCron's newest schemas if it is newer.
                default: "1.37"
              provider:
                type: string
                enum:
                - aws
                - gcp
                - azure
                - none
                description: Cloud provider of the cluster, or `none` for on-premises clusters. It determines the StorageClasses, load balancer annotations and object storage plugins.
                default: none
              api:
                type: object
                description: 'Regional API: autoscaling, resources, public host name and rollout strategy.'
                properties:
                  minReplicas:
                    type: integer
                    minimum: 1
                    maximum: 100
                    description: Minimum number of API pods. In a federation, it is also the region's weight.
                    default: 3
                  maxReplicas:
                    type: integer
                    minimum: 1
                    maximum: 100
                    description: Maximum number of API pods.
                    default: 100
                  cpuUtilization:
                    type: integer
                    minimum: 1
                    maximum: 100
                    description: Target CPU utilization of the API's autoscaler, in percent of the CPU request.
                    default: 70
                  requestsPerSecond:
                    type: integer
                    minimum: 1
                    description: Target requests per second per pod, as a second autoscaling metric. Requires a custom metrics API that serves `http_requests_per_second`.
                  resources:
                    type: object
                    description: CPU and memory of each API pod.
                    required:
                    - requests
                    properties:
                      requests:
                        type: object
                        description: CPU and memory that the scheduler reserves for the container.
                        required:
                        - cpu
                        - memory
                        properties:
                          cpu:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: CPU request, such as `500m` or `16`.
                          memory:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: Memory request, such as `512Mi` or `32Gi`.
                      limits:
                        type: object
                        description: Maximum CPU and memory that the container can use.
                        properties:
                          cpu:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: CPU limit. It is best left unset, because a limit throttles the container even on an idle node.
                          memory:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: Memory limit. Kubernetes kills a container that exceeds it.
                        default: {}
                    default:
                      requests:
                        cpu: 500m
                        memory: 512Mi
                      limits: {}
                  recommender:
                    type: boolean
                    description: Whether to create a VerticalPodAutoscaler that recommends resource requests for the API. It never changes pods.
                    default: false
                  spot:
                    type: boolean
                    description: Whether API pods tolerate and prefer spot nodes.
                    default: false
                  host:
                    type: string
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    description: Public DNS name of the region's API.
                  signOn:
                    type: object
                    description: Single sign-on (SSO) through an authenticating proxy such as oauth2-proxy.
                    required:
                    - proxy
                    properties:
                      proxy:
                        type: string
                        pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                        description: Name of the API token that the single sign-on proxy sends. No user gets a higher role than this token has.
                      readers:
                        type: array
                        items:
                          type: string
                        description: Groups whose members get read-only access to the API. A group name must not contain a comma.
                        default: []
                      admins:
                        type: array
                        items:
                          type: string
                        description: Groups whose members get the admin role, which can also make changes. A group name must not contain a comma.
                        default: []
                  strategy:
                    type: string
                    enum:
                    - rolling
                    - canary
                    - blueGreen
                    description: Rollout strategy of the API. `rolling` replaces pods one at a time. `canary` first sends 10% of requests to the new version, and `blueGreen` switches all requests at once. With those two, Argo Rollouts rolls back a version whose error rate or latency is too high.
                x-kubernetes-validations:
                - rule: self.minReplicas <= self.maxReplicas
                  message: minReplicas must not exceed maxReplicas
                default:
                  minReplicas: 3
                  maxReplicas: 100
                  cpuUtilization: 70
                  resources:
                    requests:
                      cpu: 500m
                      memory: 512Mi
                    limits: {}
                  recommender: false
                  spot: false
              consensus:
                type: object
                description: Pods, volumes and access control of the region's etcd cluster. `dwcp.acp.nodes` sets the number of members.
                properties:
                  resources:
                    type: object
                    description: CPU and memory of each etcd member.
                    required:
                    - requests
                    properties:
                      requests:
                        type: object
                        description: CPU and memory that the scheduler reserves for the container.
                        required:
                        - cpu
                        - memory
                        properties:
                          cpu:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: CPU request, such as `500m` or `16`.
                          memory:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: Memory request, such as `512Mi` or `32Gi`.
                      limits:
                        type: object
                        description: Maximum CPU and memory that the container can use.
                        properties:
                          cpu:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: CPU limit. It is best left unset, because a limit throttles the container even on an idle node.
                          memory:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: Memory limit. Kubernetes kills a container that exceeds it.
                        default: {}
                    default:
                      requests:
                        cpu: 500m
                        memory: 1Gi
                      limits: {}
                  volume:
                    type: object
                    description: Data volume of each etcd member.
                    properties:
                      size:
                        type: string
                        pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                        description: Requested size of the persistent volume. Increasing it later requires Kubernetes 1.36 or newer and a StorageClass that allows volume expansion. A volume never shrinks.
                        default: 20Gi
                      storageClass:
                        type: string
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        description: Name of an existing StorageClass for the volume. It cannot be changed after the region is deployed.
                    default:
                      size: 20Gi
                  storeLimit:
                    type: string
                    pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                    description: Size quota of the etcd database, including the last few minutes of key history. A full database rejects writes. etcd is designed for at most 8Gi, and the volume must be at least three times as large as the quota.
                    default: 2Gi
                  plainKeys:
                    type: boolean
                    description: Whether clients without a certificate can read and change keys and members over plain HTTP. If enabled, only the network restricts access.
                    default: false
                  rights:
                    type: array
                    maxItems: 100
                    items:
                      type: object
                      description: Grants a client access to a range of etcd keys.
                      required:
                      - name
                      properties:
                        name:
                          type: string
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          maxLength: 253
                          description: DNS name in the certificate of the client that gets access or, with `namespace`, the name of its ServiceAccount.
                        namespace:
                          type: string
                          pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                          description: Namespace of the ServiceAccount that gets access through the service mesh.
                        prefix:
                          type: string
                          pattern: ^([^%\s]|%[0-9A-Fa-f]{2})*$
                          maxLength: 1024
                          description: Percent-encoded prefix of the keys that the client can access.
                          default: ""
                        may:
                          type: string
                          enum:
                          - read
                          - write
                          description: 'Access level: `read` is read-only, and `write` allows both reading and writing.'
                          default: read
                    description: The etcd keys that each of your clients can use, by client certificate or ServiceAccount. The members, the operator and the regional API need no entry.
                  rightsInMesh:
                    type: boolean
                    description: Not a setting. It lets a region roll back to the manifests of NovaCron 3.7, which contain it.
                x-kubernetes-validations:
                - rule: '!has(self.rights) || !has(self.plainKeys) || !self.plainKeys'
                  message: 'rights has no effect with plainKeys, which gives every client full access: set only one of the two'
                default:
                  resources:
                    requests:
                      cpu: 500m
                      memory: 1Gi
                    limits: {}
                  volume:
                    size: 20Gi
                  storeLimit: 2Gi
                  plainKeys: false
              agent:
                type: object
                description: DWCP node agents, which run as a DaemonSet and transfer files between regions.
                properties:
                  resources:
                    type: object
                    description: CPU and memory of each DWCP node agent.
                    required:
                    - requests
                    properties:
                      requests:
                        type: object
                        description: CPU and memory that the scheduler reserves for the container.
                        required:
                        - cpu
                        - memory
                        properties:
                          cpu:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: CPU request, such as `500m` or `16`.
                          memory:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: Memory request, such as `512Mi` or `32Gi`.
                      limits:
                        type: object
                        description: Maximum CPU and memory that the container can use.
                        properties:
                          cpu:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: CPU limit. It is best left unset, because a limit throttles the container even on an idle node.
                          memory:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: Memory limit. Kubernetes kills a container that exceeds it.
                        default: {}
                    default:
                      requests:
                        cpu: 250m
                        memory: 512Mi
                      limits:
                        memory: 2Gi
                  volume:
                    type: object
                    description: Storage for the files of each DWCP node agent.
                    properties:
                      size:
                        type: string
                        pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                        description: Size of an ephemeral PVC that is created and deleted with each agent pod.
                      nodeDisk:
                        type: string
                        pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                        description: Ephemeral storage reserved for each agent when `size` is not set. An agent cannot be scheduled on a node with less, and is evicted if it uses more.
                        default: 20Gi
                      storageClass:
                        type: string
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        description: 'Name of an existing StorageClass for the agents'' PVCs, preferably one with `reclaimPolicy: Delete`. Requires `size`.'
                    x-kubernetes-validations:
                    - rule: '!has(self.storageClass) || has(self.size)'
                      message: a storageClass needs size, the capacity of each agent's volume
                    default:
                      nodeDisk: 20Gi
                  maxNodes:
                    type: integer
                    minimum: 1
                    maximum: 5000
                    description: Maximum number of nodes that you expect in the cluster. The namespace's ResourceQuota allows one agent for each.
                    default: 100
                default:
                  resources:
                    requests:
                      cpu: 250m
                      memory: 512Mi
                    limits:
                      memory: 2Gi
                  volume:
                    nodeDisk: 20Gi
                  maxNodes: 100
              store:
                type: object
                description: 'Replica store: the StatefulSet that keeps the files and VM recovery points that the region receives.'
                properties:
                  resources:
                    type: object
                    description: CPU and memory of the replica store.
                    required:
                    - requests
                    properties:
                      requests:
                        type: object
                        description: CPU and memory that the scheduler reserves for the container.
                        required:
                        - cpu
                        - memory
                        properties:
                          cpu:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: CPU request, such as `500m` or `16`.
                          memory:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: Memory request, such as `512Mi` or `32Gi`.
                      limits:
                        type: object
                        description: Maximum CPU and memory that the container can use.
                        properties:
                          cpu:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: CPU limit. It is best left unset, because a limit throttles the container even on an idle node.
                          memory:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: Memory limit. Kubernetes kills a container that exceeds it.
                        default: {}
                    default:
                      requests:
                        cpu: 250m
                        memory: 512Mi
                      limits:
                        memory: 2304Mi
                  volume:
                    type: object
                    description: Persistent volume that stores the received files and recovery points.
                    properties:
                      size:
                        type: string
                        pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                        description: Requested size of the persistent volume. Increasing it later requires Kubernetes 1.36 or newer and a StorageClass that allows volume expansion. A volume never shrinks.
                        default: 20Gi
                      storageClass:
                        type: string
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        description: Name of an existing StorageClass for the volume. It cannot be changed after the region is deployed.
                    default:
                      size: 20Gi
                  fileSystem:
                    type: string
                    enum:
                    - ext4
                    - xfs
                    description: File system of the replica store's volume, if NovaCron's StorageClass provisions it. With `xfs`, each additional recovery point uses space only for changed blocks. An existing volume keeps its file system.
                    default: ext4
                  hosts:
                    type: array
                    maxItems: 200
                    items:
                      type: object
                      description: A hypervisor host outside the clusters that replicates its VMs to the region.
                      required:
                      - name
                      properties:
                        name:
                          type: string
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          maxLength: 200
                          description: DNS name of the host, as it appears in the host's client certificate.
                        cidrs:
                          type: array
                          items:
                            type: string
                            pattern: ^([0-9]{1,3}(\.[0-9]{1,3}){3}/([0-9]|[12][0-9]|3[0-2])|[0-9a-f:]+/([0-9]{1,2}|1[01][0-9]|12[0-8]))$
                          description: Source networks from which the host connects, in CIDR notation.
                          default: []
                        group:
                          type: string
                          pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                          description: Name of a group of hosts between which VMs migrate. A VM that moves within the group keeps a single series of recovery points.
                    description: Hypervisor hosts outside the clusters that may replicate their VMs to this region with `dwcp protect`.
                    default: []
                  quotas:
                    type: array
                    maxItems: 200
                    items:
                      type: object
                      description: A limit on the disk space that the recovery points of one host group take.
                      required:
                      - group
                      - size
                      properties:
                        group:
                          type: string
                          pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                          description: The `group` of the hosts in `store.hosts` that share the quota.
                        size:
                          type: string
                          pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                          description: Disk space that their recovery points may take, such as `500Gi`.
                    description: Limits on the disk space of host groups, so that one group cannot fill the volume for the others.
                  history:
                    type: object
                    description: Retention policy for every VM, in addition to its most recent recovery points. Hosts cannot shorten it. Periods are in UTC by the replica store's clock, and only periods that have a recovery point count.
                    properties:
                      keepHourly:
                        type: integer
                        minimum: 0
                        maximum: 10000
                        description: Number of hourly recovery points to retain per VM. The first recovery point of each hour is kept.
                        default: 0
                      keepDaily:
                        type: integer
                        minimum: 0
                        maximum: 10000
                        description: Number of daily recovery points to retain per VM. The first recovery point of each day is kept.
                      keepWeekly:
                        type: integer
                        minimum: 0
                        maximum: 10000
                        description: Number of weekly recovery points to retain per VM. The first recovery point of each week is kept.
                        default: 0
                      minAgeHours:
                        type: integer
                        minimum: 0
                        maximum: 8784
                        description: Hours for which every recovery point is retained, whatever its host requests. Without reflinks (as on ext4), each of these recovery points is a full copy of the disks that changed.
                    default:
                      keepHourly: 0
                      keepWeekly: 0
                  scrub:
                    type: object
                    description: Background verification of the stored recovery points, which detects bit rot.
                    properties:
                      mibPerSecond:
                        type: integer
                        minimum: 1
                        maximum: 100000
                        description: Read budget of the scrub for all VMs together, in MiB per second.
                        default: 32
                      intervalDays:
                        type: integer
                        minimum: 1
                        maximum: 365
                        description: Days between two verifications of a VM's recovery points. Verification is overdue after three intervals.
                        default: 7
                  recovery:
                    type: object
                    description: 'Failover plan for the VMs replicated to this region: their start order, and how often a test failover is due.'
                    properties:
                      order:
                        type: array
                        maxItems: 100
                        items:
                          type: object
                          description: VMs that start together during a failover.
                          required:
                          - machines
                          properties:
                            machines:
                              type: array
                              minItems: 1
                              maxItems: 1000
                              items:
                                type: string
                                pattern: ^[^/\x00-\x1f\x7f]{1,200}$
                              description: Names of the VMs in the group, or shell patterns such as `db-*`. A VM belongs to the first group that matches it.
                        description: Groups of VMs in the order in which `dwcp failover` starts them, for example databases before applications. VMs that match no group start last.
                        default: []
                      drillDays:
                        type: integer
                        minimum: 1
                        maximum: 3660
                        description: Maximum age, in days, of the last successful test failover (`dwcp failover --drill`). The region reports an overdue test after that.
                    default:
                      order: []
                default:
                  resources:
                    requests:
                      cpu: 250m
                      memory: 512Mi
                    limits:
                      memory: 2304Mi
                  volume:
                    size: 20Gi
                  fileSystem: ext4
                  hosts: []
                  history:
                    keepHourly: 0
                    keepWeekly: 0
                  recovery:
                    order: []
              dwcp:
                type: object
                description: Tuning of DWCP (Distributed WAN Communication Protocol), and the size of the etcd cluster.
                properties:
                  enabled:
                    type: boolean
                    description: Whether the region runs the DWCP node agents and the replica store.
                    default: true
                  amst:
                    type: object
                    description: 'AMST (adaptive multi-stream transport): the number of parallel TCP streams.'
                    properties:
                      minStreams:
                        type: integer
                        minimum: 1
                        maximum: 512
                        description: Number of parallel TCP streams that an agent switches to when packet loss slows the start of a transfer without BBR congestion control or a rate limit. Transfers start with up to 8 streams, and close those that add no throughput.
                        default: 32
                      maxStreams:
                        type: integer
                        minimum: 1
                        maximum: 512
                        description: Maximum number of parallel TCP streams that an agent opens. More streams need more agent memory.
                        default: 512
                    x-kubernetes-validations:
                    - rule: self.minStreams <= self.maxStreams
                      message: minStreams must not exceed maxStreams
                    default:
                      minStreams: 32
                      maxStreams: 512
                  hde:
                    type: object
                    description: 'HDE (hierarchical data encoding): compression of transferred data.'
                    properties:
                      compressionLevel:
                        type: integer
                        minimum: 1
                        maximum: 19
                        description: Maximum zstd compression level. The agent picks a level up to this one, based on the link's bandwidth and the available CPU.
                        default: 9
                      algorithm:
                        type: string
                        enum:
                        - zstd
                        description: Compression algorithm for transfers. Only `zstd` is supported.
                        default: zstd
                    default:
                      compressionLevel: 9
                      algorithm: zstd
                  acp:
                    type: object
                    description: 'ACP (Adaptive Consensus Protocol): the size of the region''s etcd cluster.'
                    properties:
                      nodes:
                        type: integer
                        minimum: 1
                        maximum: 11
                        description: Number of voting etcd members. It must be odd, such as 1 for development, 3 for staging and 5 for production.
                        default: 5
                      quorumSize:
                        type: integer
                        minimum: 1
                        maximum: 6
                        description: Number of voters that must acknowledge a write. It is derived from `nodes`, and any other value is rejected.
                      consensusEngine:
                        type: string
                        enum:
                        - raft
                        description: Consensus algorithm. Only `raft` is supported.
                        default: raft
                    x-kubernetes-validations:
                    - rule: self.nodes % 2 == 1
                      message: 'consensus needs an odd number of nodes: an even number tolerates no more failures than the odd number below it'
                    - rule: '!has(self.quorumSize) || self.quorumSize == self.nodes / 2 + 1'
                      message: quorumSize must be floor(nodes / 2) + 1; omit it or set it to that number
                    default:
                      nodes: 5
                      consensusEngine: raft
                  networking:
                    type: object
                    description: Bandwidth limits and network options of the DWCP agents.
                    properties:
                      mtu:
                        type: integer
                        minimum: 1280
                        maximum: 9216
                        description: Expected MTU of the node network, in bytes. The agent probes the path MTU and reports the result. It never reconfigures an interface.
                        default: 1500
                      tcp_nodelay:
                        type: boolean
                        description: Whether to set TCP_NODELAY on DWCP connections, so that small frames are sent without delay.
                        default: true
                      hostNetwork:
                        type: boolean
                        description: Whether the agents run in the node's network namespace. Their pods then no longer meet the restricted Pod Security level.
                        default: false
                      rateLimit:
                        type: integer
                        minimum: 1000000
                        description: Bandwidth limit of each transfer, in bits per second.
                      agentRateLimit:
                        type: integer
                        minimum: 1000000
                        description: Total bandwidth limit of all transfers that one agent sends, in bits per second. Running transfers share it equally.
                      rateByTime:
                        type: string
                        pattern: ^([01][0-9]|2[0-3]):[0-5][0-9]-([01][0-9]|2[0-3]):[0-5][0-9]=[1-9][0-9]*(\.[0-9]+)?[MG](,([01][0-9]|2[0-3]):[0-5][0-9]-([01][0-9]|2[0-3]):[0-5][0-9]=[1-9][0-9]*(\.[0-9]+)?[MG])*(,[1-9][0-9]*(\.[0-9]+)?[MG])?$
                        description: Total bandwidth limit of one agent by time of day, in UTC. For example, `08:00-18:00=50M,200M` allows 50 Mbit/s from 08:00 to 18:00 and 200 Mbit/s otherwise. If several limits apply, the lowest wins.
                    default:
                      mtu: 1500
                      tcp_nodelay: true
                      hostNetwork: false
                default:
                  enabled: true
                  amst:
                    minStreams: 32
                    maxStreams: 512
                  hde:
                    compressionLevel: 9
                    algorithm: zstd
                  acp:
                    nodes: 5
                    consensusEngine: raft
                  networking:
                    mtu: 1500
                    tcp_nodelay: true
                    hostNetwork: false
              security:
                type: object
                description: Source of the TLS certificates that etcd and DWCP use.
                properties:
                  certificates:
                    type: string
                    enum:
                    - cert-manager
                    - self-signed
                    description: Who issues the TLS certificates. With `cert-manager`, NovaCron generates Certificate objects. With `self-signed`, the operator issues them from a separate CA in each region, so agents in different regions cannot authenticate each other.
                    default: self-signed
                  issuer:
                    type: object
                    description: 'cert-manager issuer that signs the certificates. Required with `certificates: cert-manager`. The issuers of all regions that exchange data must chain to the same CA.'
                    required:
                    - name
                    properties:
                      name:
                        type: string
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        description: Name of an existing cert-manager issuer.
                      kind:
                        type: string
                        enum:
                        - Issuer
                        - ClusterIssuer
                        description: Kind of the cert-manager issuer.
                        default: ClusterIssuer
                x-kubernetes-validations:
                - rule: self.certificates != 'cert-manager' || has(self.issuer)
                  message: 'certificates: cert-manager needs issuer.name, the issuer that signs them'
                default:
                  certificates: self-signed
              serviceMesh:
                type: object
                description: 'Istio service mesh: mutual TLS, authorization policies and the API''s ingress gateway.'
                properties:
                  enabled:
                    type: boolean
                    description: Whether the region uses Istio. Istio and its CNI plugin must be installed.
                    default: false
                  gateway:
                    type: string
                    pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                    description: Value of the `istio` label on the ingress gateway's pods.
                    default: ingressgateway
                  gatewaySecret:
                    type: string
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    description: Name of the TLS Secret for `api.host`, in the ingress gateway's namespace.
                    default: novacron-api-public-tls
                  loadBalancerClass:
                    type: string
                    enum:
                    - auto
                    - none
                    description: Like `network.dwcpBalancerClass`, for the ingress gateway of the Istio add-on.
                  loadBalancer:
                    type: string
                    description: Not a setting. It lets a region roll back to the manifests of NovaCron 3.7.
                default:
                  enabled: false
                  gateway: ingressgateway
                  gatewaySecret: novacron-api-public-tls
              backup:
                type: object
                description: Scheduled Velero backups and the buckets that store them.
                properties:
                  enabled:
                    type: boolean
                    description: Whether Velero backs up the region on a schedule.
                    default: false
                  bucket:
                    type: object
                    description: Bucket for the hourly and daily backups, and for the PostgreSQL archive unless `crossRegion` is set. Required if backups are enabled.
                    required:
                    - name
                    - region
                    properties:
                      name:
                        type: string
                        pattern: ^[a-z0-9][-a-z0-9._]{1,61}[a-z0-9]$
                        description: Name of the bucket. On Azure, this is the name of the blob container.
                      region:
                        type: string
                        pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                        description: Cloud region of the bucket, such as `eu-west-1`.
                      account:
                        type: string
                        pattern: ^[a-z0-9]{3,24}$
                        description: Azure storage account that contains the blob container. Required on Azure.
                      endpoint:
                        type: string
                        pattern: ^https?://[a-zA-Z0-9.\[\]:-]+(/[^\s]*)?$
                        description: URL of an S3-compatible service other than Amazon S3.
                  crossRegion:
                    type: object
                    description: Bucket for the cross-region backup and the PostgreSQL archive. Choose a distant cloud region, so that they survive the loss of this one.
                    required:
                    - name
                    - region
                    properties:
                      name:
                        type: string
                        pattern: ^[a-z0-9][-a-z0-9._]{1,61}[a-z0-9]$
                        description: Name of the bucket. On Azure, this is the name of the blob container.
                      region:
                        type: string
                        pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                        description: Cloud region of the bucket, such as `eu-west-1`.
                      account:
                        type: string
                        pattern: ^[a-z0-9]{3,24}$
                        description: Azure storage account that contains the blob container. Required on Azure.
                      endpoint:
                        type: string
                        pattern: ^https?://[a-zA-Z0-9.\[\]:-]+(/[^\s]*)?$
                        description: URL of an S3-compatible service other than Amazon S3.
                  schedules:
                    type: object
                    description: Start times and retention of the three backup schedules. The backup alerts follow them.
                    properties:
                      hourly:
                        type: object
                        description: The schedule `novacron-hourly-backup`, which writes to `backup.bucket`.
                        properties:
                          schedule:
                            type: string
                            pattern: ^(\*(/([1-9]|[1-5][0-9]))?|[0-5]?[0-9](-[0-5]?[0-9])?(,[0-5]?[0-9](-[0-5]?[0-9])?)*) (\*(/([1-9]|1[0-9]|2[0-3]))?|([01]?[0-9]|2[0-3])(-([01]?[0-9]|2[0-3]))?(,([01]?[0-9]|2[0-3])(-([01]?[0-9]|2[0-3]))?)*) \* \* (\*(/[1-6])?|[0-6](-[0-6])?(,[0-6](-[0-6])?)*)$
                            description: Cron expression in UTC, with `*` for the day of the month and the month. NovaCron shifts the minute by seven for each earlier region in the fleet file, and further if another schedule starts then.
                            default: 0 * * * *
                          retentionDays:
                            type: integer
                            minimum: 1
                            maximum: 36500
                            description: Number of days after which Velero deletes a backup. A change applies only to new backups.
                            default: 7
                        default:
                          schedule: 0 * * * *
                          retentionDays: 7
                      daily:
                        type: object
                        description: The schedule `novacron-daily-full-backup`, which writes to `backup.bucket`.
                        properties:
                          schedule:
                            type: string
                            pattern: ^(\*(/([1-9]|[1-5][0-9]))?|[0-5]?[0-9](-[0-5]?[0-9])?(,[0-5]?[0-9](-[0-5]?[0-9])?)*) (\*(/([1-9]|1[0-9]|2[0-3]))?|([01]?[0-9]|2[0-3])(-([01]?[0-9]|2[0-3]))?(,([01]?[0-9]|2[0-3])(-([01]?[0-9]|2[0-3]))?)*) \* \* (\*(/[1-6])?|[0-6](-[0-6])?(,[0-6](-[0-6])?)*)$
                            description: Cron expression in UTC, with `*` for the day of the month and the month. NovaCron shifts the minute by seven for each earlier region in the fleet file, and further if another schedule starts then.
                            default: 20 2 * * *
                          retentionDays:
                            type: integer
                            minimum: 1
                            maximum: 36500
                            description: Number of days after which Velero deletes a backup. A change applies only to new backups.
                            default: 30
                        default:
                          schedule: 20 2 * * *
                          retentionDays: 30
                      crossRegion:
                        type: object
                        description: The schedule `novacron-cross-region-backup`, which writes to `backup.crossRegion`.
                        properties:
                          schedule:
                            type: string
                            pattern: ^(\*(/([1-9]|[1-5][0-9]))?|[0-5]?[0-9](-[0-5]?[0-9])?(,[0-5]?[0-9](-[0-5]?[0-9])?)*) (\*(/([1-9]|1[0-9]|2[0-3]))?|([01]?[0-9]|2[0-3])(-([01]?[0-9]|2[0-3]))?(,([01]?[0-9]|2[0-3])(-([01]?[0-9]|2[0-3]))?)*) \* \* (\*(/[1-6])?|[0-6](-[0-6])?(,[0-6](-[0-6])?)*)$
                            description: Cron expression in UTC, with `*` for the day of the month and the month. NovaCron shifts the minute by seven for each earlier region in the fleet file, and further if another schedule starts then.
                            default: 40 3 * * *
                          retentionDays:
                            type: integer
                            minimum: 1
                            maximum: 36500
                            description: Number of days after which Velero deletes a backup. A change applies only to new backups.
                            default: 90
                        default:
                          schedule: 40 3 * * *
                          retentionDays: 90
                  identity:
                    type: object
                    description: Workload identities that access the buckets without stored keys. Each is the ARN of an IAM role or `podIdentity` on EKS, a service account's email address on GKE, or a client ID on AKS.
                    properties:
                      velero:
                        type: string
                        maxLength: 2048
                        description: Identity of the ServiceAccount `velero/velero-server`.
                      postgresql:
                        type: string
                        maxLength: 2048
                        description: Identity of the ServiceAccount `novacron/novacron-postgresql`.
                  namespaces:
                    type: array
                    items:
                      type: string
                      pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                    description: 'Further namespaces to back up: those that the fleet does not deploy, or that have only Secrets to keep. NovaCron''s namespaces and those in which the fleet has volumes are always included.'
                  recovering:
                    type: boolean
                    description: Whether the region is being restored. While this is true, Velero neither creates nor expires backups, and external-dns does not publish the region's API host or DWCP endpoint. If the region is also in `argocd.lostRegions`, the external-dns add-on publishes no names at all.
                x-kubernetes-validations:
                - rule: '!self.enabled || has(self.bucket)'
                  message: an enabled backup needs bucket.name and bucket.region
                default:
                  enabled: false
              monitoring:
                type: object
                description: Prometheus monitors and alert rules for the region.
                properties:
                  prometheus:
                    type: boolean
                    description: Whether to generate monitors and alert rules. Requires the Prometheus Operator in the region.
                    default: false
                  namespace:
                    type: string
                    pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                    description: Namespace of Prometheus and Grafana. NovaCron's monitors, alert rules, dashboards and Jaeger are created there.
                    default: monitoring
                  labels:
                    type: object
                    additionalProperties:
                      type: string
                      pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                    description: 'Labels to add to the monitors and alert rules so that your Prometheus selects them, such as `release: kube-prometheus-stack`.'
                    default: {}
                default:
                  prometheus: false
                  namespace: monitoring
                  labels: {}
              network:
                type: object
                description: Addresses that the NetworkPolicies allow, and the region's external DWCP endpoint.
                properties:
                  kubeApiCIDRs:
                    type: array
                    minItems: 1
                    items:
                      type: string
                      pattern: ^([0-9]{1,3}(\.[0-9]{1,3}){3}/([0-9]|[12][0-9]|3[0-2])|[0-9a-f:]+/([0-9]{1,2}|1[01][0-9]|12[0-8]))$
                    description: 'Networks of the Kubernetes API server, to which NetworkPolicies allow egress. If the API server runs on a node of the cluster, Cilium matches it only with `policyCIDRMatchMode: nodes`.'
                    default:
                    - 0.0.0.0/0
                  dnsCIDRs:
                    type: array
                    items:
                      type: string
                      pattern: ^([0-9]{1,3}(\.[0-9]{1,3}){3}/([0-9]|[12][0-9]|3[0-2])|[0-9a-f:]+/([0-9]{1,2}|1[01][0-9]|12[0-8]))$
                    description: Networks to which NetworkPolicies allow DNS queries (port 53), in addition to the cluster's DNS pods. Include the address of the DNS Service and of any node-local DNS cache.
                    default:
                    - 10.0.0.0/8
                    - 172.16.0.0/12
                    - 192.168.0.0/16
                    - 169.254.0.0/16
                    - 34.118.224.0/20
                    - fc00::/7
                  dnsAnywhere:
                    type: boolean
                    description: Whether NetworkPolicies allow port 53 to every destination instead of `dnsCidrs`. Cilium needs this if a resolver runs on the node itself, as LocalDNS does on AKS.
                  apiCIDRs:
                    type: array
                    items:
                      type: string
                      pattern: ^([0-9]{1,3}(\.[0-9]{1,3}){3}/([0-9]|[12][0-9]|3[0-2])|[0-9a-f:]+/([0-9]{1,2}|1[01][0-9]|12[0-8]))$
                    description: External networks from which clients or your load balancer may connect to the API pods. Only for regions without a service mesh.
                    default: []
                  dwcpCIDRs:
                    type: array
                    items:
                      type: string
                      pattern: ^([0-9]{1,3}(\.[0-9]{1,3}){3}/([0-9]|[12][0-9]|3[0-2])|[0-9a-f:]+/([0-9]{1,2}|1[01][0-9]|12[0-8]))$
                    description: Source networks of this region's DWCP agents, as other regions see them. The other regions allow DWCP connections from these networks.
                    default: []
                  dwcpEndpoint:
                    type: string
                    pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?:[0-9]{1,5}$
                    description: Address at which other regions and hosts reach this region's DWCP gateway, as `host:port`. Setting it creates a LoadBalancer Service.
                  dwcpBalancer:
                    type: string
                    enum:
                    - public
                    - private
                    description: Whether the cloud load balancer of `dwcpEndpoint` is reachable from the internet (`public`) or only from connected networks (`private`). Changing it gives the load balancer a new address.
                    default: public
                  dwcpBalancerClass:
                    type: string
                    enum:
                    - auto
                    - none
                    description: Whether the Service of `dwcpEndpoint` names its load balancer controller. On AWS, `auto` selects the AWS Load Balancer Controller, or EKS Auto Mode if `disks.driver` does. A running region needs it to get a load balancer. `none` leaves the choice to the cluster. It cannot change while the load balancer exists.
                default:
                  kubeApiCIDRs:
                  - 0.0.0.0/0
                  dnsCIDRs:
                  - 10.0.0.0/8
                  - 172.16.0.0/12
                  - 192.168.0.0/16
                  - 169.254.0.0/16
                  - 34.118.224.0/20
                  - fc00::/7
                  apiCIDRs: []
                  dwcpCIDRs: []
                  dwcpBalancer: public
              postgresql:
                type: object
                description: PostgreSQL cluster for your applications, run by CloudNativePG. `{}` enables it with the defaults.
                properties:
                  image:
                    type: string
                    pattern: ^[a-z0-9][-a-z0-9._/:]*:[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}(@sha256:[0-9a-f]{64})?$
                    description: PostgreSQL container image. It must be compatible with CloudNativePG.
                    default: ghcr.io/cloudnative-pg/postgresql:18.6-202608170814-minimal-trixie@sha256:eb7979e4bd7fccaec0369b550b9649eec1f014de04621fac6e653244e75cca46
                  replicas:
                    type: integer
                    minimum: 2
                    maximum: 9
                    description: 'Number of replicas in addition to the primary. Replication is synchronous: enough replicas confirm each commit that it survives the loss of a zone. With 3, and only then, the loss of one of three zones can block writes.'
                    default: 4
                  maxConnections:
                    type: integer
                    minimum: 100
                    maximum: 10000
                    description: Maximum number of concurrent client connections to PgBouncer. PostgreSQL's own `max_connections` is set under `configuration`.
                    default: 1000
                  resources:
                    type: object
                    description: CPU and memory of each PostgreSQL instance. The buffer sizes are derived from the memory request.
                    required:
                    - requests
                    properties:
                      requests:
                        type: object
                        description: CPU and memory that the scheduler reserves for the container.
                        required:
                        - cpu
                        - memory
                        properties:
                          cpu:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: CPU request, such as `500m` or `16`.
                          memory:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: Memory request, such as `512Mi` or `32Gi`.
                      limits:
                        type: object
                        description: Maximum CPU and memory that the container can use.
                        properties:
                          cpu:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: CPU limit. It is best left unset, because a limit throttles the container even on an idle node.
                          memory:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: Memory limit. Kubernetes kills a container that exceeds it.
                        default: {}
                    default:
                      requests:
                        cpu: "8"
                        memory: 16Gi
                      limits: {}
                  configuration:
                    type: object
                    additionalProperties:
                      type: string
                      pattern: ^[^\x00-\x1f\x7f]*$
                    description: 'Parameters of `postgresql.conf`, such as `work_mem: 32MB`. They override the values that NovaCron derives from the memory request, and apply to the primary and its replicas.'
                  volume:
                    type: object
                    description: Data volume of each PostgreSQL instance.
                    properties:
                      size:
                        type: string
                        pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                        description: Requested size of each PostgreSQL instance's volume.
                        default: 100Gi
                      storageClass:
                        type: string
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        description: Name of an existing StorageClass for new PostgreSQL volumes.
                    default:
                      size: 100Gi
                  replicaOf:
                    type: string
                    pattern: ^[a-z]([-a-z0-9]{0,29}[a-z0-9])?$
                    description: Name of another region whose PostgreSQL this region replicates as a read-only standby. To promote the standby, replace this key with `promotedFrom`.
                  promotedFrom:
                    type: string
                    pattern: ^[a-z]([-a-z0-9]{0,29}[a-z0-9])?$
                    description: Name of the region that this PostgreSQL replicated before its promotion. The database replays the rest of that region's archive and then accepts writes.
                  rebuilds:
                    type: integer
                    minimum: 0
                    description: Number of times that the database was restored from its archive. Increase it by one after the Cluster was lost or deleted, so that the new Cluster starts from the last archived state.
                    default: 0
                  restoreTo:
                    type: string
                    pattern: ^[0-9]{4}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])T([01][0-9]|2[0-3])(:[0-5][0-9]){2}Z$
                    description: Time in UTC to which the restore recovers the database, such as `2026-03-01T09:30:00Z`. The restored database lacks all later transactions. It takes effect only when the Cluster is recreated.
                  upgradedTo:
                    type: integer
                    minimum: 16
                    description: Major version of `image` after a major upgrade, such as 18. Change both in one commit, which gives the database a new archive directory and a base backup. Keep it afterwards.
                  archiveInRegion:
                    type: boolean
                    description: Keeps the archive in `backup.bucket` instead of `backup.crossRegion`. The database then survives the loss of its region only through a standby.
                x-kubernetes-validations:
                - rule: '!has(self.promotedFrom) || !has(self.replicaOf)'
                  message: 'replicaOf and promotedFrom are mutually exclusive: remove replicaOf to promote the database'
                - rule: '!has(self.restoreTo) || (self.rebuilds > 0 && !has(self.replicaOf))'
                  message: 'restoreTo applies only to a restore from the region''s own archive: increase rebuilds by one and remove replicaOf, or remove restoreTo'
              redis:
                type: object
                description: 'Redis Cluster as a cache for your applications, run by the Opstree Redis operator. `{}` enables it with the defaults. Requires `security.certificates: cert-manager`.'
                properties:
                  image:
                    type: string
                    pattern: ^[a-z0-9][-a-z0-9._/:]*:[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}(@sha256:[0-9a-f]{64})?$
                    description: Redis container image. It must be compatible with the Opstree Redis operator.
                    default: quay.io/opstree/redis:v7.2.16
                  masters:
                    type: integer
                    minimum: 3
                    maximum: 100
                    description: Number of Redis masters (shards). Each master has one replica.
                    default: 3
                  resources:
                    type: object
                    description: CPU and memory of each Redis server. By default, `maxmemory` is 80% of the memory request, and Redis evicts the least recently used keys beyond that.
                    required:
                    - requests
                    properties:
                      requests:
                        type: object
                        description: CPU and memory that the scheduler reserves for the container.
                        required:
                        - cpu
                        - memory
                        properties:
                          cpu:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: CPU request, such as `500m` or `16`.
                          memory:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: Memory request, such as `512Mi` or `32Gi`.
                      limits:
                        type: object
                        description: Maximum CPU and memory that the container can use.
                        properties:
                          cpu:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: CPU limit. It is best left unset, because a limit throttles the container even on an idle node.
                          memory:
                            type: string
                            pattern: ^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$
                            description: Memory limit. Kubernetes kills a container that exceeds it.
                        default: {}
                    default:
                      requests:
                        cpu: "1"
                        memory: 10Gi
                      limits: {}
                  users:
                    type: boolean
                    description: Lets your apps create their own Redis users with `add_user`. It requires `secrets`, and changing it restarts the Redis pods.
                  configuration:
                    type: object
                    additionalProperties:
                      type: string
                      pattern: ^[^\x00-\x1f\x7f]*$
                    description: 'Directives of `redis.conf`, such as `maxmemory-policy: volatile-lru`. They override NovaCron''s values and apply to masters and replicas. A change restarts the Redis pods.'
              vms:
                type: array
                maxItems: 100
                items:
                  type: object
                  description: A set of KubeVirt VMs to replicate to another region.
                  required:
                  - select
                  - to
                  properties:
                    select:
                      type: object
                      description: Namespace and labels of the VMs to replicate.
                      required:
                      - namespace
                      properties:
                        namespace:
                          type: string
                          pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                          maxLength: 63
                          description: Namespace of the VMs to replicate.
                        labels:
                          type: object
                          additionalProperties:
                            type: string
                            maxLength: 63
                          description: Labels that a VM must have to be replicated.
                    to:
                      type: string
                      pattern: ^[a-z]([-a-z0-9]{0,29}[a-z0-9])?$
                      maxLength: 31
                      description: Target region that stores the recovery points.
                    every:
                      type: string
                      pattern: ^[1-9][0-9]{0,3}[mhd]$
                      maxLength: 5
                      description: Replication interval, such as `15m`, `4h` or `1d`, measured between the starts of two syncs. It determines the RPO.
                      default: 15m
                    snapshotClass:
                      type: string
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      maxLength: 253
                      description: VolumeSnapshotClass for the snapshots of the VMs' disks. Its `deletionPolicy` must be `Delete`, or every sync leaves a snapshot behind.
                description: KubeVirt VMs in this region to replicate to another region for disaster recovery. If several entries select a VM, the first one applies.
              region:
                type: string
                pattern: ^[a-z]([-a-z0-9]{0,29}[a-z0-9])?$
                maxLength: 31
                description: Name of the region. This field is immutable.
              cluster:
                type: string
                pattern: ^[a-z]([-a-z0-9]{0,29}[a-z0-9])?$
                maxLength: 31
                description: Name of the NovaCronCluster that the region belongs to.
              version:
                type: string
                pattern: ^(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)(-[0-9A-Za-z.-]+)?$
                maxLength: 64
                description: NovaCron version that the region should run.
              management:
                type: string
                enum:
                - GitOps
                - Operator
                description: Who applies the region's objects. With `Operator`, the NovaCron operator creates and updates them. With `GitOps`, Argo CD applies them and the operator reports their status.
                default: Operator
            x-kubernetes-validations:
            - rule: '!has(self.provider) || self.provider != ''azure'' || !has(self.backup) || !has(self.backup.bucket) || has(self.backup.bucket.account)'
              message: on Azure, backup.bucket requires account, the storage account that contains the container
            - rule: '!has(self.provider) || self.provider != ''azure'' || !has(self.backup) || !has(self.backup.crossRegion) || has(self.backup.crossRegion.account)'
              message: on Azure, backup.crossRegion requires account, the storage account that contains the container
            - rule: '!has(self.redis) || self.security.certificates == ''cert-manager'''
              message: 'Redis uses TLS with a certificate from cert-manager: set security.certificates to cert-manager'
            - rule: '!has(self.postgresql) || self.postgresql.rebuilds == 0 || self.backup.enabled'
              message: 'postgresql.rebuilds restores the database from its archive: set backup.enabled to true'
            - rule: '!has(self.provider) || self.provider in [''aws'', ''none''] || !has(self.backup) || !has(self.backup.bucket) || !has(self.backup.bucket.endpoint)'
              message: backup.bucket.endpoint applies only to S3, so it requires provider aws or none
            - rule: '!has(self.provider) || self.provider in [''aws'', ''none''] || !has(self.backup) || !has(self.backup.crossRegion) || !has(self.backup.crossRegion.endpoint)'
              message: backup.crossRegion.endpoint applies only to S3, so it requires provider aws or none
            - rule: '!has(self.api.strategy) || self.api.strategy == ''rolling'' || self.monitoring.prometheus'
              message: 'canary and blueGreen analyze the metrics of a new version: set monitoring.prometheus to true, or use strategy: rolling'
            - rule: '!has(self.api.strategy) || self.api.strategy == ''rolling'' || !(self.kubernetes in [''1.33'', ''1.34'', ''1.35''])'
              message: canary and blueGreen require Kubernetes 1.36 or later, where an admission policy preserves the number of pods when the strategy changes
            - rule: self.region == oldSelf.region
              message: 'region is immutable: create a new NovaCronRegion instead'
          status:
            type: object
            description: State that the operator last observed.
            properties:
              observedGeneration:
                type: integer
                format: int64
                description: The `metadata.generation` that this status describes.
              conditions:
                type: array
                description: 'Standard Kubernetes conditions: Ready, Progressing and Degraded.'
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - type
                items:
                  type: object
                  required:
                  - type
                  - status
                  - lastTransitionTime
                  - reason
                  - message
                  properties:
                    type:
                      type: string
                      description: Type of the condition.
                      maxLength: 316
                    status:
                      type: string
                      description: Whether the condition applies.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                    observedGeneration:
                      type: integer
                      description: The `metadata.generation` that the condition describes.
                      format: int64
                      minimum: 0
                    lastTransitionTime:
                      type: string
                      format: date-time
                      description: Time when the status of the condition last changed.
                    reason:
                      type: string
                      description: Machine-readable reason for the condition, in CamelCase.
                      minLength: 1
                      maxLength: 1024
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                    message:
                      type: string
                      description: Human-readable explanation of the condition.
                      maxLength: 32768
              consensus:
                type: object
                description: Last observed state of the etcd cluster.
                properties:
                  members:
                    type: integer
                    description: Number of voting etcd members.
                  quorum:
                    type: integer
                    description: Number of voters that must acknowledge a write.
                  healthy:
                    type: integer
                    description: Number of voters that responded to the last health check.
                  leader:
                    type: string
                    description: Name of the pod that is the etcd leader.
                  selector:
                    type: string
                    description: Label selector of the etcd member pods, for the scale subresource.
                  updating:
                    type: boolean
                    description: True from the start of an update until its last member has caught up.
                  wanted:
                    type: object
                    description: Desired number of voters, and the inputs from which the operator derived it.
                    required:
                    - voters
                    - nodes
                    - pods
                    properties:
                      voters:
                        type: integer
                        description: Desired number of voters that is currently in effect.
                      nodes:
                        type: integer
                        description: Value of `spec.dwcp.acp.nodes` when the desired number was decided.
                      pods:
                        type: integer
                        description: Replica count of the consensus StatefulSet when the desired number was decided.
              version:
                type: string
                description: Most recent NovaCron version that ran on all pods of the region.
              progress:
                type: object
                description: Rollout progress of a region that is not ready.
                properties:
                  left:
                    type: integer
                    description: 'Remaining steps: pods to replace, plus voters to add or remove.'
                  at:
                    type: string
                    format: date-time
                    description: Time when the number of remaining steps last decreased.
              api:
                type: object
                description: Last observed state of the API pods.
                properties:
                  desired:
                    type: integer
                    description: Number of API pods that the autoscaler requests.
                  ready:
                    type: integer
                    description: Number of API pods that are ready.
              agents:
                type: object
                description: Last observed state of the DWCP node agents.
                properties:
                  desired:
                    type: integer
                    description: Number of nodes that should run an agent.
                  ready:
                    type: integer
                    description: Number of nodes whose agent is ready.
              links:
                type: array
                description: Last measured state of the network link to each peer region. The replica store probes the links.
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - region
                items:
                  type: object
                  required:
                  - region
                  properties:
                    region:
                      type: string
                      description: Name of the region at the remote end of the link.
                    connected:
                      type: boolean
                      description: Whether the link is connected. Absent if its state is unknown.
                    roundTripMicroseconds:
                      type: integer
                      description: Shortest observed round-trip time of the link, in microseconds.
                    lossPerMille:
                      type: integer
                      description: Retransmitted packets per thousand in recent transfers over the link.
                    message:
                      type: string
                      description: Explanation of why the link is not connected.
              certificates:
                type: array
                description: Certificates that the operator issued.
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - name
                items:
                  type: object
                  required:
                  - name
                  properties:
                    name:
                      type: string
                      description: Name of the Secret that contains the certificate.
                    end:
                      type: string
                      format: date-time
                      description: Time when the certificate expires.
