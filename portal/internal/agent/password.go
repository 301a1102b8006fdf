// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/ecdh"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/workloads/market"
)

var errWonKey = errors.New("the access key from the auction is invalid, or was sent to an earlier key of this account")

// hosts reports whether a broker is the portal's own.
func (s *status) hosts(at brokerInfo) bool { return s.Broker.Address != "" && s.Broker.Key == at.key }

// locate prefers the portal's address for its own broker to the address in a seller's description.
func (s *status) locate(at brokerInfo) brokerInfo {
	if s.hosts(at) {
		at.address = s.Broker.Address
	}
	return at
}

// bindsPasswords reports whether a broker is known to accept passwords that are bound to its address.
func (s *status) bindsPasswords(ctx context.Context, c *client.Client, at brokerInfo) (bool, error) {
	if s.hosts(at) {
		return s.Broker.BoundPasswords, nil
	}
	rules, err := param(ctx, c, market.RulesVersion)
	return rules >= deviceKeyRules, err
}

// password returns the account's password at a broker. It is bound to the address, except at the portal's own broker
// if that accepts only the unbound form.
func (s *buyerSession) password(at brokerInfo) (seal.Secret, error) {
	own, err := seal.AccountSecret(s.Key)
	if err != nil {
		return seal.Secret{}, err
	}
	broker, err := ecdh.X25519().NewPublicKey(at.key[:])
	if err != nil {
		return seal.Secret{}, err
	}
	if b := s.portal.Broker; s.portal.hosts(at) && b.AccountPasswords && !b.BoundPasswords {
		at.address = ""
	}
	return feed.AccountPassword(own, broker, s.chain, s.account.Number, at.address)
}

// credential returns the encrypted password to attach to a purchase, because an older broker cannot derive the
// password. When a running grant is extended, it returns nil where possible: the grant then keeps its credential, which
// an MQTT client may be using. An account that has replaced its key always gets a new credential.
func (s *buyerSession) credential(ctx context.Context, topic market.ID, at brokerInfo) ([]byte, error) {
	end, err := s.accessEnd(ctx, topic)
	if err != nil && !isNotFound(err) {
		return nil, err
	}
	var buyer struct{ Keys struct{ First hash } }
	if err := getWithRetry(ctx, s.client, fmt.Sprintf("/v1/accounts/%d", s.account.Number), &buyer); err != nil {
		return nil, err
	}
	if end > s.portal.Time && buyer.Keys.First == (hash{}) {
		if derives, err := s.portal.bindsPasswords(ctx, s.client, at); derives || err != nil {
			return nil, err
		}
	}
	secret, err := s.password(at)
	if err != nil {
		return nil, fmt.Errorf("cannot encrypt to the broker's key: %w", err)
	}
	broker, err := ecdh.X25519().NewPublicKey(at.key[:])
	if err != nil {
		return nil, err
	}
	return seal.Seal(broker, seal.Credential(s.chain, topic, s.account.Number), secret)
}

// secretOf returns the secret for logging in under a grant. It prefers a key won at auction, which is valid only for
// that seller's grant, to the account's password.
func (s *buyerSession) secretOf(ctx context.Context, g grant, at brokerInfo) (seal.Secret, error) {
	if g.Purchase {
		return s.password(at)
	}
	own, err := seal.AccountSecret(s.Key)
	if err != nil {
		return seal.Secret{}, err
	}
	derives, err := s.portal.bindsPasswords(ctx, s.client, at)
	if err != nil {
		return seal.Secret{}, err
	}
	derives = derives || s.portal.hosts(at) && s.portal.Broker.AccountPasswords
	// seal.Open rejects partly decoded data
	sealed, _ := base64.RawURLEncoding.DecodeString(strings.TrimRight(g.Sealed, "="))
	switch won, err := seal.Open(own, seal.Key(market.ID(g.Ref)), sealed); {
	case err == nil && (!derives || sha256.Sum256(won[:]) == g.KeyHash):
		return won, nil
	case !derives:
		return seal.Secret{}, errWonKey
	}
	return s.password(at)
}

// addresses returns the broker address to dial, and the address that login passes are bound to, if any.
func (s *brokerClient) addresses(ctx context.Context) (dial, bound string, err error) {
	var portal status
	if err := getWithRetry(ctx, s.client, "/v1/status", &portal); err != nil {
		return "", "", err
	}
	at := portal.locate(s.brokerInfo)
	if binds, err := portal.bindsPasswords(ctx, s.client, at); !binds {
		return at.address, "", err
	}
	return at.address, at.address, nil
}
