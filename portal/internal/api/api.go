// SPDX-License-Identifier: Apache-2.0

// Package api is the portal's HTTP and JSON API, on top of the local ledger copy (package ledger) and the submission
// queue (package order).
//
// A read returns the state after the last certified block, and every response identifies that block. With ?proof=1, a
// record includes a proof for clients that trust only the validators. Each write request carries its own signatures, so
// there are no logins, cookies or cross-site request forgery. Errors are problem details (RFC 9457) that include a
// remedy.
//
// Each file holds one group of routes: transactions (write.go), multi-signature drafts (draft.go), records and lists
// (read_*.go), proofs, events and Thing Descriptions. serve.go is the middleware for all requests.
package api

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/edgebft/edgebft/internal/server/followhost"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/exchange"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/monitor"
	"github.com/edgebft/edgebft/portal/internal/nickname"
	"github.com/edgebft/edgebft/portal/internal/order"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// Options configures the API. Zero values select the defaults, which are given in parentheses.
type Options struct {
	// Genesis is the fingerprint of the genesis file, which the participants compared before the marketplace started.
	Genesis market.Hash
	// Founded is the genesis file, from which clients take the validators' keys. Cluster is the cluster ID that every
	// validator signature covers.
	Founded []byte
	Cluster uint64
	// Unproven is the name of the consensus protocol if that protocol produces no certificates, in which case the portal
	// cannot provide proofs. Otherwise Unproven is empty.
	Unproven string
	// Validators returns the number of reachable validators and the total number.
	Validators func() (up, all int)
	// Epochs returns the record of the first epoch's validators, and the signed reconfigurations (links) that lead from
	// that epoch to the current epoch.
	Epochs func() (*epoch.Record, []epoch.Link)
	// Uplink returns the state of the connection through a follower. It is set only if the portal takes its blocks from a
	// follower, and Origin must then be set too.
	Uplink func() monitor.Uplink
	// Federation, if set, serves /v1/federation. CanFederate, if set, returns an error if this ledger cannot take part in
	// a federation as a hub or a site.
	Federation  *exchange.Uplink
	CanFederate func() error
	// ProvedAge returns the time since a quorum of validators confirmed that the portal's state was current. It returns
	// false if the portal has no such proof.
	ProvedAge func() (time.Duration, bool)
	// Await waits until the state satisfies the limits on height and age that a read request specifies.
	Await func(context.Context, followhost.Demand) error
	// Certified returns the time at which the latest block arrived at this portal.
	Certified func() time.Time
	// Broker describes the portal's MQTT broker. It is nil if the portal has none.
	Broker *Broker
	// Live provides the broker's readings and camera frames to HTTP clients.
	Live *Live
	// Relay connects payers to devices that sell single readings.
	Relay *devicerelay.Relay
	// LastHeard returns the time at which the broker last received a message from a device, and the time at which the
	// broker's records begin. The first time is zero if no message is recorded. LastHeard is nil if the portal has no
	// broker.
	LastHeard func(device market.ID) (at, since time.Time)
	// Origin returns the wall-clock time from which ledger time is counted.
	Origin func() time.Time
	// Vocabulary names classes, capabilities and attributes of devices.
	Vocabulary founding.Vocabulary
	// Names stores the display names of accounts. If Names is nil, accounts cannot choose a display name.
	Names *nickname.Store

	// Things is the path of the directory that stores Thing Descriptions. If Things is "", no descriptions are stored.
	// ThingsBytes limits their total size (256 MiB). Model schemas, in a subdirectory, are limited to ThingsBytes/16.
	Things      string
	ThingsBytes int64
	// Peers, if set, fetches missing Thing Descriptions from other portals. Fetching continues until Peers is closed.
	Peers *thing.Peers

	// Wait is how long a write waits for its result (10 s) before the client is told to poll.
	Wait time.Duration
	// Body is the maximum size of a request body in bytes (64 KiB). Slow is the timeout for reading the body, and again
	// for writing the response (15 s).
	Body int64
	Slow time.Duration
	// Reads is the maximum number of requests per second from one client address (100). Writes is the maximum number of
	// transactions per second from one account (20). Streams is the maximum number of open streams per client address
	// (4).
	Reads, Writes float64
	Streams       int
	// Beat is the heartbeat interval of a stream (15 s).
	Beat time.Duration
	// Address identifies the client of a request. It defaults to the remote address. Set Address if the portal runs
	// behind a reverse proxy.
	Address func(*http.Request) string

	// Log receives internal errors. It defaults to slog.Default().
	Log *slog.Logger

	// Now and After default to time.Now and time.After. Tests replace them.
	Now   func() time.Time
	After func(time.Duration) <-chan time.Time
}

func setDefault[T comparable](v *T, fallback T) {
	var zero T
	if *v == zero {
		*v = fallback
	}
}

func (o *Options) setDefaults() {
	setDefault(&o.ThingsBytes, 256<<20)
	setDefault(&o.Wait, 10*time.Second)
	setDefault(&o.Body, 64<<10)
	setDefault(&o.Slow, 15*time.Second)
	setDefault(&o.Reads, 100)
	setDefault(&o.Writes, 20)
	setDefault(&o.Streams, 4)
	setDefault(&o.Beat, 15*time.Second)
	if o.Log == nil {
		o.Log = slog.Default()
	}
	if o.Address == nil {
		o.Address = remoteAddress
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.After == nil {
		o.After = time.After
	}
}

// server is the API's HTTP handler.
type server struct {
	options          Options
	ledger           *ledger.Ledger
	sender           order.Sender
	mux              *http.ServeMux
	api              huma.API
	readLimits       *rateLimits[string]
	writeLimits      *rateLimits[uint64]
	streamLimits     concurrencyLimits
	outcomes         outcomes
	drafts           drafts
	tunnelLimits     concurrencyLimits
	descriptionStore *thing.Store
	schemaStore      *thing.Store // the JSON Schemas of device models
	// The rate limit and the concurrency limit that serveExchange applies.
	exchangeLimits      *rateLimits[exchangeLimitKey]
	largeExchangeLimits concurrencyLimits
	// batchLocks serialize the batches from each address; see submitBatch.
	batchLocks [256]sync.Mutex
	// enrolments holds the requests for new accounts and the registrars' decisions.
	enrolments  enrolments
	totalsCache struct {
		sync.Mutex
		last totals
	}
}

// New returns the handler for /v1/, /problems/ and /openapi.json. A stream ends when its request's context is
// cancelled, so the caller can end all streams through http.Server.BaseContext.
func New(l *ledger.Ledger, s order.Sender, o Options) (http.Handler, error) {
	o.setDefaults()
	x := &server{
		options: o, ledger: l, sender: s, mux: http.NewServeMux(),
		readLimits: newRateLimits[string](o.Reads), writeLimits: newRateLimits[uint64](o.Writes),
	}
	if o.Things != "" {
		var err error
		if x.descriptionStore, err = thing.Open(o.Things, o.ThingsBytes); err != nil {
			return nil, err
		}
		if x.schemaStore, err = thing.Open(filepath.Join(o.Things, "schemas"), o.ThingsBytes/16); err != nil {
			return nil, err
		}
	}
	schemas := plain.NewSchemas()
	schemas.Describe(huma.ErrorModel{}, problem{})
	x.api = humago.New(x.mux, huma.Config{
		OpenAPI: &huma.OpenAPI{
			OpenAPI: "3.1.0",
			Info: &huma.Info{
				Title:       "edgebft marketplace",
				Version:     "1",
				Description: "64-bit numbers are decimal strings. Amounts are in base units, times in ms of the ledger's time, coordinates in 1/1000 degree.",
			},
			Components: &huma.Components{Schemas: schemas},
		},
		// huma uses the entry "json" for the media type application/problem+json.
		Formats:       map[string]huma.Format{"application/json": plainFormat, "json": plainFormat},
		DefaultFormat: "application/json",
		Transformers:  []huma.Transformer{x.toProblem},
	})
	x.addStatusRoutes()
	x.addEpochRoutes()
	x.addProblemRoutes()
	x.addAccountRoutes()
	x.addNameRoutes()
	x.addDeviceRoutes()
	x.addDeviceKeyRoutes()
	x.addGrantRoutes()
	x.addActivityRoutes()
	x.addAuctionRoutes()
	x.addServiceRoutes()
	x.addChargingRoutes()
	x.addEnergyRoutes()
	x.addParcelRoutes()
	x.addCoverRoutes()
	x.addFirmwareRoutes()
	x.addFederationRoutes()
	x.addWriteRoutes()
	x.addBatchRoutes()
	x.addEncodingRoutes()
	x.addDraftRoutes()
	x.addEnrolmentRoutes()
	x.addEventRoutes()
	x.addThingRoutes()
	x.addLiveRoutes()
	x.addPromiseRoutes()
	x.addTunnelRoutes()
	completeDocument(x.api.OpenAPI())
	x.mux.HandleFunc("GET /openapi.json", documentHandler(x.api.OpenAPI()))
	return x, nil
}

// documentHandler serves the OpenAPI document. It is encoded on the first request, because encoding takes as long as
// setting up all routes.
func documentHandler(document *huma.OpenAPI) http.HandlerFunc {
	encode := sync.OnceValues(func() ([]byte, error) {
		data, err := json.Marshal(document)
		return append(data, '\n'), err
	})
	return func(w http.ResponseWriter, _ *http.Request) {
		data, err := encode()
		if err != nil {
			http.Error(w, "cannot encode the OpenAPI document: "+err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/openapi+json")
		_, _ = w.Write(data)
	}
}

// plainFormat encodes and decodes bodies with package plain.
var plainFormat = huma.Format{
	Marshal: func(w io.Writer, v any) error {
		_, _ = w.Write(append(plain.Append(nil, v), '\n')) // a disconnected client is not an error
		return nil
	},
	Unmarshal: func(data []byte, into any) error {
		if v, ok := into.(*any); ok { // package plain needs a concrete type
			return json.Unmarshal(data, v)
		}
		return plain.Unmarshal(data, into)
	},
}

// bodyResponse is a response with a body and no special headers.
type bodyResponse[B any] struct{ Body B }

// registerGet registers a GET route. name is its operation ID in the OpenAPI document.
func registerGet[I, B any](s *server, name, path, summary string, f func(*I) (B, error)) {
	huma.Register(s.api, huma.Operation{
		OperationID: name, Method: http.MethodGet, Path: path, Summary: summary, RejectUnknownQueryParameters: true,
	}, func(_ context.Context, in *I) (*bodyResponse[B], error) {
		body, err := f(in)
		if err != nil {
			return nil, err
		}
		return &bodyResponse[B]{body}, nil
	})
}

// recordMeta holds the metadata fields at the end of a response with a single record. The items of a list leave these
// fields empty, because the enclosing page has its own Applied field.
type recordMeta struct {
	Applied uint64 `json:"applied,omitempty" doc:"Number of applied operations that the response reflects."`
	Proof   *proof `json:"proof,omitempty"`
}

// About holds the query parameters for reading a single record.
type About struct {
	Proof bool `query:"proof" doc:"Include the record's bytes, its Merkle path, and the certificate."`
}

// recordQuery describes how to read one record. A read with a proof uses the fields kind and key. A read without a
// proof calls the function get.
type recordQuery[R any] struct {
	kind market.QueryKind
	key  []any
	get  func(*ledger.View) (R, bool)
}

// readRecord returns a record, or a 404 problem if it does not exist. If the client asks for a proof, both the record
// and the problem include one.
func readRecord[R any, P interface {
	*R
	market.Record
}](s *server, name string, prove About, q recordQuery[R]) (R, recordMeta, error) {
	var r R
	var f recordMeta
	ok := false
	if prove.Proof {
		var err error
		if f, ok, err = s.prove(q.kind, q.key, P(&r)); err != nil {
			return r, f, err
		}
	} else {
		s.ledger.View(func(v *ledger.View) {
			f.Applied = v.Version()
			r, ok = q.get(v)
		})
	}
	if !ok {
		return r, f, notFound(name, f)
	}
	return r, f, nil
}

// readRecordByID is like [readRecord], but for a record whose only key is its ID.
func readRecordByID[R any, P interface {
	*R
	market.Record
}](s *server, name string, prove About, kind market.QueryKind, id market.ID, get func(*market.State, market.ID) (R, bool)) (R, recordMeta, error) {
	return readRecord[R, P](s, name, prove, recordQuery[R]{kind, []any{id}, func(v *ledger.View) (R, bool) { return get(v.State, id) }})
}

// noProofReason explains why the portal cannot provide proofs yet, or why it never can.
func (s *server) noProofReason() string {
	if s.options.Unproven != "" {
		return fmt.Sprintf("the protocol of this marketplace, %s, makes no certificates, and so there are no proofs: compare this portal with another one", s.options.Unproven)
	}
	return "there is no certified block yet, and so no proof: send a transaction first"
}
