// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/market"
)

// Classes names the operation classes: one per transaction type that tier 1 mixes send, then one for unsent operations.
func Classes() []string {
	names := make([]string, 0, len(classTypes)+1)
	for _, t := range classTypes {
		names = append(names, t.String())
	}
	return append(names, "unsent")
}

// Unsent is the class of arrivals that never became a transaction.
const Unsent = uint8(len(classTypes))

var classTypes = [...]market.Type{
	market.TypeTransfer, market.TypeDeviceRegister, market.TypeDeviceCheckIn,
	market.TypeAuctionOpen, market.TypeBidCommit, market.TypeBidReveal, market.TypeAuctionClose, market.TypeAwardPay, market.TypeKeyDeliver,
	market.TypeServicePost, market.TypeProviderOffer, market.TypeAnchorReadings, market.TypeSampleReport,
	market.TypeVerdictCommit, market.TypeVerdictReveal, market.TypeVerdictFinalize,
	market.TypeChannelOpen, market.TypeChannelDeposit, market.TypeChannelClaim, market.TypeChannelStartSettle, market.TypeChannelSettle,
	market.TypeReadingAppend, market.TypeAccessBuy, market.TypeBidOpen, market.TypeAuctionBatchOpen, market.TypeUptimeReport,
}

// classify fills in the classes of the types of transactions and of the families.
func (g *Generator) classify() {
	names := g.cfg.Classes
	place := func(name string) uint8 {
		if i := slices.Index(names, name); i >= 0 {
			return uint8(i)
		}
		return uint8(len(names) - 1)
	}
	for t := range g.classOfType {
		g.classOfType[t] = place(market.Type(t).String())
	}
	// Unsent is a released constant, so later types share the classes of their closest relatives.
	g.classOfType[market.TypeServiceNotice] = g.classOfType[market.TypeServicePost]
	g.classOfType[market.TypeVoterEnrol] = g.classOfType[market.TypeProviderOffer]
	g.classOfType[market.TypeDeviceClaim] = g.classOfType[market.TypeDeviceRegister]
	g.classOfType[market.TypeOwnershipTransfer] = g.classOfType[market.TypeTransfer]
	for i, e := range g.cfg.events() {
		g.bitOfEvent[e] = 1 << i
	}
	for f, name := range familyNames {
		g.classOfFamily[f] = place(name)
	}
	for i, o := range g.cfg.outcomes() {
		for _, t := range o.types {
			g.workOfType[t] = uint8(i + 1)
		}
	}
}

// Stats counts the transactions and sessions of the generator.
type Stats struct {
	// Sent, Accepted and Rejected transactions.
	Sent, Accepted, Rejected uint64
	// Codes counts the results other than OK, by code.
	Codes map[market.Code]uint64
	// Sessions opened, by family.
	Sessions [numFamilies]uint64
	// Tier2 counts the sessions of Charging and the later families.
	Tier2 [allFamilies - numFamilies]uint64
	// Retried counts retried transactions, and GivenUp abandoned sessions.
	Retried, GivenUp uint64
	// Expired counts the transactions that were not sent because their deadline had passed.
	Expired uint64
	// Surplus counts the services that were sampled because there was no epoch to vote on.
	Surplus uint64
	// Promises counts off-ledger payments.
	Promises uint64
	// Reads counts the brokers' access checks, which are not ordered.
	Reads uint64
	// Delivered counts auctions that ended with a key delivery, and Judged counts verdicts.
	Delivered, Judged uint64
}

func (s *Stats) sessions(f Family) *uint64 {
	if f < numFamilies {
		return &s.Sessions[f]
	}
	return &s.Tier2[f-numFamilies]
}

// session is a running sequence of transactions, each of which is a step. arg distinguishes steps of the same kind.
type session interface {
	// payload returns the transaction of a step just before it is sent, or nil to skip the step.
	payload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer)
	// result handles the result of a transaction.
	result(g *Generator, j *job, code market.Code, result []byte)
}

// job is a transaction to be sent.
type job struct {
	s      session
	acc    *account
	step   uint8
	tries  uint8
	family Family
	since  protocols.Time // when the job entered its current queue
	arg    int
	// due and deadline bound when the job is sent, in ms of wall clock; 0 is no bound.
	due, deadline int64
	key           int64 // sort key in a jobHeap
	seq           uint64
	r             *rand.PCG // the stream of the session
}

// expired is the code that a session gets for a job that missed its deadline and was not sent.
const expired = ^market.Code(0)

// account is an account of the shard.
type account struct {
	w    market.Wallet
	busy bool
	// waiting queues the jobs to send when the account becomes free, oldest first.
	waiting []*job
	// eligibleAt is when pickUser may pick the account again, in ms of wall clock.
	eligibleAt int64
}

// Generator generates the transactions of one shard of a world. It implements load.Generator.
type Generator struct {
	w   *World
	c   *population
	cfg *Config
	env protocols.LoadEnv
	// r is the random stream of the current session. It depends only on the session's family and number, not on other
	// sessions. choice is the stream that selects families.
	r, choice    *rand.PCG
	seed1, seed2 uint64
	family       Family // of that session

	classOfType   [256]uint8
	classOfFamily [allFamilies]uint8
	workOfType    [256]uint8
	bitOfEvent    [numEvents]uint16 // 0 if the mix does not count the event

	confirmed    uint16   // events of the result that is being handled
	eventsOfUser []uint16 // events of each user's last result

	accounts       []account
	devices        []device
	ready          []*job
	readyAt        int     // ready[:readyAt] is done
	urgent         jobHeap // ready jobs that have a deadline, by deadline
	timed          jobHeap // jobs that are not due yet, by due time
	seq            uint64
	open           []*job        // by user
	types          []market.Type // of each user's last transaction
	sent           []protocols.Time
	freed          []protocols.Time // when each user got its last result; 0 after its next request
	votes          int              // opened or skipped so far
	channels       int              // opened so far
	devs           int              // registered so far
	earlierDevices uint64           // upper bound on the devices that earlier loads registered
	reports        int              // uptime reports sent or skipped so far
	hot            int              // English auctions under way
	slots          []uint64         // the last slot of each gateway
	series         []series         // of each device
	settling       []bool           // by channel: settlement has started
	tick           int64            // ms
	// Smoothed latency, and smoothed time from a user's result to its next request, in microseconds. Their initial
	// estimates are stored negated.
	lat, idle     int64
	late          int64 // how late recent transactions were sent, in ms
	nextEnglishAt int64 // when the next English auction may open, in microseconds of wall clock
	serviceOps    int64 // mean transactions per service session, in thousandths
	stats         Stats

	measured             latencyStats
	auctions, panels     calendar
	checkIns, claims     calendar
	sinceHiring          int // votes opened
	replacements         int // opened
	unsentBids           int // of the auctions that were opened
	nextUser, nextDevice int // where the search resumes when the popular ones are taken

	stations          []station
	pallets           []pallet
	slotsOpen         []*slot // slots that accept orders, oldest first
	orderCapacity     int     // orders that fit into the open slots and those being opened
	nextNeighbourhood int     // the neighbourhood whose turn it is
	rolling           []bool  // by model: a firmware rollout is in progress
	timetable
}

// NewGenerator returns the generator of the configuration's shard for this many
// users of the load.
func (w *World) NewGenerator(env protocols.LoadEnv, users int) *Generator {
	g := &Generator{
		w: w, c: &w.shards[w.cfg.Shard], cfg: &w.cfg, env: env, open: make([]*job, users), sent: make([]protocols.Time, users),
		freed: make([]protocols.Time, users), types: make([]market.Type, users), eventsOfUser: make([]uint16, users),
		tick: w.cfg.Tick.Milliseconds(), lat: -50_000, idle: -1, stats: Stats{Codes: make(map[market.Code]uint64)},
	}
	g.seed1, g.seed2 = env.Stream("market")
	if r := uint64(w.cfg.Rate); r > 0 {
		g.idle = -int64(min(uint64(users*w.cfg.Shards)*1_000_000*uint64(arrival.PerSecond)/r, uint64(time.Hour/time.Microsecond)))
	}
	g.choice = g.stream(choiceStream, 0)
	g.devices = append([]device(nil), g.c.devices...)
	g.slots, g.settling = make([]uint64, g.c.gateways.n), make([]bool, len(g.c.channels))
	if w.cfg.has(Reading) || w.cfg.has(Cover) {
		g.series = make([]series, len(g.c.devices))
	}
	if w.cfg.has(Charging) {
		g.stations = make([]station, len(g.c.devices))
	}
	if w.cfg.has(Supply) {
		g.pallets = make([]pallet, len(g.c.devices))
	}
	g.rolling = make([]bool, g.c.oems.n)
	g.classify()
	scheme := generatorScheme(env.Scheme())
	for _, gr := range g.c.groups() {
		for i := range gr.n {
			g.accounts = append(g.accounts, account{w: market.Wallet{
				Scheme: scheme, Chain: market.PresentChain(w.cluster.Chain, w.cluster.Successors), Account: g.c.account(gr, i), Seed: seedOf(w.cluster.Chain, gr.kind, w.cfg.Shard, i),
			}})
		}
	}
	g.serviceOps = int64(w.cfg.opsPerSession(Service))
	if w.cfg.Stories {
		g.sinceHiring = g.cfg.votesPerHiring() - g.turn(0, g.cfg.votesPerHiring())
	}
	if w.past != nil {
		g.resume(w.past)
	}
	if w.cfg.Day != 0 {
		g.makeTimetable()
	}
	return g
}

// Stats returns the counters.
func (g *Generator) Stats() Stats { return g.stats }

// Counters implements load.Counter. Transactions that the ledger refused are counted
// by their result code, sessions by their family.
func (g *Generator) Counters(add func(name string, value uint64)) {
	s := &g.stats
	add("retried", s.Retried)
	add("given_up", s.GivenUp)
	add("expired", s.Expired)
	add("promises", s.Promises)
	add("reads", s.Reads)
	add("delivered", s.Delivered)
	add("judged", s.Judged)
	if s.Surplus > 0 {
		add("sampled_surplus", s.Surplus)
	}
	for f := range allFamilies {
		if n := *s.sessions(f); n > 0 {
			add("sessions_"+f.String(), n)
		}
	}
	codes := make([]market.Code, 0, len(s.Codes))
	for c := range s.Codes {
		codes = append(codes, c)
	}
	slices.Sort(codes)
	for _, c := range codes {
		add("code "+c.String(), s.Codes[c])
	}
}

func (g *Generator) account(gr group, i int) *account { return &g.accounts[gr.first+i] }

// choiceStream is a pseudo-family that identifies the stream for selecting families.
const choiceStream Family = 0xff

// stream returns the random stream of a session.
func (g *Generator) stream(f Family, session uint64) *rand.PCG {
	const golden = 0x9e3779b97f4a7c15 // spreads the numbers over all bits
	// The stream for selecting families is numbered after the first five families, and shifts the others by one.
	if f == choiceStream {
		f = Transfer + 1
	} else if f > Transfer {
		f++
	}
	return rand.NewPCG(g.seed1+uint64(f)<<56, g.seed2+session*golden)
}

// uniform draws from [0, n).
func (g *Generator) uniform(n int) int {
	return int(g.r.Uint64() >> 32 * uint64(n) >> 32)
}

// chance returns true with probability permille/1000.
func (g *Generator) chance(permille int) bool { return g.uniform(1000) < permille }

// clock is the wall clock in ms from the ledger's origin, which ledger time
// follows.
func (g *Generator) clock() int64 {
	return int64(g.env.Clock()-g.cfg.Origin) / int64(time.Millisecond)
}

// smooth adds a sample to a moving average. The first sample replaces the initial estimate.
func smooth(v *int64, d time.Duration) {
	us := d.Microseconds()
	if *v < 0 {
		*v = us
	}
	if us < *v/4 { // an outage has ended: adapt faster, because samples are scarce
		*v -= (*v - us) / 4
	} else {
		*v += (us - *v) / 16
	}
}

// latency returns the current transaction latency in ms, rounded up.
func (g *Generator) latency() int64 { return abs(g.lat)/1000 + 1 }

func abs(v int64) int64 { return max(v, -v) }

// lag returns how far ledger time may be behind the wall clock: one tick period plus the tick's commit latency.
func (g *Generator) lag() int64 {
	if g.cfg.steady() {
		return g.cfg.horizonMS()
	}
	return g.tick + 2*g.latency() + 10
}

// window is the length of a window in which several transactions have to arrive.
func (g *Generator) window() int64 {
	if g.cfg.steady() {
		return 2 * g.cfg.horizonMS()
	}
	return 4*g.tick + 6*g.latency() + 4*g.late + 2*g.spacing(g.cfg.opsPerSession(Auction))/1000
}

// spacing returns the time in microseconds that the users need to send ops/1000 transactions, less a tenth.
func (g *Generator) spacing(ops uint64) int64 {
	if g.planned() { // steps are sent when they are due, and wait for no arrival
		return 0
	}
	return int64(ops) * max(abs(g.lat)+abs(g.idle), 100) / int64(len(g.open)) / 1100
}

// free finds an account of the group that has nothing to send. It tries the next few from the given one on, then a
// few across the group, and returns -1 if all of these are busy.
func (g *Generator) free(gr group, from int) int {
	const near = 32
	skip := max(gr.n-2*near, 0) / near
	for k := range min(gr.n, 2*near) {
		i := (from + k + max(k-near, 0)*skip) % gr.n
		if a := g.account(gr, i); !a.busy && len(a.waiting) == 0 {
			return i
		}
	}
	return -1
}

// after schedules a step of a session; due is in ms of wall clock, 0 is now.
func (g *Generator) after(due int64, s session, acc *account, step uint8, arg int) {
	g.push(&job{s: s, acc: acc, step: step, arg: arg, due: due, r: g.r, family: g.family})
}

// between schedules a step that the ledger rejects after a deadline.
func (g *Generator) between(due, deadline int64, s session, acc *account, step uint8, arg int) {
	g.push(&job{s: s, acc: acc, step: step, arg: arg, due: due, deadline: deadline, r: g.r, family: g.family})
}

func (g *Generator) push(j *job) {
	j.since = g.now
	if g.cfg.steady() { // see script.result
		j.due = max(j.due, g.clock())
	}
	if j.due == 0 {
		g.makeReady(j)
		return
	}
	g.seq++
	j.key, j.seq = j.due, g.seq
	g.timed.push(j)
}

func (g *Generator) makeReady(j *job) {
	if j.deadline == 0 || g.planned() {
		g.ready = append(g.ready, j)
		return
	}
	g.seq++
	j.key, j.seq = j.deadline, g.seq
	g.urgent.push(j)
}

// retry reschedules a step for one tick later. It returns false if the step has used up its retries.
func (g *Generator) retry(j *job) bool {
	if j.tries >= 3 {
		g.stats.GivenUp++
		return false
	}
	g.stats.Retried++
	again := *j
	again.tries++
	again.due = g.clock() + g.tick
	g.push(&again)
	return true
}

// Next implements load.Generator.
func (g *Generator) Next(user int, now protocols.Time) (uint8, []byte, bool) {
	clock := g.clock()
	if at := g.freed[user]; at != 0 {
		smooth(&g.idle, now.Sub(at))
		g.freed[user] = 0
	}
	for !g.planned() && len(g.timed) > 0 && g.timed[0].due <= clock {
		g.makeReady(g.timed.pop())
	}
	for starts := 0; ; {
		j := g.pop()
		if j == nil {
			if starts++; g.planned() || g.cfg.steady() || starts > maxStarts || !g.start() {
				return 0, nil, false
			}
			continue
		}
		if j.acc.busy {
			j.acc.waiting = append(j.acc.waiting, j)
			continue
		}
		g.r, g.family, g.now = j.r, j.family, now
		if j.deadline != 0 && clock >= j.deadline {
			g.stats.Expired++
			g.release(j.acc)
			j.s.result(g, j, expired, nil)
			continue
		}
		p, co := j.s.payload(g, j.step, j.arg)
		if p == nil {
			g.release(j.acc)
			continue
		}
		op, err := j.acc.w.Tx(p, co...)
		if err != nil { // no payload here is too long
			panic("mix: " + err.Error())
		}
		if j.due != 0 {
			g.late = max(clock-j.due, g.late-g.late/16-1, 0)
		}
		j.acc.busy = true
		g.open[user], g.types[user] = j, p.Type()
		g.sent[user] = now
		g.stats.Sent++
		g.measured.sent()
		g.intended = j.since
		return min(g.classOfType[p.Type()], g.classOfFamily[j.family]), op, true
	}
}

// maxStarts bounds the sessions that one call of Next opens if their first steps have to wait.
const maxStarts = 32

// release frees an account and makes its next waiting job ready.
func (g *Generator) release(a *account) {
	a.busy = false
	if n := len(a.waiting); n > 0 {
		a.waiting[0].since = g.now
		g.makeReady(a.waiting[0])
		a.waiting[0] = nil
		a.waiting = a.waiting[1:]
		if n == 1 {
			a.waiting = nil
		}
	}
}

// pop takes the ready job with the earliest deadline, or else the oldest.
func (g *Generator) pop() *job {
	if len(g.urgent) > 0 {
		return g.urgent.pop()
	}
	if g.readyAt == len(g.ready) {
		g.ready, g.readyAt = g.ready[:0], 0
		return nil
	}
	j := g.ready[g.readyAt]
	g.ready[g.readyAt] = nil
	g.readyAt++
	if g.readyAt >= 1024 && g.readyAt*2 >= len(g.ready) {
		n := copy(g.ready, g.ready[g.readyAt:])
		g.ready, g.readyAt = g.ready[:n], 0
	}
	return j
}

// Result implements load.Generator.
func (g *Generator) Result(user int, now protocols.Time, _, result []byte) protocols.Outcome {
	j := g.open[user]
	if j == nil {
		return protocols.Rejected
	}
	g.open[user] = nil
	g.freed[user] = max(now, 1)
	smooth(&g.lat, now.Sub(g.sent[user]))
	g.measured.add(now.Sub(g.sent[user]), len(g.open))
	code := market.CodeOf(result)
	j.acc.w.Answered(code)
	g.r, g.family, g.now = j.r, j.family, now
	g.release(j.acc)
	j.s.result(g, j, code, result)
	g.eventsOfUser[user], g.confirmed = g.confirmed, 0
	if code != market.OK {
		g.stats.Rejected++
		g.stats.Codes[code]++
		return protocols.Rejected
	}
	g.stats.Accepted++
	return protocols.Done
}

// start opens a session. It returns false if no family can open one now.
func (g *Generator) start() bool {
	var weight [allFamilies]uint64
	for {
		// Each family's weight counts transactions; a session makes several.
		total := uint64(0)
		for f := range allFamilies {
			if weight[f] != tried && g.cfg.has(f) {
				ops := g.cfg.opsPerSession(f)
				if f == Service {
					ops = uint64(g.serviceOps)
				} else if f == Auction && g.cfg.Stories {
					ops = ops * auctionsInRound / sessionsInRound
				}
				weight[f] = uint64(*g.cfg.Weight(f)) * 1_000_000_000 / ops
				total += weight[f]
			}
		}
		if total == 0 {
			return g.startSpare()
		}
		x := g.choice.Uint64() % total
		for f := range allFamilies {
			if weight[f] == tried {
				continue
			}
			if x >= weight[f] {
				x -= weight[f]
				continue
			}
			if g.begin(f) {
				return true
			}
			weight[f] = tried
			break
		}
	}
}

// startSpare opens a fallback session when no family can open one. While auctions and services wait for a latency
// estimate, it sends payments to measure the latency. If the load runs out of epochs to vote on, it may start a sampled
// service.
func (g *Generator) startSpare() bool {
	switch {
	case !g.canPlan():
		return (g.cfg.has(Auction) || g.cfg.has(Service)) && g.begin(Transfer)
	case g.cfg.SampleSurplus && g.cfg.has(Service):
		g.r = g.stream(Service, g.stats.Sessions[Service])
		if g.family = Service; g.startSampling() {
			g.stats.Sessions[Service]++
			g.stats.Surplus++
			return true
		}
	}
	return false
}

const tried = 1<<64 - 1

// begin opens a session of a family, if it can.
func (g *Generator) begin(f Family) bool {
	n := g.stats.sessions(f)
	g.r, g.family = g.stream(f, *n), f
	if !g.startFamily(f) {
		return false
	}
	*n++
	return true
}

// pause returns a random delay of one to eight ticks, in ms.
func (g *Generator) pause() int64 { return g.tick + int64(g.uniform(int(7*g.tick))) }

func (g *Generator) startFamily(f Family) bool {
	switch f {
	case Register:
		return g.startRegistration()
	case Auction:
		if g.cfg.Stories {
			return g.startAuctionStory()
		}
		return g.startAuction()
	case Service:
		return g.startService()
	case Channel:
		return g.startChannel()
	case Anchor:
		return g.startAnchor()
	case Reading:
		return g.startReading()
	case Access:
		return g.startAccess()
	case English:
		return g.startEnglish()
	case Batch:
		return g.startBatch()
	case Uptime:
		return g.startUptime()
	case Crash:
		return g.startCrash()
	case Charging:
		return g.startCharging()
	case Supply:
		return g.startSupply()
	case Energy:
		return g.startEnergy()
	case Cover:
		return g.startCover()
	case Firmware:
		return g.startRollout()
	default:
		return g.startTransfer()
	}
}
