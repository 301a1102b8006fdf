// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Limits of a state transfer. A snapshot can be verified only when it is complete, and its sender chooses its size. If
// the follower required only a minimum byte rate, a Byzantine peer could thus keep it busy for hours. Instead, a
// transfer must progress fast enough to complete within a time allowance. The allowance and the size limit are
// quadrupled whenever several peers, or all peers, have exceeded them.
const (
	transferGrace         = 5 * time.Second
	initialTimeAllowance  = 30 * time.Second
	initialSizeLimitBytes = 64 << 20
	maxLimitLevel         = 6
)

// transfer fetches a state from one peer. Blocks are pulled and accepted meanwhile.
type transfer struct {
	stateHolders  protocols.Group // peers that offered a state instead of blocks
	failedPeers   protocols.Group // peers whose transfer failed in this pass
	limitOverruns int             // transfers that were too slow or too large since the limits were last raised
	limitLevel    int

	active      bool
	call        call
	startedAt   protocols.Time
	certificate smr.Certificate
	size        uint64
	data        protocols.State // nil before the first reply
	restored    *restoredState  // nil until the download is complete; valid once background decoding has finished
}

// restoredState holds the result of decoding a fetched snapshot with the function restore.
type restoredState struct {
	app protocols.Application
	err error
}

// restorePollInterval is the interval at which a follower checks whether a state has been restored.
const restorePollInterval = 20 * time.Millisecond

func (t *transfer) addHolder(peer protocols.NodeID) {
	if !slices.Contains(t.stateHolders, peer) && !slices.Contains(t.failedPeers, peer) {
		t.stateHolders = append(t.stateHolders, peer)
	}
}

// endPass is called once all peers have been asked. If no untried peer offers a state, the peers whose transfers failed
// become candidates again.
func (t *transfer) endPass() {
	if !t.active && len(t.stateHolders) == 0 {
		if t.failedPeers = nil; t.limitOverruns > 0 {
			t.raiseLimits()
		}
	}
}

func (t *transfer) raiseLimits() {
	t.limitLevel, t.limitOverruns = min(t.limitLevel+1, maxLimitLevel), 0
}

func (t *transfer) receivedBytes() uint64 {
	if t.data == nil {
		return 0
	}
	return uint64(t.data.Size())
}

// AwaitsState reports whether the follower is catching up through a state transfer or directly from the replicas. The
// follower resorts to these sources if no peer could supply the next block.
func (f *Follower) AwaitsState() bool {
	return f.stateCert.Applied < f.status.Head && (f.transfer.active || f.reader != nil)
}

func (f *Follower) startTransfer() {
	if t := &f.transfer; !t.active && len(t.stateHolders) > 0 && f.cfg.Machine != nil && !f.stopped && f.canStore() {
		t.active, t.startedAt = true, f.env.Now()
		f.sendGetState(t.stateHolders[0])
	}
}

func (f *Follower) sendGetState(peer protocols.NodeID) {
	t := &f.transfer
	t.call = f.newCall(peer)
	m := &GetState{ID: t.call.id, Epoch: t.call.epoch, Applied: f.stateCert.Applied, Limit: f.upstream.replyByteLimit}
	if t.data != nil {
		m.Applied, m.Offset = t.certificate.Applied, t.receivedBytes()
	}
	f.cfg.Send(peer, m)
}

func (f *Follower) onStateReply(c call, m protocols.WireMessage) {
	switch m := m.(type) {
	case *State:
		f.upstream.adaptToReplyTime(f.since(c.sentAt), true)
		f.onState(c.peer, m)
		return
	case *Links:
		if f.onLinks(c, m) {
			f.sendGetState(c.peer)
			return
		}
	case *Refused:
		if m.Retry {
			return // the request is resent at the next timer tick
		}
		f.reportRefusal(c.peer, m)
	}
	f.failTransfer()
}

func (f *Follower) onState(from protocols.NodeID, m *State) {
	t := &f.transfer
	if t.data == nil {
		if err := f.verifyCertificate(&m.Certificate); err != nil {
			f.reportSuspect(from, err)
			f.failTransfer()
			return
		}
		if f.admitState(&m.Certificate) != nil {
			f.failTransfer()
			return
		}
		if limit := min(uint64(initialSizeLimitBytes)<<(2*t.limitLevel), budget.MaxStateBytes); m.Size > limit {
			f.abandonTransfer(fmt.Sprintf("the state has %d bytes; the current limit is %d", m.Size, limit))
			if m.Size > budget.MaxStateBytes {
				f.env.Emit(protocols.Event{
					Kind: protocols.EventProtocol, Peer: from, Index: m.Size, Note: budget.NoteStateTooLarge,
				})
			}
			return
		}
		t.certificate, t.size, t.data = m.Certificate, m.Size, f.newState()
	}
	if t.certificate.Applied <= f.stateCert.Applied { // the follower is already at or beyond this state
		f.failTransfer()
		return
	}
	if left, n := t.size-t.receivedBytes(), uint64(len(m.Data)); n > left || n == 0 && left > 0 {
		f.reportSuspect(from, fmt.Errorf("state %d: a part has %d bytes, but %d remain", t.certificate.Applied, n, left))
		f.failTransfer()
		return
	}
	if _, err := t.data.Write(m.Data); err != nil {
		f.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: "cannot store a state: " + err.Error()})
		f.failTransfer()
		return
	}
	if t.receivedBytes() < t.size {
		f.sendGetState(from)
		return
	}
	f.startRestore()
	f.finishTransfer()
}

// startRestore decodes the complete state, in the background if it is large and the host and application allow that.
func (f *Follower) startRestore() {
	t := &f.transfer
	c, size, result := t.certificate, t.data.Size(), new(restoredState)
	t.restored, result.app = result, f.cfg.Config(f.trail.At(c.Applied)).NewApplication()
	decode := func(r io.ReaderAt) { result.err = restore(result.app, &c, io.NewSectionReader(r, 0, size)) }
	if host, ok := t.data.(protocols.BackgroundState); ok && size >= minBackgroundSnapshotBytes {
		if _, ok := view.Probe(result.app.Snapshot); ok {
			host.ReadInBackground(decode)
			return
		}
	}
	f.env.Auth().Charge(protocols.OpSnapshot, int(size))
	decode(t.data)
}

// finishTransfer adopts the fetched state once it has been restored.
func (f *Follower) finishTransfer() {
	t := &f.transfer
	if t.restored == nil {
		return
	}
	if host, ok := t.data.(protocols.BackgroundState); ok && host.Busy() {
		f.wakeAt(f.env.Now().Add(restorePollInterval))
		return
	}
	c, app := t.certificate, t.restored.app
	if err := t.restored.err; err != nil {
		if f.canStore() { // blame the peer only if the local disk has not failed
			f.reportSuspect(t.call.peer, f.withUpgradeAdvice(fmt.Errorf("state %d: %w", c.Applied, err)))
		}
		f.failTransfer()
		return
	}
	f.endTransfer()
	f.transfer = transfer{}
	f.adoptState(&c, app)
}

// restore loads a snapshot into a fresh application and compares it with the certificate.
func restore(app protocols.Application, c *smr.Certificate, data io.Reader) (err error) {
	defer func() { // recover from panics: the application parses a peer's bytes before they can be verified
		if p := recover(); p != nil {
			err = fmt.Errorf("the application panicked on the snapshot: %v", p)
		}
	}()
	if err := app.Restore(bufio.NewReader(data)); err != nil {
		return err
	}
	if root := app.Root(); root != c.Root || app.Version() != c.Applied {
		return fmt.Errorf("root %v after %d operations, but the certified root is %v", root, app.Version(), c.Root)
	}
	return nil
}

func (f *Follower) tickTransfer() {
	t := &f.transfer
	if !t.active || t.restored != nil {
		return
	}
	const steps = 1 << 16
	grace, allowance := transferGrace<<t.limitLevel, initialTimeAllowance<<(2*t.limitLevel)
	earned := allowance / steps * time.Duration(t.receivedBytes()*steps/max(t.size, 1))
	switch elapsed := f.since(t.startedAt); {
	case elapsed > grace+earned || f.since(t.call.sentAt) > grace:
		f.abandonTransfer(fmt.Sprintf("%d bytes in %v is too slow", t.receivedBytes(), elapsed.Round(tickPeriod)))
	case !t.call.isOpen():
		f.sendGetState(t.call.peer)
	}
}

// abandonTransfer aborts a transfer that is too slow or too large for the current limits. The peer is not reported as a
// suspect, because a correct peer can also exceed the limits.
func (f *Follower) abandonTransfer(reason string) {
	t := &f.transfer
	f.env.Emit(protocols.Event{
		Kind: protocols.EventProtocol, Peer: t.call.peer, Note: "state transfer abandoned: " + reason,
	})
	if t.limitOverruns++; t.limitOverruns == preferredPeersToTry {
		t.raiseLimits()
	}
	f.failTransfer()
}

// failTransfer ends the current transfer, marks its peer as failed, and tries the next source.
func (f *Follower) failTransfer() {
	t := &f.transfer
	t.stateHolders, t.failedPeers = t.stateHolders.Without(t.call.peer), append(t.failedPeers, t.call.peer)
	f.endTransfer()
	f.tryCostlierSource()
}

func (f *Follower) endTransfer() {
	t := &f.transfer
	if t.data != nil {
		t.data.Release()
	}
	t.active, t.call, t.data, t.restored = false, call{}, nil, nil
}
