// SPDX-License-Identifier: Apache-2.0

package deviceadmin

import (
	"crypto/ed25519"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/protocols"
)

func testPublicKey(n byte) device.Key {
	seed := [ed25519.SeedSize]byte{n}
	return device.Key(ed25519.NewKeyFromSeed(seed[:]).Public().(ed25519.PublicKey))
}

func TestTablesBecomeEntriesOrAreRefused(t *testing.T) {
	var r Roster
	r.add([]device.Entry{{Key: testPublicKey(1), Name: "old"}, {Key: testPublicKey(2), Name: "gone"}, {Key: testPublicKey(2)}})
	pairs := []string{"ZERO", strings.Repeat("0", 64)}
	for n := range byte(5) {
		key := testPublicKey(n)
		pairs = append(pairs, "K"+string('0'+n), hex.EncodeToString(key[:]))
	}
	for _, c := range []struct {
		enrol   bool
		table   string
		changes int
		refusal string
	}{
		{true, "name,key\nold,K1\ngone,K3\na,K4\na,K4\n", 2, ""},
		{true, "\ufeffKey;Room;Name\r\nK3;1; 007 \r\n\r\n", 1, ""},
		{true, "name\na\n", 0, "no column key"},
		{true, "name,key\n", 0, "lists no device"},
		{true, "name,key\na,K3\na,K4\n", 0, ":3: an earlier row"},
		{true, "name,key\na,K3\nb,K3\n", 0, ":3: an earlier row"},
		{true, "name,key\n,K1\n", 0, "not a valid device name"},
		{true, "name,key\na/b,K3\n", 0, "not a valid device name"},
		{true, "name,key\na,K3f\n", 0, "not a valid public key"},
		{true, "name,key\na,ZERO\n", 0, "not a valid Ed25519"},
		{true, "name,key\na,K1\n", 0, "belongs to old"},
		{true, "name,key\ngone,K2\n", 0, "permanent"},
		{true, "name,key\nold,K3\n", 0, "revoke that key first"},
		{false, "name\nold\ngone\nold\n", 1, ""},
		{false, "key\nK1\n", 1, ""},
		{false, "name\nodl\n", 0, "not an enrolled device"},
		{false, "key\nK3\n", 0, "not enrolled"},
		{false, "name,key\ngone,K1\n", 0, "belongs to old"},
	} {
		path := filepath.Join(t.TempDir(), "devices.csv")
		require.NoError(t, os.WriteFile(path, []byte(strings.NewReplacer(pairs...).Replace(c.table)), 0o600))
		var entries []device.Entry
		rows, err := ReadTable(path, c.enrol)
		if err == nil && c.enrol {
			entries, err = r.Enrolments(rows)
		} else if err == nil {
			entries, err = r.Revocations(rows)
		}
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal, c.table)
		} else {
			require.NoError(t, err, c.table)
		}
		require.Equal(t, c.changes, r.CountNew(entries), c.table)
	}
}

func TestPublicKeyGeneratesOnlyPrivateKeyFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	key, generated, err := PublicKey("meter.pem", nil)
	require.NoError(t, err)
	require.True(t, generated)
	text, err := os.ReadFile("meter.pem")
	require.NoError(t, err)
	piped, _, err := PublicKey("-", strings.NewReader(string(text)))
	require.NoError(t, err)
	require.Equal(t, key, piped)
	for _, path := range []string{"-", "metre.pub", "metre.pub.pem"} {
		_, _, err := PublicKey(path, strings.NewReader(""))
		require.Error(t, err, path)
		require.NoFileExists(t, path)
	}
}

func TestSubmitKeepsApprovalsOfAnotherChange(t *testing.T) {
	a := &Admin{dir: t.TempDir()}
	a.Authority = &device.Authority{Administrators: []protocols.Digest{testPublicKey(1), testPublicKey(2)}, Approvals: 2}
	first, second := []device.Entry{{Key: testPublicKey(3), Name: "a"}}, []device.Entry{{Key: testPublicKey(4), Name: "b"}}
	require.ErrorContains(t, a.Submit(t.Context(), second), "0 of 2")
	require.ErrorContains(t, a.Submit(t.Context(), first), "0 of 2", "an unsigned proposal is replaced")

	p := newProposal(a.Authority, first)
	p.Sign([ed25519.SeedSize]byte{1})
	require.NoError(t, p.Write(filepath.Join(a.dir, ProposalFile)))
	require.ErrorContains(t, a.Submit(t.Context(), second), "approvals for another change")
	require.ErrorContains(t, a.Submit(t.Context(), first), "1 of 2")

	a.Roster.add(first)
	require.ErrorContains(t, a.Submit(t.Context(), second), "0 of 2", "a completed proposal is replaced")
}

func TestProposalCollectsApprovalsForEveryChange(t *testing.T) {
	a := &device.Authority{Cluster: 1<<63 - 1, Administrators: []protocols.Digest{testPublicKey(1), testPublicKey(2)}, Approvals: 2}
	p, path := newProposal(a, make([]device.Entry, device.MaxEntries+1)), filepath.Join(t.TempDir(), ProposalFile)
	for n := range byte(3) {
		require.NotEmpty(t, p.Missing())
		require.Equal(t, n > 0, p.Sign([ed25519.SeedSize]byte{n}))
		require.NoError(t, p.Write(path))
		var err error
		p, err = ReadProposal(path)
		require.NoError(t, err)
	}
	require.Empty(t, p.Missing())
	require.Len(t, p.changes(), 2)
	for _, c := range p.changes() {
		require.True(t, a.Approves(device.DecodeChange(c.Encode()), func(c protocols.SigCheck) bool {
			return ed25519.Verify(c.Key[:], c.Message, c.Signature)
		}))
	}
	p.Devices[device.MaxEntries].Name = "added"
	require.NoError(t, p.Write(path))
	_, err := ReadProposal(path)
	require.ErrorContains(t, err, "has not signed")
}
