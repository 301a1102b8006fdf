// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/measure/portalload"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

const (
	portalAccountCount = 256
	// A site has devicesPerSite devices, each with one account. A concentrator is a client host that submits the
	// transactions of devicesPerConcentrator devices.
	devicesPerSite, devicesPerConcentrator = 1024, 16
	firstSenderAccount                     = 10_000 // higher than the account numbers that "portal genesis new" creates
	senderBalance                          = 1_000_000_000
)

// maxPortalCPURatio is the target for a portal's CPU time, divided by the busiest replica's CPU time.
const maxPortalCPURatio = 1.6

var portalProtocols = []string{"quorum", "chain", "rbft", "xpaxos"}

// portalBenchmarks returns benchmarks that send the "market" workload through a portal. One baseline is the current
// portal with bundling and batching turned off, and the other baseline is direct access to the replicas. An earlier
// release cannot be the baseline, because its portal cannot open a workload's initial state.
func portalBenchmarks() (list []Contest) {
	for _, protocol := range portalProtocols {
		contest := func(name string, devices int, baseline, set string) Contest {
			common := fmt.Sprintf(syncedLogSettings+"mode=local workload.app=market checks.linearizability=false "+
				"protocol=%s clients=%d ", protocol, devices)
			portal := fmt.Sprint("gateways.mode=portal client_hosts=", devices/devicesPerConcentrator)
			if set != "" {
				set = portal + " " + set
			}
			return Contest{
				Name: name + protocol, Unit: "tx/s", Window: releaseBenchmarkWindow,
				Doc: fmt.Sprintf("marketplace goodput of %s with %d devices, through a portal versus %s; runs only if named",
					protocol, devices, baseline),
				A: Side{"portal", common + portal, measureReal("goodput")},
				B: Side{baseline, common + set, measureReal("goodput")},
			}
		}
		bundles := contest("portal-market-", devicesPerSite, "unbundled", "gateways.mode=portal-unbundled gateways.batch=1")
		bundles.Aim = Aim{Least: 2}
		// A portal is a further ledger on the same cores, so it cannot reach the goodput of direct clients.
		direct := contest("portal-direct-", 512, "direct", "")
		direct.Aim, direct.judgesPortalCPU = Aim{Most: maxPortalCPURatio}, true
		direct.Doc += "; the target applies to the portal's CPU time, divided by the busiest replica's"
		list = append(list, bundles, direct)
	}
	return list
}

// portalCPU summarises Real.PortalCPURatio over the runs. It returns nil if no run has that ratio.
func portalCPU(results []*result.Result) (*Middle, stats.Summary) {
	var ratios []float64
	for _, r := range results {
		if ratio := r.Real.PortalCPURatio; ratio != nil {
			ratios = append(ratios, ratio.Float())
		}
	}
	if len(ratios) == 0 {
		return nil, stats.Summary{}
	}
	middle, summary := medianWithInterval(ratios)
	return &middle, summary
}

// measurePortalGoodput returns a function that measures the rate of transfers through a portal, with synced logs. The
// portal answers when a transaction is certified and visible. Each HTTP request carries the transfers of perRequest
// accounts, if the portal accepts batches.
func measurePortalGoodput(protocol string, accounts, perRequest int) programMeasureFunc {
	return portalLoad{protocol, accounts, perRequest}.measure
}

type portalLoad struct {
	protocol                          string
	accountCount, transfersPerRequest int
}

func (l portalLoad) measure(ctx context.Context, p program, window time.Duration) (_ *Value, err error) {
	if p.dir, err = os.MkdirTemp(p.dir, "edgebft-bench-"); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(p.dir)) }()
	genesis := "portal genesis new shop"
	if l.protocol == "xpaxos" {
		genesis += " --validators 3"
	}
	if _, err := p.run(ctx, genesis); err != nil {
		return nil, err
	}
	wallets, err := addSenders(filepath.Join(p.dir, "shop", "genesis.yaml"), l.accountCount)
	if err != nil {
		return nil, err
	}
	if _, err := p.run(ctx, "cluster init --genesis shop/genesis.yaml --keys shop/keys --protocol "+l.protocol); err != nil {
		return nil, err
	}
	defer func() {
		_, failure := p.run(context.WithoutCancel(ctx), "cluster down")
		err = errors.Join(err, failure)
	}()
	if _, err := p.run(ctx, "cluster up"); err != nil {
		return nil, err
	}
	url, stop, err := startPortal(ctx, p)
	if err != nil {
		return nil, err
	}
	defer stop()
	rate, err := sendTransfers(ctx, url, wallets, l.transfersPerRequest, window)
	return &Value{Value: rate, CPU: math.NaN()}, err
}

// addSenders adds funded accounts to a genesis file.
func addSenders(path string, accounts int) ([]*market.Wallet, error) {
	f, err := founding.Read(path)
	if err != nil {
		return nil, err
	}
	var wallets []*market.Wallet
	for id := int64(firstSenderAccount); id < firstSenderAccount+int64(accounts); id++ {
		seed, err := founders.NewSeed()
		if err != nil {
			return nil, err
		}
		f.Accounts = append(f.Accounts,
			founding.Account{Account: id, Name: fmt.Sprint("sender-", id), Key: seed.Public(), Balance: senderBalance})
		wallets = append(wallets,
			&market.Wallet{Scheme: auth.RealApp(), Chain: uint32(f.Chain), Account: uint64(id), Seed: seed})
	}
	data, err := f.Encode()
	if err != nil {
		return nil, err
	}
	return wallets, os.WriteFile(path, data, 0o600)
}

// startPortal starts a portal whose rate limits are too high to matter, and waits until the portal prints its URL.
func startPortal(ctx context.Context, p program) (url string, stop func(), err error) {
	var stderr bytes.Buffer
	cmd := p.command(ctx, "portal serve --listen 127.0.0.1:0 --mqtt= --reads 1e6 --writes 1e6 --log error")
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return "", nil, err
	}
	stop = func() { _, _ = cmd.Process.Kill(), cmd.Wait() } // its files are discarded
	if _, err := fmt.Fscanln(stdout, &url); err != nil {
		stop()
		return "", nil, fmt.Errorf("the portal did not start: %w: %s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	return url, stop, nil
}

// sendTransfers runs a closed loop for each group of wallets, and returns the transfers per second after a warm-up.
func sendTransfers(
	ctx context.Context, url string, wallets []*market.Wallet, perRequest int, window time.Duration,
) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, window+time.Minute)
	defer cancel()
	senders, ctx := errgroup.WithContext(ctx)
	client := portalload.NewClient(ctx, portalload.Config{Address: strings.TrimPrefix(url, "http://")})
	if status, _, err := client.Do(http.MethodPost, "/v1/batches", nil); err != nil {
		return 0, err
	} else if status == http.StatusNotFound { // the portal is from an earlier release
		perRequest = 1
	}
	start := time.Now().Add(min(window, maxWarmup))
	var committed atomic.Int64
	for group := range slices.Chunk(wallets, perRequest) {
		senders.Go(func() error {
			for {
				if err := transferOnce(client, group); err != nil {
					return err
				}
				if elapsed := time.Since(start); elapsed >= window {
					return nil
				} else if elapsed >= 0 {
					committed.Add(int64(len(group)))
				}
			}
		})
	}
	err := senders.Wait()
	return float64(committed.Load()) / window.Seconds(), err
}

// transferOnce sends one transfer for each wallet in one request, and returns an error unless all succeed.
func transferOnce(client *portalload.Client, wallets []*market.Wallet) (err error) {
	transfers := make([][]byte, len(wallets))
	for i, wallet := range wallets {
		if transfers[i], err = wallet.Tx(&market.Transfer{To: 1, Amount: 1}); err != nil {
			return err
		}
	}
	results, err := client.Post(len(wallets) > 1, transfers)
	if err != nil {
		return err
	}
	for _, answer := range results {
		if answer == nil {
			return errors.New("the portal deferred a transfer; the machine may be overloaded")
		} else if code := market.CodeOf(answer); code != market.OK {
			return fmt.Errorf("the portal rejected a transfer: %v", code)
		}
	}
	return nil
}
