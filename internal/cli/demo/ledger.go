// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/portal"
)

// ledger is one marketplace of a demo, with its validators, portal and participants.
type ledger struct {
	c              *command.Env
	lan            *localNetwork
	dir            string
	rules          portalcmd.RulesFlag
	clusterOptions lab.ClusterOptions
	portalOptions  portal.Options
	// newValidatorCount is the number of validators for a new genesis, or 0 if the genesis exists.
	newValidatorCount int
	// backingTokens is the number of tokens with which a hub backs its sites. It is nonzero only for a hub, which runs no
	// simulated participants.
	backingTokens uint64
	knownLedgers  *ledgerNames // nil outside a federation
	urls          []string     // set once the portal is ready
}

// planLedger configures a ledger without writing any file.
func planLedger(c *command.Env, lan *localNetwork, dir string, flags options) (l *ledger, err error) {
	l = &ledger{c: c, lan: lan, dir: dir, rules: flags.rules}
	catalog := node.CatalogOf(c.Extensions)
	l.clusterOptions, l.newValidatorCount, err = planCluster(catalog, dir, flags.protocol)
	validators := &validatorControl{dir: l.clusterOptions.Dir, catalog: catalog}
	l.portalOptions = portal.Options{
		Dir: filepath.Join(l.clusterOptions.Dir, deploy.PortalName(0)), Catalog: catalog, Listen: flags.listen,
		Logger:       slog.New(slog.NewTextHandler(c.Err, &slog.HandlerOptions{Level: slog.LevelWarn})),
		SetValidator: validators.setRunning, IdleTick: idleTickInterval,
		SaveEvery: 5 * time.Minute,    // after a crash, the validators resend the unsaved blocks
		Reads:     1000, Streams: 100, // high limits, because all clients share one address
	}
	return l, err
}

func (l *ledger) keysDir() string { return filepath.Join(l.dir, "keys") }
func (l *ledger) url() string     { return l.urls[0] }

// run creates or resumes the marketplace, and stops its validators when ctx ends.
func (l *ledger) run(ctx context.Context, onReady func()) (err error) {
	quiet := l.c.LabIO()
	quiet.Out, quiet.JSON = io.Discard, false
	if l.newValidatorCount > 0 {
		if err := lab.GenesisNewWithBacking(quiet, l.dir, l.newValidatorCount, uint8(l.rules), l.backingTokens); err != nil {
			return err
		}
	}
	if l.knownLedgers != nil {
		if err := l.knownLedgers.add(l); err != nil {
			return err
		}
	}
	stop := func() error { return lab.ClusterDown(context.WithoutCancel(ctx), quiet, l.clusterOptions) }
	if err := lab.ClusterUp(ctx, quiet, l.clusterOptions); err != nil {
		_ = stop() // some validators may have started; an error from stop would only repeat err
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	if err := upgradeRules(ctx, quiet, l.portalOptions.Catalog, l.dir, int(l.rules)); err != nil {
		return err
	}
	return l.serve(ctx, onReady)
}

func (l *ledger) serve(ctx context.Context, onReady func()) error {
	// Devices reconnect when the portal is back, so the components can stop in any order.
	all, ctx := errgroup.WithContext(ctx)
	o, keys := l.portalOptions, l.keysDir()
	if l.lan.leafCert != nil {
		o.Certificate, o.Key = l.lan.certFile, l.lan.keyFile
	}
	names, samples := new(accountNames), &samplePlugs{keysDir: keys, log: o.Logger}
	if l.backingTokens == 0 {
		o.MQTT, o.AccountName, o.SampleDevice = brokerAddress(l.dir, l.lan.listenHost()), names.lookup, samples.next
	}
	start := func(name string, run func(context.Context) error) { all.Go(nonFatalTask(ctx, o.Logger, name, run)) }
	o.Ready = func(address string) {
		l.urls = l.webPageURLs(address)
		url := l.url()
		onReady()
		start("slower ticks while idle", func(ctx context.Context) error { return permitIdleTicks(ctx, keys, url) })
		if l.backingTokens > 0 {
			return
		}
		start("account names", func(ctx context.Context) error { return names.watchKeyFiles(ctx, keys, url) })
		all.Go(func() error { return runRegistrar(ctx, l.c, l.dir, keys, url, o.Logger) })
		all.Go(func() error { return runMarkets(ctx, l.c, l.lan, l.dir, keys, url, o.Logger) })
		start("saving the broker's port", func(ctx context.Context) error { return saveBrokerPort(ctx, l.dir, url) })
		start("sample devices", func(ctx context.Context) error { return samples.run(ctx, url) })
		for i := range appliances {
			start(appliances[i].title, func(ctx context.Context) error { return runDevice(ctx, i, keys, url, o.Logger) })
		}
	}
	all.Go(func() error { return portal.Serve(ctx, o) })
	return all.Wait()
}

// webPageURLs returns the URLs of the demo's web page, given the portal's listen address.
func (l *ledger) webPageURLs(address string) []string {
	if l.lan.leafCert != nil {
		return l.lan.urls(address)
	}
	if host, port, _ := net.SplitHostPort(address); net.ParseIP(host).IsUnspecified() {
		return []string{"http://127.0.0.1:" + port}
	}
	return []string{netaddr.URL("http", address)}
}
