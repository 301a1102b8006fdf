// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/cluster/frontend"
	"github.com/edgebft/edgebft/internal/server/followhost"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/broker"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/exchange"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/link"
	"github.com/edgebft/edgebft/portal/internal/monitor"
	"github.com/edgebft/edgebft/portal/internal/nickname"
	"github.com/edgebft/edgebft/portal/internal/order"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// Options configures a portal. Zero fields take the defaults in parentheses.
type Options struct {
	// Dir is the portal's directory, created by "edgebft cluster init --genesis".
	Dir string
	// Catalog resolves protocol names.
	Catalog *scenario.Catalog
	// Listen is the address of the HTTP API (127.0.0.1:8080). If Certificate and Key name PEM files, the portal serves
	// HTTPS.
	Listen, Certificate, Key string
	// Name is the portal's public host name, such as portal.example. Set it if the certificate does not contain that
	// name, for example behind a proxy. Include the public port if it differs from the port in Listen:
	// portal.example:8443.
	Name string
	// MQTT is the broker's listen address; if it is empty, no broker runs. The broker uses TLS if the HTTP API does.
	// MQTTName, if set, overrides the address advertised to clients, such as mqtts://plug.example:8883.
	MQTT, MQTTName string
	// Mosquitto, if set, is a Mosquitto server that distributes the broker's messages. The URL, such as
	// mqtt://admin@127.0.0.1:1884, names the administrator of its dynamic security plugin, and MosquittoPassword is that
	// user's password. A server on another machine must use TLS (mqtts).
	Mosquitto         *url.URL
	MosquittoPassword string
	// Reserve, if true, keeps this portal from advancing ledger time. Another process must then advance it.
	Reserve bool
	// Follow, if set, is the HTTP address of a leaf or relay. The portal then takes its blocks from that follower,
	// verifies them, submits transactions through the follower, and dials no validator. Follow implies Reserve.
	Follow *url.URL
	// Peers are the base URLs of other portals, from which this portal copies missing device descriptions.
	Peers []*url.URL
	// Hubs are the base URLs of the portals of a federation's hub, in order of preference. Once the ledger has joined
	// that hub, this portal relays payments. HubCA, if set, is a PEM file whose CAs replace the system's CAs for
	// connections to the hub.
	Hubs  []*url.URL
	HubCA string
	// Reads is the maximum number of reads per second from one client address (100). Writes is the maximum number of
	// writes per second by one account (20). Streams is the maximum number of open event streams per client address (4).
	Reads, Writes float64
	Streams       int
	// SaveEvery is the time between two saves of the ledger's changes (1 min). The portal saves sooner if many changes
	// accumulate.
	SaveEvery time.Duration
	Logger    *slog.Logger
	// Ready, if set, is called with the listen address once the portal serves requests.
	Ready func(address string)
	// IdleTick, if set, is the time between clock ticks after a minute without HTTP requests. Slower ticking saves disk
	// writes but delays the ledger's timers, so set IdleTick only on a cluster's sole portal. From version 6 of the
	// rules, the ledger parameter idle_tick_ms bounds IdleTick.
	IdleTick time.Duration
	// AccountName, if set, returns the display name of an account that the genesis does not name, or "".
	AccountName func(account uint64) string
	// KnownLedger, if set, returns the display name and the accounts of a ledger in this ledger's federation, or "" and
	// nil. The web page shows their names instead of chain IDs and public keys.
	KnownLedger func(chain uint32) (name string, accounts []founding.Account)
	// SampleDevice, if set, returns the certificate file and private key of an unregistered device, or a nil certificate.
	// The web page gives both to any visitor, so set SampleDevice only in demos.
	SampleDevice func() (certificate []byte, key [32]byte)
	// SetValidator, if set, lets every visitor of the operator's page stop and restart validators. Use it only in demos.
	SetValidator func(ctx context.Context, validator int, running bool) error
	// UplinkCut, if set, adds a toggle button to the web page of a site (a ledger that is connected to a hub ledger). Any
	// visitor can press the button. While the value is true, the demo's proxy disconnects the site from the hub.
	UplinkCut *atomic.Bool
}

// shutdownTimeout bounds each of two shutdown steps: draining HTTP requests, and disconnecting from the validators.
const shutdownTimeout = 5 * time.Second

// withShutdownTimeout calls f with a context that expires after shutdownTimeout.
func withShutdownTimeout(f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	return f(ctx)
}

// Serve runs a portal until ctx is done.
func Serve(ctx context.Context, o Options) (err error) {
	if err := requireSecureMosquitto(o.Mosquitto); err != nil {
		return err
	}
	if o.Listen == "" {
		o.Listen = "127.0.0.1:8080"
	}
	if o.SaveEvery == 0 {
		o.SaveEvery = time.Minute
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	p := &process{Options: o}
	if err := p.serve(ctx); !errors.Is(err, link.ErrCertified) {
		return err
	}
	o.Logger.Info("restarting to follow certified blocks")
	return (&process{Options: p.Options}).serve(ctx)
}

func (p *process) serve(ctx context.Context) (err error) {
	if err := p.open(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p.fail = cancel
	if err := p.start(ctx); err != nil {
		if errors.Is(context.Cause(ctx), link.ErrCertified) {
			err = link.ErrCertified
		}
		cancel(nil) // unblocks the MQTT clients that are waiting for the broker
		return errors.Join(err, p.close())
	}
	p.savePeriodically(ctx)
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) && !errors.Is(cause, context.DeadlineExceeded) {
		err = cause
	}
	return errors.Join(err, p.close())
}

// process is a running portal.
type process struct {
	Options
	scenario cluster.ScenarioPortal // set only if the portal runs as part of an experiment scenario
	store    *followhost.Store      // nil if the validators certify no blocks
	directory
	ledger           *ledger.Ledger
	clusterLink      *link.Link
	visitors         visitors
	monitor          *monitor.Monitor
	txQueue          *order.Queue
	relay            devicerelay.Relay
	peerPortals      *thing.Peers
	uplink           *exchange.Uplink
	hubCAs           *x509.CertPool
	server           *http.Server
	controlServer    *node.Control
	broker           broker.Broker
	started          bool
	startedAt        time.Time
	saveFailed       atomic.Bool       // see savePeriodically
	httpsCertificate *x509.Certificate // the certificate that the server presents, or nil
	fail             context.CancelCauseFunc
}

// open loads the portal's configuration and its saved ledger.
func (p *process) open() (err error) {
	if p.hubCAs, err = readHubCA(p.HubCA); err != nil {
		return err
	}
	if p.directory, err = openDirectory(p.Dir, p.Catalog); err == nil {
		p.ledger, err = p.loadLedger()
	}
	return err
}

// start connects to the cluster and serves.
func (p *process) start(ctx context.Context) (err error) {
	p.visitors.addOpenRequests(0) // startup counts as a visit
	p.monitor = monitor.New(p.cluster.Resolved().Protocol, p.cluster.Resolved().Entry().Instances)
	p.openBlockStore()
	if p.clusterLink, err = link.New(link.Config{
		Store:   p.store,
		Cluster: p.cluster, Node: p.node, Portal: p.portalIndex, Ledger: p.ledger, Clock: !p.Reserve, Logger: p.Logger,
		Failed:    p.fail,
		OnLatency: p.monitor.Complete, MinTickPeriod: p.minTickPeriod, Follow: p.Follow, OnCommit: p.scenario.OnCommit,
	}); err != nil {
		return err
	}
	if p.controlServer, err = p.clusterLink.Control(p.Dir, p.Logger); err != nil {
		return err
	}
	if err := p.clusterLink.Start(); err != nil {
		return err
	}
	p.started, p.startedAt = true, time.Now()
	p.catchUp(ctx)
	p.clusterLink.CaughtUp()
	if p.Follow == nil {
		p.watchConsensus(ctx)
	}
	p.txQueue = order.NewQueue(p.ledger, p.clusterLink, order.Options{Quorum: p.clusterLink.Quorum})
	p.startUplink()
	f := p.genesisFile()
	mqtt, live, err := p.startBroker(ctx)
	if err != nil {
		return err
	}
	var lastHeard func(market.ID) (at, since time.Time)
	if p.broker != nil {
		lastHeard = p.broker.LastHeard
	}
	options := api.Options{
		Genesis: f.Hash(), Founded: f.Data(), Cluster: uint64(p.cluster.ID), Unproven: p.protocolNameIfUncertified(), Validators: func() (up, all int) { return p.clusterLink.Up(), p.clusterLink.N() },
		Epochs: p.clusterLink.Epochs, Certified: p.ledger.Certified, Origin: func() time.Time { return time.Unix(0, p.cluster.Origin) },
		Reads: p.Reads, Writes: p.Writes, Streams: p.Streams, Relay: &p.relay, LastHeard: lastHeard,
		Vocabulary: f.Vocabulary, Things: filepath.Join(p.Dir, "things"), Broker: mqtt, Live: live, Log: p.Logger,
		ProvedAge: p.clusterLink.ProvedAge, Await: p.clusterLink.Await, Federation: p.uplink, CanFederate: p.canFederate,
	}
	if p.Follow != nil {
		options.Validators, options.Uplink = nil, p.clusterLink.Uplink
	}
	if options.Names, err = nickname.Open(filepath.Join(p.Dir, "names")); err != nil {
		return err
	}
	if len(p.Peers) > 0 {
		p.peerPortals = thing.NewPeers(p.Peers, p.Logger)
		options.Peers = p.peerPortals
	}
	handler, err := api.New(p.ledger, p.txQueue, options)
	if err != nil {
		return err
	}
	pages, err := p.pageHandler(options.Names.Name)
	if err != nil {
		return err
	}
	p.httpsCertificate = readHTTPSCertificate(p.Certificate)
	mux := http.NewServeMux()
	mux.Handle("/", api.Limited(p.Reads, serveIfStateConfirmed(p.clusterLink.Confirmed, pages)))
	for _, path := range []string{"/v1/", "/problems/", "/openapi.json"} {
		mux.Handle(path, handler)
	}
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", p.serveReady)
	mux.HandleFunc("GET /metrics", p.serveMetrics)
	ln, err := p.listen(ctx, mux)
	if err != nil {
		return err
	}
	if err := frontend.RecordURL(p.Dir, ln.Addr().String(), "127.0.0.1", p.Certificate != ""); err != nil {
		p.Logger.Warn("cannot record the address for cluster status", "error", err)
	}
	p.server = httpserver.New(mux)
	if p.IdleTick > 0 {
		p.server.Handler = p.visitors.countVisits(p.server.Handler, p.awaitTick)
	}
	p.server.BaseContext = func(net.Listener) context.Context { return ctx }
	p.server.ErrorLog = slog.NewLogLogger(p.Logger.Handler(), slog.LevelDebug)
	go func() {
		err := error(nil)
		if p.Certificate != "" {
			err = httpserver.ServeTLS(p.server, ln, p.Certificate, p.Key)
		} else {
			err = p.server.Serve(ln)
		}
		if !errors.Is(err, http.ErrServerClosed) {
			p.fail(err)
		}
	}()
	p.Logger.Info("up", "portal", p.portalIndex, "address", ln.Addr(), "transactions", p.ledger.Position())
	if p.Ready != nil {
		p.Ready(ln.Addr().String())
	}
	host, _, _ := net.SplitHostPort(p.Listen)
	_, port, _ := net.SplitHostPort(ln.Addr().String())
	p.Listen, p.Ready = net.JoinHostPort(host, port), nil // a restart reuses the port and does not call Ready again
	return nil
}

// catchUp waits until the local ledger includes every transaction ordered so far, so that clients see no older state
// after a restart than before it. If the validators are unreachable, the portal starts with its local state and still
// serves reads.
func (p *process) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	answer, err := p.clusterLink.Submit(ctx, market.NewRead(market.NewQuery(market.QueryRoot)))
	var a market.Answer
	if err == nil {
		a, err = market.DecodeAnswer(answer)
	}
	for changed := p.ledger.Changed(); err == nil && p.ledger.Applied() < a.Applied; changed = p.ledger.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	if err != nil {
		p.Logger.Warn("starting with local state, which may be stale", "transactions", p.ledger.Position(), "error", err)
	}
}

// catchUpTimeout bounds the wait for the validators at startup.
const catchUpTimeout = 10 * time.Second

// serveIfStateConfirmed responds with status 503 while the callback returns an error, and otherwise serves the pages.
// The callback returns an error until the portal's copy of the ledger is confirmed to be current. An unconfirmed copy
// could have been forged with the keys of former validators.
func serveIfStateConfirmed(confirmed func() error, pages http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := confirmed(); err != nil {
			http.Error(w, "this portal is catching up: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
		pages.ServeHTTP(w, r)
	}
}

// close stops the components that process.start created, and saves the ledger.
func (p *process) close() error {
	var errs []error
	if p.server != nil {
		if err := withShutdownTimeout(p.server.Shutdown); err != nil { // a request did not finish in time
			errs = append(errs, p.server.Close())
		}
	}
	if p.broker != nil {
		errs = append(errs, p.broker.Close())
	}
	if p.peerPortals != nil {
		p.peerPortals.Close()
	}
	if p.uplink != nil {
		p.uplink.Close()
	}
	if p.txQueue != nil {
		p.txQueue.Close()
	}
	if p.started {
		errs = append(errs, withShutdownTimeout(p.clusterLink.Stop))
	}
	if p.controlServer != nil {
		errs = append(errs, p.controlServer.Close())
	}
	if p.started {
		errs = append(errs, p.saveAtShutdown())
	}
	return errors.Join(errs...)
}

// accountScheme returns the signature scheme of accounts.
func accountScheme() protocols.AppScheme { return auth.RealApp() }
