// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/base/minheap"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/market"
)

// Classes names the operation classes: one per transaction type that tier 1 mixes send, then one for unsent operations.
func Classes() []string {
	names := make([]string, 0, len(txTypeByClass)+1)
	for _, t := range txTypeByClass {
		names = append(names, t.String())
	}
	return append(names, "unsent")
}

// Unsent is the class of arrivals that never became a transaction.
const Unsent = uint8(len(txTypeByClass))

var txTypeByClass = [...]market.Type{
	market.TypeTransfer, market.TypeDeviceRegister, market.TypeDeviceCheckIn,
	market.TypeAuctionOpen, market.TypeBidCommit, market.TypeBidReveal, market.TypeAuctionClose, market.TypeAwardPay, market.TypeKeyDeliver,
	market.TypeServicePost, market.TypeProviderOffer, market.TypeAnchorReadings, market.TypeSampleReport,
	market.TypeVerdictCommit, market.TypeVerdictReveal, market.TypeVerdictFinalize,
	market.TypeChannelOpen, market.TypeChannelDeposit, market.TypeChannelClaim, market.TypeChannelStartSettle, market.TypeChannelSettle,
	market.TypeReadingAppend, market.TypeAccessBuy, market.TypeBidOpen, market.TypeAuctionBatchOpen, market.TypeUptimeReport,
}

// buildClassTables fills the tables that label samples: classOfType, classOfFamily, workKindByTxType and bitOfEvent.
func (g *Generator) buildClassTables() {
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
	// Newer transaction types share the class of a similar type. Adding classes would change the value of the exported
	// constant Unsent.
	g.classOfType[market.TypeServiceNotice] = g.classOfType[market.TypeServicePost]
	g.classOfType[market.TypeVoterEnrol] = g.classOfType[market.TypeProviderOffer]
	g.classOfType[market.TypeDeviceClaim] = g.classOfType[market.TypeDeviceRegister]
	g.classOfType[market.TypeOwnershipTransfer] = g.classOfType[market.TypeTransfer]
	for i, e := range g.cfg.countedEvents() {
		g.bitOfEvent[e] = 1 << i
	}
	for f, name := range familyNames {
		g.classOfFamily[f] = place(name)
	}
	for i, o := range g.cfg.outcomes() {
		for _, t := range o.types {
			g.workKindByTxType[t] = uint8(i + 1)
		}
	}
}

// Stats holds a generator's counts of transactions and sessions.
type Stats struct {
	// Sent, Accepted and Rejected count transactions.
	Sent, Accepted, Rejected uint64
	// Codes counts the results other than OK, by code.
	Codes map[market.Code]uint64
	// Sessions counts the opened sessions, by family.
	Sessions [numTier1Families]uint64
	// Tier2 counts the sessions of Charging and the later families.
	Tier2 [numAllFamilies - numTier1Families]uint64
	// Retried is the number of retried transactions, and GivenUp is the number of abandoned sessions.
	Retried, GivenUp uint64
	// Expired counts the transactions that were not sent because their deadline had passed.
	Expired uint64
	// Surplus counts the extra services, verified by sampling, that the generator posted to keep up the load when no
	// regular session could start. See [Config.SampleSurplus].
	Surplus uint64
	// Promises counts off-ledger payments.
	Promises uint64
	// Reads counts the brokers' access checks, which are local reads that the protocol does not order.
	Reads uint64
	// Delivered counts auctions that ended with a key delivery, and Judged counts verdicts.
	Delivered, Judged uint64
}

func (s *Stats) sessionCounter(f Family) *uint64 {
	if f < numTier1Families {
		return &s.Sessions[f]
	}
	return &s.Tier2[f-numTier1Families]
}

// session is a running sequence of transactions, each of which is a step. A step's argument "arg" distinguishes steps
// of the same kind.
type session interface {
	// buildPayload returns the transaction of a step just before it is sent, or nil to skip the step.
	buildPayload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer)
	// onResult handles the result of a transaction.
	onResult(g *Generator, j *job, code market.Code, result []byte)
}

// job is a transaction to be sent.
type job struct {
	session  session
	acc      *account
	step     uint8
	retries  uint8
	family   Family
	queuedAt protocols.Time // when the job entered its current queue
	arg      int
	// The job is sent no earlier than dueMS and no later than deadlineMS. Both are in ms of wall clock, and 0 means no
	// bound.
	dueMS, deadlineMS int64
	sortKey           int64 // the order in deadlineJobs or futureJobs
	seq               uint64
	r                 *rand.PCG // the session's random stream
}

// Before orders jobs by sortKey, and then the oldest first.
func (j *job) Before(k *job) bool {
	return j.sortKey < k.sortKey || j.sortKey == k.sortKey && j.seq < k.seq
}

// codeExpired is the result code for a job that missed its deadline and was not sent.
const codeExpired = ^market.Code(0)

// account is an account of the shard.
type account struct {
	wallet market.Wallet
	busy   bool
	// waitingJobs holds the jobs that wait for the account to become free, oldest first.
	waitingJobs []*job
	// eligibleAt is when pickUser may pick the account again, in ms of wall clock.
	eligibleAt int64
}

// Generator generates the transactions of one shard of a world. It implements load.Generator.
type Generator struct {
	w     *World
	shard *population
	cfg   *Config
	env   protocols.LoadEnv
	// r is the random stream of the current session. It depends only on the session's family and number, not on other
	// sessions. familyRand is the stream that selects the family of each new session.
	r, familyRand *rand.PCG
	seed1, seed2  uint64
	family        Family // the family of the current session

	classOfType      [256]uint8
	classOfFamily    [numAllFamilies]uint8
	workKindByTxType [256]uint8
	bitOfEvent       [numEvents]uint16 // 0 if the mix does not count the event

	confirmedEvents uint16   // bit set of the story events that the current result confirms
	eventsOfUser    []uint16 // confirmedEvents of each user's last result

	accounts               []account
	devices                []device
	readyJobs              []*job
	readyHead              int                // index of the next job in readyJobs
	deadlineJobs           minheap.Heap[*job] // ready jobs that have a deadline, by deadline
	futureJobs             minheap.Heap[*job] // jobs that are not due yet, by due time
	lastJobSeq             uint64
	inFlight               []*job        // by user
	lastTypes              []market.Type // the type of each user's last transaction
	sentAt                 []protocols.Time
	idleSince              []protocols.Time // when each user got its last result; 0 after its next request
	voteCount              int              // votes opened or skipped so far
	channelCount           int              // channels opened so far
	registrationCount      int              // devices registered so far
	devicesFromEarlierRuns uint64           // upper bound on the number of devices that earlier runs registered
	uptimeReportCount      int              // uptime reports sent or skipped so far
	openEnglishAuctions    int              // English auctions under way
	lastAnchorSlots        []uint64         // the last slot of each gateway
	readingCursors         []readingCursor  // indexed by device
	isChannelSettling      []bool           // by channel: settlement has started
	tickMS                 int64            // the tick period
	// latencyMicros is the smoothed latency, and idleMicros is the smoothed time from a user's result to its next
	// request. Before its first sample, each field holds an initial estimate, which is negated to mark it as such.
	latencyMicros, idleMicros int64
	sendDelayMS               int64 // how late recent transactions were sent, in ms
	nextEnglishAuctionAt      int64 // when the next English auction may open, in microseconds of wall clock
	serviceMilliOps           int64 // mean transactions per service session, in thousandths
	stats                     Stats

	measuredLatency          latencyStats
	auctionPacer, votePacer  stepPacer
	checkInPacer, claimPacer stepPacer
	votesSinceHiring         int // votes opened since the last hiring session
	replacementCount         int // replacement sessions opened so far
	unsentBids               int // bids that open auctions have yet to send
	nextUser, nextDevice     int // round-robin cursors, used when the popular users or devices are busy

	stations          []station
	pallets           []pallet
	openSlots         []*tradingSlot // slots that accept orders, oldest first
	orderCapacity     int            // orders that fit into the open slots and those being opened
	nextNeighbourhood int            // the neighbourhood whose turn it is
	rolloutActive     []bool         // by model: a firmware rollout is in progress
	timetable
}

// NewGenerator returns the generator for the shard in Config.Shard. The argument "users" is the number of the load's
// users that the generator serves.
func (w *World) NewGenerator(env protocols.LoadEnv, users int) *Generator {
	g := &Generator{
		w: w, shard: &w.shards[w.cfg.Shard], cfg: &w.cfg, env: env, inFlight: make([]*job, users), sentAt: make([]protocols.Time, users),
		idleSince: make([]protocols.Time, users), lastTypes: make([]market.Type, users),
		eventsOfUser: make([]uint16, users),
		tickMS:       w.cfg.Tick.Milliseconds(), latencyMicros: -50_000, idleMicros: -1,
		stats: Stats{Codes: make(map[market.Code]uint64)},
	}
	g.seed1, g.seed2 = env.Stream("market")
	if r := uint64(w.cfg.Rate); r > 0 {
		g.idleMicros = -int64(min(uint64(users*w.cfg.Shards)*1_000_000*uint64(arrival.PerSecond)/r, uint64(time.Hour/time.Microsecond)))
	}
	g.familyRand = g.sessionRand(familyChoiceStream, 0)
	g.devices = append([]device(nil), g.shard.devices...)
	g.lastAnchorSlots, g.isChannelSettling = make([]uint64, g.shard.gateways.n), make([]bool, len(g.shard.channels))
	if w.cfg.hasFamily(Reading) || w.cfg.hasFamily(Cover) {
		g.readingCursors = make([]readingCursor, len(g.shard.devices))
	}
	if w.cfg.hasFamily(Charging) {
		g.stations = make([]station, len(g.shard.devices))
	}
	if w.cfg.hasFamily(Supply) {
		g.pallets = make([]pallet, len(g.shard.devices))
	}
	g.rolloutActive = make([]bool, g.shard.oems.n)
	g.buildClassTables()
	scheme := generatorScheme(env.Scheme())
	for _, gr := range g.shard.groups() {
		for i := range gr.n {
			g.accounts = append(g.accounts, account{wallet: market.Wallet{
				Scheme: scheme, Chain: market.PresentChain(w.cluster.Chain, w.cluster.Successors), Account: g.shard.accountID(gr, i), Seed: seedOf(w.cluster.Chain, gr.kind, w.cfg.Shard, i),
			}})
		}
	}
	g.serviceMilliOps = int64(w.cfg.milliOpsPerSession(Service))
	if w.cfg.Stories {
		g.votesSinceHiring = g.cfg.votesPerHiring() - g.indexInCycle(0, g.cfg.votesPerHiring())
	}
	if w.resumeFrom != nil {
		g.resume(w.resumeFrom)
	}
	if w.cfg.Day != 0 {
		g.makeTimetable()
	}
	return g
}

// Stats returns the counters.
func (g *Generator) Stats() Stats { return g.stats }

// Counters implements load.Counter. Transactions that the ledger refused are counted by their result code, and sessions
// are counted by their family.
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
	for f := range numAllFamilies {
		if n := *s.sessionCounter(f); n > 0 {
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

func (g *Generator) account(gr accountGroup, i int) *account { return &g.accounts[gr.first+i] }

// familyChoiceStream is a pseudo-family that identifies the stream for selecting families.
const familyChoiceStream Family = 0xff

// sessionRand returns the random stream of a session.
func (g *Generator) sessionRand(f Family, session uint64) *rand.PCG {
	const golden = 0x9e3779b97f4a7c15 // spreads the numbers over all bits
	// Map the family to a stream number. Number 5 is reserved for the stream that selects families, so each family
	// after Transfer uses its own number plus one.
	if f == familyChoiceStream {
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

// clockMS returns the wall-clock time in ms since Config.Origin. Ledger time follows this clock with a lag.
func (g *Generator) clockMS() int64 {
	return int64(g.env.Clock()-g.cfg.Origin) / int64(time.Millisecond)
}

// updateMovingAverage adds a sample to a moving average. The first sample replaces the initial estimate.
func updateMovingAverage(v *int64, d time.Duration) {
	us := d.Microseconds()
	if *v < 0 {
		*v = us
	}
	if us < *v/4 { // such a sharp drop means that an outage has ended; samples are scarce then, so adapt faster
		*v -= (*v - us) / 4
	} else {
		*v += (us - *v) / 16
	}
}

// latencyMS returns the current transaction latency in ms, rounded up.
func (g *Generator) latencyMS() int64 { return abs(g.latencyMicros)/1000 + 1 }

func abs(v int64) int64 { return max(v, -v) }

// ledgerLagMS returns how far ledger time may be behind the wall clock: one tick period plus the tick's commit latency.
func (g *Generator) ledgerLagMS() int64 {
	if g.cfg.isSteady() {
		return g.cfg.horizonMS()
	}
	return g.tickMS + 2*g.latencyMS() + 10
}

// windowMS returns a time window that is long enough for several transactions to reach the ledger.
func (g *Generator) windowMS() int64 {
	if g.cfg.isSteady() {
		return 2 * g.cfg.horizonMS()
	}
	return 4*g.tickMS + 6*g.latencyMS() + 4*g.sendDelayMS + 2*g.sendTimeMicros(g.cfg.milliOpsPerSession(Auction))/1000
}

// sendTimeMicros returns about 90 % of the time that the users need to send ops/1000 transactions.
func (g *Generator) sendTimeMicros(ops uint64) int64 {
	if g.hasTimetable() { // with a timetable, each transaction is sent as soon as it is due
		return 0
	}
	return int64(ops) * max(abs(g.latencyMicros)+abs(g.idleMicros), 100) / int64(len(g.inFlight)) / 1100
}

// findIdleAccount returns the index of an account in the group that has nothing to send. It tries a few accounts
// starting at the given index, then a few spread across the group. It returns -1 if all of these are busy.
func (g *Generator) findIdleAccount(gr accountGroup, from int) int {
	const near = 32
	skip := max(gr.n-2*near, 0) / near
	for k := range min(gr.n, 2*near) {
		i := (from + k + max(k-near, 0)*skip) % gr.n
		if a := g.account(gr, i); !a.busy && len(a.waitingJobs) == 0 {
			return i
		}
	}
	return -1
}

// schedule schedules a step of a session. The argument "due" is in ms of wall clock; 0 means now.
func (g *Generator) schedule(due int64, s session, acc *account, step uint8, arg int) {
	g.enqueueJob(&job{session: s, acc: acc, step: step, arg: arg, dueMS: due, r: g.r, family: g.family})
}

// scheduleBetween is like [Generator.schedule], but for a step that the ledger rejects after a deadline.
func (g *Generator) scheduleBetween(due, deadline int64, s session, acc *account, step uint8, arg int) {
	g.enqueueJob(&job{session: s, acc: acc, step: step, arg: arg, dueMS: due, deadlineMS: deadline, r: g.r, family: g.family})
}

func (g *Generator) enqueueJob(j *job) {
	j.queuedAt = g.now
	if g.cfg.isSteady() { // do not send the step before the current virtual time, which script.onResult has set
		j.dueMS = max(j.dueMS, g.clockMS())
	}
	if j.dueMS == 0 {
		g.makeReady(j)
		return
	}
	g.lastJobSeq++
	j.sortKey, j.seq = j.dueMS, g.lastJobSeq
	g.futureJobs.Push(j)
}

func (g *Generator) makeReady(j *job) {
	if j.deadlineMS == 0 || g.hasTimetable() {
		g.readyJobs = append(g.readyJobs, j)
		return
	}
	g.lastJobSeq++
	j.sortKey, j.seq = j.deadlineMS, g.lastJobSeq
	g.deadlineJobs.Push(j)
}

// retry reschedules a step for one tick later. It returns false if the step has used up its retries.
func (g *Generator) retry(j *job) bool {
	if j.retries >= 3 {
		g.stats.GivenUp++
		return false
	}
	g.stats.Retried++
	again := *j
	again.retries++
	again.dueMS = g.clockMS() + g.tickMS
	g.enqueueJob(&again)
	return true
}

// Next implements load.Generator.
func (g *Generator) Next(user int, now protocols.Time) (uint8, []byte, bool) {
	clock := g.clockMS()
	if at := g.idleSince[user]; at != 0 {
		updateMovingAverage(&g.idleMicros, now.Sub(at))
		g.idleSince[user] = 0
	}
	for !g.hasTimetable() && len(g.futureJobs) > 0 && g.futureJobs[0].dueMS <= clock {
		g.makeReady(g.futureJobs.Pop())
	}
	for starts := 0; ; {
		j := g.popReadyJob()
		if j == nil {
			if starts++; g.hasTimetable() || g.cfg.isSteady() || starts > maxStartsPerCall || !g.startAnySession() {
				return 0, nil, false
			}
			continue
		}
		if j.acc.busy {
			j.acc.waitingJobs = append(j.acc.waitingJobs, j)
			continue
		}
		g.r, g.family, g.now = j.r, j.family, now
		if j.deadlineMS != 0 && clock >= j.deadlineMS {
			g.stats.Expired++
			g.releaseAccount(j.acc)
			j.session.onResult(g, j, codeExpired, nil)
			continue
		}
		p, co := j.session.buildPayload(g, j.step, j.arg)
		if p == nil {
			g.releaseAccount(j.acc)
			continue
		}
		op, err := j.acc.wallet.Tx(p, co...)
		if err != nil { // no payload here is too long
			panic("mix: " + err.Error())
		}
		if j.dueMS != 0 {
			g.sendDelayMS = max(clock-j.dueMS, g.sendDelayMS-g.sendDelayMS/16-1, 0)
		}
		j.acc.busy = true
		g.inFlight[user], g.lastTypes[user] = j, p.Type()
		g.sentAt[user] = now
		g.stats.Sent++
		g.measuredLatency.recordSend()
		g.lastDueTime = j.queuedAt
		return min(g.classOfType[p.Type()], g.classOfFamily[j.family]), op, true
	}
}

// maxStartsPerCall is the maximum number of sessions that one call to Next opens while it looks for a step that can be
// sent.
const maxStartsPerCall = 32

// releaseAccount frees an account and makes its next waiting job ready.
func (g *Generator) releaseAccount(a *account) {
	a.busy = false
	if n := len(a.waitingJobs); n > 0 {
		a.waitingJobs[0].queuedAt = g.now
		g.makeReady(a.waitingJobs[0])
		a.waitingJobs[0] = nil
		a.waitingJobs = a.waitingJobs[1:]
		if n == 1 {
			a.waitingJobs = nil
		}
	}
}

// popReadyJob removes and returns the ready job with the earliest deadline or, if none has a deadline, the oldest ready
// job.
func (g *Generator) popReadyJob() *job {
	if len(g.deadlineJobs) > 0 {
		return g.deadlineJobs.Pop()
	}
	if g.readyHead == len(g.readyJobs) {
		g.readyJobs, g.readyHead = g.readyJobs[:0], 0
		return nil
	}
	j := g.readyJobs[g.readyHead]
	g.readyJobs[g.readyHead] = nil
	g.readyHead++
	if g.readyHead >= 1024 && g.readyHead*2 >= len(g.readyJobs) {
		n := copy(g.readyJobs, g.readyJobs[g.readyHead:])
		g.readyJobs, g.readyHead = g.readyJobs[:n], 0
	}
	return j
}

// Result implements load.Generator.
func (g *Generator) Result(user int, now protocols.Time, _, result []byte) protocols.Outcome {
	j := g.inFlight[user]
	if j == nil {
		return protocols.Rejected
	}
	g.inFlight[user] = nil
	g.idleSince[user] = max(now, 1)
	updateMovingAverage(&g.latencyMicros, now.Sub(g.sentAt[user]))
	g.measuredLatency.add(now.Sub(g.sentAt[user]), len(g.inFlight))
	code := market.CodeOf(result)
	j.acc.wallet.Answered(code)
	g.r, g.family, g.now = j.r, j.family, now
	g.releaseAccount(j.acc)
	j.session.onResult(g, j, code, result)
	g.eventsOfUser[user], g.confirmedEvents = g.confirmedEvents, 0
	if code != market.OK {
		g.stats.Rejected++
		g.stats.Codes[code]++
		return protocols.Rejected
	}
	g.stats.Accepted++
	return protocols.Done
}

// startAnySession opens a session. It returns false if no family can open one now.
func (g *Generator) startAnySession() bool {
	var weight [numAllFamilies]uint64
	for {
		// A family's weight is its share of the transactions, so divide it by the number of transactions per session.
		total := uint64(0)
		for f := range numAllFamilies {
			if weight[f] != weightAlreadyTried && g.cfg.hasFamily(f) {
				ops := g.cfg.milliOpsPerSession(f)
				if f == Service {
					ops = uint64(g.serviceMilliOps)
				} else if f == Auction && g.cfg.Stories {
					ops = ops * auctionsPerCycle / auctionSessionsPerCycle
				}
				weight[f] = uint64(*g.cfg.Weight(f)) * 1_000_000_000 / ops
				total += weight[f]
			}
		}
		if total == 0 {
			return g.startFallback()
		}
		x := g.familyRand.Uint64() % total
		for f := range numAllFamilies {
			if weight[f] == weightAlreadyTried {
				continue
			}
			if x >= weight[f] {
				x -= weight[f]
				continue
			}
			if g.startSession(f) {
				return true
			}
			weight[f] = weightAlreadyTried
			break
		}
	}
}

// startFallback starts a substitute session when no regular session can start. Auctions and services need a latency
// estimate, so startFallback sends transfers until the latency has been measured. Later, if no epoch is left to vote
// on, it may post a service that is verified by sampling.
func (g *Generator) startFallback() bool {
	switch {
	case !g.canPlanDeadlines():
		return (g.cfg.hasFamily(Auction) || g.cfg.hasFamily(Service)) && g.startSession(Transfer)
	case g.cfg.SampleSurplus && g.cfg.hasFamily(Service):
		g.r = g.sessionRand(Service, g.stats.Sessions[Service])
		if g.family = Service; g.startSampledService() {
			g.stats.Sessions[Service]++
			g.stats.Surplus++
			return true
		}
	}
	return false
}

const weightAlreadyTried = 1<<64 - 1

// startSession opens a session of the given family, and reports whether that was possible.
func (g *Generator) startSession(f Family) bool {
	n := g.stats.sessionCounter(f)
	g.r, g.family = g.sessionRand(f, *n), f
	if !g.startFamilySession(f) {
		return false
	}
	*n++
	return true
}

// randomDelayMS returns a random delay of one to eight ticks, in ms.
func (g *Generator) randomDelayMS() int64 { return g.tickMS + int64(g.uniform(int(7*g.tickMS))) }

func (g *Generator) startFamilySession(f Family) bool {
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
		return g.startAccessPurchase()
	case English:
		return g.startEnglishAuction()
	case Batch:
		return g.startAuctionBatch()
	case Uptime:
		return g.startUptimeReport()
	case Crash:
		return g.startDepositReclaim()
	case Charging:
		return g.startCharging()
	case Supply:
		return g.startSupplyChainSession()
	case Energy:
		return g.startEnergySession()
	case Cover:
		return g.startInsurance()
	case Firmware:
		return g.startRollout()
	default:
		return g.startTransfer()
	}
}
