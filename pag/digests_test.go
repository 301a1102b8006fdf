// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
)

func TestDigestsBindTheirInputs(t *testing.T) {
	require.Empty(t, fields.Unbound((*KeyRequest).digest, "0.Signature"))
	require.Empty(t, fields.Unbound((*KeyResponse).digest, "0.Signature"))
	require.Empty(t, fields.Unbound((*Attestation).digest, "0.Signature"))
	require.Empty(t, fields.Unbound((*Ack).digest, "0.Signature"))
	require.Empty(t, fields.Unbound((*Lift).digest, "0.Signature"))
	require.Empty(t, fields.Unbound((*Report).digest, "0.Signature"))
	require.Empty(t, fields.Unbound((*Accuse).digest, "0.Signature"))
	require.Empty(t, fields.Unbound((*Answer).digest, "0.Signature"))
	require.Empty(t, fields.Unbound((*Statement).digest, "0.Signature"))
	require.Empty(t, fields.Unbound((*Serve).digest, "0.Attestation"))
	require.Empty(t, fields.Unbound((*Update).digestWithProof, "0.Proof"))
	require.Empty(t, fields.Unbound(cofactorDigest))
}
