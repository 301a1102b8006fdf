// SPDX-License-Identifier: Apache-2.0

package edge

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

func encode(t require.TestingT, list Requests) []byte {
	b, err := list.MarshalMsg(nil)
	require.NoError(t, err)
	require.LessOrEqual(t, len(b), list.Msgsize())
	return b
}

func TestRequestsRoundTrip(t *testing.T) {
	request := rapid.Custom(func(t *rapid.T) protocols.Request {
		data := func(limit int) []byte {
			size := rapid.IntRange(0, limit).Draw(t, "size")
			return rapid.SliceOfN(rapid.Byte(), size, size).Draw(t, "bytes")
		}
		return protocols.Request{
			Client: protocols.NodeID(rapid.Int32().Draw(t, "client")), Timestamp: rapid.Uint64().Draw(t, "timestamp"),
			Op: data(2 * opPrefixSize), Ident: data(protocols.DigestSize), Auth: data(64), Signed: rapid.Bool().Draw(t, "signed"),
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		want := Requests(rapid.SliceOf(request).Draw(t, "requests"))
		b := encode(t, want)
		var got Requests
		rest, err := got.UnmarshalMsg(append(b, 7))
		require.NoError(t, err)
		require.Equal(t, []byte{7}, rest)
		require.Equal(t, want, got)
		_, err = got.UnmarshalMsg(b[:rapid.IntRange(0, len(b)-1).Draw(t, "cut")])
		require.Error(t, err)
	})
}

func TestRequestsOmitRepeatedHeaders(t *testing.T) {
	op := bytes.Repeat([]byte{1}, 100)
	list := Requests{{Client: protocols.FirstClient, Timestamp: 1 << 32, Op: op}, {Client: protocols.FirstClient + 1, Timestamp: 1 << 32, Op: op}}
	const bitmaps, changed = 7, 1
	require.Equal(t, bitmaps+changed+len(op)-opPrefixSize, len(encode(t, list))-len(encode(t, list[:1])))
}

func TestRequestsRejectMalformedInput(t *testing.T) {
	for name, x := range map[string]struct {
		input []byte
		want  error
	}{
		"too many":              {[]byte{0x10, 1}, errTooLarge},
		"count without data":    {[]byte{0x10, 0}, errMalformed},
		"unchanged byte":        {[]byte{0, 1, 1, 0, 0, 0}, errMalformed},
		"bit beyond the prefix": {[]byte{0, 1, 0, 0x80, 0, 1, 2, 9}, errMalformed},
		"long operation":        {[]byte{0, 1, 0, 0x10, 0, 0xff}, errTooLarge},
		"long authenticator":    {[]byte{0, 1, 0, 0, 1, 0xff}, errTooLarge},
		"long identifier":       {[]byte{0, 1, 0, 0, 0x80, 66}, errTooLarge},
	} {
		_, err := new(Requests).UnmarshalMsg(x.input)
		require.ErrorIs(t, err, x.want, name)
	}
}

func FuzzRequests(f *testing.F) {
	f.Add(encode(f, Requests{{Client: 1, Op: make([]byte, 40), Auth: []byte{1}}, {Op: []byte{2}, Signed: true}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		var list Requests
		if rest, err := list.UnmarshalMsg(b); err == nil {
			require.Equal(t, b[:len(b)-len(rest)], encode(t, list))
		}
	})
}
