// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound(hashInnerNode))
	require.Empty(t, fields.Unbound((*Certify).Digest, "0.Signature"))
	require.Empty(t, fields.Unbound((*Certificate).Digest, "0.Signers", "0.Signatures"))
}

// fixedStateApp is an application that has only a root and a version.
type fixedStateApp struct {
	protocols.Application
	Digest  protocols.Digest
	Applied uint64
}

func (s fixedStateApp) Root() protocols.Digest { return s.Digest }
func (s fixedStateApp) Version() uint64        { return s.Applied }

type hashingEnv struct{ protocols.Env }

func (hashingEnv) Auth() protocols.Auth { return auth.New(auth.NewModelled(1, 1).Keys(0), "", nil) }

func TestCheckpointDigestBindsTheWholeState(t *testing.T) {
	type state struct {
		App          fixedStateApp
		Ordered      uint64
		Block        protocols.Digest
		Request      protocols.RequestKey
		Epoch, Reply []byte
	}
	require.Empty(t, fields.Unbound(func(s state) protocols.Digest {
		x := &Executor{env: hashingEnv{}, app: s.App, executedCount: s.Ordered, stateEpochRecord: s.Epoch, clients: NewClientTable(1)}
		x.blockTree = &merklePeak{digest: s.Block, size: 1}
		x.clients.Record(s.Request, 1, s.Reply)
		digest, _ := x.Digest()
		return digest
	}))
}
