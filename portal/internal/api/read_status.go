// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"encoding/hex"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

const yamlMediaType = "application/yaml"

func hexOf(b []byte) string         { return hex.EncodeToString(b) }
func formatDecimal(v uint64) string { return strconv.FormatUint(v, 10) }

// overview is the response to GET /v1/status.
type overview struct {
	Chain          uint32
	Genesis        market.Hash `doc:"Fingerprint of the genesis file."`
	Cluster        uint64      `json:"cluster,omitempty" doc:"Cluster ID, included in all validator signatures."`
	Applied        uint64      `doc:"Number of applied operations, as in certificates. A bundle of transactions counts as one."`
	Position       uint64      `doc:"Like applied, but counts each transaction of a bundle. Parameters take effect at a position."`
	Time           uint64      `doc:"The ledger's time in ms."`
	Origin         string      `json:"origin,omitempty" doc:"Add a current or future ledger time to get its date. Moves forward after an outage."`
	Behind         *uint64     `json:"behind,omitempty" doc:"How far the ledger's time is behind the clock of this portal, in ms."`
	Stalled        uint64      `json:"stalled,omitempty" doc:"The part of behind that will not count if the ledger is down, in ms."`
	Paused         uint64      `json:"paused,omitempty" doc:"For how long ledger time stood still in past outages, in ms."`
	CertificateAge *uint64     `json:"certificateAge,omitempty" doc:"How long ago the last block arrived, in ms."`
	ProvedAge      *uint64     `json:"provedAge,omitempty" doc:"Time since a quorum of validators vouched for the state, in ms; absent without a proof."`
	Validators     *validators `json:"validators,omitempty"`
	Follower       *follower   `json:"follower,omitempty" doc:"Replaces validators if the portal runs with --follow."`
	Unproven       string      `json:"unproven,omitempty" doc:"Name of the protocol, if it produces no certificates; responses then have no proofs."`
	Broker         *Broker     `json:"broker,omitempty"`
}

// Broker describes the MQTT broker through which devices publish their readings to buyers.
type Broker struct {
	Address string     `doc:"Of MQTT."`
	Key     market.Key `doc:"X25519 key that buyers seal their credentials to. Take it from the description of the device, whose hash the ledger has."`

	AccountPasswords bool `doc:"Whether the broker accepts the password derived from its key and an account's key."`
	BoundPasswords   bool `doc:"Whether the broker accepts passwords that are bound to its address."`
}

type validators struct{ Up, All int }

type follower struct {
	Uplink string `doc:"up; down if the follower has no upstream; unreachable; invalid if its data fails verification."`
	Age    uint64 `doc:"Age of the state in ms: the greater of behind and certificateAge."`
}

// ageHeader is the HTTP header that repeats the value of follower.Age in every response.
const ageHeader = "Edgebft-Age-Ms"

func (s *server) stateAgeMS() uint64 {
	return uint64(s.ledger.Age(s.options.Origin(), s.options.Now()).Milliseconds())
}

// params holds the ledger parameters that administrators can change, by name.
type params struct {
	Applied  uint64
	Position uint64 `doc:"Position of the last transaction; see /v1/status."`
	Params   map[string]uint64
}

// vocabulary maps names to the numeric codes that the ledger stores.
type vocabulary struct {
	Classes      map[string]uint32
	Capabilities map[string]uint32 `doc:"Bits of caps, from 0."`
	Attributes   map[string]uint32
	Units        map[string]uint32 `doc:"Of readings."`
}

func toUint32Map(names map[string]int64) map[string]uint32 {
	m := make(map[string]uint32, len(names))
	for name, n := range names {
		m[name] = uint32(n)
	}
	return m
}

type totals struct {
	market.Totals
	Models   uint64
	Services uint64 `doc:"Includes ended services, just as auctions includes ended auctions."`
	Auctions uint64
	recordMeta
}

func (s *server) addStatusRoutes() {
	registerGet(s, "status", "/v1/status", "Get the marketplace status", func(*struct{}) (overview, error) {
		x := overview{
			Genesis: s.options.Genesis, Cluster: s.options.Cluster, Broker: s.options.Broker, Unproven: s.options.Unproven,
		}
		var maxAdvance, lead uint64
		s.ledger.View(func(v *ledger.View) {
			x.Chain, x.Applied, x.Time, x.Paused = v.Chain(), v.Version(), v.Now(), v.Clock().Paused
			x.Position, maxAdvance, lead = v.Position(), v.MaxAdvance(market.Forever), v.LastTick().Lead
		})
		x.ProvedAge = s.provedAgeMS()
		now := s.options.Now()
		if s.options.Origin != nil {
			origin := s.options.Origin().Add((time.Duration(x.Paused) - time.Duration(lead)) * time.Millisecond)
			x.Origin = origin.UTC().Format(time.RFC3339Nano)
			behind := uint64(max(0, now.Sub(origin).Milliseconds()-int64(x.Time)))
			x.Behind, x.Stalled = &behind, behind-min(behind, maxAdvance)
		}
		if s.options.Certified != nil {
			if at := s.options.Certified(); !at.IsZero() {
				age := uint64(max(0, now.Sub(at).Milliseconds()))
				x.CertificateAge = &age
			}
		}
		if s.options.Uplink != nil {
			x.Follower = &follower{string(s.options.Uplink()), s.stateAgeMS()}
		}
		if s.options.Validators != nil {
			x.Validators = new(validators)
			x.Validators.Up, x.Validators.All = s.options.Validators()
		}
		return x, nil
	})
	if s.options.Founded != nil {
		huma.Register(s.api, huma.Operation{
			OperationID: "genesis", Method: http.MethodGet, Path: "/v1/genesis", Summary: "Get the genesis file",
			Description:                  "Its SHA-256 is the genesis fingerprint. It has the keys of the validators (verify), and how many of them may be faulty (f).",
			RejectUnknownQueryParameters: true,
			Responses:                    map[string]*huma.Response{"200": {Description: "genesis.yaml", Content: map[string]*huma.MediaType{yamlMediaType: {}}}},
		}, func(context.Context, *struct{}) (*rawResponse, error) {
			return &rawResponse{yamlMediaType, s.options.Founded}, nil
		})
	}
	registerGet(s, "params", "/v1/params", "Get the parameters in effect for the next transaction", func(*struct{}) (params, error) {
		x := params{Params: make(map[string]uint64)}
		s.ledger.View(func(v *ledger.View) {
			x.Applied, x.Position = v.Version(), v.Position()
			for _, p := range market.Params() {
				x.Params[p.String()] = v.Param(p)
			}
		})
		return x, nil
	})
	registerGet(s, "clock", "/v1/clock", "Get the ledger time; verify its proof first to detect stale responses", func(in *About) (x clock, err error) {
		x.ClockRecord, x.recordMeta, err = readRecord(s, "clock", *in, recordQuery[market.Clock]{
			market.QueryClock,
			nil,
			func(v *ledger.View) (market.Clock, bool) { return v.Clock(), true },
		})
		return x, err
	})
	registerGet(s, "vocabulary", "/v1/vocabulary", "Get the names of classes, capabilities and attributes of devices, and of units", func(*struct{}) (vocabulary, error) {
		v := &s.options.Vocabulary
		return vocabulary{toUint32Map(v.Classes), toUint32Map(v.Capabilities), toUint32Map(v.Attributes), toUint32Map(v.Units)}, nil
	})
	registerGet(s, "totals", "/v1/totals", "Get token totals and record counts", func(*struct{}) (x totals, err error) {
		s.totalsCache.Lock()
		defer s.totalsCache.Unlock()
		s.ledger.View(func(v *ledger.View) {
			// Cached, because Totals scans every account.
			if last := &s.totalsCache.last; last.Applied != v.Version() || last.Accounts == 0 {
				last.Totals, last.Applied = v.Totals(), v.Version()
				last.Models, last.Services, last.Auctions = uint64(len(v.Models)), uint64(len(v.Services)), uint64(v.AllAuctions.Len())
			}
		})
		return s.totalsCache.last, nil
	})
	registerGet(s, "certificate", "/v1/certificate", "Get the certificate of the latest block", func(*struct{}) (x certificate, err error) {
		s.ledger.View(func(v *ledger.View) { x = certificateOf(&v.Certificate) })
		if len(x.Signatures) == 0 {
			err = &problem{Status: http.StatusNotFound, Detail: s.noProofReason()}
		}
		return x, err
	})
}
