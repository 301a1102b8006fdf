// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Transfer fetches the state of a stable slot from another replica and serves the local state. A snapshot comes from
// one replica at a time, in chunks, and is accepted only when the state restored from it has a digest that f+1 replicas
// vouch for.
//
// A source is skipped if it serves invalid data, nothing, fewer than chunksPerFetch chunks in too many periods, or a
// snapshot of more than limit chunks. The size is not authenticated, so limit starts small. Both limit and the time
// allowed to slow sources double whenever all sources have failed. A Byzantine source therefore costs at most as much
// memory and bandwidth as a state that a correct source might have, and proportional time. A Transfer holds one
// snapshot being served (two with keep) and one being fetched; see State for where they are stored.
type Transfer struct {
	env     protocols.Env
	place   protocols.Env // of large states, nil keeps them in memory
	points  *protocols.Points
	timeout time.Duration // a period at first; wait is the present one
	wait    time.Duration
	least   func() uint64 // lowest slot whose state is of use
	vouched func(slot uint64, digest protocols.Digest) bool
	// onSkip, if set, replaces Next for an owner that chooses the next source itself.
	onSkip func()

	// The own stable state.
	slot     uint64
	digest   protocols.Digest
	snapshot *State
	// keep says that the previous state is kept as long as another replica is fetching it: if new
	// states came faster than one is transferred, no transfer would ever end. asked is the
	// slot of the state that was handed out last, at askedAt.
	keep    bool
	older   checkpoint
	asked   uint64
	askedAt protocols.Time

	// The state being fetched; holders is empty when none is. A holder may send an
	// older state than the one aimed at, or a newer one, as long as it helps and is
	// vouched for: now, or as one of the aims when it was asked for.
	want    uint64
	aims    []aim
	from    uint64 // older states have been offered, and could not be believed
	refused bool   // the present holder offered one
	holders []int
	at      int // index into holders
	got     uint64
	gotSum  protocols.Digest
	state   *State   // the chunks up to the first missing one
	written int      // how many these are
	chunks  [][]byte // later ones; those written are empty, those missing nil
	missing int
	timer   protocols.TimerID
	until   protocols.Time // when the present period ends
	fresh   int            // chunks in this period
	heard   protocols.Time // when the holder was asked, or a chunk came, last
	quiet   time.Duration  // after how long without a chunk the holder is asked again, 0 if at the end of the period

	// lacks returns after which slot batches are of use in place of a state, or is nil: see withBatches. span is the batches that the present holder is asked
	// for, or sends; it is empty if that is a state. plain says that the holder did not answer that; those in answered did.
	lacks    func() (after uint64, ok bool)
	span     span
	plain    bool
	answered Bitset

	patience, poor int // periods that a holder may, and did, bring little
	limit          int // chunks that the state of a holder may have
	passed         int // holders passed over since these grew
}

// NewTransfer returns a transfer for a shell other than Replica. timeout applies to an unresponsive source. Only states
// at or above slot least() are useful. Only the states that Fetch asks for are accepted.
func NewTransfer(env protocols.Env, timeout time.Duration, least func() uint64) *Transfer {
	return &Transfer{env: env, points: protocols.PointsOf(env), timeout: timeout, least: least, vouched: func(uint64, protocols.Digest) bool { return false }}
}

// StoreLarge writes large incoming states to the host's storage. The caller must then use OnState.
func (t *Transfer) StoreLarge() { t.place = t.env }

// IsTimer reports whether a timer of the shell belongs to its Transfer.
func (t *Transfer) IsTimer(timer protocols.Timer) bool { return timer.Kind == timerTransfer }

type aim struct {
	slot   uint64
	digest protocols.Digest
}

// maxAims bounds the checkpoints remembered as aims of a running transfer;
// leastPatience is for how many periods a slow holder is accepted at first, leastLimit how many
// chunks it may send (8 MiB).
const (
	maxAims       = 16
	leastPatience = 8
	leastLimit    = 128
	maxChunks     = maxSnapshot / chunkSize
	maxWait       = 64
)

// maxApart bounds the chunks that wait for an earlier one. An honest holder sends chunksPerFetch from
// the first missing one on, and as many of a later state when it moves on to that.
const maxApart = 4 * chunksPerFetch

// keepFor is how long a state is kept that nobody asks for any more, in periods.
const keepFor = 8

const timerTransfer uint32 = 0x5301

// serve replaces the state that this replica hands out.
func (t *Transfer) serve(slot uint64, digest protocols.Digest, snapshot *State) {
	former := t.snapshot
	switch {
	case !t.keep || t.snapshot == nil || t.env.Now().Sub(t.askedAt) > keepFor*t.timeout:
		t.dropOlder()
	case t.asked == t.slot && t.slot != slot:
		t.dropOlder()
		t.older, former = checkpoint{slot: t.slot, digest: t.digest, snapshot: t.snapshot}, nil
	case t.asked != t.older.slot:
		t.dropOlder()
	}
	former.Release()
	t.slot, t.digest, t.snapshot = slot, digest, snapshot
}

func (t *Transfer) dropOlder() {
	t.older.snapshot.Release()
	t.older = checkpoint{}
}

// busy reports whether a state at or above slot is being fetched.
func (t *Transfer) busy(slot uint64) bool { return len(t.holders) > 0 && t.want >= slot }

// Fetch starts a transfer, or raises the target of a running one. The running transfer continues, because a state older
// than the target is still useful.
func (t *Transfer) Fetch(slot uint64, digest protocols.Digest, holders []int) {
	if t.busy(slot) || len(holders) == 0 {
		return
	}
	if len(t.aims) == maxAims {
		t.aims = append(t.aims[:0], t.aims[1:]...)
	}
	t.aims = append(t.aims, aim{slot, digest})
	t.want = slot
	if len(t.holders) > 0 {
		present := t.holders[t.at]
		t.holders = append(t.holders[:0], holders...)
		if t.at = slices.Index(t.holders, present); t.at < 0 {
			t.at = len(t.holders)
			t.holders = append(t.holders, present)
		}
		return
	}
	t.holders = append(t.holders[:0], holders...)
	t.patience, t.limit, t.wait = leastPatience, leastLimit, t.timeout
	// Spread the load: different replicas begin with different holders.
	t.at = t.env.Rand().IntN(len(t.holders))
	t.restart()
}

func (t *Transfer) restart() {
	t.expect(0, protocols.Digest{}, 0)
	t.poor, t.refused, t.quiet = 0, false, 0
	t.ask()
	t.watch()
}

// expect begins with a state of so many chunks, and forgets what came of another one.
func (t *Transfer) expect(slot uint64, digest protocols.Digest, chunks uint32) {
	t.state.Release()
	t.got, t.gotSum, t.state, t.written = slot, digest, nil, 0
	t.chunks, t.missing = nil, int(chunks)
	if chunks > 0 {
		t.chunks, t.state = make([][]byte, chunks), &State{env: t.place}
	}
}

// floor is the lowest slot whose state is of use and may be believed.
func (t *Transfer) floor() uint64 { return max(t.least(), t.from) }

func (t *Transfer) ask() {
	t.heard = t.env.Now()
	m := &FetchState{Slot: t.floor(), Chunk: uint32(t.written)}
	if t.written == 0 {
		t.span = span{}
		if t.lacks != nil && !t.plain && t.from <= t.least() { // otherwise the holder has to make a later state
			if after, ok := t.lacks(); ok && (span{after, t.want}).slot() > 0 {
				t.span = span{after, t.want}
			}
		}
	}
	if t.span.to > 0 {
		m.Slot, m.Chunk = t.span.slot(), m.Chunk|withBatches
	}
	t.env.Send(protocols.NodeID(t.holders[t.at]), m)
}

// watch begins a period.
func (t *Transfer) watch() {
	t.fresh, t.until = 0, t.env.Now().Add(t.wait)
	t.arm()
}

// arm sets the timer for the end of the period, or for when the holder has been quiet for too long.
func (t *Transfer) arm() {
	wait := t.until.Sub(t.env.Now())
	if t.quiet > 0 {
		wait = min(wait, t.quiet)
	}
	t.env.CancelTimer(t.timer)
	t.timer = t.env.SetTimer(wait, timerTransfer, 0)
}

// hear notes that chunks arrive, be they of use or not. Where periods grew while nobody answered, a holder that has begun to is asked
// again when nothing has come for twice as long as it took before: it keeps a state that nobody asks for only for keepFor periods
// of the length that they have at first. The periods stay long: a thin link may need that for what one FETCH-STATE asks
// for, and would be full of chunks that came before.
func (t *Transfer) hear() {
	if t.wait <= keepFor/2*t.timeout {
		return
	}
	now := t.env.Now()
	t.quiet, t.heard = max(t.quiet, t.timeout, 2*now.Sub(t.heard)), now
	t.arm()
}

// Next skips the current source.
func (t *Transfer) Next() {
	if t.onSkip != nil {
		t.onSkip()
		return
	}
	t.plain = false
	t.at = (t.at + 1) % len(t.holders)
	if t.passed++; t.passed >= len(t.holders) {
		t.passed, t.patience, t.limit, t.from = 0, min(2*t.patience, 1<<20), min(2*t.limit, maxChunks), 0
		// The way there and back may take longer than the time-out.
		t.wait = min(2*t.wait, maxWait*t.timeout)
	}
	t.restart()
}

// OnTimeout handles the transfer's timer.
func (t *Transfer) OnTimeout() {
	if len(t.holders) == 0 {
		return
	}
	if t.want < t.least() { // got there by ordering meanwhile
		t.Done()
		return
	}
	if t.quiet > 0 && t.env.Now() < t.until { // something was lost
		t.quiet *= 2
		t.ask()
		t.arm()
		return
	}
	if t.fresh < chunksPerFetch {
		t.poor++
	}
	if t.fresh == 0 && t.span.to > 0 && !t.plain && !t.answered.Has(t.holders[t.at]) { // perhaps its release does not know batches
		t.plain = true
		t.restart()
		return
	}
	if t.fresh == 0 || t.poor > t.patience {
		t.Next()
		return
	}
	t.ask() // slow, but coming: ask for what is missing
	t.watch()
}

// Send sends some chunks of a snapshot.
func (t *Transfer) Send(to protocols.NodeID, first uint32, slot uint64, digest protocols.Digest, snapshot []byte) {
	_ = t.SendState(to, first, slot, digest, inMemory(snapshot)) // memory can always be read
}

// SendState sends some chunks of a state. It returns an error if the state cannot be read.
func (t *Transfer) SendState(to protocols.NodeID, first uint32, slot uint64, digest protocols.Digest, snapshot *State) error {
	total := int((snapshot.Size() + chunkSize - 1) / chunkSize)
	end := min(total, int(first)+chunksPerFetch)
	if end > int(first)+1 && t.points.Hit(&pointServeLess) {
		end = int(first) + 1
	}
	for c := int(first); c < end; c++ {
		data, err := snapshot.piece(int64(c)*chunkSize, chunkSize)
		if err != nil {
			return err
		}
		t.env.Send(to, &StateChunk{Slot: slot, Digest: digest, Chunk: uint32(c), Chunks: uint32(total), Data: data})
	}
	return nil
}

// OnStateChunk returns the complete snapshot when the last chunk has arrived.
func (t *Transfer) OnStateChunk(from protocols.NodeID, m *StateChunk) (slot uint64, digest protocols.Digest, snapshot []byte, complete bool) {
	slot, digest, s := t.OnState(from, m)
	return slot, digest, s.bytes(), s != nil
}

// OnState returns the complete state when the last chunk has arrived, and nil otherwise. The caller takes ownership.
func (t *Transfer) OnState(from protocols.NodeID, m *StateChunk) (slot uint64, digest protocols.Digest, snapshot *State) {
	if len(t.holders) > 0 && from.IsReplica() && (t.quiet > 0 || from == protocols.NodeID(t.holders[t.at])) {
		t.hear()
		if t.span.to > 0 {
			t.answered.Add(int(from))
		}
	}
	if len(t.holders) == 0 || from != protocols.NodeID(t.holders[t.at]) || m.Slot < t.floor() || m.Slot < t.got ||
		m.Chunk >= m.Chunks || len(m.Data) == 0 || len(m.Data) > chunkSize || len(m.Data) < chunkSize && m.Chunk+1 < m.Chunks {
		return 0, protocols.Digest{}, nil
	}
	if m.Slot != t.got || m.Digest != t.gotSum || len(t.chunks) != int(m.Chunks) {
		if !t.believable(m.Slot, m.Digest) {
			if m.Slot < t.want { // too old to be known here: ask for a later one, once
				t.from = t.want
				if t.refused {
					t.Next()
				} else {
					t.refused = true
					t.ask()
				}
			}
			return 0, protocols.Digest{}, nil
		}
		if m.Chunks > uint32(t.limit) {
			if m.Chunk == 0 && len(t.holders) > 1 {
				t.Next() // a single one is asked again when the timer runs out
			}
			return 0, protocols.Digest{}, nil
		}
		if t.chunks != nil { // a holder that keeps changing its mind is passed over
			t.poor += leastPatience / 2
		}
		t.expect(m.Slot, m.Digest, m.Chunks)
		if m.Chunk != 0 { // the holder moved on to a newer state while we fetched
			t.ask()
			return 0, protocols.Digest{}, nil
		}
	}
	if m.Chunk == 0 {
		if batches := bytes.HasPrefix(m.Data, []byte(batchesMagic)); !batches {
			t.span = span{}
		} else if t.span.to != m.Slot { // nobody asked for them
			return 0, protocols.Digest{}, nil
		}
	}
	if t.chunks[m.Chunk] != nil || int(m.Chunk) > t.written && len(t.chunks)-t.missing-t.written >= maxApart {
		return 0, protocols.Digest{}, nil
	}
	t.chunks[m.Chunk] = m.Data
	t.missing--
	t.fresh++
	for ; t.written < len(t.chunks) && t.chunks[t.written] != nil; t.written++ {
		if _, err := t.state.Write(t.chunks[t.written]); err != nil { // the host says why
			t.Next()
			return 0, protocols.Digest{}, nil
		}
		t.chunks[t.written] = []byte{}
	}
	if m.Chunk == 0 && t.points.Hit(&pointNextHolder) {
		t.Next()
		return 0, protocols.Digest{}, nil
	}
	if t.missing > 0 {
		if (m.Chunk+1)%chunksPerFetch == 0 {
			t.ask()
		}
		return 0, protocols.Digest{}, nil
	}
	snapshot, t.state = t.state, nil
	return t.got, t.gotSum, snapshot
}

func (t *Transfer) believable(slot uint64, digest protocols.Digest) bool {
	return slices.Contains(t.aims, aim{slot, digest}) || t.vouched(slot, digest)
}

// Done ends the transfer.
func (t *Transfer) Done() {
	t.env.CancelTimer(t.timer)
	t.holders, t.aims = t.holders[:0], t.aims[:0]
	t.expect(0, protocols.Digest{}, 0)
	t.from, t.poor, t.passed, t.plain = 0, 0, 0, false
}
