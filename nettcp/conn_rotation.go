// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"errors"
	"io"
	"math/rand/v2"
	"time"
)

// A handshake proves a peer once, and a connection could then last for years, whatever became of the peer's key and certificate.
// So each connection ends in time. The side that opened it opens another one first, and nothing is lost in between:
//
//   - it writes its last word to the old connection, and everything after that to the new one;
//   - the other side, which has read that, has everything; it writes its own last word to the old connection, and takes the new one
//     into use;
//   - the first side has read that, has everything, and closes the old connection.
//
// Each side reads the new connection when it has read the old one to the end, so order is kept. If the old connection breaks
// meanwhile, what was lost is announced, as always. Releases that do not know the last word find their connection closed,
// and open another one.

var (
	// errLast says that the peer wrote its last word to a connection.
	errLast = errors.New("the peer switched to a newer connection")
	errAged = errors.New("the connection reached its maximum age")
)

// succeed opens the successor of a connection that this side opened, when its time has come.
func (h *Host) succeed(c *conn) {
	t := time.NewTimer(spread(h.limits.Life))
	defer t.Stop()
	for failed := false; ; failed = true {
		select {
		case <-t.C:
		case <-c.gone:
			return
		}
		if !c.knowsLast {
			c.close(errAged)
			return
		}
		next, err := h.connect(c.peer, c.class, true)
		if err == nil {
			if !c.peer.links[c.class].leave(c, next) {
				next.close(errReplaced)
				h.conns.remove(next)
			}
			return
		}
		// Perhaps the peer refuses this process from now on; then it ends the old connection, too.
		if !failed {
			h.logger.Info("cannot open a replacement connection yet", "peer", c.peer.member.String(), "class", c.class.String(), "error", err)
		}
		t.Reset(dialMost)
	}
}

// spread returns a random moment of the second half of a time, so that not all connections of a cluster end at once.
func spread(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }

// leave has the writer end a connection with the last word, and go on with next. Without one the peer opens it. false says that the
// link has given up the connection.
func (k *link) leave(c, next *conn) bool {
	k.mu.Lock()
	ok := k.conn == c && !k.ended
	if ok {
		c.leaving, c.next = true, next
	}
	k.mu.Unlock()
	k.signal()
	return ok
}

// left is called when the last word was written.
func (k *link) left(c *conn) {
	k.mu.Lock()
	c.left = true
	if k.conn == c {
		k.conn = c.next
	}
	k.mu.Unlock()
	close(c.said)
}

// part answers the last word of the side that opened the connection, and waits until that closes it.
func (c *conn) part() error {
	if !c.peer.links[c.class].leave(c, nil) {
		return errReplaced
	}
	select {
	case <-c.said:
	case <-c.gone:
		return errReplaced
	}
	c.release()
	// What is on its way to a slow peer may take longer than one write.
	if err := c.net.SetReadDeadline(time.Now().Add(max(c.h.limits.Write, time.Minute))); err != nil {
		return err
	}
	switch n, err := c.net.Read(make([]byte, 1)); {
	case n > 0:
		return violated("data after the final control frame")
	case errors.Is(err, io.EOF):
		return errLast
	default:
		return err
	}
}

// release lets the successor of the connection begin.
func (c *conn) release() { c.free.Do(func() { close(c.over) }) }

// turn lets a connection wait until the one before it was read to the end. false says that it has to end.
func (h *Host) turn(p *peer, c *conn) bool {
	if !c.follows {
		return true
	}
	k := p.links[c.class]
	k.mu.Lock()
	before := k.conn
	k.mu.Unlock()
	if before == nil {
		return true
	}
	if !h.hold(p, c.class, before.over) {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.conn == nil || k.conn == before // otherwise the peer has gone on with another one
}
