// SPDX-License-Identifier: Apache-2.0

// Package page is the portal's web interface, on top of the local ledger copy (package ledger).
//
// It has views for data buyers (search.go), device owners (owner.go) and operators (operator.go), a page per device,
// and pages for charging, energy, parcels and insurance (trade.go). Pages are rendered on the server and are readable
// without JavaScript. htmx polls the current page and updates the parts that changed.
//
// All assets are embedded. The Content Security Policy forbids other origins and inline scripts. Names of accounts and
// devices are escaped as text.
package page

import (
	"bytes"
	"context"
	"crypto/sha256"
	"embed"
	"fmt"
	"html/template"
	"io/fs"
	"log/slog"
	"net/http"
	"path"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/monitor"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// Options configures the pages. Zero values select the defaults.
type Options struct {
	// Vocabulary names classes and capabilities of devices.
	Vocabulary founding.Vocabulary
	// Accounts maps account numbers to names. The ledger stores no names.
	Accounts map[uint64]string
	// Validators returns the number of reachable validators, the quorum for ordering, and the total number.
	Validators func() (up, need, all int)
	// Uplink returns the state of the connection through a follower. It is set only if the portal takes its blocks from a
	// follower.
	Uplink func() monitor.Uplink
	// ClockProblem, if set, returns why ledger time is behind. It must not be set together with Uplink.
	ClockProblem func() monitor.ClockProblem
	// TickDelay, if set, returns how long the next clock tick is overdue. It exposes a stop that a wrong wall clock hides.
	TickDelay func() time.Duration
	// AccountName, if set, returns the name of an account that Accounts lacks, or "".
	AccountName func(uint64) string
	// ChosenName, if set, returns the name that an account gave itself, or "".
	ChosenName func(uint64) string
	// KnownLedger, if set, returns the name and the accounts of a ledger in the federation, or "" and nil.
	KnownLedger func(chain uint32) (name string, accounts []founding.Account)
	// SampleDevice returns the certificate and key of a device that a visitor may register; nil outside the demo.
	SampleDevice func() (certificate []byte, key [32]byte)
	// Consensus, if set, returns the protocol's state and recent history.
	Consensus func() monitor.Snapshot
	// SetValidator stops or restarts a validator; nil outside the demo.
	SetValidator func(ctx context.Context, id int, running bool) error
	// HubUplink, if set, returns the state of a site's connection to its hub.
	HubUplink func() fedapi.Uplink
	// While UplinkCut is true, the site's connection to its hub is cut. UplinkCut is nil outside the demo.
	UplinkCut *atomic.Bool
	// Unproven is empty if the protocol produces certificates. Otherwise it is the protocol's name.
	Unproven string
	// Clients returns the number of the broker's clients; nil without a broker.
	Clients func() int
	// LastHeard returns the time of a device's last message, or zero if none is recorded, and the time at which the
	// broker's records begin. It is nil without a broker.
	LastHeard func(market.ID) (at, since time.Time)
	// Means returns the latest one-minute averages of a device's readings, which are free of charge. It is nil without a
	// broker.
	Means func(market.ID) []feed.Mean
	// Relay provides the connected devices' offers, and the latest payment promises of each payment channel.
	Relay *devicerelay.Relay
	// Certificates returns the TLS certificates that this portal depends on.
	Certificates func() []Certificate
	// Origin returns the wall-clock time from which ledger time is counted. It defaults to the Unix epoch.
	Origin func() time.Time
	// Description returns the Thing Description with the given hash. If the function is nil, devices have no titles of
	// their own.
	Description func(market.Hash) ([]byte, error)
	// Log receives internal errors. It defaults to slog.Default().
	Log *slog.Logger
	// Now defaults to time.Now. Tests replace it.
	Now func() time.Time
}

// Certificate is the name and expiry time of a TLS certificate.
type Certificate struct {
	Name string
	End  time.Time
}

//go:embed html
var templateFiles embed.FS

//go:embed static htmx uplot
var staticFiles embed.FS

// contentSecurityPolicy allows only resources from this portal, and no inline scripts or styles.
const contentSecurityPolicy = "default-src 'self'; img-src 'self' blob:; object-src 'none'; base-uri 'none'; " +
	"form-action 'self'; frame-ancestors 'none'"

// server is the HTTP handler of the pages.
type server struct {
	options         Options
	ledger          *ledger.Ledger
	mux             *http.ServeMux
	pages           map[string]*template.Template
	titles          titleCache
	listings        listingCache
	sensors         sensorCache
	serviceSubjects serviceSubjects
	deviceAccounts  atomic.Pointer[deviceAccounts]
}

// New returns the handler for / and all pages and assets linked from it.
func New(l *ledger.Ledger, o Options) (http.Handler, error) {
	if o.Log == nil {
		o.Log = slog.Default()
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Origin == nil {
		o.Origin = func() time.Time { return time.Unix(0, 0) }
	}
	s := &server{options: o, ledger: l, mux: http.NewServeMux(), pages: make(map[string]*template.Template)}
	names := []string{
		"search", "device", "owner", "operator", "channels", "services", "service", "wallet", "federation", "missing",
	}
	for _, f := range sectorPages {
		names = append(names, f.name)
		s.mux.HandleFunc("GET /"+f.name, s.sectorHandler(f))
	}
	for _, name := range names {
		t, err := template.New(name).Funcs(s.templateFuncs()).ParseFS(templateFiles, "html/frame.html", "html/trade.html",
			"html/purchases.html", "html/"+name+".html")
		if err != nil {
			return nil, err
		}
		s.pages[name] = t
	}
	s.mux.HandleFunc("GET /{$}", s.serveSearch)
	s.mux.HandleFunc("GET /devices/{device}", s.serveDevice)
	s.mux.HandleFunc("GET /channels", s.serveChannels)
	s.mux.HandleFunc("GET /account.json", s.serveAccountSummary)
	s.mux.HandleFunc("GET /services", s.serveServices)
	s.mux.HandleFunc("GET /services/choices", s.serveServiceChoices)
	s.mux.HandleFunc("GET /services/{service}", s.serveService)
	s.mux.HandleFunc("GET /owner", s.serveOwner)
	s.mux.HandleFunc("GET /owner/description", s.serveSensorDescription)
	s.mux.HandleFunc("GET /owner/sample", s.serveSampleDevice)
	s.mux.HandleFunc("GET /operator", s.serveOperator)
	s.addConsensusRoutes()
	s.addFederationRoutes()
	s.mux.HandleFunc("GET /wallet", func(w http.ResponseWriter, r *http.Request) {
		s.render(w, r, http.StatusOK, "wallet", "My account", "", nil)
	})
	s.mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
		s.notFound(w, r, fmt.Sprintf("There is no page %s here.", r.URL.Path))
	})
	return s, s.addStaticRoutes()
}

// addStaticRoutes serves the static assets. A file's ETag is its hash, so browsers cache the file until its content
// changes.
func (s *server) addStaticRoutes() error {
	return fs.WalkDir(staticFiles, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := staticFiles.ReadFile(name)
		tag := fmt.Sprintf(`"%x"`, sha256.Sum256(b))
		s.mux.HandleFunc("GET /static/"+path.Base(name), func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("ETag", tag)
			w.Header().Set("Cache-Control", "no-cache")
			http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(b))
		})
		return err
	})
}

// ServeHTTP sets the security headers and routes the request.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	s.refreshNames()
	s.mux.ServeHTTP(w, r)
}

// layoutData is the template data of the layout that all pages share.
type layoutData struct {
	Title string
	// The field Here names the section of the site that the page belongs to. Address is the URL that htmx polls, and the
	// field Every is the polling interval.
	Here, Address, Every string
	Applied              uint64
	Unproven             string
	Time                 displayTime // the ledger time
	Freshness            *freshnessNotice
	Stall                *stallNotice
	Federated            bool
	Ledger               string // the ledger's name, if it has one
	Body                 any
}

// render writes a page.
func (s *server) render(w http.ResponseWriter, r *http.Request, status int, name, title, pollInterval string, body any) {
	f := layoutData{Title: title, Here: name, Address: r.URL.RequestURI(), Every: pollInterval, Unproven: s.options.Unproven, Body: body}
	s.ledger.View(func(v *ledger.View) {
		f.Applied, f.Time, f.Federated = v.Position(), s.displayTime(v.Now()), isFederated(v)
		f.Ledger, _ = s.knownLedger(v.Chain())
	})
	f.Freshness, f.Stall = s.freshness(), s.currentStall()
	var b bytes.Buffer
	if err := s.pages[name].ExecuteTemplate(&b, "frame.html", &f); err != nil {
		s.options.Log.Error("internal error while rendering a page", "path", r.URL.Path, "error", err)
		http.Error(w, "internal error; see the portal's log", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write(b.Bytes()) // a disconnected client is not an error
}

func (s *server) notFound(w http.ResponseWriter, r *http.Request, reason string) {
	s.render(w, r, http.StatusNotFound, "missing", "Not found", "", reason)
}
