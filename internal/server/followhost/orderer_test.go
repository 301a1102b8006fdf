// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// pool records the last operation of each client.
type pool struct {
	protocols.LoadEnv
	ops [3]string
}

func (p *pool) Invoke(client int, _ uint64, op []byte) { p.ops[client] = string(op) }

func TestOrdererQueuesWithinBounds(t *testing.T) {
	connected, env, results := false, new(pool), map[string]string{}
	o := &Orderer{Connected: func() bool { return connected }}
	o.Start(env, len(env.ops))
	order := func(op string) (refusal error) {
		o.Order([]byte(op), func(result []byte, err error) { results[op], refusal = string(result), err })
		return refusal
	}
	require.ErrorContains(t, order("early"), "quorum")
	connected = true
	for _, op := range []string{"a", "b", "c"} {
		require.NoError(t, order(op))
	}
	require.Equal(t, [3]string{"", "a", "b"}, env.ops)
	o.Completed(2, protocols.Completion{Result: []byte("B")})
	require.Equal(t, [3]string{"", "a", "c"}, env.ops)
	require.Equal(t, map[string]string{"early": "", "b": "B"}, results)

	require.ErrorContains(t, order(string(make([]byte, maxQueuedBytes+1))), "8 MiB")
	for range maxQueuedOps {
		require.NoError(t, order("d"))
	}
	require.ErrorContains(t, order("e"), "1024 operations")
}
