// SPDX-License-Identifier: Apache-2.0

package seal

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/rand"
	_ "embed"
	"encoding/hex"
	"encoding/json"
	"flag"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/workloads/market"
)

// vector is a test vector for implementations in other languages. All fields are hexadecimal.
type vector struct {
	Seed    string `json:"seed"`    // the seed of the receiver's Ed25519 key
	Public  string `json:"public"`  // the Ed25519 public key
	Private string `json:"private"` // the X25519 key from the same seed
	To      string `json:"to"`      // the X25519 public key, to which the secret is sealed
	Info    string `json:"info"`
	Sealed  string `json:"sealed"`
	Secret  string `json:"secret"`
}

const vectorFile = "testdata/vectors.json"

var writeVectors = flag.Bool("write-vectors", false, "make "+vectorFile+" anew")

func decodeHex(t *testing.T, text string) []byte {
	t.Helper()
	b, err := hex.DecodeString(text)
	require.NoError(t, err)
	return b
}

func loadVectors(t *testing.T) (list []vector) {
	if *writeVectors {
		for i, info := range [][]byte{Credential(7, market.ID{0: 0xAA, 15: 1}, 1004), Key(market.ID{0: 0xBB, 15: 2})} {
			seed, secret := [32]byte{31: byte(i + 1)}, Secret{0: 0x5E, 31: byte(i)}
			public := ed25519.NewKeyFromSeed(seed[:]).Public().(ed25519.PublicKey)
			to, err := AccountKey(market.Key(public))
			require.NoError(t, err)
			private, err := AccountSecret(seed)
			require.NoError(t, err)
			sealed, err := Seal(to, info, secret)
			require.NoError(t, err)
			text := hex.EncodeToString
			list = append(list, vector{text(seed[:]), text(public), text(private.Bytes()), text(to.Bytes()), text(info), text(sealed), text(secret[:])})
		}
		b, err := json.MarshalIndent(list, "", "\t")
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(vectorFile, append(b, '\n'), 0o644))
	}
	b, err := os.ReadFile(vectorFile)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(b, &list))
	require.NotEmpty(t, list)
	return list
}

// Sealed secrets are stored in the ledger, so every later release must be able to decrypt them.
func TestVectors(t *testing.T) {
	for _, v := range loadVectors(t) {
		to, err := AccountKey(market.Key(decodeHex(t, v.Public)))
		require.NoError(t, err)
		require.Equal(t, v.To, hex.EncodeToString(to.Bytes()))
		private, err := AccountSecret([32]byte(decodeHex(t, v.Seed)))
		require.NoError(t, err)
		require.Equal(t, v.Private, hex.EncodeToString(private.Bytes()))
		require.Equal(t, to, private.PublicKey())
		s, err := Open(private, decodeHex(t, v.Info), decodeHex(t, v.Sealed))
		require.NoError(t, err)
		require.Equal(t, v.Secret, hex.EncodeToString(s[:]))
	}
}

//go:embed testdata/check.py
var script string

// Secrets sealed in Go can be decrypted in Python, and vice versa.
func TestOtherLanguages(t *testing.T) {
	t.Run("cryptography", func(t *testing.T) { checkWithPython(t, "cryptography.hazmat.primitives.hpke", script) })
	t.Run("marketplace.py", func(t *testing.T) { checkWithPython(t, "cryptography", pythonClientScript) })
}

// pythonClientScript performs the same check as script, but with the project's Python client instead of an HPKE
// library.
const pythonClientScript = `
import json, sys
sys.path.insert(0, "../../python")
from marketplace import account_key, seal_to_account, unseal
vectors = [{name: bytes.fromhex(text) for name, text in v.items()} for v in json.load(open(sys.argv[1]))]
for v in vectors:
    assert unseal(v["seed"], v["info"], v["sealed"]) == v["secret"]
v = vectors[0]
print(seal_to_account(account_key(v["seed"]), v["info"], v["secret"]).hex(), end="")
`

func checkWithPython(t *testing.T, module, script string) {
	v := loadVectors(t)[0]
	out := python.Run(t, []string{module}, script, vectorFile)
	private, err := AccountSecret([32]byte(decodeHex(t, v.Seed)))
	require.NoError(t, err)
	s, err := Open(private, decodeHex(t, v.Info), decodeHex(t, out))
	require.NoError(t, err)
	require.Equal(t, v.Secret, hex.EncodeToString(s[:]))
}

// A secret decrypts only with the right key and purpose, and not after a bit flip.
func TestOpenRejectsWrongKeyPurposeOrCiphertext(t *testing.T) {
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	require.NoError(t, err)
	other, err := ecdh.X25519().GenerateKey(rand.Reader)
	require.NoError(t, err)
	topic, secret := market.ID{1}, Secret{2}
	info := Credential(7, topic, 4)
	sealed, err := Seal(key.PublicKey(), info, secret)
	require.NoError(t, err)
	require.Len(t, sealed, market.SealedSize)
	s, err := Open(key, info, sealed)
	require.NoError(t, err)
	require.Equal(t, secret, s)

	_, err = Open(other, info, sealed)
	require.Error(t, err)
	for _, info := range [][]byte{Credential(8, topic, 4), Credential(7, market.ID{2}, 4), Credential(7, topic, 5), Key(topic), nil} {
		_, err = Open(key, info, sealed)
		require.Error(t, err)
	}
	for i := range sealed {
		sealed[i] ^= 1
		_, err = Open(key, info, sealed)
		require.Error(t, err, i)
		sealed[i] ^= 1
	}
	_, err = Open(key, info, sealed[:79])
	require.ErrorContains(t, err, "has 80 bytes, this has 79")

	// An account's key can be any 32 bytes. Some values are not curve points, and others would give a predictable shared
	// secret.
	_, err = AccountKey(market.Key{2})
	require.ErrorContains(t, err, "is not a valid Ed25519 key")
	to, err := AccountKey(market.Key{1})
	require.NoError(t, err)
	_, err = Seal(to, info, secret)
	require.Error(t, err)
}

func TestPasswords(t *testing.T) {
	s := Secret{0xFB, 31: 0xFF}
	require.Len(t, s.Password(), 43)
	back, err := ParsePassword(s.Password())
	require.NoError(t, err)
	require.Equal(t, s, back)
	for _, text := range []string{"", "secret", s.Password() + "=", s.Password()[:42] + "9", s.Password() + "AAAA"} {
		_, err := ParsePassword(text)
		require.Error(t, err, text)
	}
}
