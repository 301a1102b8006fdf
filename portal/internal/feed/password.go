// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"

	"github.com/edgebft/edgebft/portal/seal"
)

// AccountPassword returns an MQTT password that is valid for all of an account's grants, regardless of the secrets with
// which those grants were bought. The account and the broker each derive the password by X25519 key agreement, so
// neither has to store it.
//
// The password also depends on the address that the portal advertises for the broker. A seller who advertises the
// broker's key under another address therefore captures only a password that the real broker rejects. An empty address
// gives the address-independent password that older clients use.
func AccountPassword(own *ecdh.PrivateKey, peer *ecdh.PublicKey, chain uint32, account uint64, address string,
) (seal.Secret, error) {
	shared, err := own.ECDH(peer)
	if err != nil {
		return seal.Secret{}, err
	}
	info := binary.BigEndian.AppendUint32([]byte("edgebft/account-password/v1"), chain)
	info = binary.BigEndian.AppendUint64(info, account)
	b, err := hkdf.Key(sha256.New, shared, nil, string(info)+address, len(seal.Secret{}))
	if err != nil {
		return seal.Secret{}, err
	}
	return seal.Secret(b), nil
}
