// SPDX-License-Identifier: Apache-2.0

package thing

import (
	"crypto/sha256"
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

// plug is the description of a plug with a free topic and a paid one.
const plug = `{"@context":["https://www.w3.org/2022/wot/td/v1.1",{"mqv":"https://www.w3.org/2019/wot/mqtt#"}],
"id":"urn:edgebft:7:00112233445566778899aabbccddeeff","title":"Kitchen plug",
"securityDefinitions":{"free":{"scheme":"nosec"},"paid":{"scheme":"basic","in":"auto"}},"security":"paid",
"properties":{"power1m":{"type":"number","unit":"W","readOnly":true,"forms":[
{"href":"mqtts://plug.example:8883","op":"observeproperty","security":"free","mqv:filter":"a/sensor/1m"}]}}}`

func TestCheck(t *testing.T) {
	device, err := Check([]byte(plug), 7)
	require.NoError(t, err)
	require.Equal(t, market.ID{0, 0x11, 0x22, 0x33, 0x44, 0x55, 0x66, 0x77, 0x88, 0x99, 0xaa, 0xbb, 0xcc, 0xdd, 0xee, 0xff}, device)
	for _, x := range []struct{ old, new, want string }{
		{`"title":"Kitchen plug",`, ``, "missing property 'title'"},
		{`"security":"free"`, `"security":["free","gold"]`, `security "gold" is used`},
		{`"security":"paid"`, `"security":"pain"`, `security "pain" is used`},
		{`{"scheme":"nosec"}`, `{"scheme":"combo","oneOf":["paid","silver"]}`, `security "silver" is used`},
		{`urn:edgebft:7:`, `urn:edgebft:8:`, `it must be urn:edgebft:7:`},
		{`ddeeff"`, `ddeeFF"`, `in lower-case hex`},
		{`ddeeff"`, `ddee"`, `in lower-case hex`},
		{`"id":"urn:edgebft:7:00112233445566778899aabbccddeeff",`, ``, `its id is ""`},
		{`"href":"mqtts://plug.example:8883",`, ``, "missing property 'href'"},
		{`2022/wot/td/v1.1`, `2099/wot/td/v9`, `not a valid Thing Description 1.1`},
		{`{"@context"`, `"@context"`, `not JSON`},
		{`plug"`, `plug` + strings.Repeat("!", MaxSize) + `"`, `at most 65536 bytes`},
	} {
		changed := strings.Replace(plug, x.old, x.new, 1)
		require.NotEqual(t, plug, changed, x.old)
		_, err := Check([]byte(changed), 7)
		require.ErrorContains(t, err, x.want)
		require.Less(t, len(err.Error()), 1500)
	}
}

func TestStore(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(dir, 4*diskBlockSize)
	require.NoError(t, err)
	used := map[market.Hash]bool{}
	in := func() map[market.Hash]bool { return used }
	now := time.Unix(1000, 0)
	put := func(text string) market.Hash {
		now = now.Add(time.Second)
		h, err := s.Put([]byte(text), now, in)
		require.NoError(t, err)
		require.Equal(t, market.Hash(sha256.Sum256([]byte(text))), h)
		return h
	}
	first := put("1")
	used[first] = true
	second := put("2")
	require.Equal(t, second, put("2"))
	for _, text := range []string{"3", "4", "5"} {
		put(text)
	}
	_, err = s.Get(second)
	require.ErrorIs(t, err, fs.ErrNotExist, "the oldest unused description is evicted")
	b, err := s.Get(first)
	require.NoError(t, err)
	require.Equal(t, "1", string(b))

	again, err := Open(dir, 4*diskBlockSize)
	require.NoError(t, err)
	require.Equal(t, s.usedBytes, again.usedBytes)
	for h := range s.files {
		used[h] = true
	}
	_, err = again.Put([]byte(strings.Repeat("6", 3*diskBlockSize)), now, in)
	require.ErrorIs(t, err, ErrFull)
	require.NoError(t, os.WriteFile(again.path(first), []byte("x"), 0o644))
	_, err = again.Get(first)
	require.ErrorIs(t, err, fs.ErrNotExist, "a file that does not match its hash is not served")
}
