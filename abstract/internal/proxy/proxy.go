// SPDX-License-Identifier: Apache-2.0

// Package proxy lets a replica submit operations to the inner protocol of a Backup, which accepts them only from
// clients.
//
// Each replica has a reserved client id, its proxy, whose requests are authenticated with the replica's own keys. Hosts
// do not know these ids, so such a request fails admission; [Admit] verifies it again. A proxy gets no replies: its
// replica sees the operation in the total order.
package proxy

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// firstProxy is the client id of replica 0's proxy. The ids of real clients are far below it.
const firstProxy = protocols.FirstAgent - 2*protocols.FirstClient

// Of returns the client id of a replica's proxy.
func Of(replica protocols.NodeID) protocols.NodeID { return firstProxy + replica }

// Replica returns the replica that owns a proxy id. ok is false if client is not a proxy.
func Replica(client protocols.NodeID) (replica protocols.NodeID, ok bool) {
	return client - firstProxy, client >= firstProxy && (client - firstProxy).IsReplica()
}

// Request returns the inner protocol's request message for op, as sent by the proxy of env.Self().
func Request(env protocols.Env, inner *protocols.Entry, cfg protocols.Config, timestamp uint64, op []byte) protocols.WireMessage {
	r := &recorder{Env: env}
	cfg.Self = r.Self()
	client, last := inner.NewClient(&cfg), timestamp-1
	client.Start(r, protocols.Boot{Incarnation: uint32(last >> 32), Offset: uint32(last)})
	client.Invoke(1, op)
	// A signed request is valid at all replicas or at none, so they replace a primary that does not order it.
	if m, ok := r.sent.(*protocols.Request); ok && !m.Signed {
		m.Signed, m.Auth = true, env.Auth().Sign(protocols.TagRequest, m.Known(env.Auth()))
	}
	return r.sent
}

// recorder is an environment that captures the request sent by a temporary client.
type recorder struct {
	protocols.Env
	sent protocols.WireMessage
}

func (r *recorder) Self() protocols.NodeID                                 { return Of(r.Env.Self()) }
func (r *recorder) Send(_ protocols.NodeID, m protocols.WireMessage)       { r.sent = m }
func (r *recorder) Multicast(_ protocols.Group, m protocols.WireMessage)   { r.sent = m }
func (*recorder) SetTimer(time.Duration, uint32, uint64) protocols.TimerID { return 0 }
func (*recorder) CancelTimer(protocols.TimerID)                            {}
func (*recorder) Emit(protocols.Event)                                     {}

func (r *recorder) NewState() protocols.State { return protocols.NewState(r.Env) }
func (r *recorder) Points() *protocols.Points { return protocols.PointsOf(r.Env) }
func (r *recorder) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(r.Env, to)
}

// Admit corrects the host's verdicts on the parts that proxies have authenticated. If the message is a request of the
// sender's own proxy, it returns an envelope from that proxy.
func Admit(
	auth protocols.Auth, table *protocols.MessageTable, n int, e *protocols.Envelope, m protocols.Message, v protocols.Verdicts,
) (*protocols.Envelope, protocols.Verdicts) {
	if v.All() || !v.Checked() || !e.From.IsReplica() {
		return e, v
	}
	t := table.Lookup(m.Tag())
	wire, ok := m.(protocols.WireMessage)
	if !ok || t == nil || t.Parts == nil {
		return e, v
	}
	parts := t.Parts(nil, auth, e, wire)
	if !slices.ContainsFunc(parts, func(p protocols.Part) bool { _, ok := Replica(p.Signer); return ok }) {
		return e, v
	}
	var verdicts protocols.Verdicts
	for i := range parts {
		valid := v.OK(i)
		if _, ok := Replica(parts[i].Signer); ok {
			valid = auth.VerifyPart(Resolve(&parts[i]), int(e.To), n)
		}
		if !valid {
			verdicts = verdicts.Fail(i)
		}
	}
	if t.Asks && parts[0].Signer == Of(e.From) {
		direct := *e
		direct.From, e = parts[0].Signer, &direct
	}
	return e, verdicts
}

// Resolve returns p, or if its signer is a proxy, a copy that names the proxy's replica as the signer.
func Resolve(p *protocols.Part) *protocols.Part {
	replica, ok := Replica(p.Signer)
	if !ok {
		return p
	}
	own := *p
	own.Signer = replica
	return &own
}
