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
	"strings"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/floor"
	"github.com/edgebft/edgebft/experiments/version"
	"github.com/edgebft/edgebft/internal/base/mdns"
	"github.com/edgebft/edgebft/internal/base/platform"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/measure/hostprobe"
)

// WithParent is the flag that makes the daemon exit when its standard input closes, which happens when its parent
// process exits for any reason.
const WithParent = "--with-parent"

// EndEarly is the flag that makes the daemon exit on the first error during startup, instead of retrying. It is for
// callers that wait for the node to come up, and has no effect once the node is up.
const EndEarly = "--end-early"

// Daemon implements edgebftd. It parses its arguments, runs a replica or followers until it is told to stop, and
// returns the exit code. It retries after transient errors, and returns NoRestart for permanent errors.
func Daemon(args []string) int { return DaemonOf(nil, args) }

// DaemonOf is like [Daemon], but also supports the protocols, applications and topologies that a program adds.
func DaemonOf(own *catalog.Own, args []string) int {
	if os.Args[0] == floor.ServerName {
		return serveStdio(floor.Serve)
	}
	mdns.Install()
	fs := flag.NewFlagSet(DaemonName, flag.ContinueOnError)
	config := fs.String("config", "", "path of the node file (node.yaml)")
	text := fs.Bool("log-text", false, "write logs as plain text instead of JSON")
	var check checkFlag
	fs.Var(&check, "check", "check whether the running replica is ready; --check=alive requires only that it is alive, and --check=caught-up requires that it is ready and has caught up")
	keys := ""
	fs.BoolFunc("keys", "print the node's public keys, generating its private seed if there is none; --keys=next prints the keys for the next key rotation", func(which string) error {
		keys = which
		return nil
	})
	showVersion := fs.Bool("version", false, "print version, revision and Go version")
	parent := fs.Bool(WithParent[2:], false, "exit when standard input is closed")
	failFast := fs.Bool("fail-fast", false, "exit on the first error during startup instead of retrying")
	fs.BoolVar(failFast, EndEarly[2:], false, "alias for --fail-fast")
	adversaries := fs.String(Adversaries[2:], "", "run the Byzantine attacks in this scenario file (only for experiments in mode local)")
	offset := fs.Duration("clock-offset", 0, "add this to a follower's wall clock (only for experiments)")
	probe := fs.Bool("probe", false, "measure this machine for edgebft calibrate --machines until standard input is closed")
	var join joinFlags
	fs.Func("join", "run the leaf of this `file` from edgebft cluster follower add; repeatable", func(path string) error {
		join.leafFiles = append(join.leafFiles, path)
		return nil
	})
	fs.StringVar(&join.dataDirectory, "data", "", "with --join: `directory` for the leaves' data (default: beside each file)")
	fs.StringVar(&join.listenAddress, "listen", "", "with --join: `address` for reads, transactions and metrics (default: none)")
	fs.StringVar(&join.logLevelName, "log", "", "with --join: minimum log `level`: debug, info (default), warn or error")
	switch err := fs.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return exit.OK
	case err != nil:
		return NoRestart
	}
	if *showVersion {
		fmt.Println(DaemonName, version.Read())
		return exit.OK
	}
	if err := platform.Require(platform.Replicas, "the daemon"); err != nil {
		fmt.Fprintln(os.Stderr, "edgebftd:", err)
		return NoRestart
	}
	if *probe {
		return serveStdio(hostprobe.Serve)
	}
	if (*config == "") == (len(join.leafFiles) == 0) || fs.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "edgebftd: usage: edgebftd --config replica-0/node.yaml (edgebft cluster init creates the files)")
		fmt.Fprintln(os.Stderr, "             or: edgebftd --join FILE.leaf [--join FILE.leaf]... (edgebft cluster follower add creates them)")
		return NoRestart
	}
	leaves, err := join.read()
	switch {
	case err != nil:
	case *offset != 0 && !(cluster.Lab && *parent):
		err = fmt.Errorf("--clock-offset is only for processes managed by an experiment (%s); omit the flag", WithParent)
	case strings.HasSuffix(*config, ".leaf"):
		err = fmt.Errorf("%s is a leaf file; use --join instead of --config", *config)
	case len(leaves) > 0 && keys != "":
		err = errors.New("--keys needs --config; a leaf file already contains its key")
	case len(leaves) > 1 && check != "":
		err = fmt.Errorf("--check checks one leaf, but %d leaf files are given", len(leaves))
	case len(leaves) > 0:
		*config = leaves[0].nodeFile()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "edgebftd:", err)
		if isOSError(err) { // the file's disk may not be mounted yet
			return exit.Infrastructure
		}
		return NoRestart
	}
	if *adversaries != "" && !*parent {
		fmt.Fprintf(os.Stderr, "edgebftd: %s makes the process Byzantine and is only for processes managed by an experiment (%s); omit the flag\n", Adversaries, WithParent)
		return NoRestart
	}
	if keys != "" {
		k, err := cluster.KeysOf(*config, keys)
		if err != nil {
			fmt.Fprintln(os.Stderr, "edgebftd:", err)
			return NoRestart
		}
		fmt.Print(k)
		return exit.OK
	}
	if check != "" {
		if err := checkNode(*config, string(check), true); err != nil {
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
			_, _ = io.Copy(io.Discard, os.Stdin) // a read error counts as EOF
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
	slog.SetDefault(logger) // for the program's own applications
	d := &daemon{own, logger, level, *failFast, launchOptions{
		adversariesPath: *adversaries, clockOffset: *offset,
		inExperiment: *failFast && *parent,
	}}
	if len(leaves) > 0 {
		err = join.run(ctx, leaves, d)
	} else {
		_, err = d.run(ctx, *config)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "edgebftd:", err)
	}
	if exit.Code(err) == exit.Usage {
		return NoRestart
	}
	return exit.Code(err)
}

// launchOptions holds the settings of a node that come from the command line.
type launchOptions struct {
	inExperiment    bool // an experiment supervises the process
	adversariesPath string
	clockOffset     time.Duration
	leafName        string         // the leaf's name, if the node is a leaf
	sharedLedgers   *sharedLedgers // nil unless the process runs several leaves
}

// daemon holds the settings of a process.
type daemon struct {
	extensions *catalog.Own
	logger     *slog.Logger
	logLevel   *slog.LevelVar
	failFast   bool
	launch     launchOptions
}

// run serves the node with the given node file, and restarts it after transient errors, until ctx is done.
func (d *daemon) run(ctx context.Context, path string) (wasUp bool, err error) {
	reload := make(chan os.Signal, 1) // SIGHUP reloads the certificates
	signal.Notify(reload, syscall.SIGHUP)
	defer signal.Stop(reload)
	err = runWithRetries(ctx, d.logger, d.failFast, func(ctx context.Context, up func()) error {
		return serve(ctx, path, d.launch, CatalogOf(d.extensions), d.logger, d.logLevel, func() { wasUp = true; up() }, reload)
	})
	return wasUp, err
}
