// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/merkle"
	"github.com/edgebft/edgebft/internal/contract/keyproof"
)

func TestOrderedProofFormat(t *testing.T) {
	a := newTestStore(runScript)
	applyText(a, "put k vv")
	result := applyText(a, "\x00edgebft/proof k")
	_, p := a.Prove("k")
	root := a.Root()
	const line = `{"applied":2,"root":"%x","present":true,"proof":{"tree_root":%q,"keys":1,"siblings":""}}`
	require.Equal(t, fmt.Sprintf(line+"\nvv", root[:], base64.StdEncoding.EncodeToString(p.TreeRoot)), result)

	applyText(a, "put k "+strings.Repeat("v", MaxValue))
	_, _, _, err := keyproof.DecodeResult([]byte(applyText(a, keyproof.Operation+"k")))
	require.ErrorContains(t, err, "more than 1048576 bytes")
}

func TestStoredValueCannotPoseAsAWrappedStore(t *testing.T) {
	const one = "\x00\x00\x00\x00\x00\x00\x00\x01"
	other := newTestStore(runScript)
	applyText(other, "put balance 100")
	value, p := other.Prove("balance")
	a := newTestStore(func(tx *Tx, op []byte) []byte { tx.Put("k", op); return nil })
	applyText(a, magic+one+string(p.TreeRoot))
	path := merkle.Path(keyproof.Table, []byte("k"))
	p.StoreVersion, p.Wrappers = 1, [][]byte{append([]byte{0}, path[:]...), []byte("\x02" + one), []byte(magic + one)}
	require.ErrorContains(t, p.Verify(a.Root(), 1, "balance", value), "unknown wrapper")
}

func FuzzOrderedProof(f *testing.F) {
	a := newTestStore(runScript)
	applyText(a, "put a 1;put b")
	f.Add([]byte(applyText(a, keyproof.Operation+"a")))
	f.Add([]byte("{}\n"))
	f.Add([]byte{})
	root := a.Root()
	f.Fuzz(func(t *testing.T, result []byte) {
		if h, _, value, err := keyproof.DecodeResult(result); err == nil && h.Proof.Verify(root, h.Applied, "a", value) == nil {
			require.Equal(t, "1", string(value))
		}
	})
}
