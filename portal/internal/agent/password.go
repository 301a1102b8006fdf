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

var errInvalidAuctionKey = errors.New("the access key from the auction is invalid, or was sent to an earlier key of this account")

// hostsBroker reports whether a broker is the portal's own.
func (s *status) hostsBroker(at brokerInfo) bool {
	return s.Broker.Address != "" && s.Broker.Key == at.key
}

// locateBroker returns the given broker, with its address set to the address to dial. For the portal's own broker, the
// address that the portal advertises replaces the address from the seller's description.
func (s *status) locateBroker(at brokerInfo) brokerInfo {
	if s.hostsBroker(at) {
		at.address = s.Broker.Address
	}
	return at
}

// acceptsBoundPasswords reports whether a broker is known to accept passwords that are bound to its address.
func (s *status) acceptsBoundPasswords(ctx context.Context, c *client.Client, at brokerInfo) (bool, error) {
	if s.hostsBroker(at) {
		return s.Broker.BoundPasswords, nil
	}
	rules, err := fetchParam(ctx, c, market.RulesVersion)
	return rules >= deviceKeyRulesVersion, err
}

// password derives the account's password for a broker. The password is bound to the broker's address, unless the
// broker is the portal's own and accepts only unbound passwords.
func (s *buyerSession) password(at brokerInfo) (seal.Secret, error) {
	own, err := seal.AccountSecret(s.Key)
	if err != nil {
		return seal.Secret{}, err
	}
	broker, err := ecdh.X25519().NewPublicKey(at.key[:])
	if err != nil {
		return seal.Secret{}, err
	}
	if b := s.portalStatus.Broker; s.portalStatus.hostsBroker(at) && b.AccountPasswords && !b.BoundPasswords {
		at.address = ""
	}
	return feed.AccountPassword(own, broker, s.chainID, s.account.Number, at.address)
}

// credential returns the encrypted password to attach to a purchase. Older brokers need it, because they cannot derive
// the password.
//
// It returns nil if the purchase extends a running grant and the broker can derive passwords. The grant then keeps its
// old password, which an MQTT client may be using. An account that has replaced its key always gets a new credential.
func (s *buyerSession) credential(ctx context.Context, topic market.ID, at brokerInfo) ([]byte, error) {
	end, err := s.fetchAccessExpiry(ctx, topic)
	if err != nil && !isNotFound(err) {
		return nil, err
	}
	var buyer struct{ Keys struct{ First hash } }
	if err := getWithRetry(ctx, s.client, fmt.Sprintf("/v1/accounts/%d", s.account.Number), &buyer); err != nil {
		return nil, err
	}
	if end > s.portalStatus.Time && buyer.Keys.First == (hash{}) {
		if derives, err := s.portalStatus.acceptsBoundPasswords(ctx, s.client, at); derives || err != nil {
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
	return seal.Seal(broker, seal.Credential(s.chainID, topic, s.account.Number), secret)
}

// secretOf returns the secret for logging in under a grant. It prefers the access key won at auction, which is valid
// only for the grant from that auction's seller. Otherwise it returns the account's password.
func (s *buyerSession) secretOf(ctx context.Context, g grant, at brokerInfo) (seal.Secret, error) {
	if g.Purchase {
		return s.password(at)
	}
	own, err := seal.AccountSecret(s.Key)
	if err != nil {
		return seal.Secret{}, err
	}
	derives, err := s.portalStatus.acceptsBoundPasswords(ctx, s.client, at)
	if err != nil {
		return seal.Secret{}, err
	}
	derives = derives || s.portalStatus.hostsBroker(at) && s.portalStatus.Broker.AccountPasswords
	// A decoding error can be ignored, because seal.Open rejects partly decoded data.
	sealed, _ := base64.RawURLEncoding.DecodeString(strings.TrimRight(g.Sealed, "="))
	switch won, err := seal.Open(own, seal.Key(market.ID(g.Ref)), sealed); {
	case err == nil && (!derives || sha256.Sum256(won[:]) == g.KeyHash):
		return won, nil
	case !derives:
		return seal.Secret{}, errInvalidAuctionKey
	}
	return s.password(at)
}

// dialAndBoundAddresses returns the broker address to dial, and the address that login passes are bound to, if any.
func (s *brokerClient) dialAndBoundAddresses(ctx context.Context) (dial, bound string, err error) {
	var portal status
	if err := getWithRetry(ctx, s.client, "/v1/status", &portal); err != nil {
		return "", "", err
	}
	at := portal.locateBroker(s.brokerInfo)
	if binds, err := portal.acceptsBoundPasswords(ctx, s.client, at); !binds {
		return at.address, "", err
	}
	return at.address, at.address, nil
}
