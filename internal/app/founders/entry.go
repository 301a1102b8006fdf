// SPDX-License-Identifier: Apache-2.0

package founders

import (
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// Entry holds a party's name and public keys, signed with its account key. The signature proves that the key was copied
// correctly, and that the holder of the private key intends to join this ledger.
type Entry struct {
	Schema       int          `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Chain        int64        `key:"chain" min:"1" max:"4294967295" doc:"chain ID of the ledger"`
	Name         string       `key:"name" doc:"name of the party, as in the description"`
	Organisation string       `key:"organisation" doc:"organisation of the party; defaults to its name"`
	Key          founding.Key `key:"key" doc:"Ed25519 key of its account"`
	// Public keys of a validator's replica process.
	TLS       founding.Key `key:"tls" doc:"validators: Ed25519 key of the certificate"`
	Verify    founding.Key `key:"verify" doc:"validators: Ed25519 key of messages"`
	Agree     founding.Key `key:"agree" doc:"validators: X25519 key that MAC keys are derived from"`
	Signature Signature    `key:"signature" hash:"-" doc:"signature over the other fields, made with the account key"`

	doc *strict.Document
}

// Signature is 64 bytes, written as 128 hexadecimal digits.
type Signature [ed25519.SignatureSize]byte

// ParseScalar implements strict.Scalar.
func (s *Signature) ParseScalar(text string) error {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(s) {
		return errors.New("invalid signature: expected 128 hexadecimal digits; use the unmodified file")
	}
	copy(s[:], b)
	return nil
}

// EncodeText implements strict.TextEncoder.
func (s Signature) EncodeText() any { return hex.EncodeToString(s[:]) }

// JSONSchema implements strict.Schematic.
func (Signature) JSONSchema() map[string]any {
	return map[string]any{"type": "string", "pattern": "^[0-9A-Fa-f]{128}$", "description": "64 bytes in hexadecimal"}
}

// IsValidator reports whether the party can run a replica.
func (e *Entry) IsValidator() bool { return e.TLS != founding.Key{} }

// signedMessage returns the bytes that a party signs.
func (e *Entry) signedMessage() ([]byte, error) {
	text, err := strict.Canonical(*e)
	return append([]byte("edgebft/genesis-entry/v1\n"), text...), err
}

// NewEntry returns the signed entry of the party that owns the seed.
func NewEntry(seed Seed, chain int64, name, organisation string, validator bool) (*Entry, error) {
	if !strict.IsName(name) {
		return nil, fmt.Errorf("%q is not a valid name; use at most 64 lower-case letters, digits, '.', '_' and '-'", name)
	}
	if chain < 1 || chain > 1<<32-1 {
		return nil, fmt.Errorf("%d is not a valid chain ID (1 to 4294967295); copy it from the description", chain)
	}
	e := &Entry{Schema: 1, Chain: chain, Name: name, Organisation: organisation, Key: seed.Public()}
	if organisation == "" {
		e.Organisation = name
	}
	signer := seed
	if validator {
		v, err := seed.Validator()
		if err != nil {
			return nil, err
		}
		e.Key, e.TLS, e.Verify, e.Agree = v.Key, v.TLS, v.Verify, v.Agree
		signer = founding.ClockSeed(seed)
	}
	message, err := e.signedMessage()
	if err != nil {
		return nil, err
	}
	e.Signature = Signature(ed25519.Sign(ed25519.NewKeyFromSeed(signer[:]), message))
	return e, nil
}

// Encode returns the text of an entry.
func (e *Entry) Encode() ([]byte, error) { return yaml.Marshal(strict.Text(*e, nil)) }

// ReadEntry reads an entry file and verifies its signature.
func ReadEntry(path string) (*Entry, error) {
	doc, err := strict.Read(path)
	if err != nil {
		return nil, err
	}
	e := &Entry{Schema: 1, doc: doc}
	if err := doc.Decode(e); err != nil {
		return nil, err
	}
	return e, e.check()
}

func (e *Entry) check() error {
	message, err := e.signedMessage()
	if err != nil {
		return err
	}
	if !ed25519.Verify(e.Key[:], message, e.Signature[:]) {
		return e.doc.Errorf("signature", "invalid signature of %s: the entry was modified after signing; request it again", e.Name)
	}
	return nil
}
