// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/kv"
	"github.com/edgebft/edgebft/workloads/micro"
)

// scheme signs by hashing: the public key is the seed.
type scheme struct{}

func (scheme) Public(seed [32]byte) [32]byte { return seed }

func (scheme) Sign(seed [32]byte, m []byte) (s [64]byte) {
	h := sha256.Sum256(append(seed[:], m...))
	copy(s[:], h[:])
	return s
}

func (s scheme) Verify(key [32]byte, m, sig []byte) bool {
	want := s.Sign(key, m)
	return string(want[:]) == string(sig)
}

func verify(c protocols.SigCheck) bool { return scheme{}.Verify(c.Key, c.Message, c.Signature) }

// hasher is a fake Auth for devices and gateways. It hashes with SHA-256 and charges nothing.
type hasher struct{ protocols.Auth }

func (hasher) Digest(b []byte) protocols.Digest { return sha256.Sum256(b) }
func (hasher) Charge(protocols.Op, int)         {}

func newTestConfig(t require.TestingT, change func(*Config)) *Config {
	c := Config{Options: Options{Count: 3, Batch: 8, Delay: DefaultDelay, Patience: DefaultPatience}, Devices: 4, Chain: 7, Scheme: scheme{}}
	if change != nil {
		change(&c)
	}
	cfg, err := New(c)
	require.NoError(t, err)
	return cfg
}

// encodeRequest encodes a gateway request.
func encodeRequest(list ...entry) []byte {
	op := []byte(magic)
	for i := range list {
		op = list[i].append(op)
	}
	return op
}

// signedEntry returns a transaction signed by a device.
func signedEntry(cfg *Config, device uint32, number uint64, op string) entry {
	e := entry{kind: kindTransaction, owner: device, number: number, body: []byte(op)}
	cfg.sign(hasher{}, &e)
	return e
}

type outcome struct {
	status uint8
	result string
}

func decodeResults(t require.TestingT, b []byte) (list []outcome) {
	for len(b) > 0 {
		status, result, rest, ok := cutResult(b)
		require.True(t, ok)
		list, b = append(list, outcome{status, string(result)}), rest
	}
	return list
}

// countingApp is an application that answers with the number of operations so far.
type countingApp struct{ protocols.Application }

func newCountingApp() protocols.Application { return countingApp{micro.New(micro.Config{})} }

func (r countingApp) Apply(op []byte, v protocols.Verify) []byte {
	r.Application.Apply(op, v)
	return fmt.Appendf(nil, "%s is %d", op, r.Version())
}

func TestTransactionsAreExecutedOnce(t *testing.T) {
	cfg := newTestConfig(t, nil)
	forged := signedEntry(cfg, 1, 2, "b")
	forged.body = []byte("c")
	l := NewLedger(cfg, newCountingApp())
	for _, x := range []struct {
		name string
		op   []byte
		want []outcome
	}{
		{"two devices", encodeRequest(signedEntry(cfg, 0, 5, "a"), signedEntry(cfg, 1, 1, "b")), []outcome{{statusOK, "a is 1"}, {statusOK, "b is 2"}}},
		{"through another gateway", encodeRequest(signedEntry(cfg, 1, 1, "b"), signedEntry(cfg, 0, 5, "a")), []outcome{{statusOK, "b is 2"}, {statusOK, "a is 1"}}},
		{"an earlier number", encodeRequest(signedEntry(cfg, 0, 4, "z")), []outcome{{statusStale, ""}}},
		{"twice in one request", encodeRequest(signedEntry(cfg, 0, 6, "c"), signedEntry(cfg, 0, 6, "c")), []outcome{{statusOK, "c is 3"}, {statusOK, "c is 3"}}},
		{"changed by the gateway", encodeRequest(forged), []outcome{{statusRefused, ""}}},
		{"unknown device", encodeRequest(signedEntry(cfg, 9, 1, "x")), []outcome{{statusRefused, ""}}},
		{"not signed", encodeRequest(entry{kind: kindTransaction, owner: 2, number: 1, body: []byte("u")}), []outcome{{statusRefused, ""}}},
		{"malformed", append(encodeRequest(signedEntry(cfg, 3, 1, "m")), 1), nil},
	} {
		require.Equal(t, x.want, decodeResults(t, l.Apply(x.op, verify)), x.name)
	}
	require.Equal(t, "from no gateway is 4", string(l.Apply([]byte("from no gateway"), verify)))
	require.Equal(t, uint64(9), l.Version())
}

// If the application identifies operations by their own signatures, a request number forged by a gateway does not block
// the device's later transactions.
func TestForgedNumberDoesNotBlockDevice(t *testing.T) {
	cfg := newTestConfig(t, func(c *Config) { c.Signed = true })
	plain := func(number uint64, op string) entry {
		return entry{kind: kindTransaction, owner: 0, number: number, body: []byte(op)}
	}
	l := NewLedger(cfg, newCountingApp())
	require.Equal(t, []outcome{{statusOK, "a is 1"}, {statusOK, "lie is 2"}, {statusOK, "b is 3"}, {statusOK, "b is 3"}},
		decodeResults(t, l.Apply(encodeRequest(plain(1, "a"), plain(1<<60, "lie"), plain(2, "b"), plain(2, "b")), verify)))
}

func TestAnchors(t *testing.T) {
	cfg := newTestConfig(t, func(c *Config) { c.Anchored = true })
	add := func(gateway uint32, slot uint64) entry {
		e := entry{kind: kindAnchor, owner: gateway, number: slot, body: anchorBody(3, protocols.Digest{byte(slot)})}
		cfg.sign(hasher{}, &e)
		return e
	}
	ask := func(gateway uint32, slot uint64) entry { return entry{kind: kindLookup, owner: gateway, number: slot} }
	other := add(1, 7)
	other.owner = 2
	l := NewLedger(cfg, newCountingApp())
	root := string(anchorBody(3, protocols.Digest{7}))
	require.Equal(t, []outcome{{statusOK, ""}, {statusOK, root}, {statusStale, ""}, {statusStale, ""}, {statusStale, ""}, {statusRefused, ""}},
		decodeResults(t, l.Apply(encodeRequest(add(1, 7), ask(1, 7), ask(0, 7), ask(1, 8), add(1, 7), other), verify)))
	l.Apply(encodeRequest(add(1, 7+Kept)), verify)
	require.Equal(t, []outcome{{statusStale, ""}}, decodeResults(t, l.Apply(encodeRequest(ask(1, 7)), verify)), "the anchor was overwritten")
}

// Versions, rollbacks, releases and snapshots are checked against a model that stores every root.
func TestLedgerMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg := newTestConfig(t, func(c *Config) { c.Anchored = rapid.Bool().Draw(t, "anchored") })
		fresh := func() protocols.Application { return NewLedger(cfg, kv.New(8)) }
		l, numbers := fresh(), [4]uint64{}
		roots, base, released := []protocols.Digest{l.Root()}, uint64(0), uint64(0)
		t.Repeat(map[string]func(*rapid.T){
			"apply": func(t *rapid.T) {
				var list []entry
				for range rapid.IntRange(0, 5).Draw(t, "entries") {
					who := uint32(rapid.IntRange(0, 2).Draw(t, "who"))
					numbers[who] += uint64(rapid.IntRange(0, 1).Draw(t, "new"))
					e := signedEntry(cfg, who, numbers[who]+1, rapid.StringN(0, 3, 9).Draw(t, "op"))
					if rapid.Bool().Draw(t, "anchor") {
						e = entry{kind: kindAnchor, owner: who, number: numbers[who] + 1, body: anchorBody(1, protocols.Digest{byte(who)})}
						cfg.sign(hasher{}, &e)
					}
					list = append(list, e)
				}
				op := encodeRequest(list...)
				if rapid.IntRange(0, 5).Draw(t, "direct") == 0 {
					op = []byte("direct")
				}
				l.Apply(op, verify)
				roots = append(roots, l.Root())
			},
			"rollback": func(t *rapid.T) {
				v := rapid.Uint64Range(released, base+uint64(len(roots))).Draw(t, "v")
				if v == base+uint64(len(roots)) {
					require.Error(t, l.Rollback(v))
					return
				}
				require.NoError(t, l.Rollback(v))
				roots = roots[:v-base+1]
			},
			"release": func(t *rapid.T) {
				v := rapid.Uint64Range(0, base+uint64(len(roots))).Draw(t, "v")
				l.Release(v)
				released = max(released, min(v, l.Version()))
			},
			"snapshot": func(t *rapid.T) {
				var w bytes.Buffer
				require.NoError(t, l.Snapshot(&w))
				l = fresh()
				require.Error(t, l.Restore(bytes.NewReader(w.Bytes()[:w.Len()/2])))
				require.NoError(t, l.Restore(&w))
				base, released, roots = l.Version(), l.Version(), roots[len(roots)-1:]
			},
			"": func(t *rapid.T) {
				require.Equal(t, base+uint64(len(roots)-1), l.Version())
				require.Equal(t, roots[len(roots)-1], l.Root())
			},
		})
	})
}

func FuzzRequests(f *testing.F) {
	cfg := newTestConfig(f, nil)
	f.Add(encodeRequest(signedEntry(cfg, 0, 1, "a"), entry{kind: kindLookup, owner: 1, number: 2})[len(magic):])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		op := append([]byte(magic), b...)
		l := NewLedger(cfg, kv.New(8))
		l.Checks(nil, op)
		list, ok := decodeEntries(op)
		if ok {
			require.Equal(t, op, encodeRequest(list...), "the encoding is canonical")
		}
		require.Len(t, decodeResults(t, l.Apply(op, verify)), len(list))
		require.Equal(t, uint64(1), l.Version())
	})
}

func TestPathsLeadToTheRoot(t *testing.T) {
	for n := 1; n <= 40; n++ {
		leaves := make([]protocols.Digest, n)
		for i := range leaves {
			leaves[i] = hashLeaf(hasher{}, uint32(i), 1, nil)
		}
		tree := newTree(hasher{}, leaves)
		for i := range n {
			path := tree.path(i)
			root, ok := rootFromPath(hasher{}, leaves[i], uint32(i), uint32(n), path)
			require.True(t, ok)
			require.Equal(t, tree.root(), root, "leaf %d of %d", i, n)
			other, _ := rootFromPath(hasher{}, hashLeaf(hasher{}, uint32(i), 2, nil), uint32(i), uint32(n), path)
			require.NotEqual(t, root, other)
			_, ok = rootFromPath(hasher{}, leaves[i], uint32(i), uint32(n), append(path, make([]byte, 32)...))
			require.False(t, ok)
			_, ok = rootFromPath(hasher{}, leaves[i], uint32(n), uint32(n), path)
			require.False(t, ok)
		}
	}
}
