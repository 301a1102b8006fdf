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

// Access decides who may read and publish what, at the moment of the question. It asks the copy of the ledger each time, so that a
// payment counts as soon as the copy has it.
type Access struct {
	Ledger *ledger.Ledger
	// Key opens the credentials that buyers sealed.
	Key *ecdh.PrivateKey
	// Address is the advertised address of the broker, to which passwords are bound.
	Address string
	// Scheme checks the passes of devices.
	Scheme protocols.AppScheme
	// Clock estimates ledger time. Access ends by it while no ticks arrive, because the portal may merely be cut off. If
	// the ledger itself was down, the clock steps back afterwards, and buyers regain that time.
	Clock func() uint64
	// Done, when closed, denies the decisions that wait for a trusted state. Close it before closing the broker.
	Done <-chan struct{}

	mu     sync.Mutex
	opened map[credential]market.Hash
	public public
}

// view waits while the state may be forged. A denial would instead disconnect subscribers and drop a provider's frames.
func (a *Access) view(f func(*ledger.View)) { a.Ledger.ViewTrusted(a.Done, f) }

// credential identifies a secret: the one sealed in a purchase, or the password of an account's key.
type credential struct {
	topic   market.ID
	buyer   uint64
	sealed  string
	key     market.Key
	address string
}

// openedMost bounds the credentials whose secrets are remembered, as hashes; opening one takes 0.1 ms.
const openedMost = 1 << 16

// Session is somebody who has logged in. The zero value is anybody.
type Session struct {
	// Account and the SHA-256 of the password, for readers.
	Account uint64
	Secret  market.Hash
	// Device, and the key that it logged in with. With an Account it is somebody who provides its readings, or audits that.
	Device market.ID
	Key    market.Key
}

// party says whether the session is of somebody who provides or audits the readings of a device.
func (s Session) party() bool { return s.Account != 0 && s.Device != market.ID{} }

var (
	errUser   = errors.New("the user name must be an account number, a device ID, or both joined by @")
	errAccess = errors.New("this password gives no access now: access has expired, or starts with the next purchase")
	errDevice = errors.New("unknown device, or its password has expired or has an invalid signature")
	errParty  = errors.New("the account is not a client, provider or verifier of a service for this device")
)

// Login lets in who has access now to anything, or is a device. Without a user name anybody may come.
func (a *Access) Login(user, password string) (Session, error) {
	if user == "" {
		return Session{}, nil
	}
	var device market.ID
	if len(user) == 2*len(device) {
		if _, err := hex.Decode(device[:], []byte(user)); err != nil {
			return Session{}, errUser
		}
		return a.loginDevice(device, password)
	}
	if account, device, ok := feed.ParseParty(user); ok {
		return a.loginParty(account, device, password)
	}
	account, err := strconv.ParseUint(user, 10, 64)
	if err != nil || account == 0 {
		return Session{}, errUser
	}
	secret, err := seal.ParsePassword(password)
	if err != nil {
		return Session{}, err
	}
	s := Session{Account: account, Secret: sha256.Sum256(secret[:])}
	if !a.Holds(s) {
		return Session{}, errAccess
	}
	return s, nil
}

func (a *Access) loginDevice(id market.ID, password string) (Session, error) {
	var keys []market.Key
	a.view(func(v *ledger.View) {
		if d, known := v.Device(id); known {
			owner, _ := v.Account(d.Owner)
			keys = []market.Key{d.Key, owner.Key}
		}
	})
	key, err := a.signer(password, id, keys)
	if err != nil {
		return Session{}, err
	}
	return Session{Device: id, Key: key}, nil
}

// signer returns which of some keys signed the pass in a password.
func (a *Access) signer(password string, id market.ID, keys []market.Key) (market.Key, error) {
	p, err := feed.ParsePass(password)
	if err != nil {
		return market.Key{}, err
	}
	var chain uint32
	var now uint64
	a.view(func(v *ledger.View) { chain, now = v.Chain(), a.now(v) })
	if p.End <= now || p.End-now > feed.PassMS {
		return market.Key{}, errDevice
	}
	for _, key := range keys {
		if p.SignedBy(a.Scheme, key, chain, id, [32]byte(a.Key.PublicKey().Bytes()), a.Address) {
			return key, nil
		}
	}
	return market.Key{}, errDevice
}

// now is the ledger's time, or later.
func (a *Access) now(v *ledger.View) uint64 { return max(v.Now(), a.Clock()) }

// Now is the ledger's time as access ends by it.
func (a *Access) Now() (now uint64) {
	a.Ledger.View(func(v *ledger.View) { now = a.now(v) })
	return now
}

// held is a grant of somebody, to a topic or to a device.
type held struct {
	object market.ID
	market.Grant
}

// Holds says whether a reader has access to anything now with its password.
func (a *Access) Holds(s Session) bool {
	if s.party() {
		return a.partOf(s) != stranger || len(a.cameraParts(s)) > 0
	}
	var list []held
	a.view(func(v *ledger.View) {
		now := a.now(v)
		for _, object := range v.Held[s.Account] {
			if g, ok := v.Grant(object, s.Account); ok && g.Start <= now && now < g.End {
				list = append(list, held{object, g})
			}
		}
	})
	return a.opens(s, list) || len(a.hiredTopics(s)) > 0
}

// opens says whether the password of a reader is valid for one of its grants.
func (a *Access) opens(s Session, list []held) bool {
	if len(list) > 0 && (a.hasAccountPassword(s, a.Address) || a.hasAccountPassword(s, "")) {
		return true
	}
	for i := range list {
		g := &list[i]
		secret := g.KeyHash
		if g.Purchase {
			secret = a.open(credential{topic: g.object, buyer: s.Account, sealed: g.Sealed})
		}
		if secret == s.Secret && secret != (market.Hash{}) {
			return true
		}
	}
	return false
}

// open returns the SHA-256 of the secret in a credential, or zero if it was not for this broker.
func (a *Access) open(c credential) market.Hash {
	return a.hashOf(c, func() (seal.Secret, error) {
		var chain uint32
		a.view(func(v *ledger.View) { chain = v.Chain() })
		return seal.Open(a.Key, seal.Credential(chain, c.topic, c.buyer), []byte(c.sealed))
	})
}

// MayRead says whether somebody may have what comes on a topic now.
func (a *Access) MayRead(s Session, topic string) bool {
	device, name, ok := feed.Split(topic)
	if !ok {
		return false
	}
	switch {
	case name == feed.Minute:
		return true
	case s.party() && name != feed.Live:
		return s.Device == device && a.framesPart(s, name) == auditor
	case s.party():
		part := a.partOf(s)
		return s.Device == device && (part == auditor || part == provider)
	case s.Device == device && a.owns(s):
		return true
	}
	var list []held
	public := false
	a.view(func(v *ledger.View) {
		id := feed.ID(v.Chain(), device, name)
		t, ok := v.Topic(id)
		if public = ok && t.Kind == market.Public; public || s.Account == 0 {
			return
		}
		now := a.now(v)
		for _, object := range [2]market.ID{id, device} { // bought, or won with the whole device
			if g, ok := v.Grant(object, s.Account); ok && g.Start <= now && now < g.End {
				list = append(list, held{object, g})
			}
		}
	})
	return public || a.opens(s, list) || name == feed.Live && a.hires(s, device)
}

// owns reports whether a device session was signed by the device's current owner. The device's own key gives no access
// to paid readings, because the maker and former owners may have a copy.
func (a *Access) owns(s Session) (owns bool) {
	a.view(func(v *ledger.View) {
		d, ok := v.Device(s.Device)
		owner, _ := v.Account(d.Owner)
		owns = ok && s.Key == owner.Key
	})
	return owns
}

// MayFollow says whether somebody may subscribe to a filter. Every message is checked again, so this is for telling people early. One
// topic of all devices is a filter too; more than that nobody needs.
func (a *Access) MayFollow(s Session, filter string) bool {
	if !strings.ContainsAny(filter, "+#") {
		return a.MayRead(s, filter)
	}
	name, all := strings.CutPrefix(filter, "+/")
	return all && !strings.ContainsAny(name, "+#") && (name == feed.Minute || s.Account != 0)
}

// MayPublish admits the active provider to a service's topics, and the device and its owner to its other topics.
func (a *Access) MayPublish(s Session, topic string) (may bool) {
	device, name, ok := feed.Split(topic)
	if !ok || s.Key == (market.Key{}) || s.Device != device {
		return false
	}
	if s.party() {
		if name == feed.Live || name == feed.Minute {
			return a.partOf(s) == provider
		}
		return a.framesPart(s, name) == provider
	}
	a.view(func(v *ledger.View) {
		d, ok := v.Device(device)
		owner, _ := v.Account(d.Owner)
		may = ok && !d.Revoked && (s.Key == d.Key || s.Key == owner.Key) && !reserved(v, device, name)
	})
	return may
}
