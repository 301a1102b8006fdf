// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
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
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/internal/system/netaddr"
	"github.com/edgebft/edgebft/portal"
)

// demoDir is the directory of a demo if none is given.
const demoDir = "edgebft-demo"

// demoTerm is the access that an auction sells. Minimum bids are at least a quarter of its cost by the hour.
const demoTerm = 30 * 24 * time.Hour

// demoDevices are in the houses of one street.
var demoDevices = []struct {
	title, owner string
	lat, lon     int32 // 1/1000 degree
	least, hour  uint64
	watts        func(time.Time) float64
}{
	{"Kitchen plug", "alice", 52520, 13405, 500, 2, demoKettle},
	{"Washing machine", "alice", 52521, 13405, 900, 5, demoWasher},
	{"Heat pump", "bob", 52523, 13409, 2000, 10, demoHeatPump},
	{"Garage plug", "bob", 52523, 13410, 400, 2, demoBicycle},
	{"Solar inverter", "bob", 52524, 13408, 1500, 8, demoSolar},
}

type demoFlags struct {
	listen, protocol string
	lan              bool
	rules            rulesFlag
}

func portalDemoCommand(c *common) *cobra.Command {
	var flags demoFlags
	cmd := &cobra.Command{
		Use: "demo [DIR]", Short: "run a local marketplace with simulated devices and users", Args: cobra.MaximumNArgs(1),
		Long: `Creates a demo marketplace, starts its validators, a portal with its MQTT broker and several simulated
devices, and prints the URL of the web page. Devices sell readings by the hour and at auction, camera providers
compete for a verified service, and a battery pays a meter through a payment channel. Simulated users also charge
cars, trade energy, ship parcels and buy insurance. See docs/marketplace/demo.md.

Press Ctrl-C to stop; rerun the command to resume. DIR defaults to ` + demoDir + `. All private keys are in DIR/keys.`,
		Example: "  edgebft portal demo --listen 127.0.0.1:8080\n  edgebft portal demo chain-demo --protocol chain",
	}
	f := cmd.Flags()
	f.StringVar(&flags.listen, "listen", "127.0.0.1:8080", "listen address of the web page and HTTP API; :8080 with --lan")
	f.StringVar(&flags.protocol, "protocol", "", "protocol of a new demo, such as quorum, chain, rbft or xpaxos (default pbft)")
	markShorthand(f, "protocol", "protocol")
	f.Var(&flags.rules, "rules", "version of the ledger rules; irreversibly raises an existing demo (default: the newest for a new demo)")
	f.BoolVar(&flags.lan, "lan", false, "serve page and broker to the local network over TLS, with a self-signed certificate")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if flags.lan && !f.Changed("listen") {
			flags.listen = ":8080"
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return served(demo(ctx, c, append(args, demoDir)[0], flags))
	}
	return cmd
}

func demo(ctx context.Context, c *common, dir string, flags demoFlags) (err error) {
	quiet := c.io()
	quiet.Out, quiet.JSON = io.Discard, false
	keys, catalog := filepath.Join(dir, "keys"), node.CatalogOf(c.own)
	host, _, err := net.SplitHostPort(flags.listen)
	if err != nil && flags.listen != "" {
		return usageError{fmt.Errorf("--listen: %q is not a valid address, such as 127.0.0.1:8080", flags.listen)}
	}
	lan, brokerHost := demoLAN{}, "127.0.0.1"
	if flags.lan {
		if lan.hosts, err = lanHosts(host); err != nil {
			return usageError{fmt.Errorf("--lan: %w", err)}
		}
		brokerHost = lan.hosts[0].String()
	}
	o, size, err := demoPlan(catalog, dir, flags.protocol)
	if err == nil && size > 0 {
		err = lab.GenesisNewWithRules(quiet, dir, size, uint8(flags.rules))
	}
	if err != nil {
		return err
	}
	// A second demo would replace the first one's certificate, and stop its validators when it exits.
	lock, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if errors.Is(disk.TryLock(lock), disk.ErrLocked) {
		return fmt.Errorf("the demo in %s is already running; stop it, or use another directory and --listen address", dir)
	}
	if flags.lan {
		if err := errors.Join(lan.certify(dir, time.Now()), lan.trust()); err != nil {
			return err
		}
	}
	http.DefaultTransport = demoTransport{http.DefaultTransport}
	validators, names := &demoValidators{dir: o.Dir, catalog: catalog}, new(demoNames)
	if err := lab.ClusterUp(ctx, quiet, o); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, lab.ClusterDown(context.WithoutCancel(ctx), quiet, o))
	}()
	if err := demoRaiseRules(ctx, quiet, catalog, dir, int(flags.rules)); err != nil {
		return err
	}
	// Devices come back when the portal does, so nothing here has to end before the rest.
	all, ctx := errgroup.WithContext(ctx)
	logger := slog.New(slog.NewTextHandler(c.err, &slog.HandlerOptions{Level: slog.LevelWarn}))
	samples := &demoSamples{keys: keys, log: logger}
	all.Go(func() error {
		return portal.Serve(ctx, portal.Options{
			Dir: filepath.Join(o.Dir, deploy.PortalName(0)), Catalog: catalog, Listen: flags.listen, Logger: logger,
			MQTT: demoBrokerAddress(dir, brokerHost), Certificate: lan.certificate, Key: lan.key,
			SetValidator: validators.set, AccountName: names.of, IdleTick: demoIdleTick, SampleDevice: samples.next,
			SaveEvery: 5 * time.Minute,    // after a crash, the validators supply the blocks since then
			Reads:     1000, Streams: 100, // everybody has the same address here
			Ready: func(address string) {
				url := demoAnnounce(c, &lan, address, keys)
				all.Go(demoPart(ctx, logger, "account names", func(ctx context.Context) error {
					return names.follow(ctx, keys, url)
				}))
				all.Go(func() error { return demoRegistrar(ctx, c, dir, keys, url, logger) })
				all.Go(func() error { return demoMarkets(ctx, c, dir, keys, url, logger) })
				all.Go(demoPart(ctx, logger, "slower ticks while idle", func(ctx context.Context) error {
					return demoPermitIdleTicks(ctx, keys, url)
				}))
				all.Go(demoPart(ctx, logger, "saving the broker's port", func(ctx context.Context) error {
					return demoSaveBrokerPort(ctx, dir, url)
				}))
				all.Go(demoPart(ctx, logger, "sample devices", func(ctx context.Context) error {
					return samples.run(ctx, url)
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

// demoAnnounce prints how to reach the portal that listens at an address, and returns its URL.
func demoAnnounce(c *common, lan *demoLAN, address, keys string) string {
	urls, result := []string{netaddr.URL("http", address)}, fields{"keys": keys}
	if lan.leaf != nil {
		urls = lan.urls(address)
		result["urls"], result["certificate"], result["fingerprint"] = urls, lan.certificate, lan.fingerprint()
	} else if host, port, _ := net.SplitHostPort(address); net.ParseIP(host).IsUnspecified() {
		urls[0] = "http://127.0.0.1:" + port
	}
	result["url"] = urls[0]
	_ = c.result(result, "%s\n", urls[0])
	if !c.quiet {
		fmt.Fprintf(c.err, "The marketplace is open; its users' keys are in %s. Press Ctrl-C to stop.\n", keys)
		if lan.leaf != nil {
			lan.explain(c.err, urls)
		}
	}
	return urls[0]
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
	default:
		d.Term = now.auctionTerm()
	}
	d.Key, d.Maker, d.Owner, d.Signal = h.Key, h.Maker, h.Owner, x.watts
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
