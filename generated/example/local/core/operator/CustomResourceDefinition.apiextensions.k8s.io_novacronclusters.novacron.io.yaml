# Made by novacron from fleet/example.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: novacronclusters.novacron.io
  labels:
    app: novacron-operator
    app.kubernetes.io/name: novacron-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  group: novacron.io
  names:
    kind: NovaCronCluster
    listKind: NovaCronClusterList
    plural: novacronclusters
    singular: novacroncluster
    shortNames:
    - ncc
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
    - name: Version
      type: string
      jsonPath: .spec.version
    - name: Management
      type: string
      jsonPath: .spec.management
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
            description: Desired state of a NovaCron platform with one or more regions.
            required:
            - version
            - regions
            properties:
              version:
                type: string
                pattern: ^(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)(-[0-9A-Za-z.-]+)?$
                maxLength: 64
                description: NovaCron version to run. It is also the tag of the container images.
              management:
                type: string
                enum:
                - GitOps
                - Operator
                description: Who applies the platform's objects. With `Operator`, the NovaCron operator creates and updates them. With `GitOps`, Argo CD applies them and the operator reports their status.
                default: Operator
              regions:
                type: array
                minItems: 1
                maxItems: 500
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - name
                items:
                  type: object
                  description: A region of a NovaCronCluster.
                  required:
                  - name
                  properties:
                    name:
                      type: string
                      pattern: ^[a-z]([-a-z0-9]{0,29}[a-z0-9])?$
                      maxLength: 31
                      description: Name of the region.
                    replicas:
                      type: integer
                      minimum: 1
                      maximum: 100
                      description: Alias of `minReplicas`. Set only one of the two.
                    minReplicas:
                      type: integer
                      minimum: 1
                      maximum: 100
                      description: Minimum number of API pods in the region.
                    maxReplicas:
                      type: integer
                      minimum: 1
                      maximum: 100
                      description: Maximum number of API pods in the region.
                    resources:
                      type: object
                      description: CPU and memory of each API pod in the region.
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
                    acp:
                      type: object
                      description: Size of this region's etcd cluster. It overrides `spec.dwcp.acp`.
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
                  x-kubernetes-validations:
                  - rule: '!has(self.minReplicas) || !has(self.maxReplicas) || self.minReplicas <= self.maxReplicas'
                    message: minReplicas must not exceed maxReplicas
                  - rule: '!(has(self.replicas) && has(self.minReplicas))'
                    message: 'replicas is an alias of minReplicas: set only one of the two'
                description: Regions of the platform. Each region is one Kubernetes cluster.
              dwcp:
                type: object
                description: Tuning of DWCP (Distributed WAN Communication Protocol), and the default size of each region's etcd cluster.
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
              monitoring:
                type: object
                description: 'Observability features of all regions. With `management: GitOps`, this reports the features of the home region.'
                properties:
                  prometheus:
                    type: boolean
                    description: Whether to create Prometheus monitors and alert rules. Requires the Prometheus Operator.
                    default: false
                  grafana:
                    type: boolean
                    description: Whether to create Grafana dashboards.
                    default: false
                  jaeger:
                    type: boolean
                    description: Whether to deploy Jaeger and enable tracing. Requires the OpenTelemetry Operator.
                    default: false
                default:
                  prometheus: false
                  grafana: false
                  jaeger: false
              serviceMesh:
                type: object
                description: Istio service mesh settings of all regions.
                properties:
                  enabled:
                    type: boolean
                    description: Whether to use the Istio service mesh. Istio must be installed in each cluster.
                    default: false
                default:
                  enabled: false
              consensus:
                type: object
                description: Access of your clients to etcd in all regions.
                properties:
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
              security:
                type: object
                description: Source of the TLS certificates. Regions that exchange data need cert-manager issuers that chain to the same CA.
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
              deletionPolicy:
                type: string
                enum:
                - Retain
                - Delete
                description: Whether the operator keeps (`Retain`) or deletes (`Delete`) a region's PVCs when it removes the region.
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
              regions:
                type: array
                description: Last observed state of each region.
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
                      description: Name of the region.
                    ready:
                      type: boolean
                      description: Whether all components of the region are ready.
                    message:
                      type: string
                      description: Explanation of why the region is not ready.
                    version:
                      type: string
                      description: NovaCron version that the region should run.
                    without:
                      type: array
                      description: Settings that are skipped because the cluster lacks the required add-on.
                      x-kubernetes-list-type: set
                      items:
                        type: string
                    lastSeen:
                      type: string
                      format: date-time
                      description: Time when the region's cluster last responded. Set only while it is unreachable.
              removal:
                type: object
                description: Most recent region to be removed or to lose voters or agents. The operator does this in one region at a time.
                required:
                - region
                - at
                properties:
                  region:
                    type: string
                    description: Name of the region that is being removed or scaled down.
                  at:
                    type: string
                    format: date-time
                    description: Time when the removal or scale-down began.
