// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// nestedEnv is the Env of a replica inside another protocol.
type nestedEnv struct{ protocols.Env }

func (nestedEnv) Path() string { return "backup" }

// recordingOrderer is an orderer that records the messages that it receives.
type recordingOrderer struct {
	Orderer
	received []protocols.Message
}

func (o *recordingOrderer) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	o.received = append(o.received, m)
}

// The host's notice of lost messages is not addressed to any protocol instance. It must still reach the orderer of a
// replica that is nested in another protocol: in an idle cluster, nothing else would trigger a retransmission.
func TestNoticesReachANestedOrderer(t *testing.T) {
	o := new(recordingOrderer)
	x := &Replica{notary: notary{env: nestedEnv{}}, ordererPath: "backup/" + OrdererPath, orderer: o}
	lost := &protocols.Notice{Kind: protocols.Lost, Peer: 1}
	x.Receive(&protocols.Envelope{Local: true}, lost, protocols.Verdicts{})
	x.Receive(&protocols.Envelope{From: 1}, new(Certify), protocols.Verdicts{})
	require.Equal(t, []protocols.Message{lost}, o.received)
}
