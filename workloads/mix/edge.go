// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/sha256"
	"slices"
	"time"

	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/market"
)

// An anchor covers one reading from each of a site's devicesPerSite devices, for a time slot of anchorSlotMS.
const (
	devicesPerSite = 100
	anchorSlotMS   = 900_000
)

// anchorSession is a session that submits the Merkle root of a site's readings for one time slot.
type anchorSession struct {
	site int
	slot uint64
}

func (g *Generator) startAnchor() bool {
	site := g.findIdleAccount(g.shard.gateways, g.uniform(g.shard.gateways.n))
	if site < 0 {
		return false
	}
	g.lastAnchorSlots[site]++
	g.schedule(0, &anchorSession{site, g.lastAnchorSlots[site]}, g.account(g.shard.gateways, site), 0, 0)
	return true
}

func (s *anchorSession) buildPayload(g *Generator, _ uint8, _ int) (market.Payload, []market.Signer) {
	low := int32(10 + g.uniform(20))
	return &market.AnchorReadings{
		Site: g.shard.firstSite + uint32(s.site), Slot: s.slot, SlotMS: anchorSlotMS, Count: devicesPerSite,
		Root: deriveSalt(g.account(g.shard.gateways, s.site).wallet.Seed, market.ID{}, s.slot), Sum: devicesPerSite * int64(low+5), Min: low, Max: low + 10,
	}, nil
}

func (*anchorSession) onResult(*Generator, *job, market.Code, []byte) {}

// readingSession is a session in which a gateway submits one measured value on behalf of a device.
type readingSession struct {
	device int
	seq    uint64
}

func (g *Generator) startReading() bool {
	gateway := g.findIdleAccount(g.shard.gateways, g.uniform(g.shard.gateways.n))
	d := g.drawIdleDevice()
	if g.w.hasRulesV5() && gateway >= 0 && d >= 0 {
		// A gateway may report only for its own devices, so change d to a nearby index whose device belongs to this
		// gateway.
		if d += gateway - d%g.shard.gateways.n; d >= len(g.readingCursors) {
			d = gateway % len(g.readingCursors)
		}
		if gateway = d % g.shard.gateways.n; g.readingCursors[d].busy {
			return false
		}
	}
	if gateway < 0 || d < 0 {
		return false
	}
	g.readingCursors[d].busy = true
	g.schedule(0, &readingSession{d, g.readingCursors[d].seq + 1}, g.account(g.shard.gateways, gateway), 0, 0)
	return true
}

// drawIdleDevice draws a device for which no session is currently submitting readings. It returns -1 if it finds none.
func (g *Generator) drawIdleDevice() int {
	n := len(g.readingCursors)
	from := g.uniform(n)
	for i := range min(n, 65) {
		if d := (from + i) % n; !g.readingCursors[d].busy {
			return d
		}
	}
	return -1
}

func (s *readingSession) buildPayload(g *Generator, _ uint8, _ int) (market.Payload, []market.Signer) {
	x := &g.readingCursors[s.device]
	x.timeMS = max(x.timeMS+1, uint64(max(g.clockMS(), 0)))
	return &market.ReadingAppend{Device: g.shard.devices[s.device].id, Seq: s.seq, Time: x.timeMS, Value: int64(g.uniform(10_000)), Unit: 1}, nil
}

func (s *readingSession) onResult(g *Generator, _ *job, code market.Code, _ []byte) {
	x := &g.readingCursors[s.device]
	x.busy = false
	if code == market.OK {
		x.seq = s.seq
	}
}

// readingCursor holds the sequence number and time of a device's last reading.
type readingCursor struct {
	seq, timeMS uint64
	busy        bool
}

// Access to a device's live topic costs topicPrice per hour. A broker caches an access check for brokerCacheTTL. Any
// replica answers such a check from its local state, so the check is not ordered.
const (
	topicPrice     = 500
	topicAccessMS  = 3_600_000
	brokerCacheTTL = 10 * time.Second
)

var topicName = market.Hash(sha256.Sum256([]byte("live")))

// accessPurchase is a session that buys one hour of a popular device's live data.
type accessPurchase struct{ topic market.ID }

func (g *Generator) startAccessPurchase() bool {
	user := g.findIdleAccount(g.shard.users, g.uniform(g.shard.users.n))
	if user < 0 || len(g.shard.devices) == 0 {
		return false
	}
	d := g.shard.deviceZipf.Key(g.r.Uint64())
	g.schedule(0, &accessPurchase{market.TopicID(g.w.cluster.Chain, g.shard.devices[d].id, topicName)},
		g.account(g.shard.users, user), 0, 0)
	return true
}

func (s *accessPurchase) buildPayload(g *Generator, _ uint8, _ int) (market.Payload, []market.Signer) {
	cred := make([]byte, 80)
	key := deriveSalt(g.firstUserSeed(), s.topic, g.r.Uint64())
	copy(cred, key[:])
	return &market.AccessBuy{Topic: s.topic, Units: 1, MaxTotal: topicPrice, Cred: cred}, nil
}

func (g *Generator) firstUserSeed() [32]byte { return g.account(g.shard.users, 0).wallet.Seed }

func (*accessPurchase) onResult(g *Generator, _ *job, code market.Code, _ []byte) {
	if code == market.OK {
		g.stats.Reads += uint64(topicAccessMS * time.Millisecond / brokerCacheTTL)
	}
}

// uptimeReport is a session in which an auditor reports a service's uptime in one epoch.
type uptimeReport struct {
	id       market.ID
	epoch    uint32
	epochEnd int64
	uptimeMS uint64
}

// startUptimeReport reports on the next finished epoch that has no report yet. As with services that are verified by
// vote, the services' epochs end in round-robin order.
func (g *Generator) startUptimeReport() bool {
	n, ms, now := len(g.shard.auditedServices), int64(g.w.epochMS()), g.clockMS()
	for n > 0 && g.uptimeReportCount/n < g.cfg.Epochs {
		service, epoch := g.uptimeReportCount%n, g.uptimeReportCount/n
		due := g.w.serviceStartMS(g.cfg.Shard, service) + int64(epoch+1)*ms
		if now < g.whenLedgerPasses(due) {
			return false
		}
		g.uptimeReportCount++
		if now > due+ms/2 { // the epoch may be closed before the report arrives
			continue
		}
		if p := g.w.resumeFrom; p != nil && uint32(epoch) < p.settledEpochs[service] {
			continue
		}
		s := &uptimeReport{id: g.shard.auditedServices[service], epoch: uint32(epoch), epochEnd: due, uptimeMS: uint64(ms)}
		if g.chance(g.cfg.FailPermille) {
			s.uptimeMS = uint64(ms) / 2
		}
		g.schedule(0, s, g.account(g.shard.auditors, service%g.shard.auditors.n), 0, 0)
		return true
	}
	return false
}

func (s *uptimeReport) buildPayload(g *Generator, _ uint8, _ int) (market.Payload, []market.Signer) {
	return &market.UptimeReport{Service: s.id, Epoch: s.epoch, UpMS: s.uptimeMS, TotalMS: uint64(g.w.epochMS())}, nil
}

func (s *uptimeReport) onResult(g *Generator, j *job, code market.Code, _ []byte) {
	switch {
	case code == market.OK:
		g.stats.Judged++
	case code == market.ErrReportGap && g.clockMS() < s.epochEnd+int64(g.w.epochMS())/2 && g.retry(j):
	default:
		g.stats.GivenUp++
	}
}

// englishAuction is an auction with open, ascending bids. Most bids arrive shortly before its end.
type englishAuction struct {
	id            market.ID
	device        int
	owner         *account
	durationTicks int64 // duration in ticks
	latestEnd     int64 // the end including the maximum extension
	highestBid    uint64
	pendingBids   int // bids without a result yet
}

// The duration of an English auction and its maximum extension, in ticks.
const (
	englishAuctionTicks      = 60
	englishMaxExtensionTicks = 10
)

const (
	stepEnglishOpen uint8 = iota
	stepBid
	stepDeliverEnglishKey
)

func (g *Generator) startEnglishAuction() bool {
	now := g.clockMS()
	// The first auctions are shortened as if they had started at staggered times before the load, so that some auction is
	// always nearing its end.
	pace := g.englishAuctionIntervalMicros()
	concurrent := g.cfg.Hot
	if pace > 0 {
		concurrent = min(concurrent, int(1000*englishAuctionTicks*g.tickMS/pace)+1)
	}
	early := int(g.stats.Sessions[English]) < concurrent
	if g.openEnglishAuctions >= g.cfg.Hot || len(g.shard.devices) == 0 || !early && now*1000 < g.nextEnglishAuctionAt {
		return false
	}
	for d := range min(len(g.shard.devices), 2*g.cfg.Hot) {
		x := &g.devices[d]
		if x.busy || x.freeAt > now {
			continue
		}
		x.busy = true
		g.openEnglishAuctions++
		g.nextEnglishAuctionAt = max(g.nextEnglishAuctionAt, (now-4*g.tickMS)*1000) + pace
		s := &englishAuction{device: d, owner: g.account(g.shard.users, x.owner), highestBid: floorPrice, durationTicks: englishAuctionTicks}
		if early {
			s.durationTicks = max(4, englishAuctionTicks*int64(g.stats.Sessions[English]+1)/int64(concurrent))
		}
		g.schedule(0, s, s.owner, stepEnglishOpen, 0)
		return true
	}
	return false
}

// englishAuctionIntervalMicros returns the interval in microseconds at which the shard must open English auctions to
// reach Config.Rate. It returns 0 for a closed loop, where only Config.Hot limits the auctions.
//
// The interval cannot be derived from the measured time between a user's transactions, because an auction's bids come
// long after its opening.
func (g *Generator) englishAuctionIntervalMicros() int64 {
	if g.cfg.Rate == 0 {
		return 0
	}
	return int64(g.cfg.milliOpsPerSession(English) * uint64(g.cfg.Shards) * 1000 * uint64(arrival.PerSecond) / uint64(g.cfg.Rate))
}

func (s *englishAuction) buildPayload(g *Generator, step uint8, _ int) (market.Payload, []market.Signer) {
	switch step {
	case stepEnglishOpen:
		end := g.clockMS() + s.durationTicks*g.tickMS
		s.latestEnd = end + englishMaxExtensionTicks*g.tickMS
		return &market.AuctionOpen{
			Device: g.devices[s.device].id, Kind: market.English, Mode: market.Full, Reserve: floorPrice,
			Term:        g.cfg.accessTermMS(),
			CommitUntil: uint64(end), RevealUntil: uint64(s.latestEnd),
		}, nil
	case stepBid:
		s.highestBid += s.highestBid/100 + 1 + uint64(g.uniform(10))
		return &market.BidOpen{Auction: s.id, Amount: s.highestBid}, nil
	default:
		key := deriveSalt(s.owner.wallet.Seed, s.id, 1<<40)
		sealed := make([]byte, 80)
		copy(sealed, key[:])
		return &market.KeyDeliver{Auction: s.id, SealedKey: sealed, KeyHash: key}, nil
	}
}

func (s *englishAuction) onResult(g *Generator, j *job, code market.Code, result []byte) {
	now := g.clockMS()
	switch j.step {
	case stepEnglishOpen:
		if code != market.OK || len(result) < 18 {
			g.stats.GivenUp++
			s.end(g, now+g.tickMS)
			return
		}
		s.id = market.ID(result[2:18])
		s.scheduleLateBids(g, now)
	case stepBid: // a bid that was too late or too low is not repeated
		if s.pendingBids--; s.pendingBids == 0 {
			g.schedule(s.latestEnd+g.ledgerLagMS(), s, s.owner, stepDeliverEnglishKey, 0)
		}
	case stepDeliverEnglishKey:
		if code == market.ErrPhase && g.retry(j) {
			return
		}
		if code == market.OK {
			g.stats.Delivered++
		} else {
			g.stats.GivenUp++
		}
		s.end(g, now+g.ledgerLagMS())
	}
}

func (s *englishAuction) end(g *Generator, free int64) {
	g.devices[s.device].busy, g.devices[s.device].freeAt = false, free
	g.openEnglishAuctions--
}

// scheduleLateBids schedules all bids of the auction. The time from each bid to the auction's end follows a power law.
func (s *englishAuction) scheduleLateBids(g *Generator, now int64) {
	guard := 3*g.latencyMS() + 2*g.sendDelayMS + g.tickMS
	end := s.latestEnd - englishMaxExtensionTicks*g.tickMS - guard
	for range g.cfg.Crowd {
		u := g.w.bidderZipf.Key(g.r.Uint64())
		if g.account(g.shard.users, u) == s.owner {
			u = (u + 1) % g.shard.users.n
		}
		due := now
		if end > now {
			due = end - g.w.lateBidSampler.Before(g.r.Uint64(), time.Duration(end-now)*time.Millisecond).Milliseconds()
		}
		s.pendingBids++
		g.scheduleBetween(due, s.latestEnd-englishMaxExtensionTicks*g.tickMS, s, g.account(g.shard.users, u), stepBid, 0)
	}
}

// batchSizes are the quantiles 1/32, 3/32, ..., 31/32 of the number of devices per request. The distribution is
// log-normal with median 100 and deviation 0.8, capped at 256.
var batchSizes = [...]int{23, 35, 44, 53, 62, 72, 83, 94, 107, 121, 139, 161, 188, 226, 256, 256}

// auctionBatch requests auctions on many devices in one transaction.
type auctionBatch struct {
	devices     []int
	revealUntil int64
}

func (g *Generator) startAuctionBatch() bool {
	user := g.findIdleAccount(g.shard.users, g.uniform(g.shard.users.n))
	if user < 0 || len(g.shard.devices) == 0 {
		return false
	}
	want, now := batchSizes[g.uniform(len(batchSizes))], g.clockMS()
	want = min(want, len(g.shard.devices)/4+1) // leave devices for other sessions
	from, s := g.uniform(len(g.shard.devices)), new(auctionBatch)
	for i := range g.shard.devices {
		d := (from + i) % len(g.shard.devices)
		if x := &g.devices[d]; !x.busy && x.freeAt <= now {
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
	g.schedule(0, s, g.account(g.shard.users, user), 0, 0)
	return true
}

func (s *auctionBatch) buildPayload(g *Generator, _ uint8, _ int) (market.Payload, []market.Signer) {
	window := 4*g.tickMS + 6*g.latencyMS() // a short window suffices, because these auctions need no bids
	commit := g.clockMS() + window
	s.revealUntil = commit + window
	p := &market.AuctionBatchOpen{
		Kind: market.FirstPrice, Mode: market.Full, MaxPrice: floorPrice, Term: g.cfg.accessTermMS(), CommitUntil: uint64(commit), RevealUntil: uint64(s.revealUntil),
	}
	for _, d := range s.devices {
		p.Devices = append(p.Devices, g.devices[d].id)
	}
	slices.SortFunc(p.Devices, func(a, b market.ID) int { return slices.Compare(a[:], b[:]) })
	return p, nil
}

func (s *auctionBatch) onResult(g *Generator, _ *job, _ market.Code, _ []byte) {
	for _, d := range s.devices { // there are no bids: the ledger's expiry queue ends the auctions
		g.devices[d].busy, g.devices[d].freeAt = false, s.revealUntil+2*g.ledgerLagMS()
	}
}

// abandonedChannel is a session in which a payer reclaims the deposit of a channel whose payee has disappeared.
type abandonedChannel struct{ id market.ID }

// abandonedDeposit is each channel's deposit, and abandonedSettleMS is how long its payee may still claim, in ms.
const (
	abandonedDeposit  = 10_000
	abandonedSettleMS = 172_800_000
)

func (g *Generator) startDepositReclaim() bool {
	n := len(g.shard.channels)
	if n == 0 {
		return false
	}
	i := g.shard.deviceZipf.Key(g.r.Uint64())
	for k := range n {
		x := &g.isChannelSettling[(i+k)%n]
		ch := g.shard.channels[(i+k)%n]
		if *x || g.account(g.shard.users, ch.payer).busy {
			continue
		}
		*x = true
		payer, payee := g.shard.accountID(g.shard.users, ch.payer), g.shard.accountID(g.shard.users, ch.payee)
		g.schedule(0, &abandonedChannel{market.ChannelID(g.w.cluster.Chain, payer, payee, 0)},
			g.account(g.shard.users, ch.payer), 0, 0)
		return true
	}
	return false
}

func (s *abandonedChannel) buildPayload(*Generator, uint8, int) (market.Payload, []market.Signer) {
	return &market.ChannelStartSettle{Channel: s.id}, nil
}

func (*abandonedChannel) onResult(*Generator, *job, market.Code, []byte) {}
