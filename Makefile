# SPDX-License-Identifier: Apache-2.0
# Every target is one command that can also be typed by hand. There is no target that upgrades dependencies:
# they move one at a time, on purpose.
GO      ?= go
TOOL     = $(GO) tool -modfile=tools/go.mod
SOURCES  = $(shell git ls-files '*.go' | grep -v /testdata/)

.DEFAULT_GOAL := help
.PHONY: help build edge test race lint vet staticcheck fmt generate fuzz bench quickstart check verify ci

help: ## list the targets
	@sed -n 's/^\([a-z]*\):.*## \(.*\)/\1\t\2/p' $(MAKEFILE_LIST) | expand -t 12

build: ## build the lab tool into bin/
	CGO_ENABLED=0 $(GO) build -trimpath -o bin/ ./cmd/...

# The daemon for small machines inlines nothing in packages that a request does not pass, or only on its way to a cipher or the kernel.
# Such code sorts with sort.Slice: each type that slices.SortFunc meets costs 9 kB.
cold = go.yaml.in/yaml/v3 github.com/VictoriaMetrics/... regexp/... net/http/... mime/... encoding/json encoding/csv \
	crypto/x509/... math/big encoding/asn1 encoding/pem vendor/golang.org/x/crypto/cryptobyte crypto/elliptic crypto/ecdsa crypto/hpke \
	crypto/internal/fips140/ecdsa crypto/internal/fips140/rsa vendor/golang.org/x/text/... vendor/golang.org/x/net/... \
	net/url net/textproto runtime/pprof compress/... log/slog flag text/tabwriter crypto/tls net reflect fmt \
	$(addprefix github.com/edgebft/edgebft/,experiments/scenario experiments/evidence internal/strict netsim/topology workloads workloads/mix workloads/replay workloads/market/founding \
		internal/csvtable workloads/load workloads/arrival workloads/gateway experiments/node)
# The name of a generic function spells out every field of its types. Beyond this length a hash stands for them: the code is the
# same, and so are stack traces, which leave these types out.
short = -d=maxshapelen=48 -dwarf=false

edge: ## build the daemon for edge nodes into bin/: arm64, static, without the protocols that are there for comparisons
	CGO_ENABLED=0 GOOS=linux GOARCH=arm64 $(GO) build -tags nobaselines,nethttpomithttp2 '-gcflags=all=$(short)' $(cold:%='-gcflags=%=-l $(short)') -trimpath -ldflags '-s -w -funcalign=4' -o bin/edgebftd-arm64 ./cmd/edgebftd

test: ## run all tests
	$(GO) test ./...

race: ## run all tests under the race detector
	$(GO) test -race ./...

lint: ## determinism and layering
	$(GO) run ./internal/lint/cmd/edgebftlint ./...

vet: ## go vet
	$(GO) vet ./...

staticcheck: ## staticcheck, as pinned in tools/go.mod
	$(TOOL) staticcheck ./...

fmt: ## format the sources with gofumpt
	$(TOOL) gofumpt -w $(SOURCES)

generate: ## regenerate codecs and tables
	$(GO) generate ./...

fuzz: ## fuzz every fuzz test for ten seconds
	.ci/fuzz 10s

bench: ## run all benchmarks once
	$(GO) test -run '^$$' -bench . -benchmem ./...

quickstart: ## the embedded suite: table, figures, report.html
	$(GO) run ./cmd/edgebft sweep quickstart

check: ## 10,000 random schedules of PBFT
	$(GO) run ./cmd/edgebft check --protocol pbft --seeds 10000

verify: ## what must hold before a change is sent
	.ci/run tidy format licence vet staticcheck lint generate test race

ci: ## everything that continuous integration runs
	.ci/run
