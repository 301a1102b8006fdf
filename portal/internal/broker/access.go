// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"crypto/ecdh"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strconv"
	"strings"
	"sync"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// Access authorises reading and publishing. It consults the ledger copy for every decision, so a payment takes effect
// as soon as the copy has executed it.
type Access struct {
	Ledger *ledger.Ledger
	// Key decrypts the credentials that buyers sealed to this broker.
	Key *ecdh.PrivateKey
	// Address is the advertised address of the broker, to which passwords are bound.
	Address string
	// Scheme verifies the signed passes (feed.Pass) with which devices log in.
	Scheme protocols.AppScheme
	// Clock estimates ledger time. Access expires by this estimate even while no clock ticks arrive, because the ledger
	// may still be running while the portal is partitioned from it. If the ledger itself was down, the estimate jumps
	// back when the ledger resumes, so buyers regain the lost time.
	Clock func() uint64
	// Done aborts the access checks that are waiting for a trusted ledger state: once Done is closed, those checks deny
	// access. Close Done before closing the broker.
	Done <-chan struct{}

	mu           sync.Mutex
	secretHashes map[credential]market.Hash
	publicCache  publicRights
}

// viewTrusted calls f with the ledger state, but first waits until that state is trusted, that is, known not to be
// forged. Denying access instead of waiting would disconnect subscribers and drop a provider's frames.
func (a *Access) viewTrusted(f func(*ledger.View)) { a.Ledger.ViewTrusted(a.Done, f) }

// credential is the cache key of a reader's secret. The secret is either encrypted to the broker in a purchase, or
// derived from the account's key (see feed.AccountPassword).
type credential struct {
	topic         market.ID
	buyer         uint64
	sealedSecret  string
	key           market.Key
	brokerAddress string
}

// maxSecretHashes bounds the cache of hashed secrets. Decrypting a credential takes 0.1 ms.
const maxSecretHashes = 1 << 16

// Session identifies a logged-in client. The zero value is an anonymous client.
type Session struct {
	// Account and Secret identify a reader. Secret is the SHA-256 of the reader's password.
	Account uint64
	Secret  market.Hash
	// Device and Key identify a device and the key that signed its login. If Account is also set, the client is a party
	// to one of the device's services, such as a provider or an auditor.
	Device market.ID
	Key    market.Key
}

// isParty reports whether the client logged in as a party to a device's service, such as a provider or an auditor.
func (s Session) isParty() bool { return s.Account != 0 && s.Device != market.ID{} }

var (
	errInvalidUserName = errors.New("the user name must be an account number, a device ID, or both joined by @")
	errNoAccess        = errors.New("this password gives no access now: access has expired, or starts with the next purchase")
	errDeviceLogin     = errors.New("unknown device, or its password has expired or has an invalid signature")
	errNotServiceParty = errors.New("the account is not a client, provider or verifier of a service for this device")
)

// Login authenticates a device, or an account that currently has access to any topic. An empty user name gives an
// anonymous session.
func (a *Access) Login(user, password string) (Session, error) {
	if user == "" {
		return Session{}, nil
	}
	var device market.ID
	if len(user) == 2*len(device) {
		if _, err := hex.Decode(device[:], []byte(user)); err != nil {
			return Session{}, errInvalidUserName
		}
		return a.loginDevice(device, password)
	}
	if account, device, ok := feed.ParseParty(user); ok {
		return a.loginParty(account, device, password)
	}
	account, err := strconv.ParseUint(user, 10, 64)
	if err != nil || account == 0 {
		return Session{}, errInvalidUserName
	}
	secret, err := seal.ParsePassword(password)
	if err != nil {
		return Session{}, err
	}
	s := Session{Account: account, Secret: sha256.Sum256(secret[:])}
	if !a.Holds(s) {
		return Session{}, errNoAccess
	}
	return s, nil
}

func (a *Access) loginDevice(id market.ID, password string) (Session, error) {
	var keys []market.Key
	a.viewTrusted(func(v *ledger.View) {
		if d, known := v.Device(id); known {
			owner, _ := v.Account(d.Owner)
			keys = []market.Key{d.Key, owner.Key}
		}
	})
	key, err := a.passSigner(password, id, keys)
	if err != nil {
		return Session{}, err
	}
	return Session{Device: id, Key: key}, nil
}

// passSigner decodes a password as a feed.Pass, and returns whichever of the given keys signed the pass.
func (a *Access) passSigner(password string, id market.ID, keys []market.Key) (market.Key, error) {
	p, err := feed.ParsePass(password)
	if err != nil {
		return market.Key{}, err
	}
	var chain uint32
	var now uint64
	a.viewTrusted(func(v *ledger.View) { chain, now = v.Chain(), a.now(v) })
	if p.End <= now || p.End-now > feed.PassMS {
		return market.Key{}, errDeviceLogin
	}
	for _, key := range keys {
		if p.SignedBy(a.Scheme, key, chain, id, [32]byte(a.Key.PublicKey().Bytes()), a.Address) {
			return key, nil
		}
	}
	return market.Key{}, errDeviceLogin
}

// now returns the later of the ledger's time and Clock's estimate.
func (a *Access) now(v *ledger.View) uint64 { return max(v.Now(), a.Clock()) }

// Now returns the ledger time against which access is checked for expiry.
func (a *Access) Now() (now uint64) {
	a.Ledger.View(func(v *ledger.View) { now = a.now(v) })
	return now
}

// heldGrant is an account's grant for a topic or a device.
type heldGrant struct {
	object market.ID
	market.Grant
}

// Holds reports whether a session currently has any access. A reader has access if its password is valid for at least
// one topic. A party to a service has access if it has a role in one of the device's services.
func (a *Access) Holds(s Session) bool {
	if s.isParty() {
		return a.readingsRole(s) != noRole || len(a.cameraRoles(s)) > 0
	}
	var list []heldGrant
	a.viewTrusted(func(v *ledger.View) {
		now := a.now(v)
		for _, object := range v.Held[s.Account] {
			if g, ok := v.Grant(object, s.Account); ok && g.Start <= now && now < g.End {
				list = append(list, heldGrant{object, g})
			}
		}
	})
	return a.passwordMatches(s, list) || len(a.hiredTopics(s)) > 0
}

// passwordMatches reports whether a reader's password is valid for one of the given grants.
func (a *Access) passwordMatches(s Session, list []heldGrant) bool {
	if len(list) > 0 && (a.hasAccountPassword(s, a.Address) || a.hasAccountPassword(s, "")) {
		return true
	}
	for i := range list {
		g := &list[i]
		secret := g.KeyHash
		if g.Purchase {
			secret = a.sealedSecretHash(credential{topic: g.object, buyer: s.Account, sealedSecret: g.Sealed})
		}
		if secret == s.Secret && secret != (market.Hash{}) {
			return true
		}
	}
	return false
}

// sealedSecretHash returns the SHA-256 of a credential's secret, or zero if it was not sealed to this broker.
func (a *Access) sealedSecretHash(c credential) market.Hash {
	return a.cachedSecretHash(c, func() (seal.Secret, error) {
		var chain uint32
		a.viewTrusted(func(v *ledger.View) { chain = v.Chain() })
		return seal.Open(a.Key, seal.Credential(chain, c.topic, c.buyer), []byte(c.sealedSecret))
	})
}

// MayRead reports whether a session may currently receive the messages of a topic.
func (a *Access) MayRead(s Session, topic string) bool {
	device, name, ok := feed.Split(topic)
	if !ok {
		return false
	}
	switch {
	case name == feed.Minute:
		return true
	case s.isParty() && name != feed.Live:
		return s.Device == device && a.cameraTopicRole(s, name) == auditorRole
	case s.isParty():
		part := a.readingsRole(s)
		return s.Device == device && (part == auditorRole || part == providerRole)
	case s.Device == device && a.isOwnerSession(s):
		return true
	}
	var list []heldGrant
	public := false
	a.viewTrusted(func(v *ledger.View) {
		id := feed.ID(v.Chain(), device, name)
		t, ok := v.Topic(id)
		if public = ok && t.Kind == market.Public; public || s.Account == 0 {
			return
		}
		now := a.now(v)
		// Look for both kinds of access grant. A purchase covers one topic, and an auction win covers the whole device.
		for _, object := range [2]market.ID{id, device} {
			if g, ok := v.Grant(object, s.Account); ok && g.Start <= now && now < g.End {
				list = append(list, heldGrant{object, g})
			}
		}
	})
	return public || a.passwordMatches(s, list) || name == feed.Live && a.hasHiredSensor(s, device)
}

// isOwnerSession reports whether a device session was signed by the device's current owner. The device's own key gives
// no access to paid readings, because the maker and former owners may have a copy of that key.
func (a *Access) isOwnerSession(s Session) (owns bool) {
	a.viewTrusted(func(v *ledger.View) {
		d, ok := v.Device(s.Device)
		owner, _ := v.Account(d.Owner)
		owns = ok && s.Key == owner.Key
	})
	return owns
}

// MayFollow reports whether a session may subscribe to a filter. Access is checked again for every message, so this
// check only gives clients an early error. The only wildcard that clients need, and may use, is "+" for the device ID.
func (a *Access) MayFollow(s Session, filter string) bool {
	if !strings.ContainsAny(filter, "+#") {
		return a.MayRead(s, filter)
	}
	name, all := strings.CutPrefix(filter, "+/")
	return all && !strings.ContainsAny(name, "+#") && (name == feed.Minute || s.Account != 0)
}

// MayPublish reports whether a session may publish on a topic. On a service's topics, only the active provider may
// publish. On a device's other topics, the device and its owner may publish.
func (a *Access) MayPublish(s Session, topic string) (may bool) {
	device, name, ok := feed.Split(topic)
	if !ok || s.Key == (market.Key{}) || s.Device != device {
		return false
	}
	if s.isParty() {
		if name == feed.Live || name == feed.Minute {
			return a.readingsRole(s) == providerRole
		}
		return a.cameraTopicRole(s, name) == providerRole
	}
	a.viewTrusted(func(v *ledger.View) {
		d, ok := v.Device(device)
		owner, _ := v.Account(d.Owner)
		may = ok && !d.Revoked && (s.Key == d.Key || s.Key == owner.Key) && !isReservedTopic(v, device, name)
	})
	return may
}
