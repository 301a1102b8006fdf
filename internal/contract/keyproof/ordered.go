// SPDX-License-Identifier: Apache-2.0

package keyproof

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/base/merkle"
	"github.com/edgebft/edgebft/protocols"
)

// Operation is the prefix of the reserved operation that reads a key with its proof. The key follows the prefix. The
// replicas order this read like any other operation, so it needs neither followers nor certified blocks.
const Operation = "\x00edgebft/proof "

// Header is the first line of an Operation's result, in JSON. The value follows the newline. Results are part of the
// replicated state, so this encoding must never change.
type Header struct {
	Applied uint64 `json:"applied"` // number of applied operations, including this read
	Root    string `json:"root"`    // in hexadecimal
	Present bool   `json:"present"`
	Proof   *Proof `json:"proof"`
}

// EncodeResult returns the result of an Operation.
func EncodeResult(applied uint64, value []byte, p *Proof) []byte {
	root := Root(applied, merkle.Hash(p.TreeRoot))
	line, _ := json.Marshal(Header{applied, hex.EncodeToString(root[:]), value != nil, p}) // these types cannot fail
	return slices.Concat(line, []byte("\n"), value)
}

// DecodeResult parses the result of an Operation, without verifying it. The returned value is nil if the key is absent.
func DecodeResult(result []byte) (h Header, root protocols.Digest, value []byte, err error) {
	if len(result) == 0 {
		return h, root, nil, errors.New("only applications over an edgebft.Store have a proof per key")
	}
	line, value, found := bytes.Cut(result, []byte("\n"))
	if !found || json.Unmarshal(line, &h) != nil || h.Proof == nil || len(h.Root) != hex.EncodedLen(len(root)) {
		return h, root, nil, fmt.Errorf("the result %.64q is not a valid proof", result)
	}
	if !h.Present {
		value = nil
	}
	_, err = hex.Decode(root[:], []byte(h.Root))
	return h, root, value, err
}
