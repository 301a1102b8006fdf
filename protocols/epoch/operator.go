// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Plan describes a reconfiguration relative to the current record. Anything that it omits is unchanged.
type Plan struct {
	// Add lists new members, and existing members with new keys or addresses. Remove lists the members that leave.
	Add    []Member
	Remove []protocols.NodeID
	// F is the number of faults to tolerate; -1 leaves it unchanged.
	F int
	// Lead is the initial leader. The value protocols.Nobody selects the previous epoch's initial leader, if it remains a
	// member.
	Lead protocols.NodeID
	// Version is the new cluster version; 0 leaves it unchanged.
	Version uint32
	// Settings lists the settings to add or change.
	//
	// From cluster version 6, the block length (option "block") can be changed to any positive value. A speculative
	// protocol that began without blocks (length 0) can also enable blocks, and disable them again.
	Settings []Setting
	// Unset names the settings that are removed before Settings are applied.
	Unset []string
	// Administrators, if not empty, replace the current administrators. The field Need is the number of them that must
	// approve later changes.
	Administrators []protocols.Digest
	Need           int
	// Force lets the next epoch's quorum depend on members whose keys or addresses change. A wrong key or address then
	// stops the cluster.
	Force bool
}

// Draft returns the record that results from the plan, and an error if the members would reject that record. The
// callback returns the minimum cluster size for f faults.
func (p *Plan) Draft(old *Record, h protocols.Hasher, least func(f int) int) (*Record, error) {
	former := old.Digest(h)
	r, err := p.Apply(old, former)
	if err != nil {
		return nil, err
	}
	return r, r.checkProposal(old, former, least)
}

// Apply returns the record that results from applying the plan to the old record. The second argument is the digest of
// the old record.
func (p *Plan) Apply(old *Record, former protocols.Digest) (*Record, error) {
	r := &Record{
		Epoch: old.Epoch + 1, Former: former, F: old.F, Model: old.Model, Version: max(old.Version, p.Version),
		Next: old.Next, Need: old.Need, Administrators: old.Administrators,
	}
	if len(p.Administrators) > 0 {
		r.Administrators, r.Need = p.Administrators, uint32(max(p.Need, 0))
	}
	if p.F >= 0 {
		r.F = uint32(p.F)
	}
	for _, m := range old.Members {
		if !slices.Contains(p.Remove, m.ID) {
			r.Members = append(r.Members, m)
		}
	}
	for _, id := range p.Remove {
		if old.rank(id) < 0 {
			return nil, fmt.Errorf("there is no member %d", id)
		}
	}
	for _, m := range p.Add {
		if i := r.rank(m.ID); i >= 0 {
			r.Members[i] = m
		} else {
			r.Members = append(r.Members, m)
		}
		r.Next = max(r.Next, m.ID+1)
	}
	if len(r.Members) == 0 {
		return nil, errors.New("cannot remove all members")
	}
	// Sort the members by ID, so that their order in the plan does not matter. Then rotate them so that the leader is
	// first.
	lead := p.Lead
	if lead == protocols.Nobody {
		lead = old.Members[0].ID
	}
	slices.SortFunc(r.Members, func(a, b Member) int { return int(a.ID) - int(b.ID) })
	if i := r.rank(lead); i > 0 {
		r.Members = slices.Concat(r.Members[i:], r.Members[:i])
	}
	r.Settings = slices.DeleteFunc(slices.Clone(old.Settings), func(s Setting) bool {
		return slices.Contains(p.Unset, s.Name)
	})
	for _, s := range p.Settings {
		if i := slices.IndexFunc(r.Settings, func(x Setting) bool { return x.Name == s.Name }); i >= 0 {
			r.Settings[i] = s
		} else {
			r.Settings = append(r.Settings, s)
		}
	}
	r.Settings = slices.DeleteFunc(r.Settings, func(s Setting) bool {
		id, _, ok := s.OfMember()
		return ok && r.rank(id) < 0
	})
	slices.SortFunc(r.Settings, func(a, b Setting) int { return compareNames(a.Name, b.Name) })
	return r, nil
}

// Operator is a client that reconfigures the cluster. It collects READY from the members of the new record, and then
// submits the change for ordering. The id passed to Invoke selects the Plan to carry out.
type Operator struct {
	*Client
	// Plan returns the plan with this number, or nil if it no longer applies to the current members.
	Plan func(number uint64) *Plan
	// Approve returns the administrators' signatures on a message.
	Approve func(message []byte) []Approval
	// Ordered, if set, is called with each operation that is submitted to the cluster.
	Ordered func(op []byte)
	// Told, if set, is called with the number of ready members and the total number in the new record.
	Told func(ready, all int)
	// Patience is how long the operator waits for READY from all members, measured from when it proposes the change.
	// After that, a quorum is enough.
	Patience time.Duration
	// ChooseLeader lets the operator name another initial leader if the planned one is not ready. Approve must then be
	// able to sign any record.
	ChooseLeader bool

	planNumber      uint64
	chosenLeader    protocols.NodeID // overrides the plan's leader, unless it is Nobody
	planInProgress  bool
	proposedAt      protocols.Time
	draftTimer      protocols.TimerID // fires when DRAFT is to be resent
	draft           *Draft
	draftDigest     protocols.Digest
	readyVotes      []Ready
	changeSubmitted bool   // the change is being ordered
	changeOp        []byte // encoded as an operation
	heldReply       []byte // the cluster's reply to a successful change, held until the proof of the change arrives

	rekeyedOrMovedMembers protocols.Group // their READY does not count towards the quorum
}

// Operate wraps a client in an Operator. The client must belong to a reconfigurable protocol, as returned by [Of].
func Operate(c protocols.Client) *Operator {
	o := &Operator{Client: c.(*Client), Patience: time.Second}
	o.onOperatorMessage = o.onReady
	return o
}

// timerRetransmit resends the draft record, or the request for the proof of the epoch change.
const timerRetransmit uint32 = 0x0902

// Start implements protocols.Node.
func (o *Operator) Start(env protocols.Env, boot protocols.Boot) {
	o.Client.Start(&operatorEnv{Env: env, o: o}, boot)
}

// operatorEnv is the Env of an Operator's client. It redirects the client's completions to the Operator.
type operatorEnv struct {
	protocols.Env
	o *Operator
}

func (f *operatorEnv) Sub(label string) protocols.Env { return &operatorEnv{f.Env.Sub(label), f.o} }

// QueueDelay implements protocols.QueueEnv.
func (f *operatorEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(f.Env, to)
}

// Admit implements protocols.PeerEnv.
func (f *operatorEnv) Admit(peers []protocols.Peer) { protocols.Admit(f.Env, peers) }

// NewState implements protocols.StateEnv.
func (f *operatorEnv) NewState() protocols.State { return protocols.NewState(f.Env) }

func (f *operatorEnv) Complete(c protocols.Completion) { f.o.onResult(c) }

// Invoke implements protocols.Client. op is ignored: id is the number of the plan.
func (o *Operator) Invoke(id uint64, _ []byte) {
	o.planNumber, o.planInProgress, o.chosenLeader = id, true, protocols.Nobody
	o.propose()
}

// propose drafts the next epoch's record, and asks the members in it whether they are ready.
func (o *Operator) propose() {
	plan := o.Plan(o.planNumber)
	if plan == nil {
		o.finish(refusalReply(errors.New("the membership was changed concurrently")))
		return
	}
	if o.chosenLeader != protocols.Nobody {
		led := *plan
		led.Lead, plan = o.chosenLeader, &led
	}
	auth := o.ownEnv.Auth()
	r, err := plan.Draft(o.record, auth, o.entry.Replicas)
	if err == nil {
		err = o.checkBlockLength(o.cfg.Options, o.record, r)
	}
	o.rekeyedOrMovedMembers = nil
	if err == nil && !plan.Force {
		o.rekeyedOrMovedMembers, err = r.rekeyedOrMovedMembers(o.record, o.liveQuorum(r))
	}
	if err != nil {
		o.finish(refusalReply(err))
		return
	}
	o.draftDigest, o.readyVotes, o.changeSubmitted, o.proposedAt = r.Digest(auth), nil, false, o.env.Now()
	o.draft = &Draft{Record: *r, Approvals: o.Approve(ApprovalMessage(o.draftDigest))}
	protocols.Admit(o.env, joiningPeers(r, o.record))
	o.sendDraft()
}

func (o *Operator) sendDraft() {
	o.ownEnv.Multicast(o.draft.Record.Group(), o.draft)
	o.ownEnv.CancelTimer(o.draftTimer)
	o.draftTimer = o.ownEnv.SetTimer(minTickInterval, timerRetransmit, o.draft.Record.Epoch)
}

// onReady handles READY.
func (o *Operator) onReady(_ protocols.NodeID, m protocols.Message) {
	v, ok := m.(*Ready)
	if !ok || !o.planInProgress || o.changeSubmitted || v.Record != o.draftDigest ||
		slices.ContainsFunc(o.readyVotes, func(r Ready) bool { return r.Member == v.Member }) {
		return
	}
	auth := o.ownEnv.Auth()
	who := o.draft.Record.signer(o.record, v.Member)
	if o.draft.Record.Member(v.Member) == nil ||
		!auth.VerifyPart(memberSignaturePart(who, TagReady, v.digest(auth), v.Signature), 0, 0) {
		return
	}
	if to := o.draft.Record.Version; v.Newest < to && to > o.record.Version {
		o.finish(refusalReply(fmt.Errorf(
			"member %d runs a release that supports cluster versions up to %d, not %d; upgrade that member first",
			v.Member, v.Newest, to)))
		return
	}
	o.readyVotes = append(o.readyVotes, *v)
	if o.Told != nil {
		o.Told(len(o.readyVotes), len(o.draft.Record.Members))
	}
	o.maybeSubmitChange()
}

// maybeSubmitChange submits the change once all members are ready, or a quorum is ready and Patience has elapsed.
func (o *Operator) maybeSubmitChange() {
	r, tested := &o.draft.Record, 0
	for _, v := range o.readyVotes {
		if !slices.Contains(o.rekeyedOrMovedMembers, v.Member) {
			tested++
		}
	}
	if tested < o.liveQuorum(r) || len(o.readyVotes) < len(r.Members) && o.env.Now().Sub(o.proposedAt) < o.Patience {
		return
	}
	if o.ChooseLeader && o.chosenLeader == protocols.Nobody {
		first := slices.IndexFunc(r.Members, func(m Member) bool {
			return slices.ContainsFunc(o.readyVotes, func(v Ready) bool { return v.Member == m.ID })
		})
		if first > 0 {
			asked := o.proposedAt
			o.chosenLeader = r.Members[first].ID
			o.propose()
			o.proposedAt = asked // keep the original deadline for the members that are not ready
			return
		}
	}
	o.changeSubmitted = true
	slices.SortFunc(o.readyVotes, func(a, b Ready) int { return int(a.Member) - int(b.Member) })
	o.changeOp = (&Change{Record: *r, Approvals: o.draft.Approvals, Ready: o.readyVotes}).Op()
	if o.Ordered != nil {
		o.Ordered(o.changeOp)
	}
	o.Client.Invoke(o.planNumber, o.changeOp)
}

// Receive implements protocols.Node.
func (o *Operator) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	before := o.record.Epoch
	o.Client.Receive(e, m, v)
	if _, asks := m.(*Ask); asks && o.planInProgress && !o.changeSubmitted && o.record.Epoch == before {
		// Resend DRAFT. The member was in an earlier epoch, and Client.Receive has just sent it the proofs to catch up.
		o.ownEnv.Send(e.From, o.draft)
	}
	switch {
	case !o.planInProgress || o.record.Epoch == before:
	case o.heldReply != nil:
		if o.record.Epoch >= o.draft.Record.Epoch {
			o.finish(o.heldReply)
		}
	// The epoch has advanced, because a concurrent change won or this operator was behind. Propose the plan again.
	case !o.changeSubmitted:
		o.propose()
	}
}

// Timeout implements protocols.Node.
func (o *Operator) Timeout(t protocols.Timer) {
	if t.Path != Path || t.Kind != timerRetransmit { // a timer of the embedded client
		o.Client.Timeout(t)
		return
	}
	switch {
	case !o.planInProgress || t.Arg != o.draft.Record.Epoch:
	case o.heldReply != nil:
		o.askForLink()
	case !o.changeSubmitted:
		o.maybeSubmitChange()
		if !o.changeSubmitted {
			o.sendDraft()
		}
	}
}

// onResult handles the cluster's reply. If the change took effect, the operator fetches the proof of the epoch change
// before it reports the plan as complete.
func (o *Operator) onResult(c protocols.Completion) {
	if !o.planInProgress || !o.changeSubmitted {
		return
	}
	if Verdict(c.Result) != nil {
		if _, _, why := o.record.validateChange(o.Client.recordDigest, o.changeOp, o.ownEnv.Auth(), o.entry.Replicas); why != nil {
			c.Result = refusalReply(why)
		}
		o.finish(c.Result)
		return
	}
	if o.record.Epoch >= o.draft.Record.Epoch {
		o.finish(c.Result)
		return
	}
	o.heldReply = c.Result
	o.askForLink()
}

func (o *Operator) askForLink() {
	o.ownEnv.Multicast(o.draft.Record.Group(), &Ask{Epoch: o.record.Epoch})
	o.ownEnv.SetTimer(minTickInterval, timerRetransmit, o.draft.Record.Epoch)
}

func (o *Operator) finish(answer []byte) {
	o.planInProgress, o.changeSubmitted, o.heldReply = false, false, nil
	o.env.(*operatorEnv).Env.Complete(protocols.Completion{ID: o.planNumber, Result: answer})
}
