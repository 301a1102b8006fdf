// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/fedclient"
	"github.com/edgebft/edgebft/portal/client"
)

// federation is a hub and its sites. Their portals forward payments to each other as in a real deployment, but
// through proxies that can simulate an uplink outage.
type federation struct {
	c     *command.Env
	tasks *errgroup.Group
	hub   *ledger
	sites []*ledger
}

// runFederation runs the ledgers of planLedgers until ctx ends or a ledger fails.
func runFederation(ctx context.Context, c *command.Env, dir string, ledgers []*ledger) error {
	sites := len(ledgers) - 1
	if err := disk.Replace(filepath.Join(dir, siteCountFile), fmt.Append(nil, sites)); err != nil {
		return err
	}
	all, ctx := errgroup.WithContext(ctx)
	f := &federation{c: c, tasks: all, hub: ledgers[sites], sites: ledgers[:sites]}
	all.Go(func() error {
		if err := f.start(ctx); ctx.Err() == nil {
			return err
		}
		return nil
	})
	return all.Wait()
}

// start starts the ledgers in sequence, because each new cluster chooses ports that are free at that moment.
func (f *federation) start(ctx context.Context) error {
	if err := f.startLedger(ctx, f.hub); err != nil {
		return err
	}
	for _, site := range f.sites {
		if err := f.startSite(ctx, site); err != nil {
			return fmt.Errorf("%s: %w", site.dir, err)
		}
	}
	f.printAddresses()
	return nonFatalTask(ctx, f.sites[0].portalOptions.Logger, "the payment through a cut uplink", f.showOutage)()
}

// startLedger runs a ledger in the background, and returns when its portal is ready.
func (f *federation) startLedger(ctx context.Context, l *ledger) error {
	ready := make(chan struct{})
	f.tasks.Go(func() error { return l.run(ctx, func() { close(ready) }) })
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// startSite starts a site and connects it to the hub. The uplink proxy starts only after the hub has registered the
// site, so that the first exchange between them succeeds.
func (f *federation) startSite(ctx context.Context, site *ledger) error {
	uplink, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { uplink.Close() })
	site.portalOptions.UplinkCut, site.portalOptions.Hubs = new(atomic.Bool), []*url.URL{{Scheme: "http", Host: uplink.Addr().String()}}
	if err := f.startLedger(ctx, site); err != nil {
		return err
	}
	if err := f.openSite(ctx, site); err != nil {
		return err
	}
	f.tasks.Go(nonFatalTask(ctx, site.portalOptions.Logger, "its uplink", func(context.Context) error {
		return f.serveUplink(uplink, site.portalOptions.UplinkCut)
	}))
	return nil
}

// serveUplink runs a reverse proxy to the hub. The proxy aborts every request while the flag "cut" is set.
func (f *federation) serveUplink(uplink net.Listener, cut *atomic.Bool) error {
	hub, err := url.Parse(f.hub.url())
	if err != nil {
		return err
	}
	proxy := httputil.NewSingleHostReverseProxy(hub)
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	server := httpserver.New(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if cut.Load() {
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	defer server.Close()
	return server.Serve(uplink)
}

// openSite performs "portal federation join" and "portal federation open" for a site, skipping steps that an earlier
// run completed.
func (f *federation) openSite(ctx context.Context, l *ledger) error {
	const sponsor = "administrator-0"
	sitePortal, hubPortal := client.New(l.url()), client.New(f.hub.url())
	hub, err := fedclient.Status(ctx, hubPortal)
	if err != nil {
		return err
	}
	site, err := fedclient.Status(ctx, sitePortal)
	if err != nil || hub.Peer(site.Chain) != nil {
		return err
	}
	if site.Peer(hub.Chain) == nil {
		terms, err := fedclient.JoinTerms(ctx, sitePortal, hubPortal, hub.Fingerprint)
		if err != nil {
			return err
		}
		if err := sendAdminTx(ctx, sitePortal, l.keysDir(), sponsor, terms); err != nil {
			return err
		}
	}
	identity, err := fedclient.Identity(ctx, sitePortal)
	if err != nil {
		return err
	}
	terms, err := fedclient.OpenTerms(ctx, hubPortal, identity, site.Fingerprint)
	if err != nil {
		return err
	}
	return sendAdminTx(ctx, hubPortal, f.hub.keysDir(), sponsor, terms)
}

func (f *federation) printAddresses() {
	describe := func(l *ledger) command.JSONFields {
		f.printProgress("%-6s  %s/federation  keys in %s", filepath.Base(l.dir), l.url(), l.keysDir())
		return command.JSONFields{"url": l.url(), "keys": l.keysDir()}
	}
	var sites []command.JSONFields
	for _, site := range f.sites {
		sites = append(sites, describe(site))
	}
	printAddress(f.c, f.sites[0], command.JSONFields{"sites": sites, "hub": describe(f.hub)})
}

func (f *federation) printProgress(format string, args ...any) {
	if !f.c.Quiet {
		fmt.Fprintf(f.c.Err, format+"\n", args...)
	}
}
