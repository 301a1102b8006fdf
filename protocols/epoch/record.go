// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

// Domain separators of this package's signatures and digests.
const (
	recordDomain   = "edgebft/epoch/record/v1"
	approvalDomain = "edgebft/epoch/approval/v1"
	readyDomain    = "edgebft/epoch/ready/v1"
	handoverDomain = "edgebft/epoch/handover/v1"
)

// changeMagic is the prefix of an encoded Change. No application operation has this prefix.
const changeMagic = "\x00edgebft/epoch/1"

// Cluster versions. Founding returns a record of version 1, which the creator of a cluster may raise.
const (
	// Seated is the cluster version that introduces three features:
	//   - The application is given the membership (Options.Prepare).
	//   - Records can hold application settings.
	//   - Signatures are verified by the rule auth.Batch.
	Seated = 2
	// Extended is the cluster version whose members accept the application settings of the marketplace's tier 2. It
	// changes nothing in this package.
	Extended = 3
	// Cofactored is the cluster version that allows key rotation under the cross fault model (XFT). Its members also
	// support version 5 of the marketplace's rules, and certificates in speculative protocols. From this version on,
	// Options.LegacyBatchDigest has no effect.
	Cofactored = 4
	// versionSpeculativeBlocks is the cluster version from which a speculative protocol can turn on blocks of any length.
	// Replicas at this version also support the option "switching" of package abstract, and version 6 of the
	// marketplace's rules. From this version on, Options.LegacySnapshots has no effect.
	versionSpeculativeBlocks = 5
	// versionAnyBlockLength is the cluster version from which any protocol can change its block length. Replicas at this
	// version also support version 7 of the marketplace's rules.
	versionAnyBlockLength = 6
	// versionRoutedVotes is the cluster version from which certifying a block takes a linear number of messages. It
	// changes nothing in this package.
	versionRoutedVotes = 7
	maxVersion         = versionRoutedVotes

	// Newest is the highest cluster version that release 0.2 supports.
	//
	// Deprecated: A released constant keeps its value. Use MaxVersion.
	Newest = Extended
)

// MaxVersion returns the highest cluster version that this release supports.
func MaxVersion() uint32 { return maxVersion }

// MaxAdministrators bounds the administrators of a record.
const MaxAdministrators = 64

// Founding returns the record of the first epoch. It identifies the members only by their keys, because addresses may
// have changed since the cluster was created. model is the protocol's fault model.
func Founding(model protocols.FaultModel, members []Member, f int, need int, administrators []protocols.Digest) *Record {
	r := &Record{F: uint32(f), Model: uint8(model), Version: 1, Need: uint32(need), Administrators: administrators, Next: protocols.NodeID(len(members))}
	for i, m := range members {
		r.Members = append(r.Members, Member{ID: protocols.NodeID(i), Verify: m.Verify})
	}
	return r
}

// Digest returns the hash that identifies the record.
func (r *Record) Digest(h protocols.Hasher) protocols.Digest {
	b, err := r.MarshalMsg([]byte(recordDomain))
	if err != nil {
		panic("epoch: cannot encode a record: " + err.Error()) // unreachable: every field type can be encoded
	}
	return h.Digest(b)
}

// Group returns the member IDs in rank order.
func (r *Record) Group() protocols.Group {
	g := make(protocols.Group, len(r.Members))
	for i := range r.Members {
		g[i] = r.Members[i].ID
	}
	return g
}

// Member returns the member with this ID, or nil.
func (r *Record) Member(id protocols.NodeID) *Member {
	if i := r.rank(id); i >= 0 {
		return &r.Members[i]
	}
	return nil
}

func (r *Record) rank(id protocols.NodeID) int {
	return slices.IndexFunc(r.Members, func(m Member) bool { return m.ID == id })
}

// quorum returns how many members must sign the end of the epoch to form a Link. It depends only on the record, so
// links can be verified without knowing the protocol.
func (r *Record) quorum() int { return quorum(protocols.FaultModel(r.Model), len(r.Members), int(r.F)) }

func quorum(model protocols.FaultModel, n, f int) int {
	if model != protocols.Byzantine { // a simple majority suffices under crash faults and in XFT
		return n/2 + 1
	}
	return protocols.Quorum(n, f)
}

// Stay returns how many members must remain, with their keys, if the next epoch is to tolerate the given number of
// faults. See the function [Stay].
func (r *Record) Stay(next int) int {
	return Stay(protocols.FaultModel(r.Model), len(r.Members), int(r.F), next)
}

// checkSuccessorOf returns an error if r is not a valid successor of the old record. The second argument is the old
// record's digest, and minSize returns the minimum cluster size for f faults.
func (r *Record) checkSuccessorOf(old *Record, former protocols.Digest, minSize func(f int) int) error {
	n := len(r.Members)
	switch {
	case r.Former != former:
		return fmt.Errorf("it changes another record than that of epoch %d: "+
			"somebody else has changed the members since; look at them, and try again",
			old.Epoch)
	case r.Epoch != old.Epoch+1:
		return fmt.Errorf("it begins epoch %d after epoch %d", r.Epoch, old.Epoch)
	case r.F > protocols.MaxReplicas || n < minSize(int(r.F)):
		return fmt.Errorf("%d members are too few for f = %d", n, r.F)
	case n > protocols.MaxReplicas:
		return fmt.Errorf("%d members; at most %d are allowed", n, protocols.MaxReplicas)
	case r.Model != old.Model:
		return errors.New("it changes what a fault is, which the protocol says")
	case r.Version < old.Version:
		return fmt.Errorf("version %d is older than version %d, which the cluster speaks", r.Version, old.Version)
	case len(r.Administrators) > MaxAdministrators:
		return fmt.Errorf("%d administrators; at most %d are allowed", len(r.Administrators), MaxAdministrators)
	case r.Need < 1 || int64(r.Need) > int64(len(r.Administrators)):
		return fmt.Errorf("%d of %d administrators cannot approve anything", r.Need, len(r.Administrators))
	}
	for i, key := range r.Administrators {
		if slices.Contains(r.Administrators[:i], key) {
			return fmt.Errorf("administrator %d has the key of an earlier one, and would count twice", i)
		}
	}
	next, stay, fresh := old.Next, 0, 0
	mayRotate := r.Model == uint8(protocols.CrossFault) && old.Version >= Cofactored
	for i := range r.Members {
		m := &r.Members[i]
		if m.ID < 0 || m.ID >= protocols.MaxReplicas || r.rank(m.ID) != i {
			return fmt.Errorf("member %d stands there twice, or is no replica", m.ID)
		}
		before := old.Member(m.ID)
		switch {
		// Under crash faults, a member with a new key still counts as retained, because no node misuses the old key.
		case before != nil && (before.Verify == m.Verify || r.Model == uint8(protocols.Crash)):
			stay++
		case before != nil && mayRotate && before.Address == m.Address:
			stay, mayRotate = stay+1, false
		case before == nil && m.ID < old.Next:
			return fmt.Errorf("member %d has left; a new member gets a new number, from %d on", m.ID, old.Next)
		}
		next = max(next, m.ID+1)
		if before == nil {
			fresh++
		}
	}
	if r.Next != next || int(next-old.Next) != fresh {
		return fmt.Errorf("new members have numbers from %d on, without gaps", old.Next)
	}
	if need := old.Stay(int(r.F)); stay < need {
		return fmt.Errorf("%d members stay with their keys, and %d have to: replace them one after the other", stay, need)
	}
	for i := 1; i < len(r.Settings); i++ {
		if r.Settings[i-1].Name >= r.Settings[i].Name {
			return errors.New("its settings are not in order")
		}
	}
	return nil
}

// Stay returns how many of n members must remain, with their keys, in the following epoch. The last two arguments are
// the old and the new fault threshold.
//
// Only the quorum that signs the end of the old epoch is sure to have the final state. The result is large enough that
// at least one correct signer remains a member. Removed members can therefore be shut down immediately.
func Stay(model protocols.FaultModel, n, f, next int) int {
	return n - quorum(model, n, f) + protocols.WeakQuorum(max(f, next))
}

// compareNames returns -1 if a sorts before b, and otherwise 1, even if the names are equal.
func compareNames(a, b string) int {
	if a < b {
		return -1
	}
	return 1
}

// ApprovalMessage returns the message that an administrator signs to approve the record with this digest.
func ApprovalMessage(record protocols.Digest) []byte {
	return append([]byte(approvalDomain), record[:]...)
}

// checkApprovals returns an error unless enough administrators of the old record have approved r.
func (r *Record) checkApprovals(sum protocols.Digest, old *Record, list []Approval, auth protocols.Auth) error {
	good := make([]bool, len(old.Administrators))
	count := uint32(0)
	for _, a := range list {
		if int64(a.Administrator) >= int64(len(good)) || good[a.Administrator] ||
			!auth.VerifyApp(protocols.SigCheck{Key: old.Administrators[a.Administrator], Message: ApprovalMessage(sum), Signature: a.Signature}) {
			return fmt.Errorf("the signature of administrator %d is not good", a.Administrator)
		}
		good[a.Administrator] = true
		count++
	}
	if need := max(old.Need, 1); count < need {
		return fmt.Errorf("%d administrators approve it, and %d have to", count, need)
	}
	return nil
}

// digest returns the digest that the member signs.
func (m *Ready) digest(h protocols.Hasher) protocols.Digest {
	b := append([]byte(readyDomain), m.Record[:]...)
	return h.Digest(append(b, byte(m.Newest>>24), byte(m.Newest>>16), byte(m.Newest>>8), byte(m.Newest)))
}

// memberSignaturePart wraps a member's signature in a Part for verification. The Part carries the member's key from the
// record, so the host's keys are not used.
func memberSignaturePart(m *Member, t protocols.Tag, d protocols.Digest, signature []byte) *protocols.Part {
	return &protocols.Part{Kind: protocols.PartSignature, Signer: m.ID, Path: Path, Type: t, Digest: d, Proof: signature, Outside: true, Key: m.Verify}
}

// signer returns the Member entry that holds a node's signing key for the time before r takes effect. The entry comes
// from the old record or, for a new member, from r.
func (r *Record) signer(old *Record, id protocols.NodeID) *Member {
	if m := old.Member(id); m != nil {
		return m
	}
	return r.Member(id)
}

// checkReady returns an error unless a quorum of r's members has signed READY and supports r's version.
func (r *Record) checkReady(sum protocols.Digest, old *Record, list []Ready, auth protocols.Auth) error {
	good, newest := make([]bool, len(r.Members)), 0
	for i := range list {
		v := &list[i]
		at := r.rank(v.Member)
		if at < 0 || good[at] || v.Record != sum ||
			!auth.VerifyPart(memberSignaturePart(r.signer(old, v.Member), TagReady, v.digest(auth), v.Signature), 0, 0) {
			return fmt.Errorf("the word of member %d that it is ready is not good", v.Member)
		}
		good[at] = true
		if v.Newest >= r.Version {
			newest++
		}
	}
	if need := r.quorum(); newest < need {
		return fmt.Errorf("%d of %d members are ready for it, and %d have to be", newest, len(r.Members), need)
	}
	return nil
}

// encode returns the record as it is stored in the state. It returns nil for the founding record, which is not stored.
func (r *Record) encode() []byte {
	if r.Epoch == 0 {
		return nil
	}
	b, err := r.MarshalMsg(nil)
	if err != nil {
		panic("epoch: cannot encode a record: " + err.Error())
	}
	return b
}

// decodeRecord decodes a record that is stored in the replicated state. It panics on an error, because this replica or
// enough other replicas have already validated the record.
func decodeRecord(b []byte) *Record {
	r := new(Record)
	if _, err := r.UnmarshalMsg(b); err != nil {
		panic("epoch: cannot decode the membership record in the state: " + err.Error())
	}
	return r
}

// Op returns the operation that asks for a change.
func (c *Change) Op() []byte {
	b, err := c.MarshalMsg([]byte(changeMagic))
	if err != nil {
		panic("epoch: cannot encode a change: " + err.Error())
	}
	return b
}

// parseChange decodes an operation. ok is false if the operation is not a change; a malformed change is an error.
func parseChange(op []byte) (c *Change, ok bool, err error) {
	if !bytes.HasPrefix(op, []byte(changeMagic)) {
		return nil, false, nil
	}
	c = new(Change)
	if rest, err := c.UnmarshalMsg(bytes.Clone(op[len(changeMagic):])); err != nil || len(rest) > 0 {
		return nil, true, errors.New("it does not decode")
	}
	return c, true, nil
}

// Prefixes of the reply to a reconfiguration request. Replies are part of the replicated state, so they must be
// identical in all releases. Replicas therefore give no reason for a rejection. The Operator determines the reason and
// appends it.
const (
	acceptedReplyPrefix = "edgebft: epoch "
	refusedReplyPrefix  = "edgebft: refused"
)

func refusalReply(why error) []byte { return []byte(refusedReplyPrefix + ": " + why.Error()) }

// Verdict interprets the reply to a change, and returns nil if the change took effect.
func Verdict(answer []byte) error {
	if bytes.HasPrefix(answer, []byte(acceptedReplyPrefix)) {
		return nil
	}
	if why, ok := bytes.CutPrefix(answer, []byte(refusedReplyPrefix)); ok {
		return errors.New(cmp.Or(strings.TrimPrefix(string(why), ": "), "the members rejected the change"))
	}
	return errors.New("the cluster does not support reconfiguration: its replicas run an earlier release or another protocol")
}

// validateChange returns the reply to a change in r's epoch, and the next record if the change is valid. It is
// deterministic, so all replicas give the same reply.
func (r *Record) validateChange(sum protocols.Digest, op []byte, auth protocols.Auth, minSize func(f int) int) (answer []byte, next *Record, why error) {
	c, ok, err := parseChange(op)
	if !ok {
		return nil, nil, nil
	}
	if err == nil {
		to := c.Record.Digest(auth)
		if err = c.Record.checkSuccessorOf(r, sum, minSize); err == nil {
			err = c.Record.checkApprovals(to, r, c.Approvals, auth)
		}
		if err == nil {
			err = c.Record.checkReady(to, r, c.Ready, auth)
		}
	}
	if err != nil {
		return []byte(refusedReplyPrefix), nil, err
	}
	return fmt.Appendf(nil, "%s%d begins with %d members", acceptedReplyPrefix, c.Record.Epoch, len(c.Record.Members)), &c.Record, nil
}

// digest returns the digest that a member of the old epoch signs.
func (m *Handover) digest(h protocols.Hasher) protocols.Digest {
	b := []byte(handoverDomain)
	for _, v := range []uint64{m.Epoch, m.Applied} {
		for shift := 56; shift >= 0; shift -= 8 {
			b = append(b, byte(v>>shift))
		}
	}
	return h.Digest(append(append(b, m.State[:]...), m.Next[:]...))
}
