// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/ed25519"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols/auth"
)

func TestGeneratorSignaturesAreValid(t *testing.T) {
	scheme := generatorScheme(auth.RealApp())
	require.IsType(t, &insecureFastSigner{}, scheme)
	for i := range 20 {
		seed, message := seedOf(1, "user", 0, i), make([]byte, 30*i)
		key, signature := scheme.Public(seed), scheme.Sign(seed, message)
		require.True(t, ed25519.Verify(key[:], message, signature[:]))
		require.True(t, scheme.Verify(key, message, signature[:]))
		require.False(t, scheme.Verify(key, append(message, 1), signature[:]))
	}
	require.Equal(t, auth.ModelledApp(1), generatorScheme(auth.ModelledApp(1)))
}
