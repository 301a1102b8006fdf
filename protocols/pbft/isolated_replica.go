// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// loner is a replica that waits for the next view while the others take part in this one.
type loner struct {
	view  uint64
	since protocols.Time // when its first STATUS that says so came
	// followed counts how often the others went there for its sake, the last time at at.
	followed uint
	at       protocols.Time
}

// followLoner goes to the next view if a replica has waited for that alone, for lonerPatience time-outs. It cannot
// come back by itself, since its VIEW-CHANGE may be used at any time and does not say what it would vote for
// now; and as long as it stays away, one crash more stops the others for a time-out. A liar may pretend
// to wait, so each replica is followed once in MaxTimeout, and every time after a wait that is twice as long, up to
// lonerWait: a correct one that is cut off now and then for years still comes back.
func (o *Orderer) followLoner(from protocols.NodeID, m *Status) {
	l, now := &o.loners[from], o.env.Now()
	if !o.active || o.learner != nil || o.cfg.ExternalTrigger || m.Active || m.View != o.view+1 || o.leftFor[from] != m.View {
		l.view = 0
		return
	}
	if l.view != m.View {
		l.view, l.since = m.View, now
	}
	if now.Sub(l.since) < lonerPatience*o.cfg.Timeout || l.followed > 0 && now.Sub(l.at) < min(o.cfg.MaxTimeout<<min(l.followed-1, 16), max(o.cfg.MaxTimeout, lonerWait)) {
		return
	}
	l.followed, l.at = l.followed+1, now
	o.startViewChange(m.View)
}

const (
	lonerPatience = 4
	lonerWait     = time.Hour
)
