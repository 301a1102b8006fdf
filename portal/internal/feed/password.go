// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"

	"github.com/edgebft/edgebft/portal/seal"
)

// AccountPassword returns the MQTT password for all of an account's grants, whichever secrets they were bought with.
// The account and the broker each derive it from their own X25519 key and the peer's, so neither has to store it.
//
// address is the broker's, as its portal advertises it. A seller who names the broker's key with another address thus
// receives a password that the broker rejects. An empty address gives the unbound password of older clients.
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
