// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/phases"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Orderer orders requests with Prime; it does not execute them. See the package comment.
type Orderer struct {
	phases.Engine
	kit    *kit.Replica
	state  State
	period time.Duration
	window uint64

	preordering
	monitor
	latestSummaries  []*Summary       // the latest summary of each replica in this era
	eligibleSeqs     []uint64         // per originator: the highest sequence number that a quorum of summaries covers
	nextEraAllowedAt []protocols.Time // per replica: the earliest time at which it may trigger a new era
	wantsNewEra      bool
	// These timers limit the replica to one summary and one proposal per Orderer.period.
	summaryTimer, proposalTimer *kit.Timer
}

// Size limits of a slot. The slot's last batch may exceed them.
const (
	maxSlotRequests = slots.MaxBatch
	maxSlotBytes    = 8 << 20
)

// minEraIntervalTimeouts limits how often each replica may trigger a new era. It is the minimum interval, as a multiple
// of the round timeout.
const minEraIntervalTimeouts = 8

var (
	_ smr.Orderer    = (*Orderer)(nil)
	_ phases.Rules   = (*Orderer)(nil)
	_ phases.Gradual = (*Orderer)(nil)
)

func newProtocol(r *kit.Replica) kit.Protocol {
	o := &Orderer{kit: r, period: r.Options.Duration("period"), window: uint64(r.Options.Int("window"))}
	p := phases.New(r, &o.Engine, o)
	o.SlotMax, o.NoteMax = maxSlotRequests+o.BatchMax, 32+9*r.N
	o.monitor, o.nextEraAllowedAt, o.isWithholding = newMonitor(r.N), slices.Repeat([]protocols.Time{-1 << 62}, r.N), make([]bool, r.N)
	o.summaryTimer, o.proposalTimer = r.NewTimer(nil), r.NewTimer(nil)
	o.graceTimer, o.fetchTimer = r.NewTimer(o.startTurnaround), r.NewTimer(o.fetch)
	o.beginEra(0)
	return p
}

func newOrderer(c *protocols.Config) *Orderer { return phases.NewOrderer[*Orderer](c, newProtocol) }

// Start implements protocols.Node.
func (o *Orderer) Start(env protocols.Env, boot protocols.Boot) {
	o.Begun(env, boot)
	o.logEnv = env.Sub(logPath)
	if !o.kit.Recovering() {
		o.replayBatches(boot.For(o.logEnv.Path()).Records)
	}
	o.Started(boot, o.View(), o.Primary())
}

// Receive implements protocols.Node.
func (o *Orderer) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if o.Hear(e, m) || !v.All() {
		return
	}
	switch m := m.(type) {
	case *PORequest:
		o.onPORequest(e.From, m)
	case *POAck:
		o.onPOAck(e.From, m)
	case *Summary:
		o.onSummary(m)
	case *Matrix:
		for i := range m.Rows[:min(len(m.Rows), o.N)] {
			o.onSummary(&m.Rows[i])
		}
	case *Fetch:
		o.onFetch(e.From, m)
	case *Preordered:
		o.onPreordered(m)
	case *Ping:
		o.onPing(e.From, m)
	case *Pong:
		o.onPong(e.From, m)
	}
	o.Step()
}

func (o *Orderer) beginEra(era uint64) {
	o.state.Era, o.state.Executed = era, make([]uint64, o.N)
	o.latestSummaries, o.eligibleSeqs, o.wantsNewEra, o.expectedSeqs, o.proposedSeqs = make([]*Summary, o.N), make([]uint64, o.N), false, nil, nil
	o.batchesByOrigin, o.preorderedSeqs, o.introduced = make([][]*batch, o.N), make([]uint64, o.N), make(map[protocols.RequestKey]bool)
}

// Leader implements phases.Rules.
func (o *Orderer) Leader(round uint64) protocols.NodeID {
	return protocols.NodeID(o.ViewOf(round) % uint64(o.N))
}

// ViewOf implements phases.Rules.
func (o *Orderer) ViewOf(round uint64) uint64 { return o.state.View + round }

// Forgotten implements phases.Gradual.
func (o *Orderer) Forgotten(slot uint64) bool { return o.state.Era >= slot }

// Due implements phases.Rules.
func (o *Orderer) Due() bool {
	return !covers(o.state.Executed, o.eligibleSeqs) || o.endsEra(o.latestSummaries)
}

func covers(have, want []uint64) bool {
	for i, seq := range want {
		if have[i] < seq {
			return false
		}
	}
	return true
}

// endsEra reports whether more than f summaries, and so at least one correct replica, request a new era.
func (o *Orderer) endsEra(rows []*Summary) bool {
	asking := 0
	for _, r := range rows {
		if r != nil && r.Renew {
			asking++
		}
	}
	return asking > o.F
}

// Act implements phases.Rules.
func (o *Orderer) Act() {
	o.sendPORequests()
	o.sendSummary()
	o.watchLeader()
}

// Active implements phases.Rules.
func (o *Orderer) Active() bool {
	return o.hasMissingBatch || !covers(o.state.Executed, o.preorderedSeqs)
}

// Assist implements phases.Rules.
func (o *Orderer) Assist(to protocols.NodeID, s *slots.Status) {
	if next := &o.nextEraAllowedAt[to]; s.Learns && s.Position > o.state.Era && !o.wantsNewEra && o.Env.Now() >= *next {
		// The rate limit allows two new eras in quick succession, because the first may start too early for the
		// recovering replica.
		wait := minEraIntervalTimeouts * o.Patience
		o.wantsNewEra, *next = true, max(*next, o.Env.Now().Add(-wait)).Add(wait)
	}
	// Request missing batches only from a peer at about the same slot. A replica that is far behind receives the batches
	// with the decisions.
	if max(s.Decided, o.kit.Decided())-min(s.Decided, o.kit.Decided()) < slots.Burst {
		o.Budget.SendCharged(to, &Fetch{o.state.Era, slices.Clone(o.preorderedSeqs)})
	}
}

// sendSummary sends PO-SUMMARY if its content has changed, at most once per period.
func (o *Orderer) sendSummary() {
	own := o.latestSummaries[o.Self]
	if o.summaryTimer.Running() || o.kit.Recovering() ||
		own != nil && own.Renew == o.wantsNewEra && slices.Equal(own.Seqs, o.preorderedSeqs) || own == nil && !o.wantsNewEra && covers(o.state.Executed, o.preorderedSeqs) {
		return
	}
	m := &Summary{Era: o.state.Era, By: o.Self, Seqs: slices.Clone(o.preorderedSeqs), Renew: o.wantsNewEra}
	m.Signature = o.kit.Sign(TagSummary, m.signedDigest(o.Env.Auth()))
	o.logBatch(nil, true) // sync the log: peers rely on the batches that the summary covers
	o.kit.Broadcast(m)
	o.summaryTimer.Start(o.period)
	o.latestSummaries[o.Self] = m
	o.eligibleSeqs = o.computeEligibleSeqs(o.latestSummaries)
}

// onSummary handles a PO-SUMMARY, which arrived either directly from its signer or as a row of a summary matrix.
func (o *Orderer) onSummary(m *Summary) {
	if !o.Member(m.By) || m.By == o.Self || o.latestSummaries[m.By] != nil &&
		m.progressRank() <= o.latestSummaries[m.By].progressRank() || !o.validSummary(m) {
		return
	}
	o.latestSummaries[m.By] = m
	o.eligibleSeqs = o.computeEligibleSeqs(o.latestSummaries)
}

func (o *Orderer) validSummary(m *Summary) bool {
	if m.Era != o.state.Era || len(m.Seqs) != o.N || !o.Member(m.By) {
		return false
	}
	known := o.latestSummaries[m.By]
	return known != nil && known.Renew == m.Renew && slices.Equal(known.Seqs, m.Seqs) || o.kit.Verify(TagSummary, m.By, m.signedDigest(o.Env.Auth()), m.Signature)
}

// computeEligibleSeqs returns, per originator, the highest sequence number that a quorum of summaries covers.
func (o *Orderer) computeEligibleSeqs(rows []*Summary) []uint64 {
	reach, column := make([]uint64, o.N), make([]uint64, o.N)
	for i := range reach {
		for j, r := range rows {
			if column[j] = 0; r != nil {
				column[j] = r.Seqs[i]
			}
		}
		reach[i] = kit.KthHighest(column, o.Quorum)
	}
	return reach
}

func (o *Orderer) matrix() (m Matrix) {
	for _, r := range o.latestSummaries {
		if r != nil {
			m.Rows = append(m.Rows, *r)
		}
	}
	return m
}

// selectBatches selects the eligible batches that fit into the next slot. It returns the last sequence number per
// originator, and the requests ordered by originator and then by sequence number. ok is false if a batch is missing.
func (o *Orderer) selectBatches(reach []uint64) (upTo []uint64, requests []protocols.Request, ok bool) {
	upTo = slices.Clone(o.state.Executed)
	for count, size, more := 0, 0, true; more; {
		more = false
		for i := range upTo {
			if upTo[i] >= reach[i] || count >= maxSlotRequests || size >= maxSlotBytes {
				continue
			}
			if upTo[i] >= o.preorderedSeqs[i] {
				o.scheduleFetch(Name{o.state.Era, protocols.NodeID(i), upTo[i] + 1})
				return nil, nil, false
			}
			b := o.batchesByOrigin[i][upTo[i]-o.state.Executed[i]]
			upTo[i], count, more = upTo[i]+1, count+len(b.Requests), true
			for j := range b.Requests {
				size += len(b.Requests[j].Op) // authenticators do not count, because no digest covers them
			}
		}
	}
	for i, seq := range upTo {
		for _, b := range o.batchesByOrigin[i][:seq-o.state.Executed[i]] {
			requests = append(requests, b.Requests...)
		}
	}
	return upTo, requests, true
}

// Make implements phases.Rules. The transmitted value contains the summary matrix, but not the requests.
func (o *Orderer) Make(needed bool) (whole, sent phases.Value, ok bool) {
	if o.proposalTimer.Running() || !needed && !o.Due() {
		return whole, sent, false
	}
	order := Order{Matrix: o.matrix()}
	if order.UpTo, whole.Requests, ok = o.selectBatches(o.eligibleSeqs); !ok ||
		!o.kit.InWindow(len(whole.Requests) > 0) {
		return whole, sent, false
	}
	whole.Extra, _ = order.MarshalMsg(nil) // generated codecs do not fail
	sent.Extra = whole.Extra
	o.proposalTimer.Start(o.period)
	return whole, sent, true
}

// rowsBySigner returns the rows of a matrix indexed by signer, or nil unless the signers are valid and ascending.
func (o *Orderer) rowsBySigner(m *Matrix) []*Summary {
	rows := make([]*Summary, o.N)
	for i := range m.Rows {
		r := &m.Rows[i]
		if !o.Member(r.By) || i > 0 && r.By <= m.Rows[i-1].By {
			return nil
		}
		rows[r.By] = r
	}
	return rows
}

// Judge implements phases.Rules.
func (o *Orderer) Judge(v *phases.Value) phases.Verdict {
	var order Order
	if rest, err := order.UnmarshalMsg(v.Extra); err != nil || len(rest) > 0 || len(v.Requests) > 0 {
		return phases.Bad
	}
	rows := o.rowsBySigner(&order.Matrix)
	if rows == nil || slices.ContainsFunc(rows, func(r *Summary) bool { return r != nil && !o.validSummary(r) }) {
		return phases.Bad
	}
	reach := o.computeEligibleSeqs(rows)
	o.proposedSeqs = reach
	upTo, requests, ok := o.selectBatches(reach)
	switch {
	case !ok:
		// A batch is missing. Record the proposal's summaries, because they show which replicas hold the batch.
		for i := range order.Matrix.Rows {
			o.onSummary(&order.Matrix.Rows[i])
		}
		return phases.Later
	case !slices.Equal(upTo, order.UpTo):
		return phases.Bad
	}
	v.Requests = requests
	return phases.Good
}

// Apply implements phases.Rules.
func (o *Orderer) Apply(v *phases.Value) {
	var order Order
	if _, err := order.UnmarshalMsg(v.Extra); err != nil { // cannot happen: a correct replica has validated it
		return
	}
	next := State{View: o.state.View + v.Round, Era: o.state.Era, Executed: order.UpTo}
	rows := o.rowsBySigner(&order.Matrix)
	if o.endTurnaroundIfCovered(o.computeEligibleSeqs(rows)); o.endsEra(rows) {
		next.Era, next.Executed = o.kit.Decided()+1, make([]uint64, o.N)
	}
	o.advanceState(next)
}

func (o *Orderer) advanceState(next State) {
	if next.Era != o.state.Era {
		o.beginEra(next.Era)
	}
	if next.View != o.state.View {
		o.resetTurnarounds()
	}
	o.pruneExecuted(next.Executed)
	o.state = next
	for i := range o.batchesByOrigin {
		o.extendPreorderedPrefix(protocols.NodeID(i))
	}
	o.endTurnaroundIfCovered(next.Executed)
}

// Save implements phases.Rules.
func (o *Orderer) Save() []byte {
	note, _ := o.state.MarshalMsg(nil) // generated codecs do not fail
	return note
}

// Load implements phases.Rules.
func (o *Orderer) Load(note []byte) {
	var next State
	if _, err := next.UnmarshalMsg(note); err == nil && len(next.Executed) == o.N {
		o.advanceState(next)
	}
}

// Bounds implements protocols.Bounded.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	longest := 0
	for _, s := range o.batchesByOrigin {
		longest = max(longest, len(s))
	}
	return append(
		o.Engine.Bounds(dst),
		slots.Bound("batches of one originator", longest, 2*int(o.window)),
		slots.Bound("requests in own batches", len(o.introduced), int(o.window)*o.BatchMax),
	)
}
