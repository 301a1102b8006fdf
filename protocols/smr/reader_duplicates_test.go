// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
)

type closingEnv struct {
	hashingReaderEnv
	closed []protocols.NodeID
}

func (e *closingEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	if m.(*FetchBlock).After == closedStream {
		e.closed = append(e.closed, to)
	}
}

func TestReaderClosesRedundantStreamsOfBundles(t *testing.T) {
	tx := bytes.Repeat([]byte{1}, 100)
	type arrivals = [][2]int // sender and position; the preferred replica is 0
	for name, c := range map[string]struct {
		arrivals arrivals
		single   bool
		probes   readerProbes
		closed   []protocols.NodeID
	}{
		"slower stream":         {arrivals: arrivals{{0, 1}, {1, 1}, {0, 2}, {1, 2}}, closed: []protocols.NodeID{1}},
		"preferred replica":     {arrivals: arrivals{{1, 1}, {0, 1}}},
		"one closing at a time": {arrivals: arrivals{{0, 1}, {1, 1}, {0, 2}, {2, 2}}, closed: []protocols.NodeID{1}},
		"last open stream":      {arrivals: arrivals{{1, 1}, {2, 1}, {2, 2}, {1, 2}}, closed: []protocols.NodeID{2}},
		"repeat by the source":  {arrivals: arrivals{{1, 1}, {1, 1}}},
		"no bundle":             {arrivals: arrivals{{0, 1}, {1, 1}}, single: true},
		"recent lag":            {arrivals: arrivals{{0, 1}, {1, 1}}, probes: readerProbes{foundLag: true}},
		"rare probes":           {arrivals: arrivals{{0, 1}, {1, 1}}, probes: readerProbes{backoff: 2}},
	} {
		env := &closingEnv{hashingReaderEnv: hashingReaderEnv{auth: newExecutor(1).env.Auth()}}
		r := &Reader{
			Config: &protocols.Config{N: 4, F: 1}, Block: 1, Every: 1, Verify: func(*Certificate) error { return nil },
			Deliver: func(*Certificate, []protocols.Request, *BlockTree) {},
		}
		r.Start(env, 0)
		r.probes = c.probes
		requests := []protocols.Request{{Op: bundle.Encode([][]byte{tx, tx})}}
		if c.single {
			requests[0].Op = tx
		}
		root := NewBlockTree(env.Auth(), RequestDigests(env.Auth(), requests)).Root()
		for _, a := range c.arrivals {
			r.OnBlock(protocols.NodeID(a[0]), &Block{Certificate: Certificate{Applied: uint64(a[1]), Block: root}, Requests: requests})
		}
		require.Equal(t, c.closed, env.closed, name)
	}
}
