# yaml-language-server: $schema=../schemas/fleet.schema.json
# Settings for all environments. Each fleet file overrides them. example.yaml does not use Argo CD.
argocd:
  repoURL: https://github.com/novacron/novacron.git
  revision: main
