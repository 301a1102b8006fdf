// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestForgerIsExcludedFromBatchVerification(t *testing.T) {
	x, _ := newVerifyingExecutor(&verifyingApp{announcedChecks: []protocols.SigCheck{{}}}, true)
	batch := []protocols.Request{*request(0, 1), *request(1, 1)}
	x.Precheck(batch).Answer([]int{1})
	for range probationSignatures {
		require.Equal(t, []protocols.SigCheck{{}, {Suspect: true}}, x.Precheck(batch).Checks())
	}
	require.Equal(t, []protocols.SigCheck{{}, {}}, x.Precheck(batch).Checks())
	require.Empty(t, x.forgers)
}

// The ledger's signature rules can be upgraded between the verification of a batch and its execution.
func TestPrecheckedResultIsNotReusedAcrossSignatureRules(t *testing.T) {
	p := &Prechecked{checks: []protocols.SigCheck{{Suspect: true}}}
	_, found := p.lookup(protocols.SigCheck{})
	require.True(t, found)
	_, found = p.lookup(protocols.SigCheck{Cofactored: true})
	require.False(t, found)
}
