// SPDX-License-Identifier: Apache-2.0

// Package zlight implements ZLight, the common case of Zyzzyva as an instance of Abstract: Guerraoui, Knežević, Quéma,
// Vukolić, "The Next 700 BFT Protocols", EuroSys 2010. Pass [Kind] to abstract.Compose. Replica 0 orders, all execute
// speculatively, and a request is committed if all 3f+1 answers agree, after three one-way delays.
//
//	Step                       Implemented by
//	REQ to the primary         caller.Call
//	order, execute, ORDER      instance.Request, Flush
//	execute in order, RESP     instance.Receive
//	commit on 3f+1 equal RESP  caller.Receive
//
// There is no view change and no commit certificate: any failure aborts the instance. Decisions:
//
//   - An ORDER that does not follow the local history is dropped, as is one with a request whose authenticator is
//     invalid at this replica: a client's timer ends the stall.
//   - Requests that arrive while the primary is busy share an ORDER, up to option zlight_batch.
//   - The primary sends ORDER when it has logged the requests, so that all replicas verify their signatures at the same
//     time. Each replica responds after execution.
//   - A client that retransmits gets the primary's reply immediately and requests the replies of all other replicas.
package zlight

import (
	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

const primary protocols.NodeID = 0

// Kind returns ZLight.
func Kind() abstract.Kind {
	return abstract.Kind{
		Name: "zlight", Doc: "a primary orders requests and clients compare the replies of all replicas: three message delays with any number of clients",
		Queues: true, Responds: true, Delays: func(int, int) int { return 3 }, Messages: messages(),
		SharesBatches: true,
		Options: []protocols.Option{
			{
				Name: "zlight_batch", Kind: protocols.OptionInt, Default: 64,
				Min: 1, Max: 4096, Tune: []int64{4, 16, 64, 128, 400, 1024},
				Doc: "maximum requests per ORDER; 1 disables batching",
			},
		},
		NewInstance: func(x *abstract.Replica) abstract.Instance {
			return &instance{replica: x, batch: abstract.NewBatch(x, x.Config().Options.Int("zlight_batch"))}
		},
		NewCaller: func(c *abstract.Client) abstract.Caller {
			n := c.Config().N
			return &caller{client: c, answers: abstract.NewAnswers(n, n)}
		},
	}
}

type instance struct {
	abstract.Plain
	replica *abstract.Replica
	batch   abstract.Batch // the requests for the primary's next ORDER
}

// Begin implements abstract.Instance.
func (z *instance) Begin(bool) { z.batch.Reset() }

// Request handles REQ. The primary batches a new request, and any replica resends the reply to a duplicate.
func (z *instance) Request(_ *protocols.Envelope, m *abstract.Req) {
	d, again, done := z.replica.Repeated(&m.Request)
	switch {
	case again:
		if self := z.replica.Env().Self(); self == primary && d.Position == z.replica.Begun() {
			o := &Order{
				Instance: m.Instance, Position: d.Position, Again: true,
				Requests: []abstract.Req{{Instance: m.Instance, Request: m.Request, Auth: m.Auth}},
			}
			if len(m.Init) > 0 { // the other replicas may lack the instance's proof
				o.Init = z.replica.Proof()
			}
			z.replica.Env().Multicast(z.replica.Config().Replicas, o)
		}
		z.replica.Respond(&d, true)
	case !done && z.replica.Env().Self() == primary:
		z.batch.Add(m)
	}
}

// Flush sends ORDER to the other replicas.
func (z *instance) Flush() {
	m := &Order{Instance: z.replica.Number(), Position: z.replica.Length()}
	if m.Position == z.replica.Begun() {
		m.Init = z.replica.Proof()
	}
	if m.Requests = z.batch.Append(z.respond); len(m.Requests) > 0 {
		z.replica.Env().Multicast(z.replica.Config().Replicas, m)
	}
}

// respond sends RESP for executed requests.
func (z *instance) respond(done []abstract.Done) {
	for i := range done {
		z.replica.Respond(&done[i], false)
	}
}

// Receive handles ORDER from the primary.
func (z *instance) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	o, ok := m.(*Order)
	if !ok || e.From != primary || z.replica.Env().Self() == primary || !v.All() {
		return
	}
	for i := range o.Requests {
		if r := &o.Requests[i]; r.Instance != o.Instance || !r.Request.Client.IsClient() {
			return
		}
	}
	if o.Again {
		for i := range o.Requests {
			if d, again, _ := z.replica.Repeated(&o.Requests[i].Request); again {
				z.replica.Respond(&d, true)
			}
		}
		return
	}
	if o.Position != z.replica.Length() || !z.replica.Fresh(o.Requests) {
		return
	}
	z.replica.AppendAll(o.Requests, z.respond)
}

type caller struct {
	abstract.PlainCaller
	client  *abstract.Client
	answers abstract.Answers
	request *abstract.Req
}

// Call sends REQ to the primary. A retransmission goes to all replicas.
func (z *caller) Call(m *abstract.Req, again bool) {
	env, replicas := z.client.Env(), z.client.Config().Replicas
	if again {
		env.Multicast(replicas, m)
		return
	}
	z.answers.Reset()
	m.Auth = env.Auth().MACs(abstract.TagReq, replicas, m.Digest(env.Auth()))
	z.request = m
	env.Send(primary, m)
}

// Receive handles RESP.
func (z *caller) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) abstract.Outcome {
	if r, ok := m.(*abstract.Resp); ok {
		return z.answers.Add(z.client.Env().Auth(), e.From, r, z.request)
	}
	return abstract.Outcome{}
}
