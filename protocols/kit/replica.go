// SPDX-License-Identifier: Apache-2.0

package kit

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// Replica provides the services that a [Protocol] calls. Spec.New receives it.
type Replica struct {
	// Config has N, F, Self, Replicas and Options. Replicas are numbered 0 to N-1 in every membership.
	*protocols.Config
	// OnTick, if set, is called once in each retransmission period while the replica is not idle.
	OnTick func()

	handle
	protocol Protocol
}

type handle = slots.Handle

func (r *Replica) base() *slots.Base { return slots.CoreOf(&r.handle).Base }

// Env returns the host's services: Send, Now, Rand, and Auth, which is also the [protocols.Hasher]. For timers and the
// log use [Replica.NewTimer] and [Replica.Persist] instead.
func (r *Replica) Env() protocols.Env { return r.base().Env }

// Quorum returns the value of Spec.Quorum for the current membership.
func (r *Replica) Quorum() int { return r.base().Quorum }

// Broadcast sends m to all other replicas. The sender receives no copy, so it counts its own vote directly. m must not
// be modified afterwards.
func (r *Replica) Broadcast(m protocols.WireMessage) { r.Env().Multicast(r.Replicas, m) }

// ReportViewChange reports to observers and metrics that the current view began because the previous view failed.
func (r *Replica) ReportViewChange() { r.base().Entered(r.protocol.View()) }

// Suspect reports to observers and logs that this replica suspects a peer, for example a leader that timed out.
func (r *Replica) Suspect(peer protocols.NodeID, view uint64, reason string) {
	r.base().Suspect(peer, view, reason)
}
