// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

func TestBackupFailsOnceACorrectReplicaOffersAnOversizedState(t *testing.T) {
	var failure error
	observe := failIfOversized(1, func(err error) { failure = err })
	offer := protocols.Event{Peer: 3, Index: budget.MaxStateBytes + 1, Note: budget.NoteStateTooLarge}
	observe(0, 0, &offer)
	observe(0, 0, &offer)
	observe(0, 0, &protocols.Event{Peer: 1})
	require.NoError(t, failure)
	offer.Peer = 0
	observe(0, 0, &offer)
	require.ErrorContains(t, failure, "the state has 2049 MiB, but transfers and backups are limited to 2048 MiB")
	require.ErrorContains(t, failure, "edgebft portal param state_budget")
	require.ErrorContains(t, failure, "edgebft cluster upgrade --set state_budget=")
}
