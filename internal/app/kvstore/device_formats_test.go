// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/protocols"
)

func TestDeviceNamesHaveOneAlphabet(t *testing.T) {
	const first = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	for i := range 256 {
		c := string([]byte{byte(i)})
		require.Equal(t, strings.Contains(first, c), device.ValidName(c), "%q", c)
		require.Equal(t, strings.Contains(first+".:_-", c), device.ValidName("a"+c), "a%q", c)
	}
}

func TestTruncatedDeviceEncodingsAreRejected(t *testing.T) {
	change, request := signedChange(testCluster, "AB"), signedRequest(testCluster, 1, 1, "")
	session, reply := (&device.Session{Name: "name"}).Encode(), device.Reply{Status: device.Executed}.Encode()
	for name, c := range map[string]struct {
		whole   []byte
		decodes func([]byte) bool
	}{
		"change":  {change, func(b []byte) bool { return device.DecodeChange(b) != nil }},
		"request": {request, func(b []byte) bool { return device.DecodeRequest(b) != nil }},
		"reply":   {reply, func(b []byte) bool { return device.DecodeReply(b).Status != 0 }},
		"session": {session, func(b []byte) bool { _, ok := device.DecodeSession(b); return ok }},
	} {
		require.True(t, c.decodes(c.whole), name)
		for n := range c.whole {
			require.False(t, c.decodes(c.whole[:n:n]), "%s of %d bytes", name, n)
		}
	}
	require.Nil(t, device.DecodeChange(change[len("\x00edgebft/devices/change"):]), "without the prefix")
	require.Nil(t, device.DecodeChange(append(change, 1)), "truncated entry")
	require.Nil(t, device.DecodeRequest(request[1:]), "without the prefix")
	result := newAppendingStore().Apply(request[:len(request)-1], fakeVerify)
	require.Equal(t, device.Malformed, device.DecodeReply(result).Status)
}

func TestDeviceOperationsAtTheirLimits(t *testing.T) {
	entries := make([]device.Entry, device.MaxEntries+1)
	require.NotNil(t, device.DecodeChange(signedChange(testCluster, "AB", entries[1:]...)))
	require.Nil(t, device.DecodeChange(signedChange(testCluster, "AB", entries...)))
	op := strings.Repeat("x", device.MaxOperation+1)
	require.NotNil(t, device.DecodeRequest(signedRequest(testCluster, 1, 1, op[1:])))
	require.Nil(t, device.DecodeRequest(signedRequest(testCluster, 1, 1, op)))

	a := newAppendingStore()
	a.Apply(enrolmentOp(1, "a"), fakeVerify)
	longest := signedRequest(testCluster, 1, 1, strconv.Itoa(protocols.MaxOperation-device.ReplyHeader))
	require.Equal(t, protocols.MaxOperation, len(a.Apply(longest, fakeVerify)))
}

func TestRosterPageEndsAtItsSize(t *testing.T) {
	const entrySize = 64 // a key, a length and a name of 31 bytes
	a := newAppendingStore()
	for change := range device.PageBytes/entrySize/device.MaxEntries + 1 {
		entries := make([]device.Entry, device.MaxEntries)
		for i := range entries {
			entries[i] = device.Entry{Key: device.Key{byte(change), byte(i), byte(i >> 8)}, Name: strings.Repeat("n", 31)}
		}
		a.Apply(signedChange(testCluster, "AB", entries...), fakeVerify)
	}
	page := a.Apply(append([]byte(device.RosterPrefix), make([]byte, 8)...), nil)
	require.Equal(t, len(device.EncodePage(0, 0, nil))+device.PageBytes, len(page))
	require.Empty(t, a.Apply(append([]byte(device.RosterPrefix), make([]byte, 9)...), nil))
}

func TestReadRosterRejectsMalformedPages(t *testing.T) {
	empty, errLost := device.EncodePage(0, 0, nil), errors.New("connection lost")
	for name, c := range map[string]struct {
		page      []byte
		err, want error
	}{
		"empty roster":    {empty, nil, nil},
		"failed read":     {empty, errLost, errLost},
		"no prefix":       {bytes.Repeat([]byte{0}, 16), nil, device.ErrUnsupported},
		"short header":    {slices.Clip(empty[:len(empty)-1]), nil, device.ErrUnsupported},
		"truncated entry": {device.EncodePage(1, 1, []byte{1}), nil, device.ErrUnsupported},
	} {
		changes, err := device.ReadRoster(0, func([]byte) ([]byte, error) { return c.page, c.err }, func([]device.Entry) {})
		require.Equal(t, c.want, err, name)
		require.Zero(t, changes, name)
	}
}
