// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// Answers collects the RESPs to one request; a Caller clears it by Reset. It commits with need matching replies from
// different replicas, one of which has the full result.
type Answers struct {
	need  int
	votes []*Resp // per replica
}

// NewAnswers returns an empty collection for n replicas.
func NewAnswers(n, need int) Answers { return Answers{need: need, votes: make([]*Resp, n)} }

// Reset discards all answers.
func (a *Answers) Reset() { clear(a.votes) }

// Missing returns the replicas that have not answered.
func (a *Answers) Missing() protocols.Group {
	var missing protocols.Group
	for id, v := range a.votes {
		if v == nil {
			missing = append(missing, protocols.NodeID(id))
		}
	}
	return missing
}

// Add records a replica's RESP to request r in an instance. Only the replica's latest reply counts.
func (a *Answers) Add(h protocols.Hasher, from protocols.NodeID, m *Resp, r *Req) Outcome {
	if m.Instance != r.Instance || m.Timestamp != r.Request.Timestamp || m.Short && len(m.Result) != protocols.DigestSize {
		return Outcome{}
	}
	a.votes[from] = m
	// All answers that agree with this one, and the largest number that any answer has.
	most, silent := 0, 0
	var result *Resp
	for i, v := range a.votes {
		if v == nil {
			silent++
			continue
		}
		equal := 0
		var full *Resp
		for _, w := range a.votes {
			if w != nil && same(h, v, w) {
				equal++
				if !w.Short {
					full = w
				}
			}
		}
		if most = max(most, equal); equal >= a.need && full != nil && result == nil {
			result = full
		}
		if equal+silent == len(a.votes) && i == 0 { // no two answers differ
			break
		}
	}
	if result != nil {
		return Outcome{Committed: true, Result: result.Result, Position: result.Position, History: result.History}
	}
	return Outcome{Hopeless: most+silent < a.need}
}

// same reports whether two answers agree in everything that a commit needs: the request's
// place, the history, and the result or its digest.
func same(h protocols.Hasher, a, b *Resp) bool {
	if a.Instance != b.Instance || a.Position != b.Position || a.History != b.History {
		return false
	}
	if a.Short == b.Short {
		return string(a.Result) == string(b.Result)
	}
	if a.Short {
		a, b = b, a
	}
	d := h.Digest(a.Result)
	return string(d[:]) == string(b.Result)
}
