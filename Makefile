# The entry point for all development tasks. `make help` lists the targets. Each works on a fresh clone.
SHELL := /bin/bash
.DEFAULT_GOAL := help

PYTHON ?= python3
# The runtime also runs on this version, so the lock file and the type checks cover it.
IMAGE_PYTHON := $(shell sed -n 's/^PYTHON: Final = "\(.*\)"/\1/p' images/architecture.py)
UV_VERSION := 0.14.1
BIN := .venv/bin
TOOLS := .novacron/bin
ENV := .venv/.installed

# Tests start hundreds of Python processes, and without cached bytecode each would recompile the sources. The cache
# is outside the source directories, so it is safe to enable even if the shell disables bytecode.
unexport PYTHONDONTWRITEBYTECODE
export PYTHONPYCACHEPREFIX := $(CURDIR)/.novacron/pycache

MAIN_TARGETS := synth|check|docs|images|lint|test|test-extended|test-affected|test-release|lab|clean|help-all
list_targets = grep -hE '^($(1)):.*\#\# ' $(MAKEFILE_LIST) | awk -F':.*\#\# ' '{printf "  make %-18s %s\n", $$1, $$2}'

.PHONY: help
help: ## List the main targets
	@$(call list_targets,$(MAIN_TARGETS))

$(ENV): requirements.lock pyproject.toml
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 15) and "make: Python 3.15 or newer is required; select one with PYTHON=...")'
	$(PYTHON) -m venv .venv
	$(BIN)/python -m pip install --quiet --disable-pip-version-check uv==$(UV_VERSION)
	$(BIN)/uv pip install --quiet --python $(BIN)/python --require-hashes --requirements requirements.lock
	$(BIN)/uv pip install --quiet --python $(BIN)/python --no-deps --no-build-isolation --editable .
	@touch $@

.PHONY: env
env: $(ENV) ## Install the locked Python environment into .venv

.PHONY: lock
lock: $(ENV) ## Update requirements.lock from pyproject.toml, and install it
	$(BIN)/uv pip compile pyproject.toml --group dev --generate-hashes --universal --python-version $(IMAGE_PYTHON) --no-emit-index-url --quiet --upgrade -o requirements.lock
	$(BIN)/uv pip compile tools/site/requirements.in --generate-hashes --universal --no-emit-index-url --quiet --upgrade -o tools/site/requirements.lock
	$(MAKE) env

.PHONY: synth
synth: $(ENV) ## Generate and validate generated/ and argocd/ from fleet/*.yaml
	@$(BIN)/novacron synth
	@cp .novacron/fleet.schema.json schemas/
	@$(BIN)/python -m tools.docgen

# The site generator has its own environment, so that `make env` does not have to install it.
DOCS_ENV := .novacron/docs-venv

$(DOCS_ENV)/.installed: tools/site/requirements.lock | $(ENV)
	$(BIN)/uv venv --quiet --clear --python $(BIN)/python $(DOCS_ENV)
	$(BIN)/uv pip install --quiet --python $(DOCS_ENV)/bin/python --require-hashes --requirements $<
	@touch $@

.PHONY: docs
docs: $(DOCS_ENV)/.installed ## Build the documentation site into .novacron/site; broken links and anchors fail
	$(DOCS_ENV)/bin/zensical build --clean --strict

.PHONY: docs-serve
docs-serve: $(DOCS_ENV)/.installed ## Preview the documentation site at http://localhost:8000
	$(DOCS_ENV)/bin/zensical serve

.PHONY: check
check: $(ENV) ## Fail if the generated manifests are out of date or kubeconform rejects them
	@$(BIN)/novacron synth --check
	@$(BIN)/python tools/build.py kubeconform
	@$(BIN)/python tools/run_kubeconform.py

.PHONY: tools
tools: $(ENV) ## Build the tools of the tests and of make e2e from pinned Go modules
	$(BIN)/python tools/build.py checks consensus e2e long-tests

.PHONY: images
images: $(ENV) ## Build the container images into .novacron/images (ARCH=arm64, SOURCES=file)
	$(BIN)/python -m images build $(if $(ARCH),--arch $(ARCH)) $(if $(SOURCES),--sources $(SOURCES))

.PHONY: wheels
wheels: $(ENV) ## Build the wheels and source distributions of novacron and its two subsets into dist/
	$(BIN)/uv build --quiet --out-dir dist .
	$(BIN)/uv build --quiet --out-dir dist charts_py
	$(BIN)/uv build --quiet --out-dir dist dwcp_runtime

.PHONY: lock-images
lock-images: $(ENV) ## Update the locked Debian packages of the images
	$(BIN)/python -m images lock $(if $(SOURCES),--sources $(SOURCES))

.PHONY: lint
lint: $(ENV) ## Check formatting, lint rules, types and import layers
	$(BIN)/ruff format --check
	$(BIN)/ruff check
	$(BIN)/python tools/check_path_methods.py
	$(BIN)/mypy
	$(BIN)/mypy --python-version $(IMAGE_PYTHON) --package dwcp_runtime
	$(BIN)/lint-imports

# Two cores keep up with four workers, because many tests wait for child processes.
PYTEST := $(BIN)/python -m pytest -q -n 4 --dist worksteal

.PHONY: test
test: bytecode ## Run the quick tests; needs no cluster, no root and no built tools
	$(PYTEST) -m 'not (slow or validator or tools or long)'
	@echo 'Run `make test-all` to include the slow tests.'

.PHONY: test-all
test-all: test-all-tools ## Run all tests, including the slow ones
	$(BIN)/python tools/build.py jaeger
	$(PYTEST)

.PHONY: test-extended
test-extended: test-tools ## Run the tests that take a few seconds each or need etcd, Helm or a validator; CI runs them all
	$(BIN)/python tools/build.py checks renderers
	$(PYTEST) -m '(slow or validator or tools) and not long'

SUITES := $(BIN)/python -m tests.suites

.PHONY: test-affected
test-affected: $(ENV) ## Run the slow suites that your changes affect (BASE=main, SUITE_OPTIONS=--list)
	$(SUITES) --since '$(or $(BASE),main)' $(SUITE_OPTIONS)

.PHONY: test-release
test-release: $(ENV) ## Run every suite, as root; run it again to resume (ONLY=suites, SUITE_OPTIONS=--help)
	$(SUITES) $(if $(ONLY),--only $(ONLY),--all) $(SUITE_OPTIONS)

.PHONY: test-long
test-long: test-all-tools ## Run the long tests (TESTS=paths)
	$(PYTEST) -m long $(TESTS)

.PHONY: test-sample
test-sample: test-all-tools ## Run a random sample of the long tests (WITHIN=seconds, SEED=number)
	$(PYTEST) --sample $(or $(WITHIN),300)

IMAGE_ENV := .novacron/image-venv

.PHONY: test-image-python
test-image-python: test-tools ## Run the runtime's tests on the images' Python, which must be installed
	$(BIN)/uv venv --quiet --clear --no-project --no-python-downloads --python $(IMAGE_PYTHON) $(IMAGE_ENV)
	$(BIN)/uv pip install --quiet --python $(IMAGE_ENV) --require-hashes --requirements requirements.lock
	$(BIN)/uv pip install --quiet --python $(IMAGE_ENV) --no-deps --no-build-isolation --no-cache ./dwcp_runtime
	$(IMAGE_ENV)/bin/python -m pytest -q -n 3 --hypothesis-profile=brief -m 'not (slow or validator or long)' dwcp_runtime

# Collecting the tests first, one half on each core, compiles their bytecode once instead of once per worker.
COLLECT := $(BIN)/python -m pytest --collect-only -qq

.PHONY: bytecode
bytecode: $(ENV)
	@[ -d "$(PYTHONPYCACHEPREFIX)$(CURDIR)/tests" ] || { echo 'Compiling the tests (first run only)'; \
	$(COLLECT) dwcp_runtime bench images tools >/dev/null & $(COLLECT) charts_py tests >/dev/null; wait; }

# Tests build and download nothing, so these two targets provide everything before pytest starts.
.PHONY: test-tools
test-tools: bytecode
	$(BIN)/python tools/build.py consensus

.PHONY: test-all-tools
test-all-tools: test-tools images
	$(BIN)/python tools/build.py checks long-tests
	$(BIN)/python -m tools.fetch_test_packages
	if [ "$$(id -u) $$(uname -m)" = '0 x86_64' ]; then $(BIN)/python -m tests.istio.envoy; fi

.PHONY: simulate-acp
simulate-acp: $(ENV) ## Simulate consensus decisions on 50,000 random schedules (SCHEDULES=number)
	ACP_SCHEDULES=$(or $(SCHEDULES),50000) $(BIN)/python -m pytest -q dwcp_runtime/consensus/simulation_test.py

.PHONY: simulate-elections
simulate-elections: $(ENV) ## Simulate leader failures to compare etcd timeouts (ELECTIONS='--help')
	@$(BIN)/python tools/build.py elections
	@$(TOOLS)/elections $(ELECTIONS)

.PHONY: e2e
e2e: $(ENV) ## Test against a real control plane and Argo CD (KUBECONFIG=file uses your cluster)
	$(BIN)/python tools/build.py e2e
	$(BIN)/python -m tests.e2e $(E2E_OPTIONS)

.PHONY: e2e-review
e2e-review: $(ENV) ## Compare the predictions of novacron diff with a real API server
	$(BIN)/python tools/build.py e2e
	$(BIN)/python -m tests.e2e --only refusals
	$(BIN)/python -m tests.e2e --only review
	$(BIN)/python -m tests.e2e --only regions --region production-us-east-1

.PHONY: e2e-pods
e2e-pods: $(ENV) ## Test a Git push through to running pods, as root (KUBECONFIG=file uses your cluster)
ifdef KUBECONFIG
	$(BIN)/python tools/build.py delivery
else
	$(BIN)/python -m tests.pods.prerequisites
	$(BIN)/python -m tests.platform.images
	$(SUITES) --build-tools pods
	$(BIN)/python -m images build
endif
	$(BIN)/python -m tests.pods $(E2E_OPTIONS)

.PHONY: e2e-tutorial
e2e-tutorial: $(ENV) ## Test the installation and the first deployment as documented, as root
	$(BIN)/python -m tests.pods.prerequisites
	$(SUITES) --build-tools tutorial
	$(BIN)/python -m images build
	env -u KUBECONFIG $(BIN)/python -m tests.pods --only tutorial $(E2E_OPTIONS)

.PHONY: e2e-platform
e2e-platform: $(ENV) ## Test a production region with its real add-ons, as root and on idle cores
	$(BIN)/python -m tests.pods.prerequisites
	$(BIN)/python -m tests.platform.images
	$(SUITES) --build-tools platform
	$(BIN)/python -m images build
	$(BIN)/python -m tests.platform $(E2E_OPTIONS)

.PHONY: e2e-production
e2e-production: $(ENV) ## Test what clients see while a region behind Istio changes, as root and on idle cores
	$(BIN)/python -m tests.pods.prerequisites
	$(BIN)/python -m tests.platform.images
	$(BIN)/python -m tests.production.downloads
	$(SUITES) --build-tools production
	$(BIN)/python -m images build
	$(BIN)/python -m tests.production $(E2E_OPTIONS)

RELEASE ?= 6623c6fd4
RELEASE_DIR := .novacron/releases/$(RELEASE)

.PHONY: release-images
release-images:
	[ -d $(RELEASE_DIR) ] || git clone --quiet --no-checkout . $(RELEASE_DIR)
	git -C $(RELEASE_DIR) checkout --quiet $(RELEASE)
	$(MAKE) -C $(RELEASE_DIR) images

.PHONY: e2e-upgrade
e2e-upgrade: $(ENV) release-images ## Upgrade a running region from an earlier release, as root (RELEASE=commit)
	$(MAKE) e2e-pods E2E_OPTIONS='--upgrade-from $(RELEASE_DIR) $(E2E_OPTIONS)'

.PHONY: e2e-production-upgrade
e2e-production-upgrade: $(ENV) release-images ## The same with a team, PostgreSQL, Redis, the mesh and backups
	$(SUITES) --build-tools production-upgrade
	$(MAKE) e2e-production E2E_OPTIONS='--upgrade-from $(RELEASE_DIR) $(E2E_OPTIONS)'

.PHONY: lab
lab: $(ENV) ## Run a local region until Ctrl-C, as root
	$(BIN)/python -m tests.pods.prerequisites
	NOVACRON_DOWNLOAD_TOOLS=$(or $(NOVACRON_DOWNLOAD_TOOLS),1) $(BIN)/python tools/build.py pods
	$(BIN)/python -m images build
	@$(BIN)/python -m tests.pods.lab

.PHONY: pictures
pictures: $(ENV) picture-comment ## Regenerate the screenshots in docs/pictures (needs Chromium)
	$(BIN)/python tools/build.py consensus
	$(BIN)/python -m tests.web_ui.screenshots

.PHONY: picture-comment
picture-comment: $(ENV) ## Regenerate only the screenshot of a pull-request comment (needs Chromium)
	$(BIN)/python -m tests.review.picture

.PHONY: e2e-publishing
e2e-publishing: $(ENV) ## Test the release workflow: build, push and sign images, and propose the version
	$(SUITES) --build-tools publishing
	$(BIN)/python -m tests.publishing $(E2E_OPTIONS)

.PHONY: e2e-acp
e2e-acp: $(ENV) ## Test consensus under injected faults, as root (E2E_OPTIONS=--short skips the longest)
	$(SUITES) --build-tools consensus
	$(BIN)/python -m tests.acp $(E2E_OPTIONS)

.PHONY: e2e-vm
e2e-vm: $(ENV) ## Test replication and failover of real QEMU and libvirt VMs (E2E_OPTIONS=--only WORDS)
	$(BIN)/python -m tests.vm $(E2E_OPTIONS)

.PHONY: e2e-recovery
e2e-recovery: $(ENV) ## Test the backup and restore of a region with a real Velero
	$(SUITES) --build-tools recovery
	$(BIN)/python -m tests.recovery $(E2E_OPTIONS)

.PHONY: bench-synth
bench-synth: $(ENV) ## Benchmark the generator against helm, kustomize and cdk8s in TypeScript
	$(BIN)/python tools/build.py kubectl helm kubeconform
	$(BIN)/python -m bench.synth --write $(BENCH_OPTIONS)

.PHONY: bench-review
bench-review: $(ENV) ## Benchmark novacron diff against git diff and dyff on large fleets
	$(BIN)/python tools/build.py dyff helm kustomize
	$(BIN)/python -m bench.review --write $(BENCH_OPTIONS)

.PHONY: bench-status
bench-status: $(ENV) ## Benchmark novacron status against kubectl get with 500 Applications
	$(BIN)/python tools/build.py etcd kube-apiserver kubectl
	$(BIN)/python -m bench.status --write $(BENCH_OPTIONS)

.PHONY: bench-dwcp
bench-dwcp: $(ENV) ## Benchmark dwcp against scp, rsync and zstd, as root (WAN=tool if the kernel lacks netem)
	$(BIN)/python -m bench.dwcp --write $(if $(WAN),--wan '$(WAN)') $(BENCH_OPTIONS)

.PHONY: bench-vm
bench-vm: $(ENV) ## Benchmark VM replication and failover, as root (WAN=tool if the kernel lacks netem)
	$(BIN)/python -m bench.vm --write $(if $(WAN),--wan '$(WAN)') $(BENCH_OPTIONS)

.PHONY: bench-vm-listing
bench-vm-listing: $(ENV) ## Benchmark the VM list and the boot order with 200 VMs and a day of history each
	$(BIN)/python -m bench.vm_listing --write $(BENCH_OPTIONS)

.PHONY: bench-acp
bench-acp: $(ENV) ## Benchmark the consensus API against etcd, as root (WAN=tool if the kernel lacks netem)
	$(BIN)/python tools/build.py bench-acp
	$(BIN)/python -m bench.acp --write $(if $(WAN),--wan '$(WAN)') $(BENCH_OPTIONS)

.PHONY: bench-api
bench-api: $(ENV) ## Benchmark the regional API against a bare aiohttp handler
	$(BIN)/python tools/build.py bench-api
	$(BIN)/python -m bench.api --write $(BENCH_OPTIONS)

.PHONY: bench-operator
bench-operator: $(ENV) ## Benchmark deployment without Git against Argo CD, with 3, 30 and 300 regions
	$(BIN)/python tools/build.py e2e
	$(BIN)/python -m bench.operator --write $(BENCH_OPTIONS)

.PHONY: schemas
schemas: $(ENV) ## Update schemas/ from the releases in schemas/lock.yaml (MIRROR=directory works offline)
	$(BIN)/novacron schemas update $(if $(MIRROR),--mirror $(MIRROR))
	$(BIN)/python -m tools.generate_kubernetes_schemas

.PHONY: clean
clean: ## Remove the environment, caches and built tools
	rm -rf .novacron .venv

.PHONY: help-all
help-all: ## List all targets, including the single suites and the benchmarks
	@$(call list_targets,[a-z0-9-]+)
