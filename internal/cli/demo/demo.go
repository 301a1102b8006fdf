// SPDX-License-Identifier: Apache-2.0

// Package demo implements "portal demo": a local marketplace, or a federation of several, with simulated devices and
// users.
package demo

import (
	"context"
	"errors"
	"fmt"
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

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/portal"
)

// DefaultDir is the demo's directory if the command line specifies none.
const DefaultDir = "edgebft-demo"

// accessDuration is how long the winner of an auction may access a device. The demo's minimum bids depend on it:
// each minimum bid is at least a quarter of (hourly price × this duration).
const accessDuration = 30 * 24 * time.Hour

// appliances are the simulated household appliances, all in one street.
var appliances = []struct {
	title, owner        string
	lat, lon            int32 // 1/1000 degree
	minPrice, hourPrice uint64
	watts               func(time.Time) float64
}{
	{"Kitchen plug", "alice", 52520, 13405, 500, 2, kettleWatts},
	{"Washing machine", "alice", 52521, 13405, 900, 5, washerWatts},
	{"Heat pump", "bob", 52523, 13409, 2000, 10, heatPumpWatts},
	{"Garage plug", "bob", 52523, 13410, 400, 2, bicycleWatts},
	{"Solar inverter", "bob", 52524, 13408, 1500, 8, solarWatts},
}

type options struct {
	listen, protocol string
	lan              bool
	rules            portalcmd.RulesFlag
	siteCount        siteCountFlag
}

// Command returns the command "portal demo".
func Command(c *command.Env) *cobra.Command {
	var flags options
	cmd := &cobra.Command{
		Use: "demo [DIR]", Short: "run a local marketplace with simulated devices and users", Args: cobra.MaximumNArgs(1),
		Long: `Creates a demo marketplace, starts its validators, a portal with its MQTT broker and several simulated
devices, and prints the URL of the web page. Devices sell readings by the hour and at auction, camera providers
compete for a verified service, a battery pays a meter through a payment channel, and a farm controller buys
forecasts from a weather station. Simulated users also charge cars, trade energy, ship parcels and buy insurance.
See docs/marketplace/demo.md.

With --sites, several such marketplaces pay each other through a hub, and a payment waits through a cut uplink.
Each has its own subdirectory of DIR.

Press Ctrl-C to stop; rerun the command to resume. DIR defaults to ` + DefaultDir + `. All private keys are in DIR/keys.`,
		Example: "  edgebft portal demo --listen 127.0.0.1:8080\n  edgebft portal demo chain-demo --protocol chain\n" +
			"  edgebft portal demo sites-demo --sites 2",
	}
	f := cmd.Flags()
	f.StringVar(&flags.listen, "listen", "127.0.0.1:8080", "listen address of the web page and HTTP API; :8080 with --lan")
	f.StringVar(&flags.protocol, "protocol", "", "protocol of a new demo, such as quorum, chain, rbft or xpaxos (default pbft)")
	command.MarkShorthand(f, "protocol", "protocol")
	f.Var(&flags.rules, "rules", "version of the ledger rules; irreversibly raises an existing demo (default: the newest for a new demo)")
	f.Var(&flags.siteCount, "sites", "run a federation with 2 to 8 sites and a hub, on consecutive ports from --listen")
	f.BoolVar(&flags.lan, "lan", false, "serve page and broker to the local network over TLS, with a self-signed certificate")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if flags.lan && !f.Changed("listen") {
			flags.listen = ":8080"
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return portalcmd.ExitError(runInDir(ctx, c, append(args, DefaultDir)[0], flags))
	}
	return cmd
}

func runInDir(ctx context.Context, c *command.Env, dir string, flags options) error {
	host, _, err := net.SplitHostPort(flags.listen)
	if err != nil && flags.listen != "" {
		return command.UsageError{Err: fmt.Errorf("--listen: %q is not a valid address, such as 127.0.0.1:8080", flags.listen)}
	}
	var lan localNetwork
	if flags.lan {
		if lan.hosts, err = lanHosts(host); err != nil {
			return command.UsageError{Err: fmt.Errorf("--lan: %w", err)}
		}
	}
	ledgers, err := planLedgers(c, &lan, dir, flags)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return command.UsageError{Err: err}
	}
	unlock, err := lockDir(dir)
	if err != nil {
		return err
	}
	defer unlock()
	if flags.lan {
		if err := errors.Join(lan.ensureCertificate(dir, time.Now()), lan.trustCertificate()); err != nil {
			return err
		}
	}
	http.DefaultTransport = transport{http.DefaultTransport}
	if len(ledgers) > 1 {
		return runFederation(ctx, c, dir, ledgers)
	}
	return ledgers[0].run(ctx, func() { printAddress(c, ledgers[0], command.JSONFields{}) })
}

const lockFile = ".lock"

// lockDir prevents a second demo from running in dir. A second demo would replace the first demo's certificate, and
// would stop the first demo's validators on exit.
//
// lockDir locks the directory, because earlier releases check only that lock. It also locks a file, because a
// directory lock has no effect across NFS clients.
func lockDir(dir string) (unlock func(), _ error) {
	directory, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	file, err := disk.Lock(filepath.Join(dir, lockFile)) // nil on a file system without locks
	unlock = func() { _, _ = file.Close(), directory.Close() }
	if errors.Is(errors.Join(err, disk.TryLock(directory)), disk.ErrLocked) {
		unlock()
		return nil, fmt.Errorf("the demo in %s is already running; stop it, or use another directory and --listen address", dir)
	}
	return unlock, nil
}

// printAddress prints how to reach a ledger's portal. The parameter "result" holds additional fields for the JSON
// output.
func printAddress(c *command.Env, l *ledger, result command.JSONFields) {
	lan := l.lan
	if lan.leafCert != nil {
		result["urls"], result["certificate"], result["fingerprint"] = l.urls, lan.certFile, lan.fingerprint()
	}
	result["url"], result["keys"] = l.url(), l.keysDir()
	_ = c.PrintResult(result, "%s\n", l.url())
	if !c.Quiet {
		fmt.Fprintf(c.Err, "The marketplace is open; its users' keys are in %s. Press Ctrl-C to stop.\n", l.keysDir())
		if lan.leafCert != nil {
			lan.printInstructions(c.Err, l.urls)
		}
	}
}

// nonFatalTask wraps one component of the demo, so that its failure is logged and does not stop the other components.
// Failures are expected, because users may have sold or revoked any device.
func nonFatalTask(ctx context.Context, log *slog.Logger, name string, run func(context.Context) error) func() error {
	return func() error {
		if err := run(ctx); err != nil && ctx.Err() == nil {
			log.Warn("the demo continues without "+name, "reason", err)
		}
		return nil
	}
}

// runRegistrar opens accounts for invited users, and prints one invitation link at startup.
func runRegistrar(ctx context.Context, c *command.Env, dir, keys, url string, logger *slog.Logger) error {
	r := portal.Registrar{Portal: url, Logger: logger}
	key := filepath.Join(keys, "registrar"+founders.KeySuffix)
	var err error
	if r.Key, err = portalcmd.ReadSeed(key); err != nil {
		return err
	}
	if r.Guests, err = portalcmd.RedeemedInvitationsFile(key, filepath.Join(dir, portalcmd.LegacyInvitationsFile)); err != nil {
		return err
	}
	r.Ready = func() {
		code, err := r.Invitation(ctx, 24*time.Hour, 1200)
		if err == nil && !c.Quiet {
			fmt.Fprintf(c.Err, "Create your own account: %s\n", portalcmd.InvitationLink(url, code))
		}
	}
	return r.Run(ctx)
}

// runDevice runs appliances[i]. The device's key is generated at its first start.
func runDevice(ctx context.Context, i int, keys, url string, logger *slog.Logger) error {
	x := &appliances[i]
	d := portal.Device{Portal: url, Title: x.title, Lat: x.lat, Lon: x.lon, Least: x.minPrice, Hour: x.hourPrice, Logger: logger}
	h, err := loadHardware(keys, fmt.Sprintf("device-%d", i), x.owner)
	if err != nil {
		return err
	}
	record, err := resolveOwner(ctx, url, keys, &h)
	switch {
	case err != nil:
		return err
	case record.sold: // the device's new owner sets its prices
		d.Least, d.Hour = 0, 0
	default:
		d.Term = record.accessDuration()
	}
	d.Key, d.Maker, d.Owner, d.Signal = h.Key, h.Maker, h.Owner, x.watts
	return d.Run(ctx)
}

// loadHardware loads the private keys of a device, its maker and its owner.
func loadHardware(keys, name, owner string) (h portal.Hardware, err error) {
	h.Maker, h.Owner = new([32]byte), new([32]byte)
	if h.Key, err = loadOrCreateKey(keys, name); err != nil {
		return h, err
	}
	if *h.Maker, err = portalcmd.ReadSeed(filepath.Join(keys, "maker"+founders.KeySuffix)); err != nil {
		return h, err
	}
	*h.Owner, err = portalcmd.ReadSeed(filepath.Join(keys, owner+founders.KeySuffix))
	return h, err
}

// loadOrCreateKey reads a private key, or generates it on first use.
func loadOrCreateKey(keys, name string) ([32]byte, error) {
	path := filepath.Join(keys, name+founders.KeySuffix)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		seed, err := founders.NewSeed()
		if err != nil {
			return seed, err
		}
		return seed, seed.Write(path)
	}
	return portalcmd.ReadSeed(path)
}
