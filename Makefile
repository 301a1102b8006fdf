# SPDX-License-Identifier: Apache-2.0
# Every target is one command that can also be typed by hand. There is no target that upgrades dependencies:
# they move one at a time, on purpose.
GO      ?= go
BOARD    = arm64
TOOL     = $(GO) tool -modfile=tools/go.mod
SOURCES  = $(shell git ls-files '*.go' | grep -v /testdata/)

.DEFAULT_GOAL := help
.PHONY: help build edge dist package test test-all test-long api race lint vet staticcheck fmt generate tables diagrams fuzz bench quickstart check mutants verify ci

help: ## list the targets
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/\1\t\2/p' $(MAKEFILE_LIST) | expand -t 12

build: ## build the lab tool into bin/
	CGO_ENABLED=0 $(GO) build -trimpath -o bin/ ./cmd/edgebft ./cmd/edgebftd

# The daemon serves HTTP only without TLS, so it never negotiates HTTP/2, which nethttpomithttp2 leaves out.
# It is also smaller without inlining in the packages that read its configuration, build its initial state and
# serve its metrics.
SETUP_PACKAGES = go.yaml.in/yaml/v3 ./experiments/scenario ./internal/base/strict ./netsim/topology ./workloads/mix \
	./experiments/node ./internal/cluster ./workloads/market/founding ./workloads net/http \
	./experiments/result ./netsim/profile ./experiments/floor
edge: ## build the daemon for edge nodes into bin/: arm64 (or BOARD=arm), static, without the baseline protocols
	CGO_ENABLED=0 GOOS=linux GOARCH=$(BOARD) GOARM=6 $(GO) build -tags nobaselines,nethttpomithttp2 -trimpath \
		$(SETUP_PACKAGES:%=-gcflags=%=-l) -ldflags '-s -w' -o bin/edgebftd-$(BOARD) ./cmd/edgebftd

dist: ## build archives for Linux, macOS and Windows, and Debian packages, into dist/
	deploy/package/build.sh

package: ## like dist, but only for this machine; BOARDS='arm64 arm' adds the binaries for such boards
	TARGETS=$$($(GO) env GOHOSTOS)/$$($(GO) env GOHOSTARCH) BOARDS='$(BOARDS)' deploy/package/build.sh

test: ## run the quick tests, which need only Go
	$(GO) test ./...

test-all: ## add slow tests, campaigns, and tests that need Chromium, sshd, Slurm, Mosquitto, Prometheus or Python
	EDGEBFT_TEST_ALL=1 $(GO) test -timeout 40m ./...

test-long: ## the long tier, which takes hours and is resumable; JOBS='^check/' selects jobs
	.ci/long '$(value JOBS)'

api: ## update the list of exported names
	$(GO) run ./internal/tools/lint/cmd/apilist >api/exported.txt

race: ## run the quick and the slow tests under the race detector
	$(GO) test -race -short ./...

lint: ## determinism and layering
	$(GO) run ./internal/tools/lint/cmd/edgebftlint ./...

vet: ## go vet
	$(GO) vet ./...

staticcheck: ## staticcheck, as pinned in tools/go.mod
	$(TOOL) staticcheck ./...

fmt: ## format the sources with gofumpt
	$(TOOL) gofumpt -w $$(grep -L '^// Code generated' $(SOURCES))

generate: ## regenerate codecs and tables
	$(GO) generate ./...

tables: ## rewrite the simulated tables of docs/results; TABLES='-rerun stale docs/results/edge.md' renews one page
	$(GO) run ./experiments/internal/doctables $(TABLES)

diagrams: ## redraw the message diagrams of the documents
	$(GO) test ./internal/cli -run TestDiagramsMatchTheirCommands -update-diagrams

fuzz: ## fuzz every fuzz test for ten seconds
	.ci/fuzz 10s

bench: ## run all benchmarks once
	$(GO) test -run '^$$' -bench . -benchmem ./...

quickstart: ## the embedded suite: table, figures, report.html
	$(GO) run ./cmd/edgebft sweep quickstart

check: ## 10,000 random schedules of PBFT
	$(GO) run ./cmd/edgebft check --protocol pbft --seeds 10000

mutants: ## mutation testing of the protocols; MUTANTS='-sample 0 ./rbft' runs all mutants of one package
	$(GO) run ./internal/tools/mutants $(MUTANTS)

verify: ## what must hold before a change is sent
	.ci/run tidy format licence vet staticcheck lint generate api test

ci: ## the checks for every change
	.ci/run
