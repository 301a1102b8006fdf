// SPDX-License-Identifier: Apache-2.0

// Package api is the portal's HTTP and JSON API, on top of the local ledger copy (package ledger) and the submission
// queue (package order).
//
// Reads reflect the last certified block, which every response identifies. With ?proof=1 a record includes a proof for
// clients that trust only the validators. Writes carry their own signatures, so there are no logins, cookies or
// cross-site request forgery. Errors are problem details (RFC 9457) that include a remedy.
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

	"github.com/edgebft/edgebft/internal/service/followhost"
	"github.com/edgebft/edgebft/portal/internal/exchange"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/monitor"
	"github.com/edgebft/edgebft/portal/internal/nickname"
	"github.com/edgebft/edgebft/portal/internal/order"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/portal/internal/relay"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// Options of the interface. Zero values are the defaults.
type Options struct {
	// Genesis is the hash that people compared before the marketplace began.
	Genesis market.Hash
	// Founded is the file with that hash, from which people learn the keys of the validators; Cluster is the number that these sign.
	Founded []byte
	Cluster uint64
	// Unproven names the protocol if it makes no certificates, so that nothing can be proven; empty if it does.
	Unproven string
	// Validators is how many can be reached, and how many there are.
	Validators func() (up, all int)
	// Epochs returns the first record of the validators, and the links to the present one.
	Epochs func() (*epoch.Record, []epoch.Link)
	// Uplink is set if the portal takes its blocks from a follower. It requires Origin.
	Uplink func() monitor.Uplink
	// Federation, if set, serves /v1/federation. CanFederate, if set, returns why the ledger cannot be a hub or a site.
	Federation  *exchange.Uplink
	CanFederate func() error
	// ProvedAge returns the time since a quorum of validators vouched for the state, if one has.
	ProvedAge func() (time.Duration, bool)
	// Await waits until the state meets the demand of a read.
	Await func(context.Context, followhost.Demand) error
	// Certified is when the last block arrived here.
	Certified func() time.Time
	// Broker is where readings come from; nil if there is none here.
	Broker *Broker
	// Live are its readings and frames, for HTTP clients.
	Live *Live
	// Relay connects payers to devices that sell single readings.
	Relay *relay.Relay
	// LastHeard returns when the broker last received a message from a device, or the zero time if there was none
	// after since. It is nil without a broker.
	LastHeard func(device market.ID) (at, since time.Time)
	// Origin is the moment that the ledger's time counts from.
	Origin func() time.Time
	// Vocabulary names classes, capabilities and attributes of devices.
	Vocabulary founding.Vocabulary
	// Names stores the display names of accounts; without it, they cannot choose any.
	Names *nickname.Store

	// Things is the directory of Thing Descriptions; without one, none are kept. ThingsBytes bounds it (256 MiB), and a sixteenth of that
	// the schemas of models in it.
	Things      string
	ThingsBytes int64
	// Peers, if set, supplies missing descriptions until it is closed.
	Peers *thing.Peers

	// Wait is how long a write waits for its result (10 s) before the client is told to ask again.
	Wait time.Duration
	// Body bounds what a client sends, in bytes (64 KiB). Slow is how long it may take for that, and for taking an answer (15 s).
	Body int64
	Slow time.Duration
	// Reads an address may make in a second (100), Writes an account (20), Streams an address may have open (4).
	Reads, Writes float64
	Streams       int
	// Beat is the time between two signs of life on a stream (15 s).
	Beat time.Duration
	// Address tells clients apart; it is that of the connection unless a proxy stands before the portal.
	Address func(*http.Request) string

	// Log hears of mistakes of ours. It is slog.Default() unless given.
	Log *slog.Logger

	// Now and After are the clock, of package time but in tests.
	Now   func() time.Time
	After func(time.Duration) <-chan time.Time
}

func or[T comparable](v *T, usual T) {
	var zero T
	if *v == zero {
		*v = usual
	}
}

func (o *Options) complete() {
	or(&o.ThingsBytes, 256<<20)
	or(&o.Wait, 10*time.Second)
	or(&o.Body, 64<<10)
	or(&o.Slow, 15*time.Second)
	or(&o.Reads, 100)
	or(&o.Writes, 20)
	or(&o.Streams, 4)
	or(&o.Beat, 15*time.Second)
	if o.Log == nil {
		o.Log = slog.Default()
	}
	if o.Address == nil {
		o.Address = remote
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.After == nil {
		o.After = time.After
	}
}

// server answers requests.
type server struct {
	o        Options
	ledger   *ledger.Ledger
	sender   order.Sender
	mux      *http.ServeMux
	api      huma.API
	reads    *limits[string]
	writes   *limits[uint64]
	streams  counts
	outcomes outcomes
	drafts   drafts
	tunnels  counts
	things   *thing.Store
	schemas  *thing.Store // of models
	// The limits of serveExchange.
	exchanges      *limits[relayer]
	largeExchanges counts
	// batchTurns serialize the batches of an address; see submitBatch.
	batchTurns [256]sync.Mutex
	// enrolments are newcomers and what registrars say of them.
	enrolments enrolments
	totals     struct {
		sync.Mutex
		last totals
	}
}

// New returns the interface: /v1/, /problems/ and /openapi.json. Streams end with the contexts of their requests, so that the
// process ends them by its http.Server's BaseContext.
func New(l *ledger.Ledger, s order.Sender, o Options) (http.Handler, error) {
	o.complete()
	x := &server{
		o: o, ledger: l, sender: s, mux: http.NewServeMux(),
		reads: newLimits[string](o.Reads), writes: newLimits[uint64](o.Writes),
	}
	if o.Things != "" {
		var err error
		if x.things, err = thing.Open(o.Things, o.ThingsBytes); err != nil {
			return nil, err
		}
		if x.schemas, err = thing.Open(filepath.Join(o.Things, "schemas"), o.ThingsBytes/16); err != nil {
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
		Formats:       map[string]huma.Format{"application/json": inPlain, "json": inPlain}, // the second one is of problems
		DefaultFormat: "application/json",
		Transformers:  []huma.Transformer{x.ownProblem},
	})
	x.addStatus()
	x.addEpochs()
	x.addProblems()
	x.addAccounts()
	x.addNames()
	x.addDevices()
	x.addDeviceKeys()
	x.addGrants()
	x.addActivity()
	x.addAuctions()
	x.addServices()
	x.addCharging()
	x.addEnergy()
	x.addParcels()
	x.addCovers()
	x.addFirmware()
	x.addFederation()
	x.addWrites()
	x.addBatches()
	x.addEncodings()
	x.addDrafts()
	x.addEnrolments()
	x.addEvents()
	x.addThings()
	x.addLive()
	x.addPromises()
	x.addTunnels()
	completeDocument(x.api.OpenAPI())
	document, err := json.Marshal(x.api.OpenAPI())
	if err != nil {
		return nil, err
	}
	x.mux.HandleFunc("GET /openapi.json", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/openapi+json")
		_, _ = w.Write(append(document, '\n'))
	})
	return x, nil
}

// inPlain is how bodies are written and read.
var inPlain = huma.Format{
	Marshal: func(w io.Writer, v any) error {
		_, _ = w.Write(append(plain.Append(nil, v), '\n')) // a client that left is no fault
		return nil
	},
	Unmarshal: func(data []byte, into any) error {
		if v, ok := into.(*any); ok { // without a type there is nothing to know
			return json.Unmarshal(data, v)
		}
		return plain.Unmarshal(data, into)
	},
}

// answer is what most requests get.
type answer[B any] struct{ Body B }

// get adds a read. Its name is that of the operation in the document.
func get[I, B any](s *server, name, path, summary string, f func(*I) (B, error)) {
	huma.Register(s.api, huma.Operation{
		OperationID: name, Method: http.MethodGet, Path: path, Summary: summary, RejectUnknownQueryParameters: true,
	}, func(_ context.Context, in *I) (*answer[B], error) {
		body, err := f(in)
		if err != nil {
			return nil, err
		}
		return &answer[B]{body}, nil
	})
}

// found is what an answer about one record ends with. In lists, the page says it.
type found struct {
	Applied uint64 `json:"applied,omitempty" doc:"Number of applied operations that the response reflects."`
	Proof   *proof `json:"proof,omitempty"`
}

// About are the options of reads of one record.
type About struct {
	Proof bool `query:"proof" doc:"Include the record's bytes, its Merkle path, and the certificate."`
}

// row says how to find a record: its kind and key for a proof, and a shorter way for those who do not want one.
type row[R any] struct {
	kind market.QueryKind
	key  []any
	get  func(*ledger.View) (R, bool)
}

// record finds a record, or says that there is none, proven too if that was asked for.
func record[R any, P interface {
	*R
	market.Record
}](s *server, name string, prove About, q row[R]) (R, found, error) {
	var r R
	var f found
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
		return r, f, absent(name, f)
	}
	return r, f, nil
}

// byID is record for one that has an id and no other key.
func byID[R any, P interface {
	*R
	market.Record
}](s *server, name string, prove About, kind market.QueryKind, id market.ID, get func(*market.State, market.ID) (R, bool)) (R, found, error) {
	return record[R, P](s, name, prove, row[R]{kind, []any{id}, func(v *ledger.View) (R, bool) { return get(v.State, id) }})
}

// unproven says why there is no proof yet, or never one.
func (s *server) unproven() string {
	if s.o.Unproven != "" {
		return fmt.Sprintf("the protocol of this marketplace, %s, makes no certificates, and so there are no proofs: compare this portal with another one", s.o.Unproven)
	}
	return "there is no certified block yet, and so no proof: send a transaction first"
}
