// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// Answers collects the RESPs to one request. The request commits when enough replicas have sent matching replies, at
// least one with the full result. Call Reset before each request.
type Answers struct {
	quorum  int
	replies []*Resp // latest reply of each replica
}

// NewAnswers returns an empty collection for n replicas, which commits with need matching replies.
func NewAnswers(n, need int) Answers { return Answers{quorum: need, replies: make([]*Resp, n)} }

// Reset discards all answers.
func (a *Answers) Reset() { clear(a.replies) }

// Missing returns the replicas that have not answered.
func (a *Answers) Missing() protocols.Group {
	var missing protocols.Group
	for id, v := range a.replies {
		if v == nil {
			missing = append(missing, protocols.NodeID(id))
		}
	}
	return missing
}

// Add records a replica's RESP to request r in an instance. Only the replica's latest reply counts.
func (a *Answers) Add(h protocols.Hasher, from protocols.NodeID, m *Resp, r *Req) Outcome {
	if m.Instance != r.Instance || m.Timestamp != r.Request.Timestamp ||
		m.Short && len(m.Result) != protocols.DigestSize {
		return Outcome{}
	}
	a.replies[from] = m
	// Find the largest group of matching replies.
	maxMatching, silent := 0, 0
	var result *Resp
	for i, v := range a.replies {
		if v == nil {
			silent++
			continue
		}
		equal := 0
		var full *Resp
		for _, w := range a.replies {
			if w != nil && repliesMatch(h, v, w) {
				equal++
				if !w.Short {
					full = w
				}
			}
		}
		maxMatching = max(maxMatching, equal)
		if equal >= a.quorum && full != nil && result == nil {
			result = full
		}
		if equal+silent == len(a.replies) && i == 0 { // no two answers differ
			break
		}
	}
	if result != nil {
		return Outcome{Committed: true, Result: result.Result, Position: result.Position, History: result.History}
	}
	return Outcome{Hopeless: maxMatching+silent < a.quorum}
}

// repliesMatch reports whether two replies have the same instance, position, history and result. Either result may be a
// digest.
func repliesMatch(h protocols.Hasher, a, b *Resp) bool {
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
