// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// deviceRecord is a device's state on the ledger, as earlier runs of the demo left it.
type deviceRecord struct {
	Owner, Term uint64 `json:",string"`
	sold        bool
}

// accessDuration returns how long an auction's winner may access the device. If the owner has edited the duration, it
// returns the edited value. If the recorded duration is unset or is four hours (the default of earlier releases), it
// returns accessDuration.
func (d deviceRecord) accessDuration() time.Duration {
	if term := time.Duration(d.Term) * time.Millisecond; term != 0 && term != 4*time.Hour {
		return term
	}
	return accessDuration
}

// resolveOwner sets h.Owner to the key of the device's current owner, or to nil if the demo lacks that key.
func resolveOwner(ctx context.Context, portalURL, keys string, h *portal.Hardware) (d deviceRecord, err error) {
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
		if seed, err := portalcmd.ReadSeed(filepath.Join(keys, f.Name())); err == nil && owns(seed) {
			h.Owner = (*[32]byte)(&seed)
		}
	}
	return d, err
}

// verifierStateFile returns the path of a verifier's state file. A demo of release 0.3 has two files, one per
// camera, so the second file is merged into the first. No record may be lost: a lost observation leaves an epoch
// unpaid, and a verifier that loses a sealed vote cannot reveal it and is fined.
func verifierStateFile(keys, name string) (string, error) {
	first, second := filepath.Join(keys, name+"-camera-0.json"), filepath.Join(keys, name+"-camera-1.json")
	if _, err := os.Stat(second); errors.Is(err, fs.ErrNotExist) {
		return first, nil
	}
	var merged []string
	for _, path := range []string{first, second} {
		var records []json.RawMessage
		text, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(text, &records)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return first, fmt.Errorf("%s: %w", path, err)
		}
		for _, r := range records {
			if !slices.Contains(merged, string(r)) { // an interrupted merge leaves records in both files
				merged = append(merged, string(r))
			}
		}
	}
	if err := disk.Replace(first, []byte("["+strings.Join(merged, ",")+"]")); err != nil {
		return first, err
	}
	return first, os.Remove(second)
}

// brokerPortFile stores the broker's port across runs. Device descriptions contain the port, and the demo cannot
// update the description of a sold device.
const brokerPortFile = "mqtt-port"

// brokerAddress returns the MQTT broker's listen address. It uses the port of the last run if that port is free,
// and port 0 (any free port) otherwise.
func brokerAddress(dir, host string) string {
	if port, err := os.ReadFile(filepath.Join(dir, brokerPortFile)); err == nil {
		if l, err := net.Listen("tcp", net.JoinHostPort(host, string(port))); err == nil && l.Close() == nil {
			return l.Addr().String()
		}
	}
	return net.JoinHostPort(host, "0")
}

func saveBrokerPort(ctx context.Context, dir, portalURL string) error {
	var status struct{ Broker struct{ Address string } }
	if err := client.New(portalURL).Get(ctx, "/v1/status", &status); err != nil {
		return err
	}
	broker, err := url.Parse(status.Broker.Address)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, brokerPortFile), []byte(broker.Port()), 0o600)
}

// topUpSeller funds a seller's fees and collateral. Demos from before rules version 5 gave sellers no tokens.
func (t *town) topUpSeller(ctx context.Context, registrar [32]byte, account uint64) error {
	c := client.New(t.url)
	var x struct {
		Balance uint64 `json:",string"`
	}
	if err := c.Get(ctx, fmt.Sprintf("/v1/accounts/%d", account), &x); err != nil || x.Balance >= sellerTokens/2 {
		return err
	}
	from, err := c.Account(ctx, registrar)
	if err == nil {
		_, err = from.Send(ctx, &market.Transfer{To: account, Amount: sellerTokens - x.Balance})
	}
	return err
}
