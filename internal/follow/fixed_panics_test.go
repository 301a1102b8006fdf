// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	appstore "github.com/edgebft/edgebft/internal/app/kvstore"
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/internal/contract/opbatch"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// newAppender returns an application that concatenates its operations. If the parameter fixed is false, the application
// panics on operations that begin with an upper-case letter.
func newAppender(fixed bool) protocols.Application {
	return appstore.App("appender", func(tx *appstore.Tx, op []byte) []byte {
		if tx.Put("", append(tx.Get(""), op...)); !fixed && op[0] < 'a' {
			panic("bug")
		}
		return nil
	}, nil, nil).NewApplication(nil, nil, protocols.Options{})
}

func TestFixedProgramSkipsOperationsThatPanickedOnTheReplicas(t *testing.T) {
	for block, found := range map[string]bool{
		"A": true, "aBcDe": true, "ABCDEFGH": true, strings.Repeat("a", 300) + "B": true, "ABCDEFGHI": false,
	} {
		replica, m := newAppender(false), NewMachine(newAppender(true), smr.Certificate{}, nil)
		var requests []protocols.Request
		for _, op := range []byte(block) {
			replica.Apply([]byte{op}, nil)
			requests = append(requests, protocols.Request{Op: []byte{op}})
		}
		err := m.Apply(signer(0), &smr.Certificate{Applied: replica.Version(), Root: replica.Root()}, requests, nil)
		if found {
			require.NoError(t, err, block)
			require.Equal(t, replica.Root(), m.Application().Root())
		} else {
			require.ErrorContains(t, err, "but the certified root is")
			require.Zero(t, m.Application().Version())
		}
	}
}

func TestFixedProgramSkipsOnlyThePartsOfABatchThatPanicked(t *testing.T) {
	replica, follower := newAppender(false), newAppender(true)
	for _, app := range []protocols.Application{replica, follower} {
		app.(interface{ SetAuthority(*device.Authority) }).SetAuthority(new(device.Authority))
	}
	requests := []protocols.Request{{Op: []byte("A")}, {Op: opbatch.Encode([][]byte{{'b'}, {'C'}, {'d'}, {'E'}})}}
	for _, r := range requests {
		replica.Apply(r.Op, nil)
	}
	m := NewMachine(follower, smr.Certificate{}, nil)
	require.NoError(t, m.Apply(signer(0), &smr.Certificate{Applied: 2, Root: replica.Root()}, requests, nil))
	require.Equal(t, "bd", string(follower.Query(nil)))
}
