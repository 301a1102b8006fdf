// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

// Transfer fetches the state of a stable slot from another replica and serves the local state. A snapshot comes from
// one replica at a time, in chunks, and is accepted only when the state restored from it has a digest that f+1 replicas
// vouch for.
//
// A source is skipped if it sends invalid data, is silent, is slow for too many periods, or announces a snapshot above
// the size limit. The size is not authenticated, so that limit starts small. Both the size limit and the time allowed
// to slow sources double whenever all sources have failed. A Byzantine source therefore costs at most as much memory
// and bandwidth as a state that a correct source might have, and proportional time. A Transfer holds at most two
// snapshots being served and one being fetched; see State for where they are stored.
type Transfer struct {
	env        protocols.Env
	storage    protocols.Env // stores large incoming states; nil keeps them in memory
	failpoints *protocols.Points
	// timeout is the initial length of the period over which a source's progress is measured.
	timeout       time.Duration
	minUsefulSlot func() uint64
	vouched       func(slot uint64, digest protocols.Digest) bool
	// onSourceSkipped, if set, is called instead of moving to the next source, so that the caller can choose that
	// source.
	onSourceSkipped func()

	servedSnapshots servedSnapshots
	target          transferTarget
	sources         transferSources
	download        download
	period          transferPeriod
	batches         batchRequest
	decoding        backgroundDecoding
}

// transferTarget is the state that a transfer is trying to reach. The transfer also accepts another state that would
// advance this replica, provided that it was an earlier target or that f+1 replicas currently vouch for it.
//
// Invariant: during a transfer, the slot only increases, and is the slot of the last entry of acceptedCheckpoints.
type transferTarget struct {
	slot                uint64
	acceptedCheckpoints []checkpointID // the last maxTargetCheckpoints checkpoints passed to Fetch
	// minSlot is the lowest slot to request. It is raised when a source offers a state that is too old to verify.
	minSlot uint64
}

// transferSources rotates through the replicas that hold the state.
//
// Invariant: a transfer is running exactly while ids is not empty, and ids[currentIndex] is then the current source.
type transferSources struct {
	ids               []int
	currentIndex      int
	offeredStaleState bool // the current source has offered a state that is too old to verify
	slowPeriods       int  // periods in which the current source sent fewer than chunksPerFetch chunks

	maxSlowPeriods int
	chunkLimit     int // maximum size of an accepted state, in chunks
	skippedCount   int // sources skipped since the limits last doubled
}

func (s *transferSources) current() protocols.NodeID { return protocols.NodeID(s.ids[s.currentIndex]) }

// download reassembles the chunks of one state.
//
// Invariant: chunks[:writtenCount] have been written to the state and emptied. A chunk that has not arrived yet is nil,
// and missingCount is the number of such chunks.
type download struct {
	slot         uint64
	digest       protocols.Digest
	state        *State
	chunks       [][]byte
	writtenCount int
	missingCount int
}

// transferPeriod is the interval over which the current source's progress is measured.
type transferPeriod struct {
	length         time.Duration // doubles whenever all sources have failed
	end            protocols.Time
	timer          protocols.TimerID
	chunksReceived int            // new chunks received in this period
	sourceBusy     bool           // the source has reported in this period that it is still writing the snapshot
	pollDue        bool           // no request has been sent since that report
	lastActivity   protocols.Time // when a request was last sent or a chunk last arrived
	// resendAfter is the time without a chunk after which FETCH-STATE is resent. If it is 0, the request is resent only
	// at the end of the period.
	resendAfter time.Duration
}

// batchRequest tracks the attempt to fetch batches instead of a snapshot; see flagWithBatches.
type batchRequest struct {
	// startSlot returns the slot after which batches are needed, and whether they can be used. If the function is nil,
	// only snapshots are fetched.
	startSlot func() (after uint64, ok bool)
	// slots is the range requested from the current source. It is empty while a snapshot is being fetched.
	slots       slotRange
	unsupported bool   // the current source did not answer a request for batches
	supportedBy Bitset // sources that have answered a request for batches
}

// NewTransfer returns a Transfer for use outside Replica. timeout is how long it waits for an unresponsive source. It
// accepts a state only if Fetch has asked for it and its slot is at least the current result of least.
func NewTransfer(env protocols.Env, timeout time.Duration, least func() uint64) *Transfer {
	return &Transfer{
		env: env, failpoints: protocols.PointsOf(env), timeout: timeout, minUsefulSlot: least,
		vouched: func(uint64, protocols.Digest) bool { return false },
	}
}

// StoreLarge writes large incoming states to the host's storage. The caller must then use OnState.
func (t *Transfer) StoreLarge() { t.storage = t.env }

// IsTimer reports whether a timer of the shell belongs to its Transfer.
func (t *Transfer) IsTimer(timer protocols.Timer) bool { return timer.Kind == timerTransfer }

type checkpointID struct {
	slot   uint64
	digest protocols.Digest
}

// Limits of a state transfer. maxTargetCheckpoints is the number of recent Fetch targets whose states it still accepts.
// initialSlowPeriods is the initial number of timeout periods in which a source may send too few chunks before it is
// skipped. initialChunkLimit is the initial limit on the size of the state, in chunks (8 MiB).
const (
	maxTargetCheckpoints = 1024
	initialSlowPeriods   = 8
	initialChunkLimit    = 128
	maxChunks            = maxSnapshotBytes / chunkSize
	maxBackoffFactor     = 64
)

// maxOutOfOrderChunks bounds the chunks that are buffered until an earlier chunk arrives. A correct source sends
// chunksPerFetch chunks from the first missing one, and as many again when it switches to a newer state.
const maxOutOfOrderChunks = 4 * chunksPerFetch

// timeoutsToKeepSnapshot is how long a snapshot is kept after the last request for it, in multiples of the transfer
// timeout.
const timeoutsToKeepSnapshot = 8

// busyPollInterval is the longest wait before a source that is writing its snapshot is asked again.
const busyPollInterval = 100 * time.Millisecond

const timerTransfer uint32 = 0x5301

// isFetching reports whether a state at or above slot is being fetched.
func (t *Transfer) isFetching(slot uint64) bool {
	return len(t.sources.ids) > 0 && t.target.slot >= slot
}

// Fetch starts a transfer, or raises the target of a running one. The running transfer continues, because a state older
// than the target is still useful.
func (t *Transfer) Fetch(slot uint64, digest protocols.Digest, holders []int) {
	if t.isFetching(slot) || len(holders) == 0 {
		return
	}
	if len(t.target.acceptedCheckpoints) == maxTargetCheckpoints {
		t.target.acceptedCheckpoints = append(t.target.acceptedCheckpoints[:0], t.target.acceptedCheckpoints[1:]...)
	}
	t.target.acceptedCheckpoints = append(t.target.acceptedCheckpoints, checkpointID{slot, digest})
	t.target.slot = slot
	if len(t.sources.ids) > 0 {
		current := t.sources.ids[t.sources.currentIndex]
		t.sources.ids = append(t.sources.ids[:0], holders...)
		if t.sources.currentIndex = slices.Index(t.sources.ids, current); t.sources.currentIndex < 0 {
			t.sources.currentIndex = len(t.sources.ids)
			t.sources.ids = append(t.sources.ids, current)
		}
		return
	}
	t.sources.ids = append(t.sources.ids[:0], holders...)
	t.sources.maxSlowPeriods, t.sources.chunkLimit, t.period.length = initialSlowPeriods, initialChunkLimit, t.timeout
	// Start at a random source, to spread the load.
	t.sources.currentIndex = t.env.Rand().IntN(len(t.sources.ids))
	t.restart()
}

func (t *Transfer) restart() {
	t.resetDownload(0, protocols.Digest{}, 0)
	t.sources.slowPeriods, t.sources.offeredStaleState, t.period.resendAfter = 0, false, 0
	t.sendFetch()
	t.startPeriod()
}

// resetDownload discards any partial download and prepares for a state with the given number of chunks.
func (t *Transfer) resetDownload(slot uint64, digest protocols.Digest, chunks uint32) {
	t.download.state.Release()
	t.decoding.lastChunk = nil
	t.download.slot, t.download.digest, t.download.state, t.download.writtenCount = slot, digest, nil, 0
	t.download.chunks, t.download.missingCount = nil, int(chunks)
	if chunks > 0 {
		t.download.chunks, t.download.state = make([][]byte, chunks), &State{env: t.storage}
	}
}

// minAcceptableSlot returns the lowest slot whose state is both useful and verifiable.
func (t *Transfer) minAcceptableSlot() uint64 { return max(t.minUsefulSlot(), t.target.minSlot) }

func (t *Transfer) sendFetch() {
	t.period.lastActivity, t.period.pollDue = t.env.Now(), false
	m := &FetchState{Slot: t.minAcceptableSlot(), Chunk: uint32(t.download.writtenCount)}
	if t.download.writtenCount == 0 {
		t.batches.slots = slotRange{}
		if t.batches.startSlot != nil && !t.batches.unsupported && t.target.minSlot <= t.minUsefulSlot() {
			// Request batches instead of a snapshot. This is skipped after a source has offered an outdated state:
			// target.minSlot was then raised in order to ask for a newer snapshot.
			if after, ok := t.batches.startSlot(); ok && (slotRange{after, t.target.slot}).encode() > 0 {
				t.batches.slots = slotRange{after, t.target.slot}
			}
		}
	}
	if t.batches.slots.to > 0 {
		m.Slot, m.Chunk = t.batches.slots.encode(), m.Chunk|flagWithBatches
	}
	t.env.Send(t.sources.current(), m)
}

// startPeriod starts a new period for measuring the source's progress.
func (t *Transfer) startPeriod() {
	t.period.chunksReceived, t.period.sourceBusy, t.period.end = 0, false, t.env.Now().Add(t.period.length)
	t.armTimer()
}

// armTimer sets the timer for the end of the period, or for the next retransmission if that is earlier.
func (t *Transfer) armTimer() {
	wait := t.period.end.Sub(t.env.Now())
	if t.period.resendAfter > 0 {
		wait = min(wait, t.period.resendAfter)
	}
	if t.period.pollDue {
		wait = min(wait, t.timeout, busyPollInterval)
	}
	t.env.CancelTimer(t.period.timer)
	t.period.timer = t.env.SetTimer(wait, timerTransfer, 0)
}

// recordActivity is called for every arriving chunk, useful or not, and speeds up the recovery of lost chunks.
//
// A lost chunk is normally requested again when the timeout period ends. After a backoff, that can be so late that the
// source has released its snapshot (see timeoutsToKeepSnapshot). So once a source responds, FETCH-STATE is also
// resent after a silence of twice the longest gap between chunks so far.
//
// The period itself is not shortened: a slow link may need all of it for one response, and would otherwise fill with
// duplicates.
func (t *Transfer) recordActivity() {
	if t.period.length <= timeoutsToKeepSnapshot/2*t.timeout {
		return
	}
	now := t.env.Now()
	t.period.resendAfter, t.period.lastActivity = max(t.period.resendAfter, t.timeout, 2*now.Sub(t.period.lastActivity)), now
	t.armTimer()
}

// Next skips the current source.
func (t *Transfer) Next() {
	if t.onSourceSkipped != nil {
		t.onSourceSkipped()
		return
	}
	t.batches.unsupported = false
	t.sources.currentIndex = (t.sources.currentIndex + 1) % len(t.sources.ids)
	t.sources.skippedCount++
	if t.sources.skippedCount >= len(t.sources.ids) {
		t.sources.skippedCount = 0
		t.sources.maxSlowPeriods = min(2*t.sources.maxSlowPeriods, 1<<20)
		t.sources.chunkLimit = min(2*t.sources.chunkLimit, maxChunks)
		t.target.minSlot = 0
		// All sources have failed, perhaps because the round trip exceeds the period. Double the period.
		t.period.length = min(2*t.period.length, maxBackoffFactor*t.timeout)
	}
	t.restart()
}

// OnTimeout handles the transfer's timer.
func (t *Transfer) OnTimeout() {
	if len(t.sources.ids) == 0 {
		return
	}
	if t.target.slot < t.minUsefulSlot() { // the orderer has reached the target by itself
		t.Done()
		return
	}
	if last := t.decoding.lastChunk; last != nil {
		t.decoding.onState(t.sources.current(), last)
		return
	}
	if (t.period.pollDue || t.period.resendAfter > 0) && t.env.Now() < t.period.end {
		if !t.period.pollDue { // a request or a chunk was lost
			t.period.resendAfter *= 2
		}
		t.sendFetch()
		t.armTimer()
		return
	}
	if t.period.chunksReceived < chunksPerFetch {
		t.sources.slowPeriods++
	}
	if t.period.chunksReceived == 0 && t.batches.slots.to > 0 && !t.batches.unsupported &&
		!t.batches.supportedBy.Has(t.sources.ids[t.sources.currentIndex]) {
		// The source may run a release that cannot send batches.
		t.batches.unsupported = true
		t.restart()
		return
	}
	if t.period.chunksReceived == 0 && !t.period.sourceBusy || t.sources.slowPeriods > t.sources.maxSlowPeriods {
		t.Next()
		return
	}
	t.sendFetch() // the source is slow but progressing, so request the missing chunks
	t.startPeriod()
}

// OnStateChunk returns the complete snapshot when the last chunk has arrived.
func (t *Transfer) OnStateChunk(from protocols.NodeID, m *StateChunk) (slot uint64, digest protocols.Digest, snapshot []byte, complete bool) {
	slot, digest, s := t.OnState(from, m)
	return slot, digest, s.bytes(), s != nil
}

// OnState returns the complete state when the last chunk has arrived, and nil otherwise. The caller takes ownership.
func (t *Transfer) OnState(from protocols.NodeID, m *StateChunk) (slot uint64, digest protocols.Digest, snapshot *State) {
	if t.decoding.lastChunk == m {
		return t.finishDownload(m)
	} else if t.decoding.lastChunk != nil {
		return 0, protocols.Digest{}, nil
	}
	if len(t.sources.ids) > 0 && from.IsReplica() && (t.period.resendAfter > 0 || from == t.sources.current()) {
		t.recordActivity()
		if t.batches.slots.to > 0 {
			t.batches.supportedBy.Add(int(from))
		}
	}
	if len(t.sources.ids) > 0 && from == t.sources.current() && m.exceedsMaxSize() {
		t.env.Emit(protocols.Event{
			Kind: protocols.EventProtocol, Peer: from, Index: uint64(m.Chunks) * chunkSize, Note: budget.NoteStateTooLarge,
		})
	}
	if len(t.sources.ids) > 0 && from == t.sources.current() && len(m.Data) == 0 {
		t.onSourceBusy(m.Chunks)
	}
	if len(t.sources.ids) == 0 || from != t.sources.current() || m.Slot < t.minAcceptableSlot() ||
		m.Slot < t.download.slot ||
		m.Chunk >= m.Chunks || len(m.Data) == 0 || len(m.Data) > chunkSize || len(m.Data) < chunkSize && m.Chunk+1 < m.Chunks {
		return 0, protocols.Digest{}, nil
	}
	if m.Slot != t.download.slot || m.Digest != t.download.digest || len(t.download.chunks) != int(m.Chunks) {
		if !t.isVouched(m.Slot, m.Digest) {
			if m.Slot < t.target.slot { // too old to verify, so give the source one chance to send a newer state
				t.target.minSlot = t.target.slot
				if t.sources.offeredStaleState {
					t.Next()
				} else {
					t.sources.offeredStaleState = true
					t.sendFetch()
				}
			}
			return 0, protocols.Digest{}, nil
		}
		if m.Chunks > uint32(t.sources.chunkLimit) {
			if m.Chunk == 0 && len(t.sources.ids) > 1 {
				// Skip this source. If it is the only one, the transfer waits for the next timeout instead.
				t.Next()
			}
			return 0, protocols.Digest{}, nil
		}
		if t.download.chunks != nil { // penalize a source that keeps switching states
			t.sources.slowPeriods += initialSlowPeriods / 2
		}
		t.resetDownload(m.Slot, m.Digest, m.Chunks)
		if m.Chunk != 0 { // the source has switched to a newer state, so restart at its first chunk
			t.sendFetch()
			return 0, protocols.Digest{}, nil
		}
	}
	if m.Chunk == 0 {
		if batches := bytes.HasPrefix(m.Data, []byte(batchesMagic)); !batches {
			t.batches.slots = slotRange{}
		} else if t.batches.slots.to != m.Slot { // these batches were not requested
			return 0, protocols.Digest{}, nil
		}
	}
	if t.download.chunks[m.Chunk] != nil ||
		int(m.Chunk) > t.download.writtenCount &&
			len(t.download.chunks)-t.download.missingCount-t.download.writtenCount >= maxOutOfOrderChunks {
		return 0, protocols.Digest{}, nil
	}
	t.download.chunks[m.Chunk] = m.Data
	t.download.missingCount--
	t.period.chunksReceived++
	for ; t.download.writtenCount < len(t.download.chunks) &&
		t.download.chunks[t.download.writtenCount] != nil; t.download.writtenCount++ {
		if _, err := t.download.state.Write(t.download.chunks[t.download.writtenCount]); err != nil {
			// Start over with the next source. The host's storage reports the write error itself.
			t.Next()
			return 0, protocols.Digest{}, nil
		}
		t.download.chunks[t.download.writtenCount] = []byte{}
	}
	if m.Chunk == 0 && t.failpoints.Hit(&pointSwitchSource) {
		t.Next()
		return 0, protocols.Digest{}, nil
	}
	if t.download.missingCount > 0 {
		if (m.Chunk+1)%chunksPerFetch == 0 {
			t.sendFetch()
		}
		return 0, protocols.Digest{}, nil
	}
	return t.finishDownload(m)
}

// exceedsMaxSize reports whether m begins or announces a state that no transfer accepts.
func (m *StateChunk) exceedsMaxSize() bool { return m.Chunk == 0 && m.Chunks > maxChunks }

// onSourceBusy handles the notice that the current source is writing a snapshot of about this many chunks. The transfer
// polls that source, which counts as slow instead of silent.
func (t *Transfer) onSourceBusy(chunks uint32) {
	if chunks > uint32(t.sources.chunkLimit) && len(t.sources.ids) > 1 {
		t.Next()
		return
	}
	t.period.sourceBusy, t.period.pollDue = true, true
	t.armTimer()
}

func (t *Transfer) isVouched(slot uint64, digest protocols.Digest) bool {
	return slices.Contains(t.target.acceptedCheckpoints, checkpointID{slot, digest}) || t.vouched(slot, digest)
}

// Done ends the transfer.
func (t *Transfer) Done() {
	t.env.CancelTimer(t.period.timer)
	t.sources.ids, t.target.acceptedCheckpoints = t.sources.ids[:0], t.target.acceptedCheckpoints[:0]
	t.resetDownload(0, protocols.Digest{}, 0)
	t.target.minSlot, t.sources.slowPeriods, t.sources.skippedCount, t.batches.unsupported = 0, 0, 0, false
}
