// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// party is the state that clients, providers and verifiers of services have in common. A party that is not tied to one
// device follows all services.
type party struct {
	brokerClient
	account       *client.Account
	accountRecord account
	deviceOwner   uint64
	servesCameras bool // the party serves camera services instead of those for readings
	// offersOwnDevice makes the party also follow the services for which it could offer its device. It applies only while
	// the account owns the device.
	offersOwnDevice bool
	// namedServicesOnly makes the device's owner follow only the services in which another account requests this specific
	// device.
	namedServicesOnly bool
	// auditsHiredSensor makes the party also follow the services that hire the device as a sensor, whoever owns the
	// device.
	auditsHiredSensor bool
	// followsAfterDeviceSale, if set, reports whether to keep following a service after the service's client has sold the
	// device.
	followsAfterDeviceSale func(*service) bool
	// usesForeignDevices is set if other accounts choose the devices that this party connects to. Those accounts then
	// also choose the brokers.
	usesForeignDevices bool
	portals            []*client.Client // one for each portal in the user's list
	listCaches         sync.Map         // maps each API path to its listCache
}

// These types hold the fields of the portal's responses that a party uses.
type (
	account struct {
		Key        hash
		Roles      []string
		Org        uint32
		Balance    uint64 `json:",string"`
		FreeStake  uint64 `json:",string"`
		Reputation uint16 `json:"rep"`
	}
	service struct {
		Service    id
		SpecHash   hash
		QMin       uint16
		DelayMS    uint16
		UptimeBps  uint16
		PriceMax   uint64 `json:",string"`
		EpochMS    uint32
		Epochs     uint32
		Mechanism  string
		SampleK    uint16
		MinStake   uint64 `json:",string"`
		PanelFee   uint64 `json:",string"`
		State      string
		Active     uint64 `json:",string"`
		Start      uint64 `json:",string"`
		Epoch      uint32
		NextEdge   uint64 `json:",string"`
		Judged     uint32
		LastSwitch uint32
		BonusPool  uint64 `json:",string"`
		Auditor    uint64 `json:",string"`
		IntervalMS uint64 `json:",string"`
		Client     uint64 `json:",string"`
		Budget     uint64 `json:",string"`
		Trust      uint32
		Hire       bool
		Resolution uint16
		District   market.BBox
		Quorum     uint8 // 0 unless voters enrol
		Notice     bool
		Roster     struct{ Voters []enrolment }
		Idle       uint32
		// These fields exist since rules version 7.
		HoldRate, Deposit, Posted uint64 `json:",string"`
		Device                    id
	}
	enrolment struct {
		Voter uint64 `json:",string"`
		Until uint32
	}
	offer struct {
		Service   id
		Device    id
		Notice    bool
		Price     uint64 `json:",string"`
		Stake     uint64 `json:",string"`
		State     string
		UnlockAt  uint64 `json:",string"`
		Repriced  bool
		NextPrice uint64   `json:",string"`
		Verdicts  []string // newest first
		Unpaid    uint8
		Lost      uint64 `json:",string"`
		Penalised bool
	}
	verdictRecord struct {
		Provider uint64 `json:",string"`
		Price    uint64 `json:",string"`
		State    string
		Verdict  string
		QBucket  uint16
		Cause    string
		Slashed  uint64 `json:",string"`
	}
)

// isEnrolled reports whether a voter is enrolled to vote in the next epoch.
func (s *service) isEnrolled(voter uint64) bool {
	return slices.Contains(s.Roster.Voters, enrolment{Voter: voter})
}

// isOnRoster is like isEnrolled, but is also true for a voter that is leaving the service.
func (s *service) isOnRoster(voter uint64) bool {
	return slices.ContainsFunc(s.Roster.Voters, func(e enrolment) bool { return e.Voter == voter })
}

// hasNextEpoch reports whether another epoch will begin.
func (s *service) hasNextEpoch() bool { return s.State == "open" || s.Epochs-s.Epoch > 1 }

// newParty looks up the account of the given key, and checks the device. If a role is given, the account must have that
// role. The device's owner needs no provider role.
func newParty(ctx context.Context, portal string, key [32]byte, id market.ID, role string, log *slog.Logger) (*party, error) {
	p := &party{brokerClient: brokerClient{client: client.New(portal), log: log, device: id, key: key}}
	for url := range strings.SplitSeq(portal, ",") {
		p.portals = append(p.portals, client.New(url))
	}
	if _, err := p.awaitStatus(ctx); err != nil {
		return nil, err
	}
	var err error
	if p.account, err = p.client.Account(ctx, key); err != nil {
		return nil, err
	}
	if p.accountRecord, err = p.readAccount(ctx, p.account.Number); err != nil {
		return nil, err
	}
	if id == (market.ID{}) && role == "" {
		return p, nil
	}
	d, err := fetchDevice(ctx, p.client, id)
	if p.auditsHiredSensor = role == "auditor"; err == nil && role != "" && !slices.Contains(p.accountRecord.Roles, role) {
		lacks := fmt.Sprintf("account %d lacks the role %s, which a registrar gives when it opens an account",
			p.account.Number, role)
		if p.namedServicesOnly = role == "provider" && d.Owner == p.account.Number; !p.namedServicesOnly {
			return nil, errors.New(lacks)
		}
		err = requireRulesVersion(ctx, p.client, namedDeviceRulesVersion, lacks+"; an owner's offer without it")
	}
	// Check the broker only if a role was given. A voter must be able to reveal votes and abstain without a broker.
	if err == nil && role != "" {
		err = p.checkBroker(ctx, id, d.TDHash)
	}
	if err != nil {
		return nil, fmt.Errorf("device %x: %w", id, err)
	}
	p.deviceOwner = d.Owner
	return p, nil
}

func (p *party) readAccount(ctx context.Context, number uint64) (x account, err error) {
	err = getWithRetry(ctx, p.client, fmt.Sprintf("/v1/accounts/%d", number), &x)
	return x, err
}

// accountCache holds the accounts that a party has read in one pass over the services. Any account can post a thousand
// services, so a request for each service would keep the party from its running services for many seconds.
type accountCache map[uint64]account

func (c accountCache) read(ctx context.Context, p *party, number uint64) (x account, err error) {
	x, cached := c[number]
	if cached {
		return x, nil
	}
	if x, err = p.readAccount(ctx, number); err == nil {
		c[number] = x
	}
	return x, err
}

// fetchOffer returns a provider's offer, which is zero if there is none.
func (p *party) fetchOffer(ctx context.Context, s *service, provider uint64) (o offer, err error) {
	if err = getWithRetry(ctx, p.client, fmt.Sprintf("/v1/services/%x/offers/%d", s.Service, provider), &o); isNotFound(err) {
		err = nil
	}
	return o, err
}

// fetchServices returns the party's services that have not ended.
func (p *party) fetchServices(ctx context.Context) (list []service, applied uint64, err error) {
	var d device
	path, unbound := "/v1/services?limit=500", p.device == market.ID{}
	if !unbound {
		if d, err = fetchDevice(ctx, p.client, p.device); err != nil { // reread the device, which may have been sold
			return nil, 0, err
		}
		if p.deviceOwner = d.Owner; p.followsAfterDeviceSale == nil && !p.auditsHiredSensor &&
			(!p.offersOwnDevice || d.Owner != p.account.Number) {
			path += fmt.Sprintf("&client=%d", d.Owner)
		}
	}
	seen := make(map[id]bool)
	for _, state := range []string{"open", "active"} {
		found, at, err := fetchList(ctx, p, path+"&state="+state, func(s *service) string {
			if !unbound && !s.Hire {
				s.Resolution = feed.Resolution(p.device, market.Hash(s.SpecHash))
			}
			if s.State != state || !unbound && !p.matches(s, &d) {
				return ""
			}
			return fmt.Sprintf("/v1/services/%x", s.Service)
		})
		if err != nil {
			return nil, 0, err
		}
		for _, s := range found {
			if !seen[s.Service] {
				list, seen[s.Service] = append(list, s), true
			}
		}
		applied = cmp.Or(applied, at)
	}
	return list, applied, nil
}

// matches reports whether a service requests what the party's device delivers.
func (p *party) matches(s *service, d *device) bool {
	switch self := p.account.Number; {
	case s.Device != id(p.device) && (p.namedServicesOnly || s.Device != id{}):
		return false
	// Any account can post a service, so measure only the services that the device's owner has accepted.
	case s.Hire && p.auditsHiredSensor:
		return s.hiresSensor() && s.State == "active"
	case s.Hire:
		terms := market.Service{Hire: true, District: s.District}
		fits := terms.Accepts(&market.Device{Owner: d.Owner, Lat: d.Lat, Lon: d.Lon, Revoked: d.Revoked}, self)
		delivers := p.servesCameras && s.Resolution != 0 || !p.servesCameras && s.hiresSensor()
		return p.offersOwnDevice && delivers && s.Client != self && (fits == market.OK || s.Active == self)
	case s.Client != d.Owner:
		return s.Resolution != 0 && p.followsAfterDeviceSale != nil && p.followsAfterDeviceSale(s)
	case p.servesCameras:
		return s.Resolution != 0
	}
	return s.SpecHash == hash(feed.Want(p.device))
}

// serviceEvents streams the service events that follow the given ledger position, until ctx ends. A Resync event means
// that events may have been missed.
func (p *party) serviceEvents(ctx context.Context, applied uint64) <-chan client.Event {
	out := make(chan client.Event)
	go func() {
		after := fmt.Sprint(applied)
		for ctx.Err() == nil {
			for e, err := range p.client.Events(ctx, "type=servicePosted,serviceEnded,providerSelected,offerWithdrawn,verdictGiven", after) {
				if ctx.Err() != nil {
					return
				}
				if err != nil {
					p.log.Warn("cannot read the portal's event stream; retrying", "error", err)
					// keep the position, so that the next connection misses no events
					e = client.Event{Type: client.Resync, ID: after}
				}
				after = e.ID
				select {
				case out <- e:
				case <-ctx.Done():
					return
				}
			}
			_ = ctxtime.Sleep(ctx, time.Second)
		}
	}()
	return out
}

// afterLedgerTime returns a channel that fires at the given ledger time or after one second, whichever is sooner. The
// wait is capped because clocks can be adjusted and the portal's time may have been wrong.
func afterLedgerTime(now, at uint64) <-chan time.Time {
	return time.After(min(time.Duration(max(now, at)-now)*time.Millisecond, time.Second))
}
