version: 4.0.0
images: {registry: registry.example.com/team}
argocd: {mode: hub, repoURL: "https://git.example.com/platform/fleet.git"}
applications: separate
defaults:
  provider: aws
  kubernetes: "1.36"
  store: {fileSystem: xfs}
  addOns: {}
  serviceMesh: {enabled: true, loadBalancerClass: auto}
  dns: {provider: route53, issuer: {name: letsencrypt}}
  security: {certificates: cert-manager, issuer: {name: novacron-ca}}
  secrets: {aws: {}}
  postgresql: {replicas: 2, resources: {requests: {cpu: 500m, memory: 1Gi}}}
  redis: {users: true, resources: {requests: {cpu: 100m, memory: 512Mi}}}
