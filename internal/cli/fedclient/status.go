// SPDX-License-Identifier: Apache-2.0

// Package fedclient implements the commands under "edgebft portal federation", using a portal's HTTP API. It validates
// each transaction before signing it, for two reasons: a rejected transaction still costs its fee, and a peer that was
// registered with wrong terms cannot be registered again.
package fedclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/portal/client"
)

func usageErrorf(format string, args ...any) error { return exit.Errorf(exit.Usage, format, args...) }

func hasStatus(err error, status int) bool {
	var p *client.Problem
	return errors.As(err, &p) && p.Status == status
}

// get fetches and decodes a federation route. Every portal that supports federations has these routes, so status 404 is
// reported as a wrong URL or an outdated portal.
func get[T any](ctx context.Context, c *client.Client, path string) (*T, error) {
	x := new(T)
	switch err := c.Get(ctx, path, x); {
	case hasStatus(err, http.StatusNotFound):
		return nil, usageErrorf("%s has no route %s; check the URL, or restart that portal with this release", c.URL(),
			path)
	case hasStatus(err, http.StatusConflict):
		return nil, usageErrorf("%s: %w", c.URL(), err)
	case err != nil:
		return nil, err
	}
	return x, nil
}

// getAllPages reads all pages of a list.
func getAllPages[T any](ctx context.Context, c *client.Client, path string) ([]T, error) {
	all := []T{}
	for after := "0"; after != ""; {
		page, err := get[struct {
			Items []T
			Next  string
		}](ctx, c, path+"?limit=500&after="+url.QueryEscape(after))
		if err != nil {
			return nil, err
		}
		all, after = append(all, page.Items...), page.Next
	}
	return all, nil
}

// Status returns the ledger's role, peers and uplink.
func Status(ctx context.Context, c *client.Client) (*fedapi.Federation, error) {
	return get[fedapi.Federation](ctx, c, "/v1/federation")
}

// Identity returns the unverified identity of a ledger. It fails if the ledger cannot take part in a federation.
func Identity(ctx context.Context, c *client.Client) (*fedapi.LedgerIdentity, error) {
	return get[fedapi.LedgerIdentity](ctx, c, "/v1/federation/identity")
}

// Payments returns the remote payments of an account, oldest first.
func Payments(ctx context.Context, c *client.Client, number uint64) ([]fedapi.RemotePayment, error) {
	if _, err := fetchAccount(ctx, c, number); err != nil {
		return nil, err
	}
	return getAllPages[fedapi.RemotePayment](ctx, c, fmt.Sprintf("/v1/accounts/%d/payments", number))
}

// Backlog returns the packets that a peer has not acknowledged.
func Backlog(ctx context.Context, c *client.Client, peer uint32) ([]fedapi.Packet, error) {
	if _, err := fetchPeerEntries(ctx, c, peer); err != nil {
		return nil, err
	}
	return getAllPages[fedapi.Packet](ctx, c, fmt.Sprint("/v1/federation/backlog/", peer))
}

// fetchPeerEntries returns the ledger's entries for a peer. There can be one entry for each chain id that the ledger
// has had.
func fetchPeerEntries(ctx context.Context, c *client.Client, peer uint32) ([]fedapi.Peer, error) {
	f, err := Status(ctx, c)
	if err != nil {
		return nil, err
	}
	rows := slices.DeleteFunc(f.Peers, func(p fedapi.Peer) bool { return p.Chain != peer })
	if len(rows) == 0 {
		return nil, usageErrorf("chain %d is not a peer of this ledger; edgebft portal federation status lists them",
			peer)
	}
	return rows, nil
}

type account struct {
	Balance uint64 `json:",string"`
	Open    uint64
}

func fetchAccount(ctx context.Context, c *client.Client, number uint64) (a account, err error) {
	if err = c.Get(ctx, fmt.Sprint("/v1/accounts/", number), &a); hasStatus(err, http.StatusNotFound) {
		err = usageErrorf("account %d does not exist; check the number", number)
	}
	return a, err
}

func (a account) canPay(amount uint64, fee uint32) bool {
	return a.Balance >= amount && a.Balance-amount >= uint64(fee)
}
