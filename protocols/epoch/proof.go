// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Prove returns the record that links lead to from the founding one, or says which of them is not good.
func Prove(founding *Record, links []Link, auth protocols.Auth) (*Record, error) {
	founding.judgeBy(auth) // it may be a later record
	if _, err := founding.prove(links, auth); err != nil {
		return nil, err
	}
	if len(links) == 0 {
		return founding, nil
	}
	return &links[len(links)-1].Record, nil
}

// after returns those of some links that may lead further than the epoch of a record.
func (r *Record) after(links []Link) []Link {
	for len(links) > 0 && links[0].Record.Epoch <= r.Epoch {
		links = links[1:]
	}
	return links
}

// prove returns how many links follow each other from a record on, and why the next one does not. The signatures of maxLinks are checked
// together. The first link goes alone: who has nothing true to tell causes little work.
func (r *Record) prove(links []Link, auth protocols.Auth) (good int, err error) {
	var parts []protocols.Part
	var of []int // the link of each part
	for size := 1; good < len(links) && err == nil; size = maxLinks {
		parts, of = parts[:0], of[:0]
		for end := min(good+size, len(links)); good < end; good++ {
			if parts, err = links[good].signatures(parts, r, auth); err != nil {
				break
			}
			for len(of) < len(parts) {
				of = append(of, good)
			}
			if next := &links[good].Record; r.Version < next.Version { // the rule for signatures may be another one behind it
				end = good + 1
			}
			r = &links[good].Record
		}
		if i := firstBad(parts, auth); i >= 0 {
			return of[i], badSignature(parts[i].Signer, links[of[i]].Record.Epoch-1)
		}
		r.judgeBy(auth)
	}
	return good, err
}

// judgeBy has a node go by the rule for signatures that holds in the epoch of a record, which has begun.
func (r *Record) judgeBy(auth protocols.Auth) {
	if a, ok := auth.(interface{ SwitchToBatch() }); ok && r.Version >= Seated {
		a.SwitchToBatch()
	}
}

// signatures appends what has to be good for a link to end the epoch of a record, or says why it cannot.
func (l *Link) signatures(dst []protocols.Part, old *Record, h protocols.Hasher) ([]protocols.Part, error) {
	if l.Record.Epoch != old.Epoch+1 {
		return dst, fmt.Errorf("epoch: a link to epoch %d cannot follow epoch %d", l.Record.Epoch, old.Epoch)
	}
	if len(l.Signers) != len(l.Signatures) || len(l.Signers) < old.quorum() {
		return dst, fmt.Errorf("epoch: %d members signed the end of epoch %d; %d signatures are required", len(l.Signers), old.Epoch, old.quorum())
	}
	m := Handover{Epoch: old.Epoch, Applied: l.Applied, State: l.State, Next: l.Record.Digest(h)}
	d, all := m.digest(h), dst
	for i, id := range l.Signers {
		who := old.Member(id)
		if who == nil || i > 0 && l.Signers[i-1] >= id {
			return dst, badSignature(id, old.Epoch)
		}
		all = append(all, *handoverPart(who, d, l.Signatures[i]))
	}
	return all, nil
}

func badSignature(member protocols.NodeID, epoch uint64) error {
	return fmt.Errorf("epoch: invalid signature of member %d on the end of epoch %d", member, epoch)
}

// handoverPart is the signature of a member under the end of an epoch. The cluster's own rule for signatures judges it, in HANDOVER and in
// links alike, so that a long chain can be checked in batches.
func handoverPart(m *Member, d protocols.Digest, signature []byte) *protocols.Part {
	p := part(m, TagHandover, d, signature)
	p.Outside = false
	return p
}

// firstBad returns the first signature that is not good, -1 if all are.
func firstBad(parts []protocols.Part, auth protocols.Auth) int {
	if a, ok := auth.(interface {
		VerifySignatures(parts []protocols.Part) (bad []int)
	}); ok {
		if bad := a.VerifySignatures(parts); len(bad) > 0 {
			return bad[0]
		}
		return -1
	}
	return slices.IndexFunc(parts, func(p protocols.Part) bool { return !auth.VerifyPart(&p, 0, 0) })
}

// Certified returns the verify function of smr.VerifyCertificate for certificates of the members of an epoch, by the keys in its record.
// Signers are ranks.
func (r *Record) Certified(auth protocols.Auth) func(signer protocols.NodeID, d protocols.Digest, signature []byte) bool {
	return func(signer protocols.NodeID, d protocols.Digest, signature []byte) bool {
		if signer < 0 || int(signer) >= len(r.Members) {
			return false
		}
		p := part(&r.Members[signer], smr.TagCertify, d, signature)
		p.Path = label(r.Epoch)
		return auth.VerifyPart(p, 0, 0)
	}
}

// savedMagic begins links that were saved.
const savedMagic = "edgebft epochs 1\n"

// Save returns links as bytes for a file. They are public.
func Save(links []Link) ([]byte, error) {
	return (&Links{Links: links}).MarshalMsg([]byte(savedMagic))
}

// Saved reads what Save wrote. Whoever uses the links checks them.
func Saved(b []byte) ([]Link, error) {
	b, ok := bytes.CutPrefix(b, []byte(savedMagic))
	if !ok {
		return nil, errors.New("not an epoch file in a format that this release supports")
	}
	var l Links
	if rest, err := l.UnmarshalMsg(bytes.Clone(b)); err != nil || len(rest) > 0 {
		return nil, errors.New("the file is corrupt; remove it to fetch the epochs from the replicas again")
	}
	return l.Links, nil
}
