// SPDX-License-Identifier: Apache-2.0

package edgebft_test

import (
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// toggleKey inserts or deletes a key. Its result depends on the whole store.
func toggleKey(s *edgebft.Store, op []byte) []byte {
	h := sha256.New()
	for key, value := range s.Range("", "") {
		h.Write(append(value, key...))
	}
	if key := string(op); s.Get(key) == nil {
		s.Put(key, h.Sum(nil))
	} else {
		s.Delete(key)
	}
	return h.Sum(nil)
}

func checkStore(t *testing.T, apply func(*edgebft.Store, []byte) []byte, o lab.CheckOptions) error {
	app := edgebft.NewStoreApplication("mine", apply, nil, func(r *rand.Rand) []byte { return []byte{byte(r.IntN(16))} })
	o.Workload, o.First = app.Name, 1
	own := &catalog.Own{Applications: []workloads.App{app}}
	return lab.Check(t.Context(), lab.IO{Out: io.Discard, Err: io.Discard, Own: own}, o)
}

func TestStoreRunsOnEveryProtocol(t *testing.T) {
	testenv.Slow(t)
	registry := catalog.Protocols()
	for _, name := range registry.Names() {
		e, err := registry.Lookup(name)
		require.NoError(t, err)
		if e.Hosts&protocols.OnSimulator != 0 {
			require.NoError(t, checkStore(t, toggleKey, lab.CheckOptions{Protocol: name, Seeds: 10}), name)
		}
	}
}

func TestCheckReportsNondeterministicStoreApplications(t *testing.T) {
	testenv.Slow(t)
	for name, apply := range map[string]func(*edgebft.Store, []byte) []byte{
		"result": func(*edgebft.Store, []byte) []byte { return fmt.Append(nil, rand.Uint64()) },
		"value":  func(s *edgebft.Store, _ []byte) []byte { s.Put("k", fmt.Append(nil, rand.Uint64())); return nil },
	} {
		for _, protocol := range []string{"chain", "quorum", "rbft", "xpaxos"} {
			t.Run(name+"/"+protocol, func(t *testing.T) {
				err := checkStore(t, apply, lab.CheckOptions{Protocol: protocol, Seeds: 1})
				require.ErrorContains(t, err, "apply must not depend on clocks")
				require.Equal(t, exit.Safety, exit.Code(err))
			})
		}
	}
}

func TestNewStoreApplicationRequiresApply(t *testing.T) {
	p := edgebft.Program{Applications: []workloads.App{edgebft.NewStoreApplication("empty", nil, nil, nil)}}
	_, err := p.Run(t.Context(), "protocol: pbft")
	require.ErrorContains(t, err, `application "empty" needs NewApplication`)
}

type (
	setter      struct{}
	querySetter struct{ setter }
	wrongQuery  struct{ setter }
	stateless   struct{}
)

func (setter) Apply(s *edgebft.Store, op []byte) []byte     { s.Put("k", op); return nil }
func (querySetter) Query(s *edgebft.Store, q []byte) []byte { return append(q, s.Get("k")...) }
func (wrongQuery) Query(q []byte) []byte                    { return q }

func (*stateless) Apply([]byte) []byte      { return nil }
func (*stateless) Query(q []byte) []byte    { return q }
func (*stateless) Snapshot(io.Writer) error { return nil }
func (*stateless) Restore(io.Reader) error  { return nil }

func TestApplicationOfSelectsTheKindByItsMethods(t *testing.T) {
	of := func(v any) workloads.App { return edgebft.ApplicationOf("mine", func() any { return v }, nil) }
	for want, v := range map[string]any{"v": setter{}, "kv": querySetter{}, "k": new(stateless)} {
		app := of(v).NewApplication(nil, nil, protocols.Options{})
		app.Apply([]byte("v"), nil)
		require.Equal(t, want, string(app.Query([]byte("k"))))
	}
	for _, v := range []any{nil, stateless{}, wrongQuery{}} {
		require.Panics(t, func() { of(v) }, "%T", v)
	}
}
