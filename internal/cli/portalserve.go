// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/portal"
)

func portalServeCommand(c *common) *cobra.Command {
	var o portal.Options
	cmd := &cobra.Command{
		Use: "serve [DIR]", Short: "serve the marketplace of a cluster over HTTP", Args: cobra.MaximumNArgs(1),
		Long: `Follows the certified blocks of a cluster, checks them, and serves what people and devices need at /v1: see /openapi.json there.
Private keys stay with their owners. DIR is a cluster, whose first portal is run, or the directory of one of its portals
(` + clusterDir + ` if left out).

With --mosquitto a Mosquitto (2.0 or later) of your own distributes the readings. Only the portal talks to it. Its mosquitto.conf says:

  listener 1884 127.0.0.1
  plugin /usr/lib/x86_64-linux-gnu/mosquitto_dynamic_security.so
  plugin_opt_config_file /etc/mosquitto/dynamic-security.json

and that last file is made by: mosquitto_ctrl dynsec init /etc/mosquitto/dynamic-security.json admin`,
		Example: "  edgebft portal serve edgebft-cluster --listen 127.0.0.1:8080",
	}
	f := cmd.Flags()
	f.StringVar(&o.Listen, "listen", "127.0.0.1:8080", "address to listen at")
	f.StringVar(&o.Certificate, "tls-certificate", "", "file of a certificate (PEM), for HTTPS")
	f.StringVar(&o.Key, "tls-key", "", "file of its key (PEM)")
	f.StringVar(&o.Name, "name", "", "name of the host as people write it, if the certificate does not have it: portal.example, or with its port portal.example:8443")
	f.StringVar(&o.MQTT, "mqtt", "127.0.0.1:1883", "address of the MQTT broker for readings; empty for none")
	f.StringVar(&o.MQTTName, "mqtt-name", "", "address of the broker as people are told it, if that is another one: mqtts://plug.example:8883")
	mosquitto := f.String("mosquitto", "", "Mosquitto that distributes the readings, with its administrator: mqtt://admin@127.0.0.1:1884, or mqtts:// on another machine")
	password := f.String("mosquitto-password", "", "file with the administrator's password")
	f.BoolVar(&o.Reserve, "reserve", false, "another process makes ledger time advance: another portal, or \"portal clock\"")
	f.Float64Var(&o.Reads, "reads", 100, "reads that an address may make in a second")
	f.Float64Var(&o.Writes, "writes", 20, "transactions that an account may send in a second")
	f.IntVar(&o.Streams, "streams", 4, "streams of events that an address may have open")
	level := f.String("log", "info", "least level that is logged: debug, info, warn, error")
	cmd.MarkFlagsRequiredTogether("tls-certificate", "tls-key")
	cmd.MarkFlagsRequiredTogether("mosquitto", "mosquitto-password")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if *mosquitto != "" {
			if o.MQTT == "" {
				return usageError{errors.New("--mosquitto: people reach it through the portal, at the address of --mqtt, which is empty")}
			}
			if o.Mosquitto, err = mosquittoAt(*mosquitto); err != nil {
				return usageError{fmt.Errorf("--mosquitto: %w", err)}
			}
			secret, err := os.ReadFile(*password)
			if err != nil {
				return usageError{fmt.Errorf("--mosquitto-password: %w", err)}
			}
			o.MosquittoPassword = strings.TrimRight(string(secret), "\r\n")
		}
		var least slog.Level
		if err := least.UnmarshalText([]byte(*level)); err != nil {
			return usageError{fmt.Errorf("--log: %w", err)}
		}
		o.Dir = portalIn(append(args, clusterDir)[0])
		o.Catalog, o.Logger = node.CatalogOf(c.own), slog.New(slog.NewTextHandler(c.err, &slog.HandlerOptions{Level: least}))
		o.Ready = func(address string) {
			scheme := "http"
			if o.Certificate != "" {
				scheme = "https"
			}
			fmt.Fprintf(c.out, "%s://%s\n", scheme, address)
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return served(portal.Serve(ctx, o))
	}
	return cmd
}

// mosquittoAt reads the address of a Mosquitto.
func mosquittoAt(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "mqtt" && u.Scheme != "mqtts" || u.Port() == "" || u.User.Username() == "" || u.Path != "" {
		return nil, fmt.Errorf("%q is no address like mqtt://admin@127.0.0.1:1884", address)
	}
	if _, given := u.User.Password(); given {
		return nil, errors.New("everybody on this machine can read a password here: put it into the file of --mosquitto-password")
	}
	return u, nil
}

// portalIn returns the directory of the first portal if dir is a cluster.
func portalIn(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, node.ClusterFile)); err == nil {
		return filepath.Join(dir, deploy.PortalName(0))
	}
	return dir
}

// served gives what ended a portal its exit code.
func served(err error) error {
	switch {
	case err == nil, errors.Is(err, context.Canceled):
		return nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, portal.ErrInClear), errors.Is(err, portal.ErrStation):
		return exit.Wrap(exit.Usage, err)
	}
	return err
}

func portalClockCommand(c *common) *cobra.Command {
	var o portal.ClockOptions
	cmd := &cobra.Command{
		Use: "clock DIR", Short: "make ledger time advance beside portals that leave it to others", Args: cobra.ExactArgs(1),
		Long: `Collects the validators' readings of their clocks, by which ledger time advances. It is for portals with "serve --reserve". Start several,
on different machines: one works, and the others are in reserve until it stops. DIR is the directory of a portal that is not served; "cluster
init --portals" makes more of them.`,
		Example: "  edgebft portal clock edgebft-cluster/portal-1",
	}
	cmd.Flags().DurationVar(&o.Patience, "patience", 5*time.Second, "how long ledger time may stand still before this process takes over")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if o.Patience <= 0 {
			return usageError{fmt.Errorf("--patience: %v is no time to wait", o.Patience)}
		}
		if portalIn(args[0]) != args[0] {
			return usageError{fmt.Errorf("%s is a cluster: name the directory of a portal in it that is not served, like %s", args[0], filepath.Join(args[0], deploy.PortalName(1)))}
		}
		o.Dir, o.Catalog, o.Logger = args[0], node.CatalogOf(c.own), slog.New(slog.NewTextHandler(c.err, nil))
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return served(portal.Clock(ctx, o))
	}
	return cmd
}
