// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// PassMS is the maximum lifetime of a pass, in ms of ledger time. A connection that was established with a pass stays
// open after the pass has expired.
const PassMS = 3_600_000

// Pass is a device's login credential for one specific broker. The MQTT user name is the device ID, and the password is
// the pass in base64url, signed with the device's or its owner's key. A provider or auditor of a service for the device
// signs with its own account key instead, and uses the user name from Party.
type Pass struct {
	// End is the expiry time (exclusive), in ms of ledger time.
	End uint64
	Sig market.Sig
}

// Party returns the MQTT user name of an account that provides or audits a service for a device, such as
// 13@00112233445566778899aabbccddeeff.
func Party(account uint64, device market.ID) string { return fmt.Sprintf("%d@%x", account, device) }

// ParseParty is the inverse of Party.
func ParseParty(user string) (account uint64, device market.ID, ok bool) {
	number, id, ok := strings.Cut(user, "@")
	account, err := strconv.ParseUint(number, 10, 64)
	if !ok || err != nil || account == 0 || len(id) != 2*len(device) {
		return 0, device, false
	}
	_, err = hex.Decode(device[:], []byte(id))
	return account, device, err == nil
}

// passMessage returns the bytes that a pass's signature covers.
func passMessage(chain uint32, device market.ID, broker [32]byte, address string, end uint64) []byte {
	b := binary.BigEndian.AppendUint32([]byte("BFTMKT/pass/v1"), chain)
	b = append(append(b, device[:]...), broker[:]...)
	return append(binary.BigEndian.AppendUint64(b, end), address...)
}

// NewPass returns a signed pass. broker is the broker's X25519 public key.
func NewPass(scheme protocols.AppScheme, seed [32]byte, chain uint32, device market.ID, broker [32]byte, end uint64) Pass {
	return NewBoundPass(scheme, seed, chain, device, broker, "", end)
}

// NewBoundPass is like [NewPass], but the pass is valid only at a broker with the given address. If the address is
// empty, the pass is valid at any address.
func NewBoundPass(
	scheme protocols.AppScheme, seed [32]byte, chain uint32, device market.ID, broker [32]byte, address string, end uint64,
) Pass {
	return Pass{end, market.Sig(scheme.Sign(seed, passMessage(chain, device, broker, address, end)))}
}

// Password encodes the pass as an MQTT password.
func (p Pass) Password() string {
	return base64.RawURLEncoding.EncodeToString(append(binary.BigEndian.AppendUint64(nil, p.End), p.Sig[:]...))
}

// ParsePass is the inverse of Pass.Password.
func ParsePass(text string) (p Pass, err error) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(b) != 8+len(p.Sig) {
		return p, errors.New("a device password must be 72 bytes in base64url: expiry time and signature")
	}
	return Pass{binary.BigEndian.Uint64(b), market.Sig(b[8:])}, nil
}

// SignedBy reports whether the given key signed the pass. It accepts a pass that is bound to the given broker address,
// and a pass that is bound to no address.
func (p Pass) SignedBy(
	scheme protocols.AppScheme, key market.Key, chain uint32, device market.ID, broker [32]byte, address string,
) bool {
	return scheme.Verify(key, passMessage(chain, device, broker, address, p.End), p.Sig[:]) ||
		scheme.Verify(key, passMessage(chain, device, broker, "", p.End), p.Sig[:])
}
