// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/sha256"
	"strconv"

	"github.com/edgebft/edgebft/workloads/market"
)

// registration brings one new device: it is registered, and its owner then checks it in.
type registration struct {
	route route
	maker *account
	owner int
	seed  [32]byte
	key   market.Key
	model market.ID
}

const (
	stepRegister uint8 = iota
	stepCheckIn
	stepSell
)

// route is how a new device reaches its owner.
type route uint8

const (
	byMaker       route = iota // the maker registers it for the owner
	byCertificate              // the owner registers it with the maker's certificate
	// With bySale, the maker registers the device for itself and then sells it. A later sale would have to name a link
	// that depends on ledger time, which a generator cannot read.
	bySale
)

// registrationRound has the routes of consecutive devices, with stories.
var registrationRound = [...]route{bySale, byCertificate, byMaker, byCertificate}

func (g *Generator) startRegistration() bool {
	oem := g.free(g.c.oems, g.devs%g.c.oems.n)
	if oem < 0 {
		return false
	}
	kind := "new"
	if g.earlierDevices > 0 { // earlier loads have already used these device numbers
		kind += " after " + strconv.FormatUint(g.earlierDevices, 10)
	}
	s := &registration{owner: g.uniform(g.c.users.n), seed: seedOf(g.w.cluster.Chain, kind, g.cfg.Shard, g.devs), model: modelID(g.cfg.Shard, oem)}
	s.maker = g.account(g.c.oems, oem)
	if g.cfg.Stories {
		s.route = registrationRound[g.turn(g.devs, len(registrationRound))]
	}
	sender := s.maker
	if s.route == byCertificate {
		if idle := g.free(g.c.users, s.owner); idle >= 0 {
			s.owner = idle
		}
		sender = g.account(g.c.users, s.owner)
	}
	g.devs++
	s.key = g.env.Scheme().Public(s.seed)
	g.after(0, s, sender, stepRegister, 0)
	return true
}

func (s *registration) payload(g *Generator, step uint8, _ int) (market.Payload, []market.Signer) {
	if step == stepCheckIn {
		g.checkIns.pending--
		return &market.DeviceCheckIn{Device: market.DeviceID(s.key), MinPrice: floorPrice, Term: g.cfg.term()}, nil
	}
	owner, maker := &g.account(g.c.users, s.owner).w, &s.maker.w
	if step == stepSell {
		id := market.DeviceID(s.key)
		return &market.OwnershipTransfer{
			Device: id, PrevLink: market.LinkGenesis(maker.Chain, id, maker.Account), To: owner.Account, Price: devicePrice,
		}, []market.Signer{owner.Signer(market.RoleCounterparty)}
	}
	p := &market.DeviceRegister{
		DeviceKey: s.key, Model: s.model, TDHash: sha256.Sum256(s.key[:]),
		Lat: int32(45_000 + g.uniform(1000)), Lon: int32(5_000 + g.uniform(1000)), Caps: 1,
	}
	for k := range uint16(4) {
		p.Attrs = append(p.Attrs, market.Attr{Key: k + 1, Value: uint32(g.uniform(100))})
	}
	deviceSigner := market.Signer{Role: market.RoleDevice, Seed: s.seed}
	switch s.route {
	case byCertificate:
		return &market.DeviceClaim{
			DeviceKey: s.key, Model: s.model, TDHash: p.TDHash, Lat: p.Lat, Lon: p.Lon, Caps: p.Caps, Attrs: p.Attrs,
			Certificate: maker.Scheme.Sign(maker.Seed, market.DeviceCertificateMessage(maker.Chain, s.model, s.key)),
		}, []market.Signer{deviceSigner}
	case bySale:
		owner = maker
	}
	return p, []market.Signer{owner.Signer(market.RoleOwner), deviceSigner}
}

func (s *registration) result(g *Generator, j *job, code market.Code, _ []byte) {
	switch {
	case code != market.OK:
		g.stats.GivenUp++
	case j.step == stepRegister && s.route == bySale:
		g.after(0, s, s.maker, stepSell, 0)
	case j.step != stepCheckIn:
		switch s.route {
		case byCertificate:
			g.confirm(certifiedRegistration)
		case bySale:
			g.confirm(deviceSale)
		}
		g.after(g.checkIns.spread(g, Register, g.clock()), s, g.account(g.c.users, s.owner), stepCheckIn, 0)
	case len(g.devices) < MaxDevices:
		g.devices = append(g.devices, device{id: market.DeviceID(s.key), owner: s.owner})
	}
}
