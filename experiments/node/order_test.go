// SPDX-License-Identifier: Apache-2.0

package node

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

// executePosition executes position i of a fixed order that all tests share.
func (o *executionOrderLog) executePosition(i uint64) {
	o.recordExecution(&protocols.Event{
		Kind: protocols.EventExecuted, Index: i,
		Client: protocols.FirstClient + protocols.NodeID(i%7), Timestamp: i, Digest: protocols.Digest{byte(i), byte(i >> 8)},
	})
}

// referenceBlock returns the block of a replica that received a state transfer and then executed the positions (from,
// to].
func referenceBlock(t require.TestingT, from, to uint64) Block {
	o := new(executionOrderLog)
	o.recordTransfer(from)
	for i := from + 1; i <= to; i++ {
		o.executePosition(i)
	}
	got := o.read(0)
	require.Zero(t, got.Breaches)
	if to%BlockLength != 0 || to == from {
		require.Empty(t, got.Blocks)
		return got.Open
	}
	require.Len(t, got.Blocks, 1)
	return got.Blocks[0]
}

// State transfers, restarts and speculation do not affect the blocks, which must match a plain execution of the same
// order.
func TestBlocksDependOnlyOnTheOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		speculative := rapid.Bool().Draw(t, "speculative")
		o := &executionOrderLog{speculative: speculative}
		at, final := uint64(0), uint64(0)
		for at < 7*BlockLength {
			switch kind := rapid.IntRange(0, 4).Draw(t, "kind"); {
			case kind == 0 && rapid.IntRange(0, 9).Draw(t, "transfer") == 0:
				at += uint64(rapid.IntRange(0, BlockLength).Draw(t, "by"))
				final = at
				o.recordTransfer(at)
			case kind == 1 && speculative:
				at = final + uint64(rapid.IntRange(0, int(at-final)).Draw(t, "back to"))
				o.rollBackTo(at)
			case kind == 2 && speculative:
				final += uint64(rapid.IntRange(0, int(at-final)).Draw(t, "final"))
				o.finalizeUpTo(final)
			default:
				for range rapid.IntRange(1, 2*BlockLength).Draw(t, "run") {
					if at == 8*BlockLength {
						break
					}
					at++
					o.executePosition(at)
				}
				if !speculative {
					final = at
				}
			}
		}
		if got := o.read(0); speculative {
			require.Equal(t, Block{From: final, To: at}, Block{From: got.Tail.From, To: got.Tail.To})
			require.Equal(t, final, got.Open.To)
			next := got.Open.From
			for _, b := range got.Ahead {
				require.Equal(t, next, b.From)
				require.Equal(t, referenceBlock(t, b.From, b.To), b)
				next = b.To
			}
			require.True(t, next == at || len(got.Ahead) == 0 && final == at)
		}
		o.finalizeUpTo(at)
		got := o.read(0)
		require.Zero(t, got.Breaches, got.Breach)
		require.False(t, got.Lost)
		for _, b := range append(got.Blocks, got.Open) {
			require.Equal(t, referenceBlock(t, b.From, b.To), b)
		}
		require.Equal(t, at, got.Open.To)
	})
}

func TestOutOfOrderExecutions(t *testing.T) {
	for _, tc := range []struct {
		name string
		do   func(o *executionOrderLog)
		want string
	}{
		{"twice", func(o *executionOrderLog) { o.executePosition(1); o.executePosition(1) }, "executes position 1 after 1"},
		{"a gap", func(o *executionOrderLog) { o.executePosition(1); o.executePosition(3) }, "executes position 3 after 1"},
		{"rollback of a final execution", func(o *executionOrderLog) { o.executePosition(1); o.executePosition(2); o.rollBackTo(1) }, "rolls back to position 1, though 2 is final"},
		{"in turn after a transfer", func(o *executionOrderLog) { o.executePosition(1); o.recordTransfer(9); o.executePosition(10) }, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			o := new(executionOrderLog)
			tc.do(o)
			require.Equal(t, tc.want, o.read(0).Breach)
		})
	}
}

// Changing one request, or swapping two, changes the block.
func TestBlocksTellOrdersApart(t *testing.T) {
	want := referenceBlock(t, 0, BlockLength)
	change := func(f func(i uint64) uint64) Block {
		o := new(executionOrderLog)
		for i := uint64(1); i <= BlockLength; i++ {
			k := f(i)
			o.recordExecution(&protocols.Event{
				Index: i, Client: protocols.FirstClient + protocols.NodeID(k%7),
				Timestamp: k, Digest: protocols.Digest{byte(k), byte(k >> 8)},
			})
		}
		return o.read(0).Blocks[0]
	}
	require.Equal(t, want, change(func(i uint64) uint64 { return i }))
	other := change(func(i uint64) uint64 {
		if i == 100 {
			return 1000
		}
		return i
	})
	require.NotEqual(t, want.Hash, other.Hash)
	require.NotEqual(t, want.Sum, other.Sum)
	swapped := change(func(i uint64) uint64 {
		switch i {
		case 100:
			return 101
		case 101:
			return 100
		}
		return i
	})
	require.NotEqual(t, want.Hash, swapped.Hash)
	require.Equal(t, want.Sum, swapped.Sum, "the same requests, each once")
}

// The oldest blocks are evicted, and serial numbers keep increasing.
func TestBlocksAreBounded(t *testing.T) {
	o := new(executionOrderLog)
	o.blocks = make([]Block, maxBlocks)
	for i := uint64(1); i <= 2*BlockLength; i++ {
		o.executePosition(i)
	}
	require.LessOrEqual(t, len(o.blocks), maxBlocks)
	got := o.read(maxBlocks)
	require.Equal(t, uint64(maxBlocks+2), got.Next)
	require.Len(t, got.Blocks, 2)
	require.Len(t, o.read(0).Blocks, maxBlocks/2+2)
}

// A block sums the requests of the highest client incarnation, and counts late requests of earlier incarnations.
func TestBlocksDistinguishIncarnations(t *testing.T) {
	o := new(executionOrderLog)
	sum := uint64(0)
	for i, incarnation := range []uint64{3, 3, 4, 3, 5, 5, 4} {
		ev := protocols.Event{Index: uint64(i) + 1, Client: protocols.FirstClient, Timestamp: incarnation<<32 | uint64(i)}
		o.recordExecution(&ev)
		if incarnation == 5 {
			sum += RequestHash(ev.Client, ev.Timestamp, ev.Digest)
		}
	}
	got := o.read(0).Open
	require.Equal(t, Block{To: 7, Hash: got.Hash, Life: 5, Sum: sum, Late: 2}, got)
}

// If executions stay speculative for too long, the replica evicts the oldest, sets Lost and keeps the rest.
func TestSpeculativeExecutionsAreBounded(t *testing.T) {
	o := &executionOrderLog{speculative: true}
	const n = maxTentativeExecutions + 3
	for i := uint64(1); i <= n; i++ {
		o.executePosition(i)
	}
	got := o.read(0)
	require.True(t, got.Lost)
	require.Equal(t, uint64(maxTentativeExecutions/2), got.Open.From)
	require.Equal(t, uint64(n), got.Tail.To)
	o.finalizeUpTo(5) // an evicted position
	o.rollBackTo(n - 1)
	o.executePosition(n)
	o.finalizeUpTo(n)
	got = o.read(0)
	require.Zero(t, got.Breaches, got.Breach)
	require.Equal(t, referenceBlock(t, n-3, n), got.Open)
	for _, b := range got.Blocks {
		require.Equal(t, referenceBlock(t, b.From, b.To), b)
	}
	o.rollBackTo(n - 1)
	require.Equal(t, uint64(1), o.read(0).Breaches)

	o = &executionOrderLog{speculative: true}
	for i := uint64(1); i <= n; i++ {
		o.executePosition(i)
	}
	// The executions after position 9 may be rolled back: although some were evicted, none is final.
	o.rollBackTo(9)
	o.executePosition(10)
	require.Zero(t, o.read(0).Breaches)
	require.Equal(t, []Block{referenceBlock(t, 9, 10)}, o.read(0).Ahead)
}
