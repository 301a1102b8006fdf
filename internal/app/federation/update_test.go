// SPDX-License-Identifier: Apache-2.0

package federation_test

import (
	"bytes"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedtest"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// updateWithSettings returns an encoded UPDATE in which the epoch record's settings are replaced by the given raw
// bytes.
func updateWithSettings(t *testing.T, settings string) []byte {
	record := epoch.Record{Members: make([]epoch.Member, 1), Settings: []epoch.Setting{{Name: "name", Value: 1}}}
	u := federation.Update{Links: []epoch.Link{{Record: record}}}
	u.Validators.Record = &record
	before, after, found := bytes.Cut(u.Encode(), []byte("\x91\x92\xa4name\x01"))
	require.True(t, found)
	return slices.Concat(before, []byte(settings), after)
}

func TestUpdateRejectsLengthsBeyondInt32(t *testing.T) {
	_, err := federation.Decode(updateWithSettings(t, "\x91\x92\xdb\xff\xff\xff\xffname\x01"))
	require.ErrorIs(t, err, federation.ErrMalformed)
}

func TestUpdateAllocatesNothingForMissingElements(t *testing.T) {
	noLinks := fedtest.NewCluster(newModelledRing(1)).Update(federation.Pair{}, 0).Encode()
	for name, op := range map[string][]byte{
		"16,384 members": updateWithSettings(t, "\x90\xdc\x40\x00"),
		"65,535 links":   append(noLinks[:len(noLinks)-2], 0xff, 0xff),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := federation.Decode(op)
		runtime.ReadMemStats(&after)
		require.ErrorIs(t, err, federation.ErrMalformed)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(256<<10), "%s in %d bytes", name, len(op))
	}
}

func TestUpdateHasOneEncoding(t *testing.T) {
	for _, settings := range []string{"\x91\x92\xd9\x04name\x01", "\x91\x92\xa4name\xd0\x01"} {
		_, err := federation.Decode(updateWithSettings(t, settings))
		require.ErrorIs(t, err, federation.ErrMalformed)
	}
}

func TestUpdateDecodesValuesOfEverySize(t *testing.T) {
	for bits := range 63 {
		link := epoch.Link{Applied: 1 << bits, Signatures: [][]byte{make([]byte, 1<<(bits%10))}}
		link.Record.Members = make([]epoch.Member, 1+bits)
		link.Record.Settings = []epoch.Setting{
			{Name: string(make([]byte, 1<<(bits%17))), Value: 1 << bits}, {Value: -1 << bits},
		}
		u := federation.Update{Links: []epoch.Link{link, link}}
		u.Validators.Record = &link.Record
		decoded, err := federation.Decode(u.Encode())
		require.NoError(t, err)
		require.Equal(t, u.Encode(), decoded.Encode())
	}
}

// The record's own decoder must handle an oversized length. Replicas also receive records from clients and followers,
// and decode those without the length checks that protect an UPDATE.
func TestRecordWithALengthBeyondInt32(t *testing.T) {
	valid, err := (&epoch.Record{Settings: []epoch.Setting{{Name: "name"}}}).MarshalMsg(nil)
	require.NoError(t, err)
	_, err = new(epoch.Record).UnmarshalMsg(bytes.Replace(valid, []byte("\xa4name"), []byte("\xdb\xff\xff\xff\xff"), 1))
	require.Error(t, err)
}
