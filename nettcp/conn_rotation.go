// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"errors"
	"io"
	"math/rand/v2"
	"time"
)

// A handshake authenticates a peer only once, so a connection could outlive the peer's key and certificate by years.
// Connections are therefore rotated. The dialling side first opens a replacement, and both sides switch without losing
// messages:
//   - The dialling side writes a final frame (controlFinal) to the old connection, and all later data to the new one.
//   - When the accepting side reads that frame, it has received all data. It writes its own final frame to the old
//     connection and switches to the new one.
//   - When the dialling side reads that frame, it too has received all data, and closes the old connection.
//
// Each side drains the old connection before it reads the new one, which preserves order. If the old connection breaks
// during the switch, the loss is reported as a gap, as usual. With a release that lacks controlFinal, the connection is
// simply closed and reopened.

var (
	// errFinalFrame means that the peer sent controlFinal on the connection.
	errFinalFrame = errors.New("the peer switched to a newer connection")
	errMaxAge     = errors.New("the connection reached its maximum age")
)

// rotateWhenDue waits until an outbound connection is due for rotation, and opens its successor.
func (h *Host) rotateWhenDue(c *conn) {
	t := time.NewTimer(withJitter(h.limits.Life))
	defer t.Stop()
	for failed := false; ; failed = true {
		select {
		case <-t.C:
		case <-c.closedCh:
			return
		}
		if !c.supportsFinalFrame {
			c.close(errMaxAge)
			return
		}
		next, err := h.connect(c.peer, c.class, true)
		if err == nil {
			if !c.peer.links[c.class].requestFinalFrame(c, next) {
				next.close(errReplaced)
				h.conns.remove(next)
			}
			return
		}
		// Keep the old connection and retry. If the peer no longer accepts this process, the peer itself will close the old
		// connection.
		if !failed {
			h.logger.Info("cannot open a replacement connection yet", "peer", c.peer.member.String(), "class", c.class.String(), "error", err)
		}
		t.Reset(maxDialPause)
	}
}

// withJitter returns a random duration between d/2 and d, so that the connections of a cluster do not all close at
// once.
func withJitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }

// requestFinalFrame asks the writer to send the final frame on c and then switch to c's successor, next. If the peer
// opens the successor, next is nil. requestFinalFrame returns false if the link no longer uses c.
func (k *link) requestFinalFrame(c, next *conn) bool {
	k.mu.Lock()
	ok := k.conn == c && !k.stopped
	if ok {
		c.finalFrameDue, c.successor = true, next
	}
	k.mu.Unlock()
	k.wakeWriter()
	return ok
}

// onFinalFrameSent switches the link to c's successor after the final frame has been written.
func (k *link) onFinalFrameSent(c *conn) {
	k.mu.Lock()
	c.finalFrameSent = true
	if k.conn == c {
		k.conn = c.successor
	}
	k.mu.Unlock()
	close(c.finalFrameSentCh)
}

// answerFinalFrame replies to the dialling side's final frame, and waits for that side to close the connection.
func (c *conn) answerFinalFrame() error {
	if !c.peer.links[c.class].requestFinalFrame(c, nil) {
		return errReplaced
	}
	select {
	case <-c.finalFrameSentCh:
	case <-c.closedCh:
		return errReplaced
	}
	c.unblockSuccessor()
	// Data in flight to a slow peer may take longer than one write timeout.
	if err := c.net.SetReadDeadline(time.Now().Add(max(c.h.limits.Write, time.Minute))); err != nil {
		return err
	}
	switch n, err := c.net.Read(make([]byte, 1)); {
	case n > 0:
		return violationf("data after the final control frame")
	case errors.Is(err, io.EOF):
		return errFinalFrame
	default:
		return err
	}
}

// unblockSuccessor allows the connection's successor to take over.
func (c *conn) unblockSuccessor() { c.unblockOnce.Do(func() { close(c.successorUnblocked) }) }

// awaitPredecessor blocks a replacement connection until its predecessor is drained. It returns false if c must be
// closed.
func (h *Host) awaitPredecessor(p *peer, c *conn) bool {
	if !c.isReplacement {
		return true
	}
	k := p.links[c.class]
	k.mu.Lock()
	before := k.conn
	k.mu.Unlock()
	if before == nil {
		return true
	}
	if !h.blockConnUntil(p, c.class, before.successorUnblocked) {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.conn == nil || k.conn == before // otherwise the peer has switched to yet another connection
}
