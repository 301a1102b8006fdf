// SPDX-License-Identifier: Apache-2.0

package baseline

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound((&node{env: hashingEnv{}}).digest, "0.Proof"))
}

type hashingEnv struct{ protocols.Env }

func (hashingEnv) Auth() protocols.Auth { return auth.New(auth.NewModelled(1, 1).Keys(0), "", nil) }
