// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

func TestClientTableExactlyOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		window := rapid.IntRange(1, 4).Draw(t, "window")
		table := NewClientTable(window)
		executed := map[protocols.RequestKey]bool{}
		at := uint64(0)
		newer := map[protocols.NodeID][]uint64{} // the latest timestamps executed, ascending
		for range rapid.IntRange(1, 60).Draw(t, "requests") {
			k := protocols.RequestKey{
				Client:    protocols.FirstClient + protocols.NodeID(rapid.IntRange(0, 2).Draw(t, "client")),
				Timestamp: uint64(rapid.IntRange(1, 12).Draw(t, "timestamp")),
			}
			result, cached, done := table.Executed(k)
			if newer[k.Client] != nil {
				require.Equal(t, k.Timestamp < newer[k.Client][0] && len(newer[k.Client]) == window || slices.Contains(newer[k.Client], k.Timestamp), done)
			}
			if executed[k] {
				require.True(t, done, "an executed request must never look fresh again")
			}
			if cached {
				require.Equal(t, []byte{byte(k.Timestamp)}, result)
			}
			if !done {
				at++
				table.Record(k, at, []byte{byte(k.Timestamp)})
				executed[k] = true
				last := append(newer[k.Client], k.Timestamp)
				slices.Sort(last)
				newer[k.Client] = last[max(0, len(last)-window):]
				_, _, done = table.Executed(k)
				require.True(t, done)
			}
		}
		enc := table.AppendTo(nil)
		back, err := readClientTable(bytes.NewReader(enc), window)
		require.NoError(t, err)
		require.Equal(t, enc, back.AppendTo(nil))
		for k := range executed {
			_, _, done := back.Executed(k)
			require.True(t, done)
		}
	})
}

func TestClientTableKeepsTheNewestReplies(t *testing.T) {
	table := NewClientTable(2)
	key := func(ts uint64) protocols.RequestKey {
		return protocols.RequestKey{Client: protocols.FirstClient, Timestamp: ts}
	}
	for _, ts := range []uint64{5, 3, 9} {
		table.Record(key(ts), ts, []byte{byte(ts)})
	}
	_, cached, done := table.Executed(key(3))
	require.True(t, done)
	require.False(t, cached, "the oldest reply was evicted")
	_, cached, _ = table.Executed(key(9))
	require.True(t, cached)
	_, _, done = table.Executed(key(2))
	require.True(t, done, "a request older than the window is never executed")
	_, _, done = table.Executed(key(7))
	require.False(t, done)
}

// After any sequence of records and undos, the table is within its bounds and has the same encoding and digest as a
// table built without undos.
func TestClientTableUndo(t *testing.T) {
	h := auth.New(auth.NewReal(7, []byte("secret")).Keys(0), "", nil)
	rapid.Check(t, func(t *rapid.T) {
		const bytes, clients = 100, 5
		window := rapid.IntRange(1, 3).Draw(t, "window")
		fresh := func() *ClientTable {
			table := NewClientTable(window)
			table.maxBytes, table.maxClients = bytes, clients
			return table
		}
		type step struct {
			k      protocols.RequestKey
			result []byte
			undo   tableUndo
		}
		table := fresh()
		var history []step
		for range rapid.IntRange(1, 80).Draw(t, "steps") {
			if rapid.IntRange(0, 3).Draw(t, "what") == 0 && len(history) > 0 {
				last := len(history) - 1
				table.undo(history[last].undo)
				history = history[:last]
			} else {
				id := rapid.IntRange(0, 7).Draw(t, "client")
				k := protocols.RequestKey{Client: protocols.FirstClient + protocols.NodeID(id%4*tableBuckets+id), Timestamp: rapid.Uint64Range(1, 9).Draw(t, "timestamp")}
				if _, _, done := table.Executed(k); !done {
					result := make([]byte, rapid.IntRange(0, 60).Draw(t, "size"))
					history = append(history, step{k, result, table.record(k, uint64(len(history)+1), result)})
				}
			}
			if rapid.IntRange(0, 3).Draw(t, "look") == 0 {
				table.Digest(h)
			}
			require.LessOrEqual(t, table.Len(), clients)
			require.LessOrEqual(t, table.cachedBytes, bytes)
		}
		direct := fresh()
		for i, s := range history {
			direct.Record(s.k, uint64(i+1), s.result)
		}
		require.Equal(t, direct.AppendTo(nil), table.AppendTo(nil))
		require.Equal(t, direct.Digest(h), table.Digest(h))
		require.Equal(t, direct.cachedBytes, table.cachedBytes)
		back, err := readClientTable(reader(table.AppendTo(nil)), window)
		require.NoError(t, err)
		require.Equal(t, table.Digest(h), back.Digest(h))
		for a, b := table.oldest, back.oldest; a != nil || b != nil; a, b = a.next, b.next {
			require.Equal(t, a.index, b.index)
			require.Equal(t, a.client, b.client)
		}
	})
}

// A full table rejects new clients. At the byte limit it evicts the oldest reply, whose request still counts as
// executed.
func TestClientTableBounds(t *testing.T) {
	table := NewClientTable(1)
	table.maxClients, table.maxBytes = 2, 10
	key := func(client, ts int) protocols.RequestKey { return request(client, ts).Key() }
	table.Record(key(0, 1), 1, make([]byte, 6))
	table.Record(key(1, 1), 2, make([]byte, 5))
	_, cached, done := table.Executed(key(0, 1))
	require.True(t, done)
	require.False(t, cached)
	_, cached, _ = table.Executed(key(1, 1))
	require.True(t, cached)
	_, cached, done = table.Executed(key(2, 1))
	require.True(t, done, "never to be executed")
	require.False(t, cached)
	_, _, done = table.Executed(key(0, 2))
	require.False(t, done)
}

// A checkpoint hashes only the changed entries, not every cached reply.
func TestClientTableDigestIsIncremental(t *testing.T) {
	var ops opCounters
	h := auth.New(auth.NewReal(7, []byte("secret")).Keys(0), "", ops.Add)
	table := NewClientTable(1)
	for client := range 2000 {
		table.Record(request(client, 1).Key(), uint64(client+1), make([]byte, 4096))
	}
	table.Digest(h)
	ops = opCounters{}
	table.Record(request(7, 2).Key(), 5000, make([]byte, 4096))
	table.Digest(h)
	require.Less(t, ops.Bytes[protocols.OpDigest], uint64(48<<10))
	require.Equal(t, uint64(3), ops.Count[protocols.OpDigest])
}

// A new reply does not cause the client's earlier long replies to be hashed again.
func TestClientTableDigestHashesLongRepliesOnce(t *testing.T) {
	var ops opCounters
	h := auth.New(auth.NewReal(7, []byte("secret")).Keys(0), "", ops.Add)
	table := NewClientTable(256)
	for i := range uint64(256) {
		table.Record(request(1, int(i)+1).Key(), i+1, bytes.Repeat([]byte{byte(i)}, 4096))
	}
	before := table.Digest(h)
	ops = opCounters{}
	last := request(1, 257).Key()
	table.Record(last, 257, make([]byte, 4096))
	after := table.Digest(h)
	require.Less(t, ops.Bytes[protocols.OpDigest], uint64(4096+256*(20+protocols.DigestSize)+1024))
	require.NotEqual(t, before, after)

	again, err := readClientTable(bytes.NewReader(table.AppendTo(nil)), 256)
	require.NoError(t, err)
	require.Equal(t, after, again.Digest(h), "the digest depends only on the contents")
	again.entry(last.Client).replies[100].result[5] ^= 1
	again.entry(last.Client).replies[100].digest, again.entry(last.Client).digestValid, again.bucket(last.Client).digestValid = nil, false, false
	require.NotEqual(t, after, again.Digest(h))
}

func FuzzReadClientTable(f *testing.F) {
	table := NewClientTable(3)
	for ts := uint64(1); ts < 6; ts++ {
		table.Record(protocols.RequestKey{Client: protocols.FirstClient + protocols.NodeID(ts%2), Timestamp: ts}, ts, []byte("result"))
	}
	f.Add(table.AppendTo(nil))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytes.NewReader(b)
		got, err := readClientTable(r, 3)
		if err != nil {
			return
		}
		require.Equal(t, b[:len(b)-r.Len()], got.AppendTo(nil), "an accepted encoding is the canonical one")
	})
}

func reader(b []byte) *bytes.Reader { return bytes.NewReader(b) }

func TestClientTableEvictsRepliesOnlyAboveItsByteLimit(t *testing.T) {
	for extra := range 2 {
		table := NewClientTable(1)
		table.maxBytes = 8
		table.Record(request(0, 1).Key(), 1, make([]byte, 4))
		table.Record(request(1, 1).Key(), 2, make([]byte, 4+extra))
		_, cached, done := table.Executed(request(0, 1).Key())
		require.True(t, done)
		require.Equal(t, extra == 0, cached)
	}
}

// Replicas of different releases compare this digest. The two results are the longest that is hashed inline and the
// shortest that is abbreviated.
func TestClientTableDigestFormat(t *testing.T) {
	table := NewClientTable(2)
	table.Record(request(1, 1).Key(), 1, make([]byte, 64))
	table.Record(request(2, 1).Key(), 2, make([]byte, 65))
	d := table.Digest(newDiskEnv(t).Auth())
	require.Equal(t, "56bc4c18ab22a29ca4c2442f09ae4facfa36f93a48dd3ddb76befc9a59910071", hex.EncodeToString(d[:]))
}

func TestReadClientTableRejectsDuplicatesAndExcessClients(t *testing.T) {
	read := func(count uint32, entries ...clientEntry) error {
		b := binary.BigEndian.AppendUint32(nil, count)
		for _, e := range entries {
			b = e.appendTo(b, nil)
		}
		_, err := readClientTable(reader(b), 2)
		return err
	}
	entry := func(id protocols.NodeID, first, second uint64) clientEntry {
		return clientEntry{id: id, replies: []*reply{{timestamp: first}, {timestamp: second}}}
	}
	require.NoError(t, read(2, entry(clientID, 1, 2), entry(clientID+tableBuckets, 1, 2)))
	require.ErrorIs(t, read(2, entry(clientID, 1, 2), entry(clientID, 3, 4)), errMalformedTable)
	require.ErrorIs(t, read(1, entry(clientID, 1, 1)), errMalformedTable)
	require.ErrorIs(t, read(MaxClients), io.EOF)
	require.ErrorContains(t, read(MaxClients+1), "the limit is")
}
