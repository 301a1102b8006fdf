// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"crypto/sha256"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/workloads/market"
)

// hasAccountPassword reports whether a session logged in with the feed.AccountPassword of its account's current key.
func (a *Access) hasAccountPassword(s Session, address string) bool {
	c, chain := credential{buyer: s.Account, brokerAddress: address}, uint32(0)
	a.viewTrusted(func(v *ledger.View) {
		account, _ := v.Account(s.Account)
		c.key, chain = account.Key, v.Chain()
	})
	hash := a.cachedSecretHash(c, func() (seal.Secret, error) {
		peer, err := seal.AccountKey(c.key)
		if err != nil {
			return seal.Secret{}, err
		}
		return feed.AccountPassword(a.Key, peer, chain, s.Account, address)
	})
	return hash == s.Secret && hash != market.Hash{}
}

// isKeyReplaced reports whether a device's session was signed with a key that no longer belongs to the device or to its
// owner.
func (a *Access) isKeyReplaced(s Session) (replaced bool) {
	a.viewTrusted(func(v *ledger.View) {
		d, ok := v.Device(s.Device)
		owner, _ := v.Account(d.Owner)
		replaced = ok && !s.isParty() && s.Key != d.Key && s.Key != owner.Key
	})
	return replaced
}

// cachedSecretHash returns the cached SHA-256 of a credential's secret, or zero if the secret cannot be computed.
func (a *Access) cachedSecretHash(c credential, secret func() (seal.Secret, error)) market.Hash {
	a.mu.Lock()
	h, ok := a.secretHashes[c]
	a.mu.Unlock()
	if ok {
		return h
	}
	if s, err := secret(); err == nil {
		h = sha256.Sum256(s[:])
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.secretHashes == nil || len(a.secretHashes) >= maxSecretHashes {
		a.secretHashes = make(map[credential]market.Hash)
	}
	a.secretHashes[c] = h
	return h
}
