// SPDX-License-Identifier: Apache-2.0

package software

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	offerFormat    = "edgebft/feature-offer/v1"
	offerValidity  = 7 * 24 * time.Hour
	noncesPerOffer = 256
	maxOfferBytes  = 1 << 20
)

// Offer is a manufacturer's (maker's) signed offer to unlock a device feature for a price. The device's owner accepts
// it by adding a signature, and sending the resulting market.FeatureUnlock transaction.
//
// A signature covers the sender's nonce, so the maker signs one variant of the transaction for each of the owner's next
// noncesPerOffer nonces. That is safe for the maker, because all variants grant the same expiry. The owner signs only
// the variant that it sends.
type Offer struct {
	Format  string `json:"format"`
	Chain   uint32 `json:"chain"`
	Device  ID     `json:"device"`
	Feature uint16 `json:"feature"`
	Price   uint64 `json:"price,string"`
	// Until is the feature's expiry after the purchase. Extends is its expiry at the time of the offer. Extends is not
	// signed; it only keeps an owner from accidentally buying two offers for the same period.
	Until   uint64 `json:"until,string"`
	Extends uint64 `json:"extends,string"`

	Owner      uint64   `json:"owner,string"`
	Fee        uint32   `json:"fee"`
	ValidUntil uint64   `json:"validUntil,string"`
	FirstNonce uint64   `json:"firstNonce,string"`
	Signatures [][]byte `json:"signatures"`
}

// Terms are the content of an offer.
type Terms struct {
	Feature uint16
	Price   uint64
	// Duration is how long the feature is unlocked, counted from now or from the end of the period already granted. 0
	// means forever.
	Duration time.Duration
}

type account struct {
	Key            Hash
	Nonce, Balance uint64 `json:",string"`
}

func (d *Device) fetchAccount(ctx context.Context, number uint64) (a account, err error) {
	err = d.portal.Get(ctx, fmt.Sprint("/v1/accounts/", number), &a)
	return a, err
}

// Offer signs an offer to the device's owner. It sends no transaction.
func (d *Device) Offer(ctx context.Context, makerKey [32]byte, t Terms) (*Offer, error) {
	maker, err := d.partyAccount(ctx, makerKey, "maker", d.Maker)
	if err != nil {
		return nil, err
	}
	owner, err := d.fetchAccount(ctx, d.Owner)
	if err != nil {
		return nil, err
	}
	status, err := d.portal.Status(ctx)
	if err != nil {
		return nil, err
	}
	f, err := d.Feature(ctx, t.Feature)
	if err != nil {
		return nil, err
	}
	if f.Granted == market.Forever {
		return nil, usageErrorf("feature %d of device %x is already granted permanently", t.Feature, d.ID)
	}
	o := &Offer{
		Format: offerFormat, Chain: status.Chain, Device: d.ID, Feature: t.Feature, Price: t.Price,
		Until: market.Forever, Extends: f.Granted, Owner: d.Owner, Fee: maker.Fee(), FirstNonce: owner.Nonce + 1,
	}
	if start := max(f.Now, f.Granted); t.Duration > 0 {
		o.Until = start + min(uint64(t.Duration.Milliseconds()), market.Forever-start)
	}
	o.ValidUntil = min(o.Until, f.Now+uint64(offerValidity.Milliseconds()))
	return o, o.sign(market.Signer{Role: market.RoleCounterparty, Account: d.Maker, Seed: makerKey})
}

func (o *Offer) sign(maker market.Signer) error {
	for i := range uint64(noncesPerOffer) {
		op, err := o.encodeTransaction(o.FirstNonce+i, maker)
		if err != nil {
			return err
		}
		o.Signatures = append(o.Signatures, lastSignature(op))
	}
	return nil
}

func (o *Offer) payload() *market.FeatureUnlock {
	return &market.FeatureUnlock{Device: market.ID(o.Device), Feature: o.Feature, Until: o.Until, Price: o.Price}
}

func (o *Offer) encodeTransaction(nonce uint64, signers ...market.Signer) ([]byte, error) {
	e := market.Envelope{Chain: o.Chain, Sender: o.Owner, Nonce: nonce, ValidUntil: o.ValidUntil, Fee: o.Fee}
	return market.Sign(auth.RealApp(), e, o.payload(), signers...)
}

func lastSignature(op []byte) []byte { return op[len(op)-len(market.Sig{}):] }

// ReadOffer reads a file with the JSON of an Offer. It does not verify the signatures.
func ReadOffer(file string) (*Offer, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	o, ok := decodeOffer(f)
	if !ok {
		return nil, usageErrorf("%s is not a valid offer: use the file from portal feature offer", file)
	}
	return o, nil
}

func decodeOffer(r io.Reader) (o *Offer, ok bool) {
	o = new(Offer)
	err := json.NewDecoder(io.LimitReader(r, maxOfferBytes)).Decode(o)
	return o, err == nil && o.Format == offerFormat && o.Price > 0
}
