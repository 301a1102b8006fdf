// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/founders"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// demoDir is the directory of a demo if none is given.
const demoDir = "edgebft-demo"

// demoDevices are in the houses of one street.
var demoDevices = []struct {
	title, owner string
	lat, lon     int32 // 1/1000 degree
	least, hour  uint64
}{
	{"Kitchen plug", "alice", 52520, 13405, 500, 500},
	{"Washing machine", "alice", 52521, 13405, 900, 600},
	{"Heat pump", "bob", 52523, 13409, 2000, 1200},
	{"Garage plug", "bob", 52523, 13410, 400, 300},
	{"Solar inverter", "bob", 52524, 13408, 1500, 900},
}

func portalDemoCommand(c *common) *cobra.Command {
	listen := "127.0.0.1:8080"
	cmd := &cobra.Command{
		Use: "demo [DIR]", Short: "run a local marketplace with simulated devices and users", Args: cobra.MaximumNArgs(1),
		Long: `Creates a demo marketplace, starts four validators, a portal with its MQTT broker and several simulated
devices, and prints the URL of the web page. Simulated users charge cars, trade energy, ship parcels and buy
insurance.

Press Ctrl-C to stop; rerun the command to resume. DIR defaults to ` + demoDir + `. All private keys are in DIR/keys.`,
		Example: "  edgebft portal demo --listen 127.0.0.1:8080",
	}
	cmd.Flags().StringVar(&listen, "listen", listen, "listen address of the web page and HTTP API")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return served(demo(ctx, c, append(args, demoDir)[0], listen))
	}
	return cmd
}

func demo(ctx context.Context, c *common, dir, listen string) (err error) {
	quiet := c.io()
	quiet.Out, quiet.JSON = io.Discard, false
	genesis, keys, cluster := filepath.Join(dir, founding.Name), filepath.Join(dir, "keys"), filepath.Join(dir, "cluster")
	if _, err := os.Stat(genesis); errors.Is(err, fs.ErrNotExist) {
		if err := lab.GenesisNew(quiet, dir, 4); err != nil {
			return err
		}
	}
	o := lab.ClusterOptions{Dir: cluster, Fsync: "always", Log: "info", Wait: 30 * time.Second, Portals: 1}
	if _, err := os.Stat(filepath.Join(cluster, node.ClusterFile)); errors.Is(err, fs.ErrNotExist) {
		o.Genesis, o.Keys = genesis, keys
	}
	if err := lab.ClusterUp(ctx, quiet, o); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, lab.ClusterDown(context.WithoutCancel(ctx), quiet, o))
	}()
	// Devices come back when the portal does, so nothing here has to end before the rest.
	all, ctx := errgroup.WithContext(ctx)
	logger := slog.New(slog.NewTextHandler(c.err, &slog.HandlerOptions{Level: slog.LevelWarn}))
	all.Go(func() error {
		return portal.Serve(ctx, portal.Options{
			Dir: filepath.Join(cluster, deploy.PortalName(0)), Catalog: node.CatalogOf(c.own), Listen: listen,
			MQTT: demoBrokerAddress(dir), Logger: logger,
			Reads: 1000, Streams: 100, // everybody has the same address here
			Ready: func(address string) {
				url := "http://" + address
				_ = c.result(fields{"url": url, "keys": keys}, "%s\n", url)
				if !c.quiet {
					fmt.Fprintf(c.err, "The marketplace is open; its users' keys are in %s. Press Ctrl-C to stop.\n", keys)
				}
				all.Go(func() error { return demoRegistrar(ctx, c, dir, keys, url, logger) })
				all.Go(func() error { return demoMarkets(ctx, c, dir, keys, url, logger) })
				all.Go(demoPart(ctx, logger, "saving the broker's port", func(ctx context.Context) error {
					return demoSaveBrokerPort(ctx, dir, url)
				}))
				for i := range demoDevices {
					all.Go(demoPart(ctx, logger, demoDevices[i].title, func(ctx context.Context) error {
						return demoDevice(ctx, i, keys, url, logger)
					}))
				}
			},
		})
	})
	return all.Wait()
}

// demoPart logs the failure of one part and lets the rest continue, since users may have sold or revoked anything.
func demoPart(ctx context.Context, log *slog.Logger, name string, run func(context.Context) error) func() error {
	return func() error {
		if err := run(ctx); err != nil && ctx.Err() == nil {
			log.Warn("the demo continues without "+name, "reason", err)
		}
		return nil
	}
}

// demoRegistrar lets newcomers in, and prints a first invitation.
func demoRegistrar(ctx context.Context, c *common, dir, keys, url string, logger *slog.Logger) error {
	r := portal.Registrar{Portal: url, Logger: logger}
	key := filepath.Join(keys, "registrar"+founders.KeySuffix)
	var err error
	if r.Key, err = seedIn(key); err != nil {
		return err
	}
	if r.Guests, err = guestsOf(key, filepath.Join(dir, guestsFile)); err != nil {
		return err
	}
	r.Ready = func() {
		code, err := r.Invitation(ctx, 24*time.Hour, 1200)
		if err == nil && !c.quiet {
			fmt.Fprintf(c.err, "Create your own account: %s\n", invitationLink(url, code))
		}
	}
	return r.Run(ctx)
}

// demoDevice runs one of the devices, whose key is made at its first start.
func demoDevice(ctx context.Context, i int, keys, url string, logger *slog.Logger) error {
	x := &demoDevices[i]
	d := portal.Device{Portal: url, Title: x.title, Lat: x.lat, Lon: x.lon, Least: x.least, Hour: x.hour, Logger: logger}
	h, err := demoHardware(keys, fmt.Sprintf("device-%d", i), x.owner)
	if err != nil {
		return err
	}
	now, err := demoFollowSale(ctx, url, keys, &h)
	switch {
	case err != nil:
		return err
	case now.sold: // the new owner sets the terms
		d.Least, d.Hour = 0, 0
	case now.Term == 0:
		d.Term = 30 * 24 * time.Hour
	}
	d.Key, d.Maker, d.Owner = h.Key, h.Maker, h.Owner
	return d.Run(ctx)
}

// demoHardware has the keys of a device, its maker and its owner.
func demoHardware(keys, name, owner string) (h portal.Hardware, err error) {
	h.Maker, h.Owner = new([32]byte), new([32]byte)
	if h.Key, err = demoKey(keys, name); err != nil {
		return h, err
	}
	if *h.Maker, err = seedIn(filepath.Join(keys, "maker"+founders.KeySuffix)); err != nil {
		return h, err
	}
	*h.Owner, err = seedIn(filepath.Join(keys, owner+founders.KeySuffix))
	return h, err
}

// demoKey reads a key, which is made at its first use.
func demoKey(keys, name string) ([32]byte, error) {
	path := filepath.Join(keys, name+founders.KeySuffix)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		seed, err := founders.NewSeed()
		if err != nil {
			return seed, err
		}
		return seed, seed.Write(path)
	}
	return seedIn(path)
}
