// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// party is an account that has to do with the readings of a device by the services that the device's owner asks for.
type party struct {
	station
	account *client.Account
	self    account
	owner   uint64
	cameras bool // the party serves camera services instead of those for readings
}

// What a party needs of the portal's answers.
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
	}
	offer struct {
		Price     uint64 `json:",string"`
		Stake     uint64 `json:",string"`
		State     string
		UnlockAt  uint64 `json:",string"`
		Repriced  bool
		NextPrice uint64 `json:",string"`
	}
	judgement struct {
		Provider uint64 `json:",string"`
		Price    uint64 `json:",string"`
		State    string
		Verdict  string
		QBucket  uint16
		Slashed  uint64 `json:",string"`
	}
)

// newParty finds the account, which must have the role if one is given, and where the readings of the device are.
func newParty(ctx context.Context, portal string, key [32]byte, id market.ID, role string, log *slog.Logger) (*party, error) {
	p := &party{station: station{client: client.New(portal), log: log, device: id, key: key}}
	if _, err := p.status(ctx); err != nil {
		return nil, err
	}
	var err error
	if p.account, err = p.client.Account(ctx, key); err != nil {
		return nil, err
	}
	if p.self, err = p.read(ctx, p.account.Number); err != nil {
		return nil, err
	}
	if role != "" && !slices.Contains(p.self.Roles, role) {
		return nil, fmt.Errorf("account %d lacks the role %s, which a registrar gives when it opens an account", p.account.Number, role)
	}
	p.user = feed.Party(p.account.Number, id)
	var d device
	if d, p.where, err = find(ctx, p.client, id); err != nil {
		return nil, fmt.Errorf("device %x: %w", id, err)
	}
	p.owner = d.Owner
	return p, nil
}

func (p *party) read(ctx context.Context, number uint64) (x account, err error) {
	err = ask(ctx, p.client, fmt.Sprintf("/v1/accounts/%d", number), &x)
	return x, err
}

// services returns those that keep the readings of the device coming and have not ended.
func (p *party) services(ctx context.Context) (list []service, applied uint64, err error) {
	var d device // it may have been sold, and with it goes what its services are worth
	if err = ask(ctx, p.client, fmt.Sprintf("/v1/devices/%x", p.device), &d); err != nil {
		return nil, 0, err
	}
	p.owner = d.Owner
	want := hash(feed.Want(p.device))
	for _, state := range []string{"open", "active"} {
		at, err := all(ctx, p.client, fmt.Sprintf("/v1/services?limit=500&client=%d&state=%s", p.owner, state), func(s service) {
			wanted := s.SpecHash == want
			if p.cameras {
				wanted = feed.Resolution(p.device, market.Hash(s.SpecHash)) != 0
			}
			if wanted && !slices.ContainsFunc(list, func(x service) bool { return x.Service == s.Service }) {
				list = append(list, s)
			}
		})
		if err != nil {
			return nil, 0, err
		}
		if applied == 0 {
			applied = at
		}
	}
	return list, applied, nil
}

// news are the events of services after a place in the order, until ctx ends. Resync says that some may be missing.
func (p *party) news(ctx context.Context, applied uint64) <-chan client.Event {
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
					e = client.Event{Type: client.Resync, ID: after} // what happens until the next connection must not be missing
				}
				after = e.ID
				select {
				case out <- e:
				case <-ctx.Done():
					return
				}
			}
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
		}
	}()
	return out
}

// until waits for a time of the ledger, but at most a second: clocks are set, and a portal may have been wrong.
func until(now, at uint64) <-chan time.Time {
	return time.After(min(time.Duration(max(now, at)-now)*time.Millisecond, time.Second))
}
