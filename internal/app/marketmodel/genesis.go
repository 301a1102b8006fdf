// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// New returns the model in its genesis state. Package market must already have validated g.
func New(g *market.Genesis) *Ledger {
	l := &Ledger{
		rulesVersion: max(uint64(g.Rules), 1), usesCofactoredVerification: g.Cofactored, readings: make(map[market.ID][]market.Reading),
		ownChainID: g.Chain, replicaAccounts: g.Replicas, f: g.F, usesMinClockReport: g.Minimum,
		adminQuorum: max(g.AdminQuorum, 1),
		treasury:    g.Kitty, nextAccountNumber: g.FirstAccount,
		enclaveMeasurements: make(map[market.GenesisMeasurement]bool), params: make(map[market.Param][]paramSetting),
		accounts: make(map[uint64]*account), makerByModel: make(map[market.ID]uint64),
		devices: make(map[market.ID]*device), lastSlotBySite: make(map[uint32]uint64),
		auctions: make(map[market.ID]*auction), grants: make(map[grantKey]grant), topics: make(map[market.ID]market.Topic),
		services: make(map[market.ID]*service), channels: make(map[market.ID]*channel),
		enclaveCounters: make(map[market.Key]uint64),
		latestFirmware:  make(map[market.ID]market.Firmware), sessions: make(map[market.ID]*session),
		slots:   make(map[market.ID]*energySlot),
		parcels: make(map[market.ID]*parcel), shipments: make(map[market.ID]*shipment), policies: make(map[market.ID]*policy),
		expiryQueue: make(map[expiry]bool), anchorTimes: make(map[anchorKey]uint64),
		beacon: beacon{commits: make(map[beaconCommitmentKey]market.Hash), reveals: make(map[uint16]market.Hash)},
	}
	if l.rulesVersion >= 4 {
		l.params[market.Tier] = []paramSetting{{0, 2}} // a default, which g.Params may override
	}
	for _, p := range g.Params {
		l.params[p.Key] = append(l.params[p.Key], paramSetting{0, p.Value})
	}
	for i := range g.Accounts {
		a := &g.Accounts[i]
		rep := uint64(a.Rep)
		if rep == 0 {
			rep = l.currentParam(market.RepInit)
		}
		l.accounts[a.ID] = &account{
			key: a.Key, firstKey: a.Key, roles: a.Roles, org: a.Org, balance: a.Balance, stake: a.FreeStake,
			credibilityScore: a.Score, reputation: rep,
		}
		if a.Roles&market.Admin != 0 {
			l.adminCount++
		}
		if g.FirstAccount == 0 {
			l.nextAccountNumber = max(l.nextAccountNumber, a.ID+1)
		}
	}
	l.nextAccountNumber = max(l.nextAccountNumber, 1)
	for _, r := range g.Replicas {
		l.accounts[r].roles |= market.Replica
	}
	l.scheduleExpiry(l.currentParam(market.BeaconEpoch), market.ExpireBeaconEpoch, market.ID{})
	l.startBudget(0)
	for _, b := range g.Brokers {
		l.brokers = append(l.brokers, broker{b.Account, b.From, b.Until})
	}
	for _, m := range g.Measurements {
		l.enclaveMeasurements[m] = true
	}
	for _, m := range g.Models {
		l.makerByModel[m.ID] = m.Model.OEM
	}
	for i := range g.Devices {
		x := &g.Devices[i]
		d := l.addDevice(x.Key, x.Model, x.Owner)
		d.isCheckedIn, d.floorPrice, d.gateway = x.CheckedIn, x.MinPrice, x.Gateway
		d.metadata = metadata{x.TDHash, x.Lat, x.Lon, x.Caps, x.Attrs}
	}
	for i := range g.Services {
		x := &g.Services[i]
		v := &service{
			id: x.ID, client: x.Client, terms: x.Post, state: market.ServiceActive, budget: (x.Post.PriceMax + x.Post.PanelFee) * uint64(x.Post.Epochs),
			provider: x.Provider, verdicts: make(map[uint32]*verdict),
			offers: map[uint64]*offer{x.Provider: {price: x.Price, nextPrice: x.Price, stake: x.Stake, endEpoch: uint64(x.Post.Epochs), qualityHistory: []uint64{uint64(x.Q)}}},
		}
		v.hasV8Rules = l.rulesVersion >= 8
		v.hasV5Rules, v.hasV6Rules, v.quorum = l.hasRulesVersion5(), l.rulesVersion >= 6, l.chooseQuorum(x.Client, &x.Post)
		v.offers[x.Provider].device = x.Device
		v.beginEpoch(x.Start)
		v.auditor, _ = l.chooseAuditor(x.Client, &x.Post)
		l.services[x.ID] = v
		l.scheduleExpiry(x.Start+uint64(x.Post.EpochMS), market.ExpireServiceEpoch, x.ID)
	}
	for _, p := range g.Panels {
		voters := slices.Compact(slices.Sorted(slices.Values(p.Voters)))
		if v := l.services[p.Service]; v != nil {
			v.verdicts[p.Epoch] = &verdict{epoch: p.Epoch, panel: voters, votes: make(map[uint64]*vote)}
		}
	}
	for i := range g.Auctions {
		x := &g.Auctions[i]
		d := l.devices[x.Device]
		term, _, _ := l.ownerTerms(d, 0)
		l.startAuction(auction{device: d, requester: d.owner, kind: x.Kind, mode: market.Full, reservePrice: x.Reserve, accessDurationMS: term, commitUntil: x.CommitUntil, revealUntil: x.RevealUntil}, 0, 0)
	}
	for i := range g.Topics {
		t := g.Topics[i].Topic
		t.Device = g.Topics[i].Device
		l.topics[deriveID("BFTMKT/topic/v1", l.ownChainID, t.Device, g.Topics[i].Name)] = t
	}
	for _, x := range g.Channels {
		id := deriveID("BFTMKT/chan/v1", l.ownChainID, x.Payer, x.Payee, uint64(0))
		l.channels[id] = &channel{
			id: id, payer: x.Payer, payee: x.Payee, payerKey: l.accounts[x.Payer].key, deposit: x.Deposit,
			settlePeriodMS: x.Settle, state: market.ChannelOpened,
		}
	}
	for i := range g.Tariffs {
		l.devices[g.Tariffs[i].Station].setTariff(&g.Tariffs[i])
	}
	return l
}

// Compare returns the first difference between a marketplace and the model. It compares the ledger time, the pots
// (pooled funds), and the state of all accounts and objects.
func (l *Ledger) Compare(s *market.State) error {
	if s.Now() != l.now {
		return fmt.Errorf("ledger time is %d ms; it should be %d", s.Now(), l.now)
	}
	for _, x := range l.potBalances() {
		if got := s.Pot(x.pot); got != x.amount {
			return fmt.Errorf("%s has %d; it should have %d", x.pot, got, x.amount)
		}
	}
	for _, acct := range slices.Sorted(maps.Keys(l.accounts)) {
		a := l.accounts[acct]
		got, _ := s.Account(acct)
		want := market.Account{
			Key: a.key, Balance: a.balance, Nonce: a.nonce, Roles: a.roles, Org: a.org, FreeStake: a.stake,
			Score: a.credibilityScore, Rep: uint16(a.reputation),
			Open: got.Open, Unbonds: uint8(len(a.withdrawals)),
		}
		keys := market.KeyChange{Next: a.pendingRekey.key, At: a.pendingRekey.at}
		if a.keyChanged {
			keys.First = a.firstKey
		}
		if got.Keys != nil && *got.Keys == keys || got.Keys == nil && keys == (market.KeyChange{}) {
			want.Keys = got.Keys
		} else {
			want.Keys = &keys
		}
		if got.Last != nil && *got.Last == a.lastReceipt || got.Last == nil && a.lastReceipt == (market.Receipt{}) {
			want.Last = got.Last
		}
		for i, w := range a.withdrawals {
			want.Unbonding[i] = market.Unbonding{Amount: w.amount, Until: w.unlockAt}
		}
		if got != want {
			return fmt.Errorf("account %d is %+v; it should be %+v", acct, got, want)
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(l.grants), func(a, b grantKey) int {
		return cmp.Or(compareIDs(a.object, b.object), cmp.Compare(a.consumer, b.consumer))
	}) {
		if got, _ := s.Grant(k.object, k.consumer); (grant{got.Start, got.End, got.Sealed}) != l.grants[k] {
			return fmt.Errorf("account %d may read %x from %d to %d with %x; it should be from %d to %d with %x",
				k.consumer, k.object, got.Start, got.End, got.Sealed, l.grants[k].start, l.grants[k].end, l.grants[k].sealedKey)
		}
	}
	for _, d := range sortedByID(l.devices) {
		got, _ := s.Device(d.id)
		if x := (metadata{got.TDHash, got.Lat, got.Lon, got.Caps, got.Attrs}); x.descriptionHash != d.metadata.descriptionHash || x.lat != d.metadata.lat || x.lon != d.metadata.lon ||
			x.capabilities != d.metadata.capabilities || !slices.Equal(x.attrs, d.metadata.attrs) {
			return fmt.Errorf("device %x is described by %+v; it should be %+v", d.id, x, d.metadata)
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(l.readings), compareIDs) {
		if got := s.Readings(id); !slices.Equal(got, l.readings[id]) {
			return fmt.Errorf("the last readings of device %x are %v; they should be %v", id, got, l.readings[id])
		}
	}
	return cmp.Or(l.compareTerms(s), l.compareSectorMarkets(s), l.comparePeers(s), l.compareUsage(s))
}

// Judge is a differential checker. It wraps a marketplace, and compares the marketplace's result and state with the
// model after every operation.
type Judge struct {
	*market.State
	model *Ledger
	err   error
}

// NewJudge returns a Judge in its genesis state. Package market must already have validated g.
func NewJudge(g *market.Genesis) (*Judge, error) {
	s, err := market.New(g)
	return &Judge{State: s, model: New(g)}, err
}

// Apply implements protocols.Application.
func (j *Judge) Apply(op []byte, verify protocols.Verify) []byte {
	return j.ApplyEach(op, verify, func(_, _ []byte) {})
}

// ApplyEach calls [market.State.ApplyEach], and compares the results and the state with the model.
func (j *Judge) ApplyEach(op []byte, verify protocols.Verify, onResult func(tx, result []byte)) []byte {
	if c := j.DueCommittee(); c != nil { // the model follows an upgrade of the rules, but not a change of validators
		j.model.hasValidatorCommittee = true
		j.model.rulesVersion = max(j.model.rulesVersion, uint64(min(c.Rules, market.MaxRules())))
	}
	result := j.State.ApplyEach(op, verify, onResult)
	if j.err != nil {
		return result
	}
	want, known := j.model.Apply(op, verify)
	if known && string(result) != string(want) {
		j.err = fmt.Errorf("operation %d results in %v (%x); it should be %v (%x)", j.Version(), market.CodeOf(result), result, market.CodeOf(want), want)
	} else if err := j.model.Compare(j.State); err != nil {
		j.err = fmt.Errorf("after operation %d %w", j.Version(), err)
	} else if j.Position() != j.model.appliedCount {
		j.err = fmt.Errorf("after operation %d the position is %d; it should be %d", j.Version(), j.Position(), j.model.appliedCount)
	}
	if x, _, err := market.DecodeTx(op); j.err != nil && err == nil {
		j.err = fmt.Errorf("%s: %w", x.Type, j.err)
	}
	return result
}

// RestoreAs backs up the marketplace, and restores it under the last chain id of g.Successors. Apart from that chain id,
// g must equal the marketplace's genesis.
func (j *Judge) RestoreAs(g *market.Genesis) error {
	var backup bytes.Buffer
	if err := j.Snapshot(&backup); err != nil {
		return err
	}
	s, err := market.New(g)
	if err != nil {
		return err
	}
	j.State, j.model.ownChainID = s, market.PresentChain(g.Chain, g.Successors)
	return s.Restore(&backup)
}

// Err returns the first difference between the marketplace and the model, or nil. The Judge stops comparing after that
// difference.
func (j *Judge) Err() error { return j.err }

// Rollback implements protocols.Application. The model cannot roll back, so only the current version is accepted.
func (j *Judge) Rollback(v uint64) error {
	if v == j.Version() {
		return nil
	}
	return errors.New("a marketplace that is compared with its model cannot roll back")
}
