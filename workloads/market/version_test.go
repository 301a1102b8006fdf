// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/sha256"
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Version 1 of the rules is frozen: 10,000 random transactions give the same results, roots and snapshots as before
// later versions existed.
func TestVersion1IsUnchanged(t *testing.T) {
	requireUnchangedHistories(t, 1, "f9eae6d530d7477d06ca5b21c7cf8c64", "e4ba82b8d5329d40172d3a88e35ccc39", "7821c146efeceb24a734054ee987f80b", "afb2bf7f5cbdbcad4e73c806450c2b48")
}

// Later versions that marketplaces already use are frozen too: any change needs a new version.
func TestVersion2IsUnchanged(t *testing.T) {
	requireUnchangedHistories(t, 2, "0805fc16ea7e134bfbeee86ac6f78bdd", "1e77cd2412f03c65460ff261ee41c773", "1ed4faf890daef1eca4e48145ccf33fd", "6ea4be03db6d309c6e7c39423d29a519")
}

func TestVersion3IsUnchanged(t *testing.T) {
	requireUnchangedHistories(t, 3, "65515a918efa02412625413d08ed85ec", "124299c6531a46a9f0eb1acfb1a7eb9e", "f72ac9c004fe649f09d32252dc5cd8e0", "f7cd13313249f9a538ff94ccbf3b3563")
}

func TestVersion4IsUnchanged(t *testing.T) {
	requireUnchangedHistories(t, 4, "9cf3e82f36b2e5122ad7e4220401960e", "6fbbe45e760871098f6b6944aaedb3cb")
}

func TestVersion5IsUnchanged(t *testing.T) {
	requireUnchangedHistories(t, 5, "49fbfced9b13406c2a596e21dd3977c2", "f078007cac9181b00cb70ceb87291121")
}

func requireUnchangedHistories(t *testing.T, version uint8, histories ...string) {
	for seed, want := range histories {
		c := newTxGenerator(testWithRules{t, version}, 5000+uint64(seed))
		h := sha256.New()
		for i := range 2500 {
			h.Write(c.s.Apply(c.next(), c.verify))
			if i%100 == 99 {
				root := c.s.Root()
				h.Write(root[:])
				c.s.Release(c.s.Version())
			}
		}
		require.NoError(t, c.s.Snapshot(h))
		assert.Equal(t, want, hex.EncodeToString(h.Sum(nil)[:16]), "seed %d", seed)
	}
}

// The features of version 2 of the rules are unavailable under version 1.
func TestVersion1RejectsLaterFeatures(t *testing.T) {
	k := newKit(t, withDevice("d1"))
	for _, p := range Params() {
		want := OK
		if p.Since() > 1 {
			want = ErrLimit
		}
		set := &ParamSet{p, p.Default(), k.s.Version() + 9}
		require.Equal(t, want, k.do("admin1", set, k.signer("admin2", RoleAdmin)), "%s", p)
	}
	for _, row := range version2Refusals {
		if a := row.newAttempt(testWithRules{t, 2}); rules[a.p.Type()].sinceVersion > 1 {
			require.Equal(t, ErrEncoding, k.do("alice", a.p), "%s", a.p.Type())
		}
	}
	for kind := QuerySample + 1; kind <= QueryAccountOf; kind++ {
		_, err := DecodeAnswer(k.s.Apply(NewRead(append([]byte{byte(kind)}, make([]byte, 32)...)), k.verify))
		require.ErrorContains(t, err, "malformed", "older replicas do not know it")
	}
	k.mustSend("gateway", &ReadingAppend{Device: k.deviceID("d1"), Seq: 1, Time: 1})
	require.Nil(t, k.account("gateway").Last)
	require.Empty(t, k.s.readings.rows)
}

// Genesis.Rules sets the version of the rules; a genesis parameter or a ParamSet cannot.
func TestRulesOfGenesis(t *testing.T) {
	for _, version := range []uint8{0, 1, 2, 3, 4} {
		s, err := New(kitGenesis(modelledScheme, func(g *Genesis) { g.Rules = version }))
		require.NoError(t, err)
		require.Equal(t, uint64(max(version, 1)), s.Param(RulesVersion))
	}
	zero, err := New(kitGenesis(modelledScheme))
	require.NoError(t, err)
	one, err := New(kitGenesis(modelledScheme, func(g *Genesis) { g.Rules = 1 }))
	require.NoError(t, err)
	require.Equal(t, zero.Root(), one.Root())
	for want, edit := range map[string]func(*Genesis){
		"must be 1 to 8":     func(g *Genesis) { g.Rules = maxRulesVersion + 1 },
		"set Rules instead":  withParam(RulesVersion, 2),
		"rules of version 2": withParam(ReadingsKept, 2),
		"allowed 0 to 128":   func(g *Genesis) { g.Rules = 2; withParam(ReadingsKept, 129)(g) },
	} {
		_, err := New(kitGenesis(modelledScheme, edit))
		require.ErrorContains(t, err, want)
	}
	k := newV2Kit(t)
	k.mustReject(ErrLimit, "admin1", &ParamSet{RulesVersion, 1, k.s.Version() + 9}, k.signer("admin2", RoleAdmin))
}
