# The hook that other repositories can use. See docs/guides/rendered-manifests.md.
- id: novacron-validate
  name: novacron validate
  description: Validate a directory of rendered Kubernetes manifests. Pass the directory in args.
  entry: novacron validate
  args: [.]
  language: python
  # pre-commit always installs the top of this repository. Give it only the dependencies of novacron-cli.
  additional_dependencies: [--no-deps, jsonschema-rs==0.68.0, "msgspec>=0.23,<1", "pyyaml>=6.0.5,<7", "zstandard>=0.26,<1"]
  pass_filenames: false
  # A commit that only deletes a file can break a reference too.
  always_run: true
