// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols/auth"
)

func TestExtractRejectsSignerOutOfRange(t *testing.T) {
	proof := []Abort{{Next: 1, Replica: 0}, {Next: 1, Replica: 1}, {Next: 1, Replica: 4}}
	_, err := Extract(auth.New(auth.NewModelled(1, 1).Keys(0), "", nil), "", proof, 4, 1)
	require.ErrorContains(t, err, "not a replica")
}
