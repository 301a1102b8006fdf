// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Plan says what is to change, as its operator thinks of it. What it leaves out stays.
type Plan struct {
	// Add are new members, or old ones with other keys or addresses; Remove leave.
	Add    []Member
	Remove []protocols.NodeID
	// F is the number of faults to withstand; -1 leaves it as it is.
	F int
	// Lead is the member that leads first, Nobody for the one that did before if it stays.
	Lead protocols.NodeID
	// Version to raise to, 0 for the present one.
	Version uint32
	// Settings that change. From cluster version 6, the option "block" can take any positive value. Under a speculative
	// protocol that began without blocks, it can also change from 0 and back to it.
	Settings []Setting
	// Unset names the settings that are removed before Settings are applied.
	Unset []string
	// Administrators, if there are any, take the place of the present ones, and Need of them have to approve later changes.
	Administrators []protocols.Digest
	Need           int
	// Force lets the next quorum depend on members whose keys or addresses change. A wrong one then stops the cluster.
	Force bool
}

// Draft returns the record that makes a plan true, or says why the members would refuse it. least is the smallest cluster for a number of faults.
func (p *Plan) Draft(old *Record, h protocols.Hasher, least func(f int) int) (*Record, error) {
	former := old.Digest(h)
	r, err := p.Apply(old, former)
	if err != nil {
		return nil, err
	}
	return r, r.checkProposal(old, former, least)
}

// Apply returns the record that makes a plan true.
func (p *Plan) Apply(old *Record, former protocols.Digest) (*Record, error) {
	r := &Record{Epoch: old.Epoch + 1, Former: former, F: old.F, Model: old.Model, Version: max(old.Version, p.Version), Next: old.Next, Need: old.Need, Administrators: old.Administrators}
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
	// One order whatever the order of the plan: by number, beginning with who leads.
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
	slices.SortFunc(r.Settings, func(a, b Setting) int { return compare(a.Name, b.Name) })
	return r, nil
}

// Operator is a client that changes the members: it asks the members of the new record whether they are ready, and has the change
// ordered then. Its operations are the numbers of plans.
type Operator struct {
	*Client
	// Plan returns the plan with a number; nil if it does not fit the present members any more.
	Plan func(number uint64) *Plan
	// Approve returns the signatures of administrators under a message.
	Approve func(message []byte) []Approval
	// Ordered, if not nil, is shown each operation that the cluster is to execute.
	Ordered func(op []byte)
	// Told, if not nil, hears how many members are ready, and how many there will be.
	Told func(ready, all int)
	// Patience is how long it waits for members who are not ready, beyond those who have to be.
	Patience time.Duration
	// ChooseLeader lets the operator name another initial leader if the planned one is not ready. Approve must then be
	// able to sign any record.
	ChooseLeader bool

	number uint64
	lead   protocols.NodeID // chosen for this plan, or Nobody
	busy   bool
	asked  protocols.Time
	timer  protocols.TimerID // of the next DRAFT
	draft  *Draft
	sum    protocols.Digest
	ready  []Ready
	sent   bool   // the change is being ordered
	change []byte // as an operation
	answer []byte // of the cluster, once the change took effect; the operator only lacks the proof

	untested protocols.Group // see Record.untested
}

// Operate makes an operator of a client of an entry that Of returned.
func Operate(c protocols.Client) *Operator {
	o := &Operator{Client: c.(*Client), Patience: time.Second}
	o.heard = o.onReady
	return o
}

const timerDraft uint32 = 0x0902

// Start implements protocols.Node.
func (o *Operator) Start(env protocols.Env, boot protocols.Boot) {
	o.Client.Start(&finisher{Env: env, o: o}, boot)
}

// finisher is the Env of an Operator's client, whose result is that of a plan.
type finisher struct {
	protocols.Env
	o *Operator
}

func (f *finisher) Sub(label string) protocols.Env { return &finisher{f.Env.Sub(label), f.o} }

// QueueDelay implements protocols.QueueEnv.
func (f *finisher) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(f.Env, to)
}

// Admit implements protocols.PeerEnv.
func (f *finisher) Admit(peers []protocols.Peer) { protocols.Admit(f.Env, peers) }

// NewState implements protocols.StateEnv.
func (f *finisher) NewState() protocols.State { return protocols.NewState(f.Env) }

func (f *finisher) Complete(c protocols.Completion) { f.o.answered(c) }

// Invoke implements protocols.Client. op is ignored: id is the number of the plan.
func (o *Operator) Invoke(id uint64, _ []byte) {
	o.number, o.busy, o.lead = id, true, protocols.Nobody
	o.propose()
}

// propose asks the members of the next record whether they are ready.
func (o *Operator) propose() {
	plan := o.Plan(o.number)
	if plan == nil {
		o.finish(refusal(errors.New("the membership was changed concurrently")))
		return
	}
	if o.lead != protocols.Nobody {
		led := *plan
		led.Lead, plan = o.lead, &led
	}
	auth := o.own.Auth()
	r, err := plan.Draft(o.record, auth, o.entry.Replicas)
	if err == nil {
		err = o.checkBlockLength(o.cfg.Options, o.record, r)
	}
	if o.untested = nil; err == nil && !plan.Force {
		o.untested, err = r.untested(o.record, o.liveQuorum(r))
	}
	if err != nil {
		o.finish(refusal(err))
		return
	}
	o.sum, o.ready, o.sent, o.asked = r.Digest(auth), nil, false, o.env.Now()
	o.draft = &Draft{Record: *r, Approvals: o.Approve(ApprovalMessage(o.sum))}
	protocols.Admit(o.env, newPeers(r, o.record))
	o.ask()
}

func (o *Operator) ask() {
	o.own.Multicast(o.draft.Record.Group(), o.draft)
	o.own.CancelTimer(o.timer)
	o.timer = o.own.SetTimer(tick, timerDraft, o.draft.Record.Epoch)
}

// onReady handles READY.
func (o *Operator) onReady(_ protocols.NodeID, m protocols.Message) {
	v, ok := m.(*Ready)
	if !ok || !o.busy || o.sent || v.Record != o.sum || slices.ContainsFunc(o.ready, func(r Ready) bool { return r.Member == v.Member }) {
		return
	}
	auth := o.own.Auth()
	if who := o.draft.Record.signer(o.record, v.Member); o.draft.Record.Member(v.Member) == nil || !auth.VerifyPart(part(who, TagReady, v.digest(auth), v.Signature), 0, 0) {
		return
	}
	if to := o.draft.Record.Version; v.Newest < to && to > o.record.Version {
		o.finish(refusal(fmt.Errorf("member %d runs a release that supports cluster versions up to %d, not %d; upgrade that member first", v.Member, v.Newest, to)))
		return
	}
	o.ready = append(o.ready, *v)
	if o.Told != nil {
		o.Told(len(o.ready), len(o.draft.Record.Members))
	}
	o.order()
}

// order has the change ordered once all are ready, or enough and the others had their time.
func (o *Operator) order() {
	r, tested := &o.draft.Record, 0
	for _, v := range o.ready {
		if !slices.Contains(o.untested, v.Member) {
			tested++
		}
	}
	if tested < o.liveQuorum(r) || len(o.ready) < len(r.Members) && o.env.Now().Sub(o.asked) < o.Patience {
		return
	}
	if o.ChooseLeader && o.lead == protocols.Nobody {
		first := slices.IndexFunc(r.Members, func(m Member) bool {
			return slices.ContainsFunc(o.ready, func(v Ready) bool { return v.Member == m.ID })
		})
		if asked := o.asked; first > 0 {
			o.lead = r.Members[first].ID
			o.propose()
			o.asked = asked // the absent members have had their time
			return
		}
	}
	o.sent = true
	slices.SortFunc(o.ready, func(a, b Ready) int { return int(a.Member) - int(b.Member) })
	o.change = (&Change{Record: *r, Approvals: o.draft.Approvals, Ready: o.ready}).Op()
	if o.Ordered != nil {
		o.Ordered(o.change)
	}
	o.Client.Invoke(o.number, o.change)
}

// Receive implements protocols.Node.
func (o *Operator) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	before := o.record.Epoch
	o.Client.Receive(e, m, v)
	if _, asks := m.(*Ask); asks && o.busy && !o.sent && o.record.Epoch == before {
		o.own.Send(e.From, o.draft) // it was behind, and has the links now
	}
	switch {
	case !o.busy || o.record.Epoch == before:
	case o.answer != nil:
		if o.record.Epoch >= o.draft.Record.Epoch {
			o.finish(o.answer)
		}
	case !o.sent: // somebody else was faster, or this operator slept
		o.propose()
	}
}

// Timeout implements protocols.Node.
func (o *Operator) Timeout(t protocols.Timer) {
	if t.Path != Path || t.Kind != timerDraft { // of its client
		o.Client.Timeout(t)
		return
	}
	switch {
	case !o.busy || t.Arg != o.draft.Record.Epoch:
	case o.answer != nil:
		o.askForLink()
	case !o.sent:
		o.order()
		if !o.sent {
			o.ask()
		}
	}
}

// answered takes the answer of the cluster. If the change took effect, the operator gets the link first.
func (o *Operator) answered(c protocols.Completion) {
	if !o.busy || !o.sent {
		return
	}
	if Verdict(c.Result) != nil {
		if _, _, why := o.record.judge(o.Client.sum, o.change, o.own.Auth(), o.entry.Replicas); why != nil {
			c.Result = refusal(why)
		}
		o.finish(c.Result)
		return
	}
	if o.record.Epoch >= o.draft.Record.Epoch {
		o.finish(c.Result)
		return
	}
	o.answer = c.Result
	o.askForLink()
}

func (o *Operator) askForLink() {
	o.own.Multicast(o.draft.Record.Group(), &Ask{Epoch: o.record.Epoch})
	o.own.SetTimer(tick, timerDraft, o.draft.Record.Epoch)
}

func (o *Operator) finish(answer []byte) {
	o.busy, o.sent, o.answer = false, false, nil
	o.env.(*finisher).Env.Complete(protocols.Completion{ID: o.number, Result: answer})
}
