// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/gcpacer"
	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/portal"
)

// ServeCommand returns the command "portal serve".
func ServeCommand(c *command.Env) *cobra.Command {
	var o portal.Options
	cmd := &cobra.Command{
		Use: "serve [DIR]", Short: "serve the marketplace of a cluster over HTTP", Args: cobra.MaximumNArgs(1),
		Long: `Follows and verifies a cluster's certified blocks, and serves the HTTP API at /v1 (described in
/openapi.json). Private keys stay with their owners. DIR is a portal directory or a cluster directory; a cluster
directory selects the cluster's first portal. DIR defaults to ` + command.DefaultClusterDir + `.

With --follow, blocks and transactions pass through a follower on this machine, and the portal dials no validator. It
still verifies every block. While the uplink is down, it answers reads and shows their age.

With --mosquitto, your own Mosquitto broker (2.0 or later) distributes the readings. Only the portal connects to it.
Add to mosquitto.conf:

  listener 1884 127.0.0.1
  plugin /usr/lib/x86_64-linux-gnu/mosquitto_dynamic_security.so
  plugin_opt_config_file /etc/mosquitto/dynamic-security.json

Create the JSON file with: mosquitto_ctrl dynsec init /etc/mosquitto/dynamic-security.json admin`,
		Example: "  edgebft portal serve edgebft-cluster --listen 127.0.0.1:8080\n" +
			"  edgebft portal serve edgebft-cluster/portal-1 --follow http://127.0.0.1:9200",
	}
	f := cmd.Flags()
	f.StringVar(&o.Listen, "listen", "127.0.0.1:8080", "listen address")
	f.StringVar(&o.Certificate, "tls-certificate", "", "certificate file (PEM) for HTTPS")
	f.StringVar(&o.Key, "tls-key", "", "private key file (PEM) of the certificate")
	f.StringVar(&o.Name, "name", "", "public host name, if not in the certificate: portal.example or portal.example:8443")
	f.StringVar(&o.MQTT, "mqtt", "127.0.0.1:1883", "listen address of the MQTT broker for readings; empty disables it")
	f.StringVar(&o.MQTTName, "mqtt-name", "", "advertised broker address, if different from --mqtt: mqtts://plug.example:8883")
	mosquitto := f.String("mosquitto", "", "Mosquitto URL with its admin user: mqtt://admin@127.0.0.1:1884, or mqtts:// for a remote broker")
	password := f.String("mosquitto-password", "", "file with the Mosquitto admin password")
	f.BoolVar(&o.Reserve, "no-clock", false, "do not advance ledger time; another portal or \"portal clock\" must do so")
	command.AddFlagAlias(f, "no-clock", "reserve")
	follower := f.String("follow", "", "HTTP address of a leaf or relay to use instead of the validators; implies --no-clock")
	peers := f.StringSlice("peer", nil, "URL of a portal from which to copy missing device descriptions (repeatable)")
	hubs := f.StringSlice("hub", nil, "URL of a portal of the federation's hub, to relay payments (repeatable, preferred first)")
	f.StringVar(&o.HubCA, "hub-ca", "", "certificate file (PEM) of the hub's portals or of their private CA")
	f.Float64Var(&o.Reads, "reads", 100, "maximum reads per second per client address")
	f.Float64Var(&o.Writes, "writes", 20, "maximum transactions per second per account")
	f.IntVar(&o.Streams, "streams", 4, "maximum open event streams per client address")
	level := f.String("log", "info", "log level: debug, info, warn or error")
	cmd.MarkFlagsRequiredTogether("tls-certificate", "tls-key")
	cmd.MarkFlagsRequiredTogether("mosquitto", "mosquitto-password")
	cmd.PreRunE = func(*cobra.Command, []string) (err error) {
		if f.Changed("follow") {
			if o.Follow, err = parseFollowerURL(*follower); err != nil {
				return command.UsageError{Err: err}
			}
		}
		if o.Peers, err = parsePortalURLs("--peer", *peers); err != nil {
			return err
		}
		if o.Hubs, err = parsePortalURLs("--hub", *hubs); err != nil {
			return err
		}
		if o.HubCA != "" && !slices.ContainsFunc(o.Hubs, func(u *url.URL) bool { return u.Scheme == "https" }) {
			return command.UsageError{Err: errors.New("--hub-ca requires a --hub that begins with https://")}
		}
		if *mosquitto != "" {
			if o.MQTT == "" {
				return command.UsageError{Err: errors.New("--mosquitto requires a non-empty --mqtt address, because clients connect through the portal")}
			}
			if o.Mosquitto, err = parseMosquittoURL(*mosquitto); err != nil {
				return command.UsageError{Err: fmt.Errorf("--mosquitto: %w", err)}
			}
		}
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if o.Mosquitto != nil {
			secret, err := bounded.ReadFile(*password, bounded.Small)
			if err != nil {
				return command.UsageError{Err: fmt.Errorf("--mosquitto-password: %w", err)}
			}
			o.MosquittoPassword = strings.TrimRight(string(secret), "\r\n")
		}
		var minLevel slog.Level
		if err := minLevel.UnmarshalText([]byte(*level)); err != nil {
			return command.UsageError{Err: fmt.Errorf("--log: %w", err)}
		}
		o.Dir = portalDir(append(args, command.DefaultClusterDir)[0])
		o.Catalog, o.Logger = node.CatalogOf(c.Extensions), slog.New(slog.NewTextHandler(c.Err, &slog.HandlerOptions{Level: minLevel}))
		o.Ready = func(address string) {
			scheme := "http"
			if o.Certificate != "" {
				scheme = "https"
			}
			address = netaddr.URL(scheme, address)
			_ = c.PrintResult(command.JSONFields{"url": address}, "%s\n", address)
			command.NotifySystemd()
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		if cluster.IsScenarioPortal(o.Dir) {
			if f.NFlag() > 0 {
				return command.UsageError{Err: fmt.Errorf("%s is a test cluster's portal, whose settings are fixed; omit the flags", o.Dir)}
			}
			file := filepath.Join(o.Dir, node.NodeFile)
			return ExitError(node.Serve(ctx, file, o.Catalog, o.Logger, new(slog.LevelVar), command.NotifySystemd))
		}
		node.LimitMemory()
		go gcpacer.Run(ctx)
		return ExitError(portal.Serve(ctx, o))
	}
	return cmd
}

// parsePortalURLs parses the base URLs in a flag or argument.
func parsePortalURLs(name string, addresses []string) (urls []*url.URL, err error) {
	for _, address := range addresses {
		u, err := parseFollowerURL(address)
		if err != nil || u.RawQuery != "" || u.User != nil {
			return nil, command.UsageError{Err: fmt.Errorf("%s: %q is not a valid portal URL, such as https://portal.example:8443", name, address)}
		}
		urls = append(urls, u)
	}
	return urls, nil
}

// parseFollowerURL parses the value of --follow: a URL, or HOST:PORT.
func parseFollowerURL(address string) (*url.URL, error) {
	full, bare := address, !strings.Contains(address, "/")
	if bare {
		full = "http://" + address
	}
	u, err := url.Parse(full)
	if _, notIP := netip.ParseAddrPort(address); err != nil && notIP == nil { // IPv6 zone that needs escaping
		u, err = url.Parse(netaddr.URL("http", address))
	}
	if err == nil && (bare || u.Port() != "") {
		_, err = strconv.ParseUint(u.Port(), 10, 16)
	}
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, fmt.Errorf("--follow: %q is not a valid address; give a leaf's --listen address "+
			"or a relay's metrics address, such as http://127.0.0.1:9200", address)
	}
	return u, nil
}

// parseMosquittoURL parses the value of --mosquitto.
func parseMosquittoURL(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "mqtt" && u.Scheme != "mqtts" || u.Port() == "" || u.User.Username() == "" || u.Path != "" {
		return nil, fmt.Errorf("%q is not a valid broker URL, such as mqtt://admin@127.0.0.1:1884", address)
	}
	if _, given := u.User.Password(); given {
		return nil, errors.New("a password in the URL is visible to all local users; put it in a file and use --mosquitto-password")
	}
	return u, nil
}

// portalDir returns the first portal's directory if dir is a cluster directory, and dir otherwise.
func portalDir(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, node.ClusterFile)); err == nil {
		return filepath.Join(dir, deploy.PortalName(0))
	}
	return dir
}

func clockCommand(c *command.Env) *cobra.Command {
	var o portal.ClockOptions
	cmd := &cobra.Command{
		Use: "clock DIR", Short: "advance ledger time for portals that run with --no-clock", Args: cobra.ExactArgs(1),
		Long: `Advances ledger time by collecting the validators' clock readings. Use it when the portals run "serve
--no-clock". Run several instances on different machines: a standby takes over if the active instance stops.

DIR is a portal directory that no running portal uses. To create extra directories, use "cluster identity add".`,
		Example: "  edgebft portal clock edgebft-cluster/portal-1",
	}
	cmd.Flags().DurationVar(&o.Patience, "timeout", 5*time.Second, "how long ledger time may stall before this process takes over")
	command.AddFlagAlias(cmd.Flags(), "timeout", "patience")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if o.Patience <= 0 {
			return command.UsageError{Err: fmt.Errorf("--timeout: %v is not a valid timeout", o.Patience)}
		}
		if portalDir(args[0]) != args[0] {
			return command.UsageError{Err: fmt.Errorf("%s is a cluster directory; pass one of its portal directories that is not served, such as %s", args[0], filepath.Join(args[0], deploy.PortalName(1)))}
		}
		o.Works = func(active bool) { _ = c.PrintResult(command.JSONFields{"active": active}, "") }
		o.Dir, o.Catalog, o.Logger = args[0], node.CatalogOf(c.Extensions), slog.New(slog.NewTextHandler(c.Err, nil))
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return ExitError(portal.Clock(ctx, o))
	}
	return cmd
}
