// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/sha256"
	"slices"
	"time"

	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/market"
)

// Gateways and meters submit readings in batches of a hundred, or individually.
const (
	siteDevices = 100
	slotMS      = 900_000
)

// anchor submits the Merkle root of a site's readings in one slot.
type anchor struct {
	site int
	slot uint64
}

func (g *Generator) startAnchor() bool {
	site := g.free(g.c.gateways, g.uniform(g.c.gateways.n))
	if site < 0 {
		return false
	}
	g.slots[site]++
	g.after(0, &anchor{site, g.slots[site]}, g.account(g.c.gateways, site), 0, 0)
	return true
}

func (s *anchor) payload(g *Generator, _ uint8, _ int) (market.Payload, []market.Signer) {
	low := int32(10 + g.uniform(20))
	return &market.AnchorReadings{
		Site: g.c.firstSite + uint32(s.site), Slot: s.slot, SlotMS: slotMS, Count: siteDevices,
		Root: salt(g.account(g.c.gateways, s.site).w.Seed, market.ID{}, s.slot), Sum: siteDevices * int64(low+5), Min: low, Max: low + 10,
	}, nil
}

func (*anchor) result(*Generator, *job, market.Code, []byte) {}

// reading is one value of a device, which a gateway sends for it.
type reading struct {
	device int
	seq    uint64
}

func (g *Generator) startReading() bool {
	gateway := g.free(g.c.gateways, g.uniform(g.c.gateways.n))
	d := g.idleSeries()
	if g.w.hasRulesV5() && gateway >= 0 && d >= 0 { // the nearest device of that gateway
		if d += gateway - d%g.c.gateways.n; d >= len(g.series) {
			d = gateway % len(g.series)
		}
		if gateway = d % g.c.gateways.n; g.series[d].busy {
			return false
		}
	}
	if gateway < 0 || d < 0 {
		return false
	}
	g.series[d].busy = true
	g.after(0, &reading{d, g.series[d].seq + 1}, g.account(g.c.gateways, gateway), 0, 0)
	return true
}

// idleSeries draws a device whose readings no session is using. It returns -1 if it finds none.
func (g *Generator) idleSeries() int {
	n := len(g.series)
	from := g.uniform(n)
	for i := range min(n, 65) {
		if d := (from + i) % n; !g.series[d].busy {
			return d
		}
	}
	return -1
}

func (s *reading) payload(g *Generator, _ uint8, _ int) (market.Payload, []market.Signer) {
	x := &g.series[s.device]
	x.time = max(x.time+1, uint64(max(g.clock(), 0)))
	return &market.ReadingAppend{Device: g.c.devices[s.device].id, Seq: s.seq, Time: x.time, Value: int64(g.uniform(10_000)), Unit: 1}, nil
}

func (s *reading) result(g *Generator, _ *job, code market.Code, _ []byte) {
	x := &g.series[s.device]
	x.busy = false
	if code == market.OK {
		x.seq = s.seq
	}
}

// series is the position in the readings of a device.
type series struct {
	seq, time uint64
	busy      bool
}

// Live topics cost topicPrice per hour. Brokers check access with the ledger again after brokerCache; any
// replica answers from its own state, without ordering anything.
const (
	topicPrice  = 500
	topicMS     = 3_600_000
	brokerCache = 10 * time.Second
)

var topicName = market.Hash(sha256.Sum256([]byte("live")))

// access buys one hour of a popular device's live data.
type access struct{ topic market.ID }

func (g *Generator) startAccess() bool {
	user := g.free(g.c.users, g.uniform(g.c.users.n))
	if user < 0 || len(g.c.devices) == 0 {
		return false
	}
	d := g.c.popular.Key(g.r.Uint64())
	g.after(0, &access{market.TopicID(g.w.cluster.Chain, g.c.devices[d].id, topicName)}, g.account(g.c.users, user), 0, 0)
	return true
}

func (s *access) payload(g *Generator, _ uint8, _ int) (market.Payload, []market.Signer) {
	cred := make([]byte, 80)
	key := salt(g.seed(), s.topic, g.r.Uint64())
	copy(cred, key[:])
	return &market.AccessBuy{Topic: s.topic, Units: 1, MaxTotal: topicPrice, Cred: cred}, nil
}

func (g *Generator) seed() [32]byte { return g.account(g.c.users, 0).w.Seed }

func (*access) result(g *Generator, _ *job, code market.Code, _ []byte) {
	if code == market.OK {
		g.stats.Reads += uint64(topicMS * time.Millisecond / brokerCache)
	}
}

// uptime is the report of a third party on an epoch of a service.
type uptime struct {
	id    market.ID
	epoch uint32
	due   int64
	up    uint64
}

// startUptime reports on the next finished epoch that has no report yet. As with votes, the services' epochs end in
// sequence.
func (g *Generator) startUptime() bool {
	n, ms, now := len(g.c.watched), int64(g.w.epochMS()), g.clock()
	for n > 0 && g.reports/n < g.cfg.Epochs {
		service, epoch := g.reports%n, g.reports/n
		due := g.w.serviceStart(g.cfg.Shard, service) + int64(epoch+1)*ms
		if now < g.reached(due) {
			return false
		}
		g.reports++
		if now > due+ms/2 { // the epoch may be closed before the report arrives
			continue
		}
		if p := g.w.past; p != nil && uint32(epoch) < p.judged[service] {
			continue
		}
		s := &uptime{id: g.c.watched[service], epoch: uint32(epoch), due: due, up: uint64(ms)}
		if g.chance(g.cfg.FailPermille) {
			s.up = uint64(ms) / 2
		}
		g.after(0, s, g.account(g.c.auditors, service%g.c.auditors.n), 0, 0)
		return true
	}
	return false
}

func (s *uptime) payload(g *Generator, _ uint8, _ int) (market.Payload, []market.Signer) {
	return &market.UptimeReport{Service: s.id, Epoch: s.epoch, UpMS: s.up, TotalMS: uint64(g.w.epochMS())}, nil
}

func (s *uptime) result(g *Generator, j *job, code market.Code, _ []byte) {
	switch {
	case code == market.OK:
		g.stats.Judged++
	case code == market.ErrReportGap && g.clock() < s.due+int64(g.w.epochMS())/2 && g.retry(j):
	default:
		g.stats.GivenUp++
	}
}

// english is an open auction with a crowd of bidders at its end.
type english struct {
	id     market.ID
	device int
	owner  *account
	ticks  int64 // duration in ticks
	until  int64 // the hard end
	high   uint64
	bids   int // bids without a result yet
}

// The duration of an English auction and its maximum extension, in ticks.
const (
	englishTicks    = 60
	englishOvertime = 10
)

const (
	stepEnglishOpen uint8 = iota
	stepBid
	stepEnglishKey
)

func (g *Generator) startEnglish() bool {
	now := g.clock()
	// The first auctions are shortened as if they had started at staggered times before the load, so that some auction is
	// always nearing its end.
	pace := g.englishPace()
	concurrent := g.cfg.Hot
	if pace > 0 {
		concurrent = min(concurrent, int(1000*englishTicks*g.tick/pace)+1)
	}
	early := int(g.stats.Sessions[English]) < concurrent
	if g.hot >= g.cfg.Hot || len(g.c.devices) == 0 || !early && now*1000 < g.nextEnglishAt {
		return false
	}
	for d := range min(len(g.c.devices), 2*g.cfg.Hot) {
		x := &g.devices[d]
		if x.busy || x.free > now {
			continue
		}
		x.busy = true
		g.hot++
		g.nextEnglishAt = max(g.nextEnglishAt, (now-4*g.tick)*1000) + pace
		s := &english{device: d, owner: g.account(g.c.users, x.owner), high: floorPrice, ticks: englishTicks}
		if early {
			s.ticks = max(4, englishTicks*int64(g.stats.Sessions[English]+1)/int64(concurrent))
		}
		g.after(0, s, s.owner, stepEnglishOpen, 0)
		return true
	}
	return false
}

// englishPace returns the interval between the shard's auctions, in microseconds, that yields the rate of an open loop.
// It returns 0 for a closed loop, where Hot is the only bound. The smoothed time between a user's transactions does not
// help here, because an auction's bids come long after its opening.
func (g *Generator) englishPace() int64 {
	if g.cfg.Rate == 0 {
		return 0
	}
	return int64(g.cfg.opsPerSession(English) * uint64(g.cfg.Shards) * 1000 * uint64(arrival.PerSecond) / uint64(g.cfg.Rate))
}

func (s *english) payload(g *Generator, step uint8, _ int) (market.Payload, []market.Signer) {
	switch step {
	case stepEnglishOpen:
		end := g.clock() + s.ticks*g.tick
		s.until = end + englishOvertime*g.tick
		return &market.AuctionOpen{
			Device: g.devices[s.device].id, Kind: market.English, Mode: market.Full, Reserve: floorPrice, Term: g.cfg.term(),
			CommitUntil: uint64(end), RevealUntil: uint64(s.until),
		}, nil
	case stepBid:
		s.high += s.high/100 + 1 + uint64(g.uniform(10))
		return &market.BidOpen{Auction: s.id, Amount: s.high}, nil
	default:
		key := salt(s.owner.w.Seed, s.id, 1<<40)
		sealed := make([]byte, 80)
		copy(sealed, key[:])
		return &market.KeyDeliver{Auction: s.id, SealedKey: sealed, KeyHash: key}, nil
	}
}

func (s *english) result(g *Generator, j *job, code market.Code, result []byte) {
	now := g.clock()
	switch j.step {
	case stepEnglishOpen:
		if code != market.OK || len(result) < 18 {
			g.stats.GivenUp++
			s.end(g, now+g.tick)
			return
		}
		s.id = market.ID(result[2:18])
		s.snipe(g, now)
	case stepBid: // a bid that was too late or too low is not repeated
		if s.bids--; s.bids == 0 {
			g.after(s.until+g.lag(), s, s.owner, stepEnglishKey, 0)
		}
	case stepEnglishKey:
		if code == market.ErrPhase && g.retry(j) {
			return
		}
		if code == market.OK {
			g.stats.Delivered++
		} else {
			g.stats.GivenUp++
		}
		s.end(g, now+g.lag())
	}
}

func (s *english) end(g *Generator, free int64) {
	g.devices[s.device].busy, g.devices[s.device].free = false, free
	g.hot--
}

// snipe draws the times of all bids: late, by the power law.
func (s *english) snipe(g *Generator, now int64) {
	guard := 3*g.latency() + 2*g.late + g.tick
	end := s.until - englishOvertime*g.tick - guard
	for range g.cfg.Crowd {
		u := g.w.bidder.Key(g.r.Uint64())
		if g.account(g.c.users, u) == s.owner {
			u = (u + 1) % g.c.users.n
		}
		due := now
		if end > now {
			due = end - g.w.sniper.Before(g.r.Uint64(), time.Duration(end-now)*time.Millisecond).Milliseconds()
		}
		s.bids++
		g.between(due, s.until-englishOvertime*g.tick, s, g.account(g.c.users, u), stepBid, 0)
	}
}

// batchSizes are the quantiles 1/32, 3/32, ..., 31/32 of the number of devices per request. The distribution is
// log-normal with median 100 and deviation 0.8, capped at 256.
var batchSizes = [...]int{23, 35, 44, 53, 62, 72, 83, 94, 107, 121, 139, 161, 188, 226, 256, 256}

// batch requests auctions on many devices in one transaction.
type batch struct {
	devices []int
	until   int64
}

func (g *Generator) startBatch() bool {
	user := g.free(g.c.users, g.uniform(g.c.users.n))
	if user < 0 || len(g.c.devices) == 0 {
		return false
	}
	want, now := batchSizes[g.uniform(len(batchSizes))], g.clock()
	want = min(want, len(g.c.devices)/4+1) // some are left for others
	from, s := g.uniform(len(g.c.devices)), new(batch)
	for i := range g.c.devices {
		d := (from + i) % len(g.c.devices)
		if x := &g.devices[d]; !x.busy && x.free <= now {
			if s.devices = append(s.devices, d); len(s.devices) == want {
				break
			}
		}
	}
	if len(s.devices) == 0 {
		return false
	}
	for _, d := range s.devices {
		g.devices[d].busy = true
	}
	g.after(0, s, g.account(g.c.users, user), 0, 0)
	return true
}

func (s *batch) payload(g *Generator, _ uint8, _ int) (market.Payload, []market.Signer) {
	window := 4*g.tick + 6*g.latency() // it may end without a bid
	commit := g.clock() + window
	s.until = commit + window
	p := &market.AuctionBatchOpen{
		Kind: market.FirstPrice, Mode: market.Full, MaxPrice: floorPrice, Term: g.cfg.term(), CommitUntil: uint64(commit), RevealUntil: uint64(s.until),
	}
	for _, d := range s.devices {
		p.Devices = append(p.Devices, g.devices[d].id)
	}
	slices.SortFunc(p.Devices, func(a, b market.ID) int { return slices.Compare(a[:], b[:]) })
	return p, nil
}

func (s *batch) result(g *Generator, _ *job, _ market.Code, _ []byte) {
	for _, d := range s.devices { // there are no bids: the ledger's queue ends the auctions
		g.devices[d].busy, g.devices[d].free = false, s.until+2*g.lag()
	}
}

// crash is a session in which a payer reclaims the deposit of a channel whose payee has disappeared.
type crash struct{ id market.ID }

// crashDeposit is each channel's deposit, and crashSettle is how long its payee may still claim, in ms.
const (
	crashDeposit = 10_000
	crashSettle  = 172_800_000
)

func (g *Generator) startCrash() bool {
	n := len(g.c.channels)
	if n == 0 {
		return false
	}
	i := g.c.popular.Key(g.r.Uint64())
	for k := range n {
		x := &g.settling[(i+k)%n]
		ch := g.c.channels[(i+k)%n]
		if *x || g.account(g.c.users, ch.payer).busy {
			continue
		}
		*x = true
		payer, payee := g.c.account(g.c.users, ch.payer), g.c.account(g.c.users, ch.payee)
		g.after(0, &crash{market.ChannelID(g.w.cluster.Chain, payer, payee, 0)}, g.account(g.c.users, ch.payer), 0, 0)
		return true
	}
	return false
}

func (s *crash) payload(*Generator, uint8, int) (market.Payload, []market.Signer) {
	return &market.ChannelStartSettle{Channel: s.id}, nil
}

func (*crash) result(*Generator, *job, market.Code, []byte) {}
