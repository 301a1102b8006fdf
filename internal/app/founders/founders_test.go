// SPDX-License-Identifier: Apache-2.0

package founders

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

func TestKeyFiles(t *testing.T) {
	testenv.Unix(t, "Unix file permissions")
	path := filepath.Join(t.TempDir(), "a"+KeySuffix)
	seed, err := NewSeed()
	require.NoError(t, err)
	require.NoError(t, seed.Write(path))
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
	back, err := ReadSeed(path)
	require.NoError(t, err)
	require.Equal(t, seed, back)
	require.ErrorContains(t, seed.Write(path), "already exists", "no key is ever overwritten")
	all, err := ReadSeeds(filepath.Dir(path))
	require.NoError(t, err)
	require.Equal(t, [][32]byte{seed}, all)

	require.NoError(t, os.Chmod(path, 0o640))
	_, err = ReadSeed(path)
	require.ErrorContains(t, err, "chmod 600")
	require.NoError(t, os.Chmod(path, 0o600))
	secret := strings.Repeat("5e", 31) + "5"
	require.NoError(t, os.WriteFile(path, []byte(secret), 0o600))
	_, err = ReadSeed(path)
	require.ErrorContains(t, err, "64 hexadecimal digits")
	require.NotContains(t, err.Error(), secret, "even a corrupt private key must not be printed")
}

// newPartyEntry creates an entry, writes it to a file and reads it back.
func newPartyEntry(t *testing.T, chain int64, name string, validator bool) *Entry {
	t.Helper()
	seed, err := NewSeed()
	require.NoError(t, err)
	e, err := NewEntry(seed, chain, name, "", validator)
	require.NoError(t, err)
	text, err := e.Encode()
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), name+".yaml")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	back, err := ReadEntry(path)
	require.NoError(t, err)
	return back
}

// A change of one character in an entry is detected, whether it is accidental or malicious.
func TestEntriesAreSigned(t *testing.T) {
	e := newPartyEntry(t, 7, "north", true)
	text, err := e.Encode()
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "north.yaml")
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		key, value, _ := strings.Cut(line, ": ")
		last := value[len(value)-1:]
		other := map[bool]string{true: "1", false: "2"}[last != "1"]
		changed := strings.Replace(string(text), line, key+": "+value[:len(value)-1]+other, 1)
		if key == "schema" {
			continue
		}
		require.NoError(t, os.WriteFile(path, []byte(changed), 0o600))
		_, err := ReadEntry(path)
		require.ErrorContains(t, err, "modified after signing", key)
	}
}

func TestCollecting(t *testing.T) {
	path := filepath.Join(t.TempDir(), "founders.yaml")
	require.NoError(t, os.WriteFile(path, Template(7), 0o600))
	d, err := ReadDescription(path)
	require.NoError(t, err)
	require.Equal(t, 1, d.F)
	entries := make([]*Entry, 0, 10)
	for _, name := range d.Validators {
		entries = append(entries, newPartyEntry(t, 7, name, true))
	}
	for i := range d.Accounts {
		entries = append(entries, newPartyEntry(t, 7, d.Accounts[i].Name, false))
	}
	f, err := Collect(d, entries)
	require.NoError(t, err)
	back, err := founding.Parse(founding.Name, f.Data())
	require.NoError(t, err)
	require.Equal(t, f.Hash(), back.Hash())
	require.Equal(t, entries[3].Key, back.Validators[3].Key)
	require.Equal(t, entries[3].Verify, back.Validators[3].Verify)
	require.Equal(t, entries[9].Key, back.Accounts[5].Key)
	require.EqualValues(t, 10, back.Accounts[5].Account)

	// The genesis file does not depend on the order of the entries.
	mixed := append(append([]*Entry{}, entries[5:]...), entries[:5]...)
	again, err := Collect(d, mixed)
	require.NoError(t, err)
	require.Equal(t, f.Hash(), again.Hash())

	with := func(i int, e *Entry) []*Entry {
		changed := append([]*Entry{}, entries...)
		changed[i] = e
		return changed
	}
	forged := *entries[1]
	forged.Key = entries[2].Key
	for name, tc := range map[string]struct {
		entries []*Entry
		want    string
	}{
		"missing":           {entries[1:], "validators[0]: the entry of north is missing"},
		"for another chain": {with(4, newPartyEntry(t, 8, "ann", false)), "is for ledger 8, and this is ledger 7"},
		"forged":            {with(1, &forged), "invalid signature of east"},
		"duplicate":         {append(with(0, entries[0]), newPartyEntry(t, 7, "north", true)), "duplicate entries for north"},
		"no validator":      {with(2, newPartyEntry(t, 7, "south", false)), "is not a validator entry"},
		"a validator":       {with(4, newPartyEntry(t, 7, "ann", true)), "may only sign clock readings"},
		"unlisted party":    {append(with(0, entries[0]), newPartyEntry(t, 7, "zoe", false)), "the entries of zoe are not listed"},
	} {
		_, err := Collect(d, tc.entries)
		require.ErrorContains(t, err, tc.want, name)
	}
}

func TestTrialsAreComplete(t *testing.T) {
	for _, n := range []int{3, 4, 7} {
		f, parties, err := Trial(n)
		require.NoError(t, err)
		require.Len(t, parties, n+len(trialAccounts))
		require.EqualValues(t, 1_000_000, f.Supply())
		other, _, err := Trial(n)
		require.NoError(t, err)
		require.NotEqual(t, f.Chain, other.Chain)
	}
	_, _, err := Trial(2)
	require.Error(t, err)
}

func TestTrialHasTheSameAccountNumbersOnXPaxos(t *testing.T) {
	for _, validators := range []int{3, 4} {
		f, _, err := Trial(validators)
		require.NoError(t, err)
		numbers := make(map[string]int64)
		for _, a := range f.Accounts {
			numbers[a.Name] = a.Account
		}
		require.Subset(t, numbers, map[string]int64{"administrator-0": 5, "alice": 12, "bob": 13})
	}
}

func TestReadSeedsIgnoresAppleDoubleFiles(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "._admin.key"), []byte{0, 5, 22, 7}, 0o600))
	_, err := ReadSeeds(dir)
	require.ErrorContains(t, err, "no *.key files")
}
