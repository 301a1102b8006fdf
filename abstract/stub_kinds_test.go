// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/micro"
)

// The stub kinds let tests in this package drive the framework alone. Instances 1 and 4 have no leader, 2 and 5 have a
// leader, and 3 and 6 are Backups whose total order the test supplies.

const (
	firstClient = protocols.FirstClient
	stubQuota   = 100
)

var stubKeys = auth.NewModelled(1, 1)

// leaderlessStub appends each request as it arrives.
type leaderlessStub struct {
	Plain
	replica *Replica
}

func (s leaderlessStub) Request(_ *protocols.Envelope, m *Req) {
	s.replica.Append([]*protocols.Request{&m.Request}, nil)
}

// leaderStub collects requests in a batch that it never orders. It cannot repeat replies.
type leaderStub struct {
	Plain
	batch Batch
}

func (s *leaderStub) Request(_ *protocols.Envelope, m *Req)       { s.batch.Add(m) }
func (*leaderStub) NeedsRetransmission(protocols.RequestKey) bool { return true }

// backupStub records the submitted commands.
type backupStub struct {
	Plain
	adaptive bool
	limited  bool
	backlog  int
	commands []uint64
}

func (s *backupStub) Adaptive() bool              { return s.adaptive }
func (s *backupStub) Backlog() int                { return s.backlog }
func (s *backupStub) LimitBundles()               { s.limited = true }
func (*backupStub) RecordsBatches() bool          { return false }
func (*backupStub) ContinuesBatch(uint64) bool    { return false }
func (*backupStub) Leads() bool                   { return false }
func (*backupStub) Reply(protocols.NodeID, *Resp) {}

func (s *backupStub) Submit(command, _ uint64, _ []byte, _ []Abort) {
	s.commands = append(s.commands, command)
}

// callerStub sends each request to replica 0.
type callerStub struct {
	PlainCaller
	client *Client
}

func (s callerStub) Call(m *Req, _ bool) { s.client.Env().Send(0, m) }

func stubKinds(backup *backupStub) []Kind {
	kinds := []Kind{
		{Name: "leaderless", Responds: true},
		{Name: "leader", Queues: true},
		{Name: "backup", Final: true, Inner: &protocols.Entry{}},
	}
	kinds[0].NewInstance = func(x *Replica) Instance { return leaderlessStub{replica: x} }
	kinds[1].NewInstance = func(x *Replica) Instance { return &leaderStub{batch: NewBatch(x, 64)} }
	kinds[2].NewInstance = func(*Replica) Instance { return backup }
	for i := range kinds {
		kinds[i].Delays = func(int, int) int { return 2 }
		kinds[i].NewCaller = func(c *Client) Caller { return callerStub{client: c} }
	}
	return kinds
}

// signatureApp requires a fixed number of signature checks for each operation.
type signatureApp struct {
	protocols.Application
	signatures int
}

func (a signatureApp) Checks(dst []protocols.SigCheck, _ []byte) []protocols.SigCheck {
	return append(dst, make([]protocols.SigCheck, a.signatures)...)
}

// queueingEnv reports the same send queue delay for all nodes.
type queueingEnv struct {
	protocols.Env
	delay time.Duration
}

func (e *queueingEnv) QueueDelay(protocols.NodeID) time.Duration { return e.delay }

// stubSetup describes a replica. The zero value is replica 1 of 4, with a checkpoint every two requests.
type stubSetup struct {
	adaptive, coordinator bool
	kinds                 []int // the indexes of the stub kinds to compose, or nil for all
	options               map[string]int64
	signatures            int // per operation
	changes               *smr.Changes
	boot                  protocols.Boot
}

func stubHost(t *testing.T, self protocols.NodeID, s stubSetup) (*scripted.Host, *protocols.Config) {
	if s.options == nil {
		s.options = map[string]int64{"checkpoint": 2}
	}
	values, err := protocols.ResolveOptions(Options(), s.options)
	require.NoError(t, err)
	h := scripted.NewHost(stubKeys.Keys(self), messageTable(nil), 4)
	h.Now = protocols.Time(time.Hour)
	return h, &protocols.Config{
		Self: self, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: values,
		NewApplication: func() protocols.Application {
			return signatureApp{micro.New(micro.Config{ReplyBytes: 8}), s.signatures}
		},
	}
}

// stubbedReplica is a replica of the stub kinds. The test plays all other nodes.
type stubbedReplica struct {
	*Replica
	t     *testing.T
	host  *scripted.Host
	link  *queueingEnv
	inner *backupStub
}

func startStubbed(t *testing.T, s stubSetup) *stubbedReplica {
	self := protocols.NodeID(1)
	if s.coordinator {
		self = coordinator
	}
	h, config := stubHost(t, self, s)
	r := &stubbedReplica{t: t, host: h, link: &queueingEnv{Env: h.Env("")}, inner: &backupStub{adaptive: s.adaptive}}
	var kinds []Kind
	for i, k := range stubKinds(r.inner) {
		if s.kinds == nil || slices.Contains(s.kinds, i) {
			kinds = append(kinds, k)
		}
	}
	r.Replica = newReplica(config, kinds)
	r.Follow(s.changes)
	r.Start(r.link, s.boot)
	return r
}

// deliver handles a message whose authentication has passed. The returned host holds only the messages sent in
// response.
func (r *stubbedReplica) deliver(from protocols.NodeID, m protocols.Message) *scripted.Host {
	r.host.Sends = nil
	r.Receive(&protocols.Envelope{From: from, To: r.env.Self()}, m, protocols.Verdicts{})
	return r.host
}

// advance moves the clock. The returned host holds only the messages sent meanwhile.
func (r *stubbedReplica) advance(d time.Duration) *scripted.Host {
	r.host.Sends = nil
	r.host.Advance(r.Replica, d)
	return r.host
}

// enter starts a later instance with the replica's own history.
func (r *stubbedReplica) enter(instance uint64) *stubbedReplica {
	r.host.Sends, r.backup.quota = nil, func() uint64 { return stubQuota }
	r.initInstance(signedProof(instance, r.history.export(0)))
	require.Equal(r.t, instance, r.Number())
	return r
}

// run executes n requests of firstClient, whose timestamps are their positions.
func (r *stubbedReplica) run(n int) *stubbedReplica {
	r.host.Sends = nil
	for range n {
		r.Execute(&protocols.Request{Client: firstClient, Timestamp: r.Length() + 1})
	}
	return r
}

// request delivers a client's REQ for the current instance.
func (r *stubbedReplica) request(client protocols.NodeID, timestamp uint64) {
	r.deliver(client, &Req{Instance: r.Number(), Request: protocols.Request{Client: client, Timestamp: timestamp}})
}

// order delivers the next request of the total order, and reports whether the replica handled it.
func (r *stubbedReplica) order(client protocols.NodeID, timestamp uint64, op []byte) bool {
	r.host.Sends = nil
	request := &protocols.Request{Client: client, Timestamp: timestamp, Op: op}
	return r.Ordered(r.Place()+1, request, r.Number(), nil, func() uint64 { return stubQuota })
}

// confirm has all peers announce the replica's checkpoint at a position, together with their last stable position.
func (r *stubbedReplica) confirm(position, stable uint64) *stubbedReplica {
	m := &Checkpoint{Instance: r.Number(), Mark: r.history.checkpointAt(position).Mark, Stable: stable}
	for _, peer := range r.cfg.Replicas.Without(r.env.Self()) {
		r.deliver(peer, m)
	}
	return r
}

// signedProof returns the ABORTs of replicas 0, 2 and 3 that start an instance with a history.
func signedProof(instance uint64, h History) (proof []Abort) {
	for _, id := range (protocols.Group{0, 2, 3}) {
		m := Abort{Instance: instance - 1, Next: instance, Replica: id, History: h}
		signer := auth.New(stubKeys.Keys(id), "", nil)
		m.Signature = signer.Sign(TagAbort, m.Digest(signer))
		proof = append(proof, m)
	}
	return proof
}

// hereAfter returns a HERE whose proof starts an instance after n requests of firstClient.
func hereAfter(t *testing.T, instance uint64, n int) *Here {
	return &Here{Instance: instance, Init: signedProof(instance, startStubbed(t, stubSetup{}).run(n).history.export(0))}
}

// receiverCounts returns the number of receivers of each sent message with a tag.
func receiverCounts(h *scripted.Host, tag protocols.Tag) (counts []int) {
	for _, s := range h.Sends {
		if s.Message.Tag() == tag {
			counts = append(counts, len(s.To))
		}
	}
	return counts
}

func hasSent(h *scripted.Host, tag protocols.Tag) bool { return len(receiverCounts(h, tag)) > 0 }

// stubbedClient is a client of the stub kinds with a pending request.
type stubbedClient struct {
	*Client
	network *scripted.Host
}

// startStubbedClient starts a client. shared is the state of its process, or nil unless switching is adaptive.
func startStubbedClient(t *testing.T, shared *probe.Host) stubbedClient {
	h, config := stubHost(t, firstClient, stubSetup{})
	c := stubbedClient{newClient(config, stubKinds(nil)), h}
	c.Start(h.Env(""), protocols.Boot{})
	c.host = shared
	c.Invoke(1, nil)
	return c
}

func (c stubbedClient) deliver(from protocols.NodeID, m protocols.Message) *scripted.Host {
	c.network.Sends = nil
	c.Receive(&protocols.Envelope{From: from, To: firstClient}, m, protocols.Verdicts{})
	return c.network
}

func (c stubbedClient) advance(d time.Duration) *scripted.Host {
	c.network.Sends = nil
	c.network.Advance(c.Client, d)
	return c.network
}

// commitAfter commits the pending request at a position, and invokes the next request.
func (c stubbedClient) commitAfter(latency time.Duration, position uint64) {
	c.network.Now = c.network.Now.Add(latency)
	c.handleOutcome(Outcome{Committed: true, Position: position})
	c.Invoke(1, nil)
}
