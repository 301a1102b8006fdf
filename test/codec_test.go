// SPDX-License-Identifier: Apache-2.0

package test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/baseline"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/gateway"
)

type nullTrace struct{}

func (nullTrace) U64(uint64)              {}
func (nullTrace) Digest(protocols.Digest) {}

type nullHasher struct{}

func (nullHasher) Digest(b []byte) protocols.Digest {
	var d protocols.Digest
	for i, c := range b {
		d[i%32] += c + 1
	}
	return d
}

// fillRandomly sets every exported field of a message to something random, lists included.
func fillRandomly(v reflect.Value, r *rand.Rand) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillRandomly(v.Elem(), r)
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				fillRandomly(v.Field(i), r)
			}
		}
	case reflect.Slice:
		n := r.IntN(4)
		if v.Type().Elem().Kind() == reflect.Struct {
			n = r.IntN(2)
		}
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			fillRandomly(v.Index(i), r)
		}
	case reflect.Array:
		for i := range v.Len() {
			fillRandomly(v.Index(i), r)
		}
	case reflect.Bool:
		v.SetBool(r.IntN(2) == 0)
	case reflect.String:
		v.SetString(fmt.Sprint(r.IntN(1000)))
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(int64(int8(r.Uint32())))
	default:
		v.SetUint(uint64(uint8(r.Uint32())))
	}
}

func forEachMessageType(t *testing.T, f func(t *testing.T, mt *protocols.MessageType)) {
	reg := catalog.Protocols()
	for _, name := range reg.Names() {
		e, err := reg.Lookup(name)
		require.NoError(t, err)
		for _, mt := range e.Messages().Types() {
			t.Run(name+"/"+mt.Name, func(t *testing.T) { f(t, mt) })
		}
	}
	for _, mt := range agentMessageTypes(t) {
		t.Run("agents/"+mt.Name, func(t *testing.T) { f(t, mt) })
	}
}

// agentMessageTypes returns the message types of the nodes other than replicas: agents, devices, gateways and gossip
// nodes.
func agentMessageTypes(t testing.TB) []*protocols.MessageType {
	app, err := workloads.Lookup("market")
	require.NoError(t, err)
	var out []*protocols.MessageType
	types := slices.Concat(app.Messages(), gateway.Messages(), pag.MessageTypes(), baseline.MessageTypes())
	for i := range types {
		out = append(out, &types[i])
	}
	require.NotEmpty(t, out)
	return out
}

// Every message of every protocol round-trips through its codec. Whatever its content, the callbacks in the message
// table neither panic nor modify it.
func TestEveryMessageRoundTrips(t *testing.T) {
	forEachMessageType(t, func(t *testing.T, mt *protocols.MessageType) {
		r := rand.New(rand.NewPCG(uint64(mt.Tag), 1))
		for i := range testenv.Size(20, 200) {
			m := mt.New()
			if i > 0 { // the first message stays empty
				fillRandomly(reflect.ValueOf(m).Elem(), r)
			}
			body, err := m.MarshalMsg(nil)
			require.NoError(t, err)
			require.LessOrEqual(t, len(body), m.Msgsize())
			back, err := protocols.DecodeMessage(mt, body)
			require.NoError(t, err)
			again, err := back.MarshalMsg(nil)
			require.NoError(t, err)
			require.Equal(t, body, again)
			if mt.Round != nil {
				mt.Round(m)
			}
			if mt.Trace != nil {
				mt.Trace(m, nullTrace{})
			}
			if mt.Parts != nil {
				mt.Parts(nil, nullHasher{}, &protocols.Envelope{Type: mt}, m)
			}
			for _, mut := range mt.Mutations {
				_, err := mut.Apply(m, r).MarshalMsg(nil)
				require.NoError(t, err, mut.Name)
			}
			after, err := m.MarshalMsg(nil)
			require.NoError(t, err)
			require.Equal(t, body, after, "the table changed the message")
		}
	})
}

// Decoders accept canonical encodings only and never panic.
func FuzzEveryDecoder(f *testing.F) {
	reg := catalog.Protocols()
	var types []*protocols.MessageType
	for _, name := range reg.Names() {
		e, err := reg.Lookup(name)
		require.NoError(f, err)
		types = append(types, e.Messages().Types()...)
	}
	types = append(types, agentMessageTypes(f)...)
	r := rand.New(rand.NewPCG(1, 2))
	for i, mt := range types {
		m := mt.New()
		fillRandomly(reflect.ValueOf(m).Elem(), r)
		body, err := m.MarshalMsg(nil)
		require.NoError(f, err)
		f.Add(uint16(i), body)
	}
	f.Fuzz(func(t *testing.T, which uint16, body []byte) {
		mt := types[int(which)%len(types)]
		m, err := protocols.DecodeMessage(mt, body)
		if err != nil {
			return
		}
		again, err := m.MarshalMsg(nil)
		require.NoError(t, err)
		require.Equal(t, body, again)
		if mt.Trace != nil {
			mt.Trace(m, nullTrace{})
		}
		if mt.Parts != nil {
			mt.Parts(nil, nullHasher{}, &protocols.Envelope{Type: mt}, m)
		}
	})
}
