// SPDX-License-Identifier: Apache-2.0

package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// SettleReplacedChannels starts the settlement period of the channels that the account opened with an earlier key, for
// one transaction fee each. Until such a channel closes, it accepts only promises signed with the earlier key.
//
// The result lists all of these channels, including those that were already settling. After an error, it also includes
// those that remain open.
func (a *Account) SettleReplacedChannels(ctx context.Context) ([]*Channel, error) {
	var own struct{ Keys struct{ First string } }
	err := a.client.Get(ctx, fmt.Sprintf("/v1/accounts/%d", a.Number), &own)
	if err != nil || emptyIfZeroKey(own.Keys.First) == "" {
		return nil, err
	}
	key := fmt.Sprintf("%x", a.wallet.Scheme.Public(a.wallet.Seed))
	list, err := a.Channels(ctx)
	list = slices.DeleteFunc(list, func(c *Channel) bool {
		return cmp.Or(emptyIfZeroKey(c.PayerKey), own.Keys.First) == key
	})
	for _, c := range list {
		if c.State != "open" {
			continue
		}
		if failure := c.startSettling(ctx); failure != nil {
			err = errors.Join(err, fmt.Errorf("cannot settle channel %x of a replaced key: %w", c.ID, failure))
		}
	}
	return list, err
}

func emptyIfZeroKey(key string) string {
	if strings.Trim(key, "0") == "" {
		return ""
	}
	return key
}
