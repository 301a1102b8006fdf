// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/sha256"
	"strconv"

	"github.com/edgebft/edgebft/workloads/market"
)

// registration is a session that adds one device. The device is registered, and its owner then checks it in, which
// makes it available for auctions.
type registration struct {
	route      registrationRoute
	maker      *account
	ownerIndex int
	seed       [32]byte
	key        market.Key
	model      market.ID
}

const (
	stepRegister uint8 = iota
	stepCheckIn
	stepSell
)

// registrationRoute is how a new device reaches its owner.
type registrationRoute uint8

const (
	byMaker       registrationRoute = iota // the maker registers the device for the owner
	byCertificate                          // the owner registers the device with the maker's certificate
	// With bySale, the maker registers the device for itself and then sells it. Only this first sale is generated. A
	// later sale must name the previous link in the ownership chain, and that link depends on ledger time, which a
	// generator cannot read.
	bySale
)

// registrationRoutes is the cycle of routes that consecutive devices take if Config.Stories is set.
var registrationRoutes = [...]registrationRoute{bySale, byCertificate, byMaker, byCertificate}

func (g *Generator) startRegistration() bool {
	oem := g.findIdleAccount(g.shard.oems, g.registrationCount%g.shard.oems.n)
	if oem < 0 {
		return false
	}
	kind := "new"
	if g.devicesFromEarlierRuns > 0 { // earlier runs on this ledger have already used these device numbers
		kind += " after " + strconv.FormatUint(g.devicesFromEarlierRuns, 10)
	}
	s := &registration{ownerIndex: g.uniform(g.shard.users.n), seed: seedOf(g.w.cluster.Chain, kind, g.cfg.Shard, g.registrationCount), model: modelID(g.cfg.Shard, oem)}
	s.maker = g.account(g.shard.oems, oem)
	if g.cfg.Stories {
		s.route = registrationRoutes[g.indexInCycle(g.registrationCount, len(registrationRoutes))]
	}
	sender := s.maker
	if s.route == byCertificate {
		if idle := g.findIdleAccount(g.shard.users, s.ownerIndex); idle >= 0 {
			s.ownerIndex = idle
		}
		sender = g.account(g.shard.users, s.ownerIndex)
	}
	g.registrationCount++
	s.key = g.env.Scheme().Public(s.seed)
	g.schedule(0, s, sender, stepRegister, 0)
	return true
}

func (s *registration) buildPayload(g *Generator, step uint8, _ int) (market.Payload, []market.Signer) {
	if step == stepCheckIn {
		g.checkInPacer.pendingSessions--
		return &market.DeviceCheckIn{Device: market.DeviceID(s.key), MinPrice: floorPrice, Term: g.cfg.accessTermMS()}, nil
	}
	owner, maker := &g.account(g.shard.users, s.ownerIndex).wallet, &s.maker.wallet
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

func (s *registration) onResult(g *Generator, j *job, code market.Code, _ []byte) {
	switch {
	case code != market.OK:
		g.stats.GivenUp++
	case j.step == stepRegister && s.route == bySale:
		g.schedule(0, s, s.maker, stepSell, 0)
	case j.step != stepCheckIn:
		switch s.route {
		case byCertificate:
			g.confirmEvent(certifiedRegistration)
		case bySale:
			g.confirmEvent(deviceSale)
		}
		g.schedule(g.checkInPacer.reserveTimeWithoutDeadline(g, Register, g.clockMS()), s, g.account(g.shard.users, s.ownerIndex),
			stepCheckIn, 0)
	case len(g.devices) < MaxDevices:
		g.devices = append(g.devices, device{id: market.DeviceID(s.key), owner: s.ownerIndex})
	}
}
