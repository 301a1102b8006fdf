// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
)

func TestGroupCommitSharesATransactionAndItsOutcome(t *testing.T) {
	db, err := bbolt.Open(filepath.Join(t.TempDir(), storeFile), 0o600, nil)
	require.NoError(t, err)
	defer db.Close()
	c := groupCommit{db: db}
	var ids []int
	record := func(tx *bbolt.Tx) error {
		ids = append(ids, tx.ID())
		return nil
	}
	var waiting *writeGroup
	require.NoError(t, c.update(func(tx *bbolt.Tx) error {
		waiting = c.join(record)
		return record(tx)
	}))
	require.NoError(t, c.update(record))
	require.NoError(t, waiting.commit())
	require.Equal(t, []int{ids[0], ids[0] + 1, ids[0] + 1}, ids)

	waiting = c.join(record)
	require.ErrorIs(t, c.update(func(*bbolt.Tx) error { return io.EOF }), io.EOF)
	require.ErrorIs(t, waiting.commit(), io.EOF)

	waiting = c.join(record)
	require.Panics(t, func() { _ = c.update(func(*bbolt.Tx) error { panic("corrupt page") }) })
	require.ErrorContains(t, catchCorruption(waiting.commit), "corrupt page")
	require.NoError(t, c.update(record))
}
