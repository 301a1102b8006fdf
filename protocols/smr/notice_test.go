// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// nested is the Env of a replica inside another protocol.
type nested struct{ protocols.Env }

func (nested) Path() string { return "backup" }

// listening is an orderer that notes what it is told.
type listening struct {
	Orderer
	heard []protocols.Message
}

func (o *listening) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	o.heard = append(o.heard, m)
}

// The host tells the node that messages were lost, at no path. The orderer hears of it also where the replica is a part of another protocol: in an
// idle cluster nothing else makes it ask.
func TestNoticesReachANestedOrderer(t *testing.T) {
	o := new(listening)
	x := &Replica{notary: notary{env: nested{}}, inner: "backup/" + OrdererPath, orderer: o}
	lost := &protocols.Notice{Kind: protocols.Lost, Peer: 1}
	x.Receive(&protocols.Envelope{Local: true}, lost, protocols.Verdicts{})
	x.Receive(&protocols.Envelope{From: 1}, new(Certify), protocols.Verdicts{})
	require.Equal(t, []protocols.Message{lost}, o.heard)
}
