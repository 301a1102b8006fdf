// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Trail is the chain of epochs that a node has verified, with one [Link] per reconfiguration. It is for nodes that
// track a cluster's membership but are not its clients. Such nodes receive the links from untrusted peers.
type Trail struct {
	founding *Record
	links    []Link
}

// ErrLater reports a certificate from an epoch that the node has not reached. The certificate may be valid; its sender
// can supply the missing proofs of epoch changes.
var ErrLater = errors.New("certificate: issued in a later epoch")

// NewTrail returns a trail that holds only the founding record.
func NewTrail(founding *Record) *Trail { return &Trail{founding: founding} }

// Record returns the record of the last epoch that is known.
func (t *Trail) Record() *Record { return t.recordOf(uint64(len(t.links))) }

func (t *Trail) recordOf(epoch uint64) *Record {
	if epoch == 0 {
		return t.founding
	}
	return &t.links[epoch-1].Record
}

// Begun returns how many requests were executed before the last known epoch.
func (t *Trail) Begun() uint64 {
	if len(t.links) == 0 {
		return 0
	}
	return t.links[len(t.links)-1].Applied
}

// At returns the record of the epoch that executed the request with the given 1-based index. The result is guaranteed
// to be correct only if a valid certificate covers that request.
func (t *Trail) At(request uint64) *Record {
	return t.recordOf(uint64(sort.Search(len(t.links), func(i int) bool { return t.links[i].Applied >= request })))
}

// Learn appends the valid prefix of the links, and returns the error of the first invalid link. The boolean result is
// true if the sender may have further links.
func (t *Trail) Learn(m *Links, auth protocols.Auth) (more bool, err error) {
	last := t.Record()
	links := last.laterLinks(m.Links)
	good, err := last.verifyLinks(links, auth)
	t.links = append(t.links, links[:good]...)
	return err == nil && good > 0 && len(m.Links) == maxLinksPerMessage, err
}

// Ask returns a message that requests the proofs of all epoch changes after the last known epoch.
func (t *Trail) Ask() *Ask { return &Ask{Epoch: uint64(len(t.links))} }

// Answer returns the links that the sender of m lacks, or nil.
func (t *Trail) Answer(m *Ask) *Links {
	if m.Epoch >= uint64(len(t.links)) {
		return nil
	}
	list := t.links[m.Epoch:]
	return &Links{Links: slices.Clip(list[:min(len(list), maxLinksPerMessage)])}
}

// Certified returns an error if a certificate is invalid. An epoch's members cannot certify requests that were executed
// after the end of that epoch, because their keys may be compromised by then.
func (t *Trail) Certified(c *smr.Certificate, auth protocols.Auth) error {
	switch e, last := c.Epoch, uint64(len(t.links)); {
	case e > last:
		return fmt.Errorf("%w (%d), but epoch %d has not ended", ErrLater, e, last)
	case e < last && c.Applied > t.links[e].Applied:
		return fmt.Errorf("certificate: covers %d requests, but epoch %d ended after %d", c.Applied, e, t.links[e].Applied)
	}
	r := t.recordOf(c.Epoch)
	return smr.VerifyCertificate(c, auth, r.Certified(auth), len(r.Members), int(r.F))
}

// Current checks that a valid certificate can still be trusted. It returns an error unless f+1 of the signing keys
// belong to members of the last known epoch. Retired keys do not count, because any number of them may be compromised.
func (t *Trail) Current(c *smr.Certificate) error {
	last := t.Record()
	if c.Epoch >= last.Epoch {
		return nil
	}
	current := 0
	for rank, then := range t.recordOf(c.Epoch).Members {
		now := last.Member(then.ID)
		if now != nil && now.Verify == then.Verify && slices.Contains(c.Signers, protocols.NodeID(rank)) {
			current++
		}
	}
	if current <= int(last.F) {
		return fmt.Errorf("certificate: state %d is from epoch %d, and the validators of epoch %d have not confirmed it yet",
			c.Applied, c.Epoch, last.Epoch)
	}
	return nil
}

// Within wraps env so that a node can address the replicas of the last known epoch by rank (0 to n-1).
func (t *Trail) Within(env protocols.Env) protocols.Env {
	r := t.Record()
	return newRankEnv(epochEnv(env, r.Epoch), newEpochScope(r.Group(), nil))
}
