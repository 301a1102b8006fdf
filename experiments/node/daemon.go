// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/version"
)

// DaemonName is the file name under which a program acts as the daemon. edgebft does so too, and needs no
// second program beside it.
const DaemonName = "edgebftd"

// WithParent is a flag of the daemon: it ends when its standard input does, that is, when the process that
// started it has ended for whatever reason.
const WithParent = "--with-parent"

// EndEarly is a flag of the daemon: it ends with the first error that occurs before it is up, for a caller
// that waits for it. Later errors do not end it.
const EndEarly = "--end-early"

// Daemon is the program edgebftd: it parses its arguments, runs a replica until it is told to stop, and
// returns the exit code of the process. Errors that may pass do not end it; it returns NoRestart where no
// restart can help.
func Daemon(args []string) int { return DaemonOf(nil, args) }

// DaemonOf is Daemon for a program with names of its own.
func DaemonOf(own *catalog.Own, args []string) int {
	fs := flag.NewFlagSet(DaemonName, flag.ContinueOnError)
	config := fs.String("config", "", "path of the node file (node.yaml)")
	text := fs.Bool("log-text", false, "write logs as plain text instead of JSON")
	var check question
	fs.Var(&check, "check", "check whether the running replica is ready; --check=alive requires only that it is alive, and --check=caught-up requires that it is ready and has caught up")
	keys := ""
	fs.BoolFunc("keys", "print the node's public keys, generating its private seed if there is none; --keys=next prints the keys for the next key rotation", func(which string) error {
		keys = which
		return nil
	})
	about := fs.Bool("version", false, "print version, revision and Go version")
	parent := fs.Bool(WithParent[2:], false, "exit when standard input is closed")
	early := fs.Bool("fail-fast", false, "exit on the first error during startup instead of retrying")
	fs.BoolVar(early, EndEarly[2:], false, "alias for --fail-fast")
	lies := fs.String(Adversaries[2:], "", "run the Byzantine attacks in this scenario file (only for experiments in mode local)")
	switch err := fs.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return exit.OK
	case err != nil:
		return NoRestart
	}
	if *about {
		fmt.Println(DaemonName, version.Read())
		return exit.OK
	}
	if *config == "" || fs.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "edgebftd: usage: edgebftd --config replica-0/node.yaml (edgebft cluster init creates the files)")
		return NoRestart
	}
	if *lies != "" && !*parent {
		fmt.Fprintf(os.Stderr, "edgebftd: %s makes the process Byzantine and is only for processes managed by an experiment (%s); omit the flag\n", Adversaries, WithParent)
		return NoRestart
	}
	if keys != "" {
		k, err := keysOf(*config, keys)
		if err != nil {
			fmt.Fprintln(os.Stderr, "edgebftd:", err)
			return NoRestart
		}
		fmt.Print(k)
		return exit.OK
	}
	if check != "" {
		if err := Check(*config, string(check)); err != nil {
			fmt.Fprintln(os.Stderr, "edgebftd:", err)
			return exit.Code(err)
		}
		return exit.OK
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if *parent {
		var end context.CancelFunc
		ctx, end = context.WithCancel(ctx)
		defer end()
		go func() {
			_, _ = io.Copy(io.Discard, os.Stdin) // whatever the reason
			end()
		}()
	}
	level := new(slog.LevelVar)
	opt := &slog.HandlerOptions{Level: level}
	var handler slog.Handler = slog.NewJSONHandler(os.Stderr, opt)
	if *text {
		handler = slog.NewTextHandler(os.Stderr, opt)
	}
	logger := slog.New(handler)
	slog.SetDefault(logger)         // for the program's own applications
	look := make(chan os.Signal, 1) // renewed certificates are there
	signal.Notify(look, syscall.SIGHUP)
	defer signal.Stop(look)
	err := persist(ctx, logger, *early, func(ctx context.Context, up func()) error {
		return serve(ctx, *config, *lies, CatalogOf(own), logger, level, up, look)
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, "edgebftd:", err)
	}
	if exit.Code(err) == exit.Usage {
		return NoRestart
	}
	return exit.Code(err)
}
