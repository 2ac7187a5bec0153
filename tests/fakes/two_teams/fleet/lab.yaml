environment: lab
version: 4.0.0
images:
  registry: registry.example.com/platform
argocd:
  mode: hub
  repoURL: https://git.example.com/platform/fleet.git
applications: separate

defaults:
  api: {minReplicas: 1, maxReplicas: 3}
  dwcp:
    acp: {nodes: 1}
  security:
    certificates: self-signed

regions:
  - name: lab-1
