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

func TestPrecheckedRecordsAForgeryWithoutAnExecutor(t *testing.T) {
	app := &verifyingApp{announcedChecks: []protocols.SigCheck{{Message: []byte("forged")}, {Message: []byte("valid")}}}
	p := NewPrechecked(app, []protocols.Request{*request(0, 1)})
	p.Answer([]int{0})
	for i, c := range app.announcedChecks {
		ok, found := p.lookup(c)
		require.True(t, found)
		require.Equal(t, i == 1, ok)
	}
}

func TestFullProbationTableIsEmptied(t *testing.T) {
	var table probationTable
	for i := range protocols.NodeID(maxForgers) {
		table.add(clientID + i)
	}
	require.True(t, table.consumeProbation(clientID))
	table.add(clientID + maxForgers)
	require.False(t, table.consumeProbation(clientID))
	require.True(t, table.consumeProbation(clientID+maxForgers))
}
