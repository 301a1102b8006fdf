// SPDX-License-Identifier: Apache-2.0

// Package quorum implements Quorum, the instance of Abstract with the lowest latency: Guerraoui, Knežević, Quéma,
// Vukolić, "The Next 700 BFT Protocols", EuroSys 2010, section on Aliph. Pass [Kind] to abstract.Compose. A client
// sends its request to all replicas, each executes it at once and answers; the request is committed if all 3f+1 answers
// agree. There is no primary, no sequence number and no message between replicas. Under contention, requests reach the
// replicas in different orders, the digests of the histories differ, and the client panics: Quorum is for one client at
// a time. That client may be a gateway that batches the transactions of many devices (package gateway); the replicas
// verify the signatures of a batch in parallel.
//
//	Step                       Implemented by
//	REQ to all replicas        caller.Call
//	execute and RESP           instance.Request
//	commit on 3f+1 equal RESP  caller.Receive
//
// It costs each replica two MAC operations per request, and two one-way delays. Package abstract implements aborting,
// switching, checkpoints and everything else.
package quorum

import (
	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

// Kind returns Quorum.
func Kind() abstract.Kind {
	return abstract.Kind{
		Name: "quorum", Doc: "clients send to all replicas and compare the replies: two message delays without contention",
		Delays:      func(int, int) int { return 2 },
		Responds:    true,
		NewInstance: func(x *abstract.Replica) abstract.Instance { return &instance{replica: x} },
		NewCaller: func(c *abstract.Client) abstract.Caller {
			n := c.Config().N
			return &caller{client: c, answers: abstract.NewAnswers(n, n)}
		},
	}
}

type instance struct {
	abstract.Plain
	replica *abstract.Replica
}

// Request handles REQ: execute in the order of arrival, and answer.
func (q *instance) Request(_ *protocols.Envelope, m *abstract.Req) {
	switch d, again, done := q.replica.Repeated(&m.Request); {
	case again:
		q.replica.Respond(&d, true)
	case !done:
		q.replica.Append([]*protocols.Request{&m.Request},
			func(done []abstract.Done) { q.replica.Respond(&done[0], false) })
	}
}

type caller struct {
	abstract.PlainCaller
	client  *abstract.Client
	answers abstract.Answers
	request *abstract.Req
}

// Call sends REQ to all replicas, with a MAC for each. A retransmission goes only to replicas that have not replied.
func (q *caller) Call(m *abstract.Req, again bool) {
	if !again {
		q.answers.Reset()
		auth := q.client.Env().Auth()
		m.Auth = auth.MACs(abstract.TagReq, q.client.Config().Replicas, m.Digest(auth))
		q.request = m
		q.client.Env().Multicast(q.client.Config().Replicas, m)
		return
	}
	q.client.Env().Multicast(q.answers.Missing(), m)
}

// Receive handles RESP.
func (q *caller) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) abstract.Outcome {
	if r, ok := m.(*abstract.Resp); ok {
		return q.answers.Add(q.client.Env().Auth(), e.From, r, q.request)
	}
	return abstract.Outcome{}
}
