// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"time"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	// snapshotIdleTimeout is the idle time after which the shared snapshot is released.
	snapshotIdleTimeout = time.Minute
	// An outdated snapshot is replaced once it has been idle for outdatedSnapshotMaxIdle, or is older than
	// outdatedSnapshotMaxAge.
	outdatedSnapshotMaxIdle = 2 * time.Second
	outdatedSnapshotMaxAge  = 10 * time.Minute
	// minBackgroundSnapshotBytes is the minimum size of a snapshot that is written in the background. The requester of
	// such a snapshot retries at its next tick.
	minBackgroundSnapshotBytes = 1 << 20
)

// snapshot is a serialized state that a follower serves to its peers. All peers share the same snapshot, so that their
// requests cannot force repeated serialization.
type snapshot struct {
	certificate           *smr.Certificate
	data                  protocols.State // nil if there is no snapshot
	createdAt, lastReadAt protocols.Time
}

func (s *snapshot) release() {
	if s.data != nil {
		s.data.Release()
		s.data = nil
	}
}

func (f *Follower) servesStates() bool {
	return f.latestCertificate() != nil && f.cfg.Machine != nil && f.cfg.Machine.Application() != nil
}

// answerGetState returns the reply to GET-STATE.
func (f *Follower) answerGetState(m *GetState) protocols.WireMessage {
	if m.Epoch < f.epoch() {
		return f.linksFrom(m.ID, m.Epoch)
	}
	s := &f.server.snapshot
	if m.Offset == 0 && m.Applied < f.stateCert.Applied && f.servesStates() && f.needsSnapshot() {
		if err := f.takeSnapshot(); err != nil {
			return f.refuse(m.ID, "cannot write a snapshot: %v", err)
		}
	}
	switch {
	case s.isBeingWritten():
		s.lastReadAt = f.env.Now()
		return &Refused{ID: m.ID, Reason: []byte("the snapshot is being written; retry later"), Retry: true}
	case m.Offset == 0 && (s.data == nil || s.certificate.Applied <= m.Applied):
		return f.refuse(m.ID, "no state beyond %d is available", m.Applied)
	case m.Offset > 0 && (s.data == nil || s.certificate.Applied != m.Applied || m.Offset >= uint64(s.data.Size())):
		return f.refuse(m.ID, "offset %d of state %d is not available", m.Offset, m.Applied)
	}
	s.lastReadAt = f.env.Now()
	data := make([]byte, min(int64(clampReplyBytes(m.Limit)), s.data.Size()-int64(m.Offset)))
	if n, err := s.data.ReadAt(data, int64(m.Offset)); n < len(data) || err != nil && !errors.Is(err, io.EOF) {
		s.release()
		return f.refuse(m.ID, "cannot read the snapshot: %v", err)
	}
	return &State{ID: m.ID, Certificate: *s.certificate, Size: uint64(s.data.Size()), Data: data}
}

// needsSnapshot reports whether a new snapshot must be taken for a new transfer. The existing snapshot is reused while
// the follower still retains the blocks after it.
func (f *Follower) needsSnapshot() bool {
	s := &f.server.snapshot
	if s.data == nil {
		return true
	}
	if s.isBeingWritten() {
		return false
	}
	// Replace a snapshot whose certificate was signed by retired validators, because peers may reject it.
	if f.trail.Current(s.certificate) != nil && f.Confirmed() == nil {
		return true
	}
	next, _ := f.store.read(s.certificate.Applied, f.stateCert.Applied, 0)
	outdated := len(next) == 0 && s.certificate.Applied < f.stateCert.Applied
	return outdated && (f.since(s.lastReadAt) >= outdatedSnapshotMaxIdle || f.since(s.createdAt) >= outdatedSnapshotMaxAge)
}

func (f *Follower) takeSnapshot() error {
	if !f.canStore() {
		return errors.New("the disk has failed recently")
	}
	s := &f.server.snapshot
	s.release()
	*s = snapshot{certificate: f.stateCert, data: f.newState(), createdAt: f.env.Now(), lastReadAt: f.env.Now()}
	err := s.write(f.cfg.Machine.Application())
	if err != nil {
		s.release()
	} else if !s.isBeingWritten() {
		f.env.Auth().Charge(protocols.OpSnapshot, int(s.data.Size()))
	}
	return err
}

// write serializes app into s.data. A large state is written in the background if the application provides an immutable
// view of it.
func (s *snapshot) write(app protocols.Application) error {
	w := bufio.NewWriter(s.data)
	rest, err := view.Split(w, app.Snapshot)
	if err != nil {
		return err
	}
	if host, ok := s.data.(protocols.BackgroundState); ok && rest.Size() >= minBackgroundSnapshotBytes && w.Flush() == nil {
		host.WriteInBackground(rest.Size(), rest.Encode)
		return nil
	}
	return cmp.Or(rest.Encode(w), w.Flush())
}

func (s *snapshot) isBeingWritten() bool {
	host, ok := s.data.(protocols.BackgroundState)
	return ok && host.Busy()
}

func (f *Follower) newState() protocols.State {
	if f.cfg.NewState != nil {
		if s := f.cfg.NewState(); s != nil {
			return s
		}
	}
	return new(memoryState)
}

// memoryState is a protocols.State for hosts without storage.
type memoryState struct{ bytes.Buffer }

func (s *memoryState) Size() int64 { return int64(s.Len()) }
func (s *memoryState) Release()    {}

func (s *memoryState) ReadAt(b []byte, offset int64) (int, error) {
	return bytes.NewReader(s.Bytes()).ReadAt(b, offset)
}
