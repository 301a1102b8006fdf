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

// Prove verifies a chain of links from the founding record and returns the last record. An error identifies the first
// invalid link.
func Prove(founding *Record, links []Link, auth protocols.Auth) (*Record, error) {
	// The chain may start at a later epoch than the first, and that epoch may use another signature verification rule.
	founding.applySignatureRule(auth)
	if _, err := founding.verifyLinks(links, auth); err != nil {
		return nil, err
	}
	if len(links) == 0 {
		return founding, nil
	}
	return &links[len(links)-1].Record, nil
}

// laterLinks returns the links that follow r's epoch. It drops the links at the front that lead up to that epoch.
func (r *Record) laterLinks(links []Link) []Link {
	for len(links) > 0 && links[0].Record.Epoch <= r.Epoch {
		links = links[1:]
	}
	return links
}

// verifyLinks returns how many links form a valid chain from r on, and the error of the first invalid link. It verifies
// the signatures of up to maxLinksPerMessage links in one batch. The first link is verified alone, so that a forged
// chain causes little work.
func (r *Record) verifyLinks(links []Link, auth protocols.Auth) (good int, err error) {
	var parts []protocols.Part
	var of []int // for each signature in the batch, the index of its link
	for size := 1; good < len(links) && err == nil; size = maxLinksPerMessage {
		parts, of = parts[:0], of[:0]
		for end := min(good+size, len(links)); good < end; good++ {
			if parts, err = links[good].appendSignatures(parts, r, auth); err != nil {
				break
			}
			for len(of) < len(parts) {
				of = append(of, good)
			}
			// End the batch at a version upgrade, because later signatures may need another verification rule.
			if next := &links[good].Record; r.Version < next.Version {
				end = good + 1
			}
			r = &links[good].Record
		}
		if i := firstInvalidSignature(parts, auth); i >= 0 {
			return of[i], badSignatureError(parts[i].Signer, links[of[i]].Record.Epoch-1)
		}
		r.applySignatureRule(auth)
	}
	return good, err
}

// applySignatureRule switches the node to the signature verification rule of the record's epoch, which must have begun.
func (r *Record) applySignatureRule(auth protocols.Auth) {
	if a, ok := auth.(interface{ SwitchToBatch() }); ok && r.Version >= Seated {
		a.SwitchToBatch()
	}
}

// appendSignatures appends the link's signatures to dst for later verification. The given record must describe the
// epoch whose end the link proves. appendSignatures returns an error if the link is malformed.
func (l *Link) appendSignatures(dst []protocols.Part, old *Record, h protocols.Hasher) ([]protocols.Part, error) {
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
			return dst, badSignatureError(id, old.Epoch)
		}
		all = append(all, *handoverPart(who, d, l.Signatures[i]))
	}
	return all, nil
}

func badSignatureError(member protocols.NodeID, epoch uint64) error {
	return fmt.Errorf("epoch: invalid signature of member %d on the end of epoch %d", member, epoch)
}

// handoverPart wraps a member's signature on the end of an epoch in a Part for verification. The signature is verified
// by the cluster's signature rule, both in HANDOVER and in links, so that a long chain can be verified in batches.
func handoverPart(m *Member, d protocols.Digest, signature []byte) *protocols.Part {
	p := memberSignaturePart(m, TagHandover, d, signature)
	p.Outside = false
	return p
}

// firstInvalidSignature returns the index of the first invalid signature, or -1.
func firstInvalidSignature(parts []protocols.Part, auth protocols.Auth) int {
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

// Certified returns a verification function for smr.VerifyCertificate that uses the keys in this record. The function
// identifies a signer by its rank (its index in Members), not by its member ID.
func (r *Record) Certified(auth protocols.Auth) func(signer protocols.NodeID, d protocols.Digest, signature []byte) bool {
	return func(signer protocols.NodeID, d protocols.Digest, signature []byte) bool {
		if signer < 0 || int(signer) >= len(r.Members) {
			return false
		}
		p := memberSignaturePart(&r.Members[signer], smr.TagCertify, d, signature)
		p.Path = epochLabel(r.Epoch)
		return auth.VerifyPart(p, 0, 0)
	}
}

// linksFileMagic is the prefix of a file of saved links.
const linksFileMagic = "edgebft epochs 1\n"

// Save encodes links for storage in a file. They contain no secrets.
func Save(links []Link) ([]byte, error) {
	return (&Links{Links: links}).MarshalMsg([]byte(linksFileMagic))
}

// Saved decodes the output of Save. The caller must verify the links before using them.
func Saved(b []byte) ([]Link, error) {
	b, ok := bytes.CutPrefix(b, []byte(linksFileMagic))
	if !ok {
		return nil, errors.New("not an epoch file in a format that this release supports")
	}
	var l Links
	if rest, err := l.UnmarshalMsg(bytes.Clone(b)); err != nil || len(rest) > 0 {
		return nil, errors.New("the file is corrupt; remove it to fetch the epochs from the replicas again")
	}
	return l.Links, nil
}
