// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"errors"
	"slices"

	"github.com/edgebft/edgebft/pag/roster"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Members describes a committee whose replicas change (package epoch).
type Members struct {
	// Founding is the record of the first epoch, whose validators are Config.Validators.
	Founding *epoch.Record
	// Validators are the agents beside all replicas that can become members, by the numbers of these.
	Validators protocols.Group
}

// trail returns the chain of epochs for a node that starts, nil where the replicas are fixed.
func (c *Config) trail() *epoch.Trail {
	if c.Members == nil {
		return nil
	}
	return epoch.NewTrail(c.Members.Founding)
}

// in returns the configuration in the epoch of a record.
func (c *Config) in(r *epoch.Record) *Config {
	own := *c
	own.N, own.F, own.Validators = len(r.Members), int(r.F), nil
	for _, id := range r.Group() {
		own.Validators = append(own.Validators, c.Members.Validators[id])
	}
	return &own
}

// Prepare tells the roster in an application whose clerks count in the epoch of a record. It is the epoch.Options.Prepare of the replicas.
func (c *Config) Prepare(app protocols.Application, r *epoch.Record) {
	own := c.in(r)
	roster.Seat(app, own.Validators, own.F)
}

// early is a piece whose certificate is of an epoch that the node does not know yet.
type early struct {
	from           protocols.NodeID
	payload, proof []byte
	tick           uint64
}

// Bounds of the pieces that wait for links, and of the nodes that are asked for links between two ticks. What exceeds them is repaired later.
const (
	maxEarly    = 256
	maxInquired = 4
)

// refuse deals with something that did not prove itself. Who shows a certificate of a later epoch is asked for the links.
func (e *Edge) refuse(from protocols.NodeID, err error) {
	if errors.Is(err, epoch.ErrLater) {
		e.inquire(from)
	} else {
		e.suspect(from, err)
	}
}

func (e *Edge) inquire(of protocols.NodeID) {
	if len(e.inquired) < maxInquired && !slices.Contains(e.inquired, of) {
		e.inquired = append(e.inquired, of)
		e.env.Send(of, e.judge.trail.Ask())
	}
}

// forgetEarly lets the node ask again, and drops the pieces for which no links came.
func (e *Edge) forgetEarly() {
	e.inquired = e.inquired[:0]
	e.early = slices.DeleteFunc(e.early, func(p early) bool { return p.tick+quiet < e.tick })
}

// onLinks handles LINKS.
func (e *Edge) onLinks(from protocols.NodeID, m *epoch.Links) {
	t := e.judge.trail
	if t == nil || !e.store.may(from) || !learn(e.env, t, from, m) {
		return
	}
	e.cfg = e.cfg.in(t.Record())
	e.gossip.Seat(e.cfg.Validators, e.cfg.F)
	waiting := e.early
	e.early = nil
	for _, p := range waiting {
		e.onPiece(p.from, p.payload, p.proof)
	}
}

// learn takes links into a trail, and reports whether that has reached a later epoch.
func learn(env protocols.Env, t *epoch.Trail, from protocols.NodeID, m *epoch.Links) bool {
	before := t.Record().Epoch
	more, err := t.Learn(m, env.Auth())
	if err != nil {
		env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Note: err.Error()})
	}
	if more {
		env.Send(from, t.Ask())
	}
	return t.Record().Epoch != before
}

// onAsk handles ASK.
func (s *store) onAsk(env protocols.Env, t *epoch.Trail, from protocols.NodeID, m *epoch.Ask) {
	if t == nil {
		return
	}
	if links := t.Answer(m); links != nil && s.may(from) {
		env.Send(from, links)
	}
}

// turns returns the configuration by which validators take turns now. One that has joined has none until it is a source.
func (v *Validator) turns() *Config {
	if v.trail == nil {
		return v.cfg
	}
	own, sources := *v.cfg, v.gossip.Sources()
	own.Validators = slices.DeleteFunc(slices.Clone(own.Validators), func(id protocols.NodeID) bool { return !slices.Contains(sources, id) })
	own.N = len(own.Validators)
	return &own
}

// watchMembers asks the replica beside a validator for later links, once a round.
func (v *Validator) watchMembers() {
	v.outer.Sub(epoch.Path).Send(v.replica, v.trail.Ask())
	v.env.SetTimer(v.cfg.Gossip.Round, timerMembers, 0)
}

// onLinks handles LINKS. A validator takes up its work when its replica has become a member, and ends it when that has left.
func (v *Validator) onLinks(from protocols.NodeID, m *epoch.Links) {
	if v.trail == nil || !learn(v.outer.Sub(epoch.Path), v.trail, from, m) {
		return
	}
	r := v.trail.Record()
	v.cfg, v.index = v.cfg.in(r), r.Group().Index(v.replica)
	v.gossip.Seat(v.cfg.Validators, v.cfg.F)
	switch {
	case v.index < 0:
		v.open = nil
	case v.begun:
		v.read(v.reader.After())
	default:
		v.begin(v.trail.Begun() / v.cfg.Block * v.cfg.Block)
		// Its client knows the founders only, and they may be gone.
		v.Agent.Receive(&protocols.Envelope{From: v.replica, To: v.outer.Self(), Path: epoch.Path}, v.trail.Answer(new(epoch.Ask)), protocols.Verdicts{})
	}
}
