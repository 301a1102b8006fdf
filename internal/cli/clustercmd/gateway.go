// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/gcpacer"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cluster/registry"
	"github.com/edgebft/edgebft/internal/server/httpgateway"
)

// GatewayCommand returns the command "gateway".
func GatewayCommand(c *command.Env) *cobra.Command {
	var o httpgateway.Options
	identity := filepath.Join(command.DefaultClusterDir, deploy.ClientsName(0))
	cmd := &cobra.Command{
		Use: "gateway [IDENTITY]", Short: "serve a cluster's application over HTTP", Args: cobra.MaximumNArgs(1),
		Long: `Executes the body of each POST /v1/invoke as one operation, and responds with the result. Requests with the same
Idempotency-Key header execute once, even if the gateway crashes in between:

  curl -H 'Idempotency-Key: order-17' --data-binary 'put colour blue' http://127.0.0.1:8470/v1/invoke

Enrolled devices sign their requests instead, and send them to POST /v1/device of any gateway; see
"edgebft cluster device".

IDENTITY is a directory clients-N of the cluster; the default is ` + identity + `. An identity serves one
process at a time; "edgebft cluster identity add" creates more. Addresses other than loopback need TLS, and
for /v1/invoke a token.`,
		Example: "  edgebft gateway edge/clients-1\n" +
			"  edgebft gateway edge/clients-1 --listen :8470 --tls-certificate tls.crt --tls-key tls.key --token-file token",
	}
	f := cmd.Flags()
	f.StringVar(&o.Listen, "listen", "127.0.0.1:8470", "listen address")
	f.StringVar(&o.CertificateFile, "tls-certificate", "", "certificate file (PEM) for HTTPS")
	f.StringVar(&o.KeyFile, "tls-key", "", "private key file (PEM) of the certificate")
	f.StringVar(&o.TokenFile, "token-file", "", "file with the bearer token that unsigned requests must carry")
	f.DurationVar(&o.Timeout, "timeout", 30*time.Second, "maximum wait for a result, and for the cluster at startup")
	f.IntVar(&o.MaxRequests, "max-requests", 1024, "maximum number of concurrent requests")
	f.DurationVar(&o.KeyRetention, "key-retention", 24*time.Hour, "minimum time for which idempotency keys are kept")
	f.IntVar(&o.KeyStoreMiB, "key-store-mib", httpgateway.DefaultKeyStoreMiB(),
		"maximum size of stored idempotency keys and results, in MiB")
	levelName := f.String("log", "info", "log level: debug, info, warn or error")
	cmd.MarkFlagsRequiredTogether("tls-certificate", "tls-key")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var level slog.Level
		if err := level.UnmarshalText([]byte(*levelName)); err != nil {
			return command.UsageError{Err: fmt.Errorf("--log: %w", err)}
		}
		o.Identity, o.Own = append(args, identity)[0], (*registry.Own)(c.Extensions)
		o.Logger = slog.New(slog.NewTextHandler(c.Err, &slog.HandlerOptions{Level: level}))
		o.OnReady = func(url string) {
			_ = c.PrintResult(command.JSONFields{"url": url}, "listening on %s\n", url)
			command.NotifySystemd()
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		node.LimitMemory()
		go gcpacer.Run(ctx)
		return httpgateway.Serve(ctx, o)
	}
	return cmd
}
