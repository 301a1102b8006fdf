// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// demoRecord is the state in which earlier runs left a device.
type demoRecord struct {
	Owner, Term uint64 `json:",string"`
	sold        bool
}

// demoFollowSale sets h.Owner to the key of the device's current owner, or to nil if the demo lacks that key.
func demoFollowSale(ctx context.Context, portalURL, keys string, h *portal.Hardware) (d demoRecord, err error) {
	c := client.New(portalURL)
	if err := c.Get(ctx, fmt.Sprintf("/v1/devices/%x", h.ID()), &d); err != nil {
		if p := (*client.Problem)(nil); errors.As(err, &p) && p.Status == http.StatusNotFound {
			return d, nil
		}
		return d, err
	}
	var owner struct{ Key string }
	if err := c.Get(ctx, fmt.Sprintf("/v1/accounts/%d", d.Owner), &owner); err != nil {
		return d, err
	}
	owns := func(seed founders.Seed) bool { return fmt.Sprintf("%x", [32]byte(seed.Public())) == owner.Key }
	if owns(*h.Owner) {
		return d, nil
	}
	d.sold, h.Owner = true, nil
	files, err := os.ReadDir(keys)
	for _, f := range files {
		if !strings.HasSuffix(f.Name(), founders.KeySuffix) {
			continue
		}
		if seed, err := seedIn(filepath.Join(keys, f.Name())); err == nil && owns(seed) {
			h.Owner = (*[32]byte)(&seed)
		}
	}
	return d, err
}

// demoPortFile stores the broker's port. Descriptions name it, and the demo cannot update that of a sold device.
const demoPortFile = "mqtt-port"

// demoBrokerAddress returns the listen address of the last run if it is free, and otherwise any port.
func demoBrokerAddress(dir, host string) string {
	if port, err := os.ReadFile(filepath.Join(dir, demoPortFile)); err == nil {
		if l, err := net.Listen("tcp", net.JoinHostPort(host, string(port))); err == nil && l.Close() == nil {
			return l.Addr().String()
		}
	}
	return net.JoinHostPort(host, "0")
}

func demoSaveBrokerPort(ctx context.Context, dir, portalURL string) error {
	var status struct{ Broker struct{ Address string } }
	if err := client.New(portalURL).Get(ctx, "/v1/status", &status); err != nil {
		return err
	}
	broker, err := url.Parse(status.Broker.Address)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, demoPortFile), []byte(broker.Port()), 0o600)
}

// topUp funds a seller's fees and collateral. Demos from before rules version 5 gave sellers no tokens.
func (t *demoTown) topUp(ctx context.Context, registrar [32]byte, account uint64) error {
	c := client.New(t.url)
	var x struct {
		Balance uint64 `json:",string"`
	}
	if err := c.Get(ctx, fmt.Sprintf("/v1/accounts/%d", account), &x); err != nil || x.Balance >= demoSellerTokens/2 {
		return err
	}
	from, err := c.Account(ctx, registrar)
	if err == nil {
		_, err = from.Send(ctx, &market.Transfer{To: account, Amount: demoSellerTokens - x.Balance})
	}
	return err
}
