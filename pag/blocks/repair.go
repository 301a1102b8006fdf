// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"github.com/edgebft/edgebft/protocols"
)

// maxAsked is for how many gaps a node asks in one tick.
const maxAsked = 16

// repair asks others for what the gossip did not bring. The blocks between the state and the
// latest certificate that the node knows are missing, even if nothing of them came.
func (e *Edge) repair() {
	if e.fetch.active() {
		e.fetch.tick(e)
		return
	}
	next, asked := e.state.at.Applied+e.cfg.Block, 0
	for _, a := range e.coming {
		for ; next < a.Applied && asked < maxAsked; next += e.cfg.Block {
			if e.tick >= a.first+quiet {
				e.ask(e.peer(e.tick-a.first), next, 0)
				asked++
			}
		}
		next = a.Applied + e.cfg.Block
		if a.left == 0 || e.tick < a.news+quiet {
			continue
		}
		for i := range a.have {
			if !a.have[i] && (i == 0 || a.have[i-1]) && asked < maxAsked {
				e.ask(e.peer(e.tick-a.first), a.Applied, i)
				asked++
			}
		}
	}
	if asked == 0 && e.tick%2 == 0 {
		// All pieces of a block may have passed by this node.
		e.env.Send(e.peer(0), &Fetch{Applied: next - e.cfg.Block, Peek: true})
	}
}

// ask fetches the piece that begins with an operation of the block that ends at applied.
func (e *Edge) ask(peer protocols.NodeID, applied uint64, from int) {
	e.env.Send(peer, &Fetch{Applied: applied, From: uint32(from)})
}

// peer draws the node to ask. Validators are asked each fourth time once all of them who have a turn
// to inject the piece have had it, so that they need not serve everybody.
func (e *Edge) peer(waited uint64) protocols.NodeID {
	e.asked++
	members := e.gossip.Members()
	if e.asked%4 == 0 && waited > uint64((e.cfg.F+1)*e.cfg.Patience) || len(members) < 2 {
		return e.cfg.Validators[e.env.Rand().IntN(e.cfg.N)]
	}
	for {
		if id := members[e.env.Rand().IntN(len(members))]; id != e.env.Self() {
			return id
		}
	}
}

// onAnswer handles PIECE. A node that has a piece is asked for the next one at once.
func (e *Edge) onAnswer(from protocols.NodeID, m *Piece) {
	if len(m.Payload) > 0 {
		if a, next := e.onPiece(from, m.Payload, m.Proof); a != nil && next < len(a.have) && !a.have[next] {
			e.ask(from, a.Applied, next)
		}
		return
	}
	var p Proof
	rest, err := p.UnmarshalMsg(m.Proof)
	if err == nil && len(rest) > 0 {
		err = errProof
	}
	if err == nil {
		err = e.judge.certificate(e.env.Auth(), &p.Certificate)
	}
	if err != nil {
		e.refuse(from, err)
		return
	}
	e.at(&p.Certificate)
	if next := e.state.at.Applied + e.cfg.Block; p.Certificate.Applied > next && m.Oldest > next {
		if e.gone++; e.gone >= enoughGone {
			e.fetch.begin(e, from)
		}
	}
}

// enoughGone nodes in a row have to lack the next block before a node fetches a state instead.
const enoughGone = 3
